"""What commands print: results to stdout, messages to stderr, with --json one document and no
more."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any

from labs.kit.lab.errors import LabError
from labs.kit.show.text import COLUMNS, from_here, visible

# Where a command begins, and not "the raft lab has ended".
_COMMAND = re.compile(r"(^ *|[`(]|[:;,] )lab (?=[a-zA-Z-])", re.MULTILINE)

# What must not be folded, or it could not be pasted.
_WHOLE = re.compile(r"`[^`]+`|(?<=: )\S*lab [^.;]+")
_GLUE = "\N{NO-BREAK SPACE}"


def print_json(document: Any) -> None:
    """The document of a command. Lone surrogates and the like are escaped, never dropped."""
    print(json.dumps(document, indent=2, allow_nan=False), flush=True)


def tell(text: str) -> None:
    """A message for people. The commands in it can be pasted, and no terminal breaks its words."""
    lines = pasteable(text).split("\n")
    if sys.stderr.isatty():
        fold = textwrap.TextWrapper(
            shutil.get_terminal_size().columns, break_long_words=False, break_on_hyphens=False
        )
        whole = [_WHOLE.sub(lambda match: match[0].replace(" ", _GLUE), line) for line in lines]
        lines = [fold.fill(line).replace(_GLUE, " ") for line in whole]
    print("\n".join(lines), file=sys.stderr, flush=True)


def answer(text: str) -> None:
    """The sentence that a command was asked for: bold where that can be seen."""
    import typer  # what prints no such sentence is quicker without

    typer.secho(text, bold=True)


def command() -> str:
    """`lab` as the reader can type it: by its path where it is not on the PATH, as after `make`."""
    typed, found = Path(sys.argv[0]), shutil.which("lab")
    if typed.name != "lab" or (found and Path(found).resolve() == typed.resolve()):
        return "lab"
    return shlex.quote(from_here(typed))


def terminal() -> dict[str, str]:
    """What another process has to know to draw for our stdout: the variables that rich reads, and
    how `lab` is typed."""
    names = ("TERM", "COLORTERM", "NO_COLOR", "FORCE_COLOR", "TTY_COMPATIBLE")
    return {
        "COLUMNS": str(shutil.get_terminal_size().columns),
        "TTY_COMPATIBLE": "1" if sys.stdout.isatty() else "",
        **{name: os.environ[name] for name in names if name in os.environ},
        "command": command(),
    }


def pasteable(text: str, typed: str = "") -> str:
    """The text, with every `lab ...` in it as it has to be typed here, or as `typed` says."""
    return _COMMAND.sub(lambda match: f"{match[1]}{typed or command()} ", text)


def next_step(purpose: str, words: str) -> str:
    """`Why: lab guide raft-terms`; a command that does not fit there has a line of its own."""
    line = f"{purpose}: {command()} {words}"
    return line if len(line) <= COLUMNS else f"{purpose}:\n  {command()} {words}"


def write_file(path: Path, content: str) -> None:
    """What `--svg FILE` and the like ask for; says where it is. Raises LabError."""
    try:
        path.write_text(content, encoding="utf-8", newline="")
    except OSError as error:
        raise LabError(f"{path}: cannot be written: {error.strerror}") from None
    tell(f"written: {visible(str(path))}")


@contextmanager
def passing_line(stream: IO[str], *, every_s: float = 0) -> Iterator[Callable[[str], None]]:
    """For what is going on: on a terminal a line that each text replaces, and that is gone in the
    end; elsewhere a line each, `every_s` at most."""
    if not stream.isatty():
        next_s = 0.0

        def line(text: str) -> None:
            nonlocal next_s
            if time.monotonic() >= next_s:
                next_s = time.monotonic() + every_s
                print(text, file=stream, flush=True)

        yield line
        return
    width = shutil.get_terminal_size().columns - 1

    def rewrite(text: str) -> None:
        print(f"\r\x1b[K{text[:width]}", end="", file=stream, flush=True)

    try:
        yield rewrite
    finally:
        rewrite("")
