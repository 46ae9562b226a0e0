"""How commands talk to the conductor: HTTP/1.0, where a response ends with its connection.

Importing `http.client` would take longer than most commands do.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode

from labs.kit.lab.errors import LabError
from labs.kit.session.folder import NOTHING_RUNS, Session, SessionFolder, home_folder

PATIENCE_S = 5.0


class ConductorClient:
    """Speaks to one running conductor. One connection a request: commands are short."""

    def __init__(self, session: Session, token: str) -> None:
        self.session = session
        self._token = token

    def get(
        self, path: str, query: Mapping[str, Any] | None = None, *, timeout_s: float = PATIENCE_S
    ) -> dict[str, Any]:
        """Looks. Raises LabError when refused or when there is no response in time."""
        target = f"{path}?{urlencode(query)}" if query else path
        return self._request("GET", target, None, timeout_s)

    def post(
        self, path: str, body: Mapping[str, Any], *, timeout_s: float = PATIENCE_S
    ) -> dict[str, Any]:
        """Acts. Raises LabError when refused or when there is no response in time."""
        return self._request("POST", path, json.dumps(body).encode(), timeout_s)

    def _request(
        self, method: str, target: str, body: bytes | None, timeout_s: float
    ) -> dict[str, Any]:
        head = f"{method} {target} HTTP/1.0\r\nHost: 127.0.0.1:{self.session.port}\r\n"
        head += f"X-Lab-Token: {self._token}\r\n"
        if body is not None:
            head += f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n"
        try:
            with socket.socket() as connection, connection.makefile("rb") as response:
                connection.settimeout(timeout_s)
                connection.connect(("127.0.0.1", self.session.port))
                connection.sendall(f"{head}\r\n".encode() + (body or b""))
                headers, _, content = response.read().partition(b"\r\n\r\n")
            status, document = int(headers.partition(b" ")[2][:3]), json.loads(content)
        except TimeoutError:
            raise LabError(
                f"the conductor (pid {self.session.conductor.pid}) did not respond within "
                f"{timeout_s:g} s; see `lab doctor`, or end it with `lab down`"
            ) from None
        except (OSError, ValueError):
            raise LabError(
                f"the conductor (pid {self.session.conductor.pid}) cannot be reached; "
                "it may be ending right now, see `lab doctor`"
            ) from None
        if status != 200:
            raise LabError(
                str(document.get("error", f"HTTP {status}")),
                int(document.get("status", 2)),
            )
        return dict(document)


def connect(folder: SessionFolder | None = None) -> ConductorClient:
    """The running lab of this directory. Raises LabError when there is none; what a dead conductor
    left behind is cleaned away first, and told."""
    folder = folder or SessionFolder(home_folder())
    session = folder.read()
    if session is None or not session.conductor.alive():
        leftover = folder.clean_stale()
        if leftover is not None:
            raise LabError(f"{NOTHING_RUNS} ({leftover.sentence()})")
        raise LabError(NOTHING_RUNS)
    return ConductorClient(session, folder.read_token(session))
