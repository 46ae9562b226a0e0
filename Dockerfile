# One image for all nodes of all labs: a slim Python, what a node imports, and the code, compiled.
ARG PYTHON_IMAGE=python:3.12-slim@sha256:aa943ce411423c7582288f18707ff66eddcbaeb510502d747a72aeb34f30d159
FROM ${PYTHON_IMAGE}

ENV PYTHONUTF8=1 \
    PYTHONPATH=/app \
    GRPC_VERBOSITY=NONE \
    GRPC_ENABLE_FORK_SUPPORT=0 \
    MALLOC_ARENA_MAX=1

# Of the project's dependencies a node needs gRPC, hpack and protobuf alone; the rest is for the `lab` command.
WORKDIR /app
COPY requirements.txt ./
RUN awk '/^(grpcio(-health-checking|-reflection)?|hpack|protobuf|typing-extensions)==/,!/\\$/' requirements.txt > node.txt \
    && pip install --no-cache-dir --disable-pip-version-check --root-user-action=ignore \
        --no-deps --require-hashes -r node.txt \
    && rm *.txt

COPY protos ./protos
COPY nodes ./nodes
# Everybody may write here, since a volume takes its rights from this folder and nodes run as whoever runs the
# lab; each volume belongs to one node.
RUN python -m compileall -q nodes protos && install -d -m 1777 /lab/data

USER 10001:10001
VOLUME /lab/data
ENTRYPOINT ["python", "-m", "nodes.host.container"]
