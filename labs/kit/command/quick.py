"""`lab`: what is typed most has its answer at once; for the rest all commands are loaded, which
takes longer than most answers."""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Sequence

from labs.kit.lab.errors import DONE
from labs.kit.session.api_client import connect
from labs.kit.session.folder import SessionFolder, home_folder
from labs.kit.show.output import terminal


def main() -> None:
    gc.freeze()  # or Python searches all that is imported for garbage as it exits
    sys.exit(run(sys.argv[1:]))


def run(words: Sequence[str]) -> int:
    status = _answered(words)
    if status is None:
        from labs.kit.command import main

        status = main.run(words)
    return status


def _answered(words: Sequence[str]) -> int | None:
    """The status of `lab list`, `lab status`, or what a client asks without options; None: it is
    something else, or not all that is needed."""
    if not words or any(word.startswith("-") for word in words) or "FAULTLAB_DEBUG" in os.environ:
        return None
    try:
        status = _listed() if [*words] == ["list"] else _asked(words)
        sys.stdout.flush()
        return status
    except (Exception, KeyboardInterrupt) as error:
        from labs.kit.command.main import failed

        return failed(error, words)


def _listed() -> int:
    from labs.kit.command.labs import list_labs

    return list_labs()


def _asked(words: Sequence[str]) -> int | None:
    folder = SessionFolder(home_folder())
    session = folder.read()
    if session is None or not session.conductor.alive():
        return None
    if [*words] != ["status"] and words[0] not in {verb.split()[0] for verb in session.verbs}:
        return None
    if words[0] == "status":
        print(connect(folder).get("/v1/status/text", terminal())["text"], end="")
        return DONE
    from labs.kit.command.asking import ask, tell_outcome

    answer = ask(connect(folder), {"words": [*words]})
    return None if answer["outcome"] is None else tell_outcome(answer)
