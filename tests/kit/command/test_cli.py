"""The `lab` command as a second terminal uses it, against a lab in memory."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from labs.kit.command.main import app, command_names, run
from labs.kit.lab.registry import all_labs
from labs.kit.session.folder import HOME_VARIABLE
from labs.kit.show.output import tell
from nodes.cluster.api import NodeState
from nodes.cluster.faults import FAULTS
from nodes.cluster.faults.kinds import Resume
from tests.kit.conftest import Desk

Captured = pytest.CaptureFixture[str]


def document(capsys: Captured) -> Any:
    return json.loads(capsys.readouterr().out)


@pytest.fixture
def nothing_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere.sock")
    monkeypatch.setenv(HOME_VARIABLE, str(tmp_path / "home"))
    return tmp_path / "home"


# --------------------------------------------------------------------------------- nothing runs


@pytest.mark.parametrize(
    "command",
    ["status", "watch", "logs n1", "put x 1", "get x", "fault kill n1", "fault list", "fault heal"],
)
def test_nothing_is_running(nothing_runs: Path, capsys: Captured, command: str) -> None:
    """Without a lab, commands say so in one line with the way out, and change nothing."""
    assert run(command.split()) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith("lab: no lab is running in this folder. Start one: lab up raft")
    assert err.count("\n") == 1
    assert not nothing_runs.exists()


def test_nothing_is_running_as_json(nothing_runs: Path, capsys: Captured) -> None:
    del nothing_runs
    assert run(["status", "--json"]) == 2
    assert "no lab is running" in document(capsys)["error"]


def test_down_without_a_lab(nothing_runs: Path, capsys: Captured) -> None:
    assert run(["down"]) == 0
    assert capsys.readouterr().out == "No lab is running in this folder.\n"
    nothing_runs.mkdir()
    (nothing_runs / "session.json").write_text("{")
    assert run(["down", "--json"]) == 0
    assert "unreadable session file" in document(capsys)["message"]
    assert not (nothing_runs / "session.json").exists()


@pytest.mark.parametrize(
    ("command", "cause"),
    [
        ("up rft", "did you mean raft?"),
        ("up raft --nodes 0", "1 to 7 nodes"),
        ("up raft --nodes many", "Invalid value for '--nodes'"),
        ("up raft --set heartbeat_ms", "expected KEY=VALUE"),
        ("up raft --runtime docker", "--runtime docker"),
        ("up raft --runtime compose", "--runtime local` needs no Docker"),
        ("statsu", "Did you mean 'status'"),
        ("fault kil n1", "Did you mean 'kill'"),
        ("fault partition", "Missing argument"),
        ("fault delay n1 n2 fast", "such as 200ms"),
        ("fault delay n1 n2 20", "such as 200ms"),
        ("fault bandwidth n1 n2 quick", "Invalid value for 'KB/S'"),
        ("fault lose many", "expected a percentage"),
        ("fault lose n1 n2 n3 20", "[NODE [PEER]] PERCENT"),
        ("fault lose 20 --requests --responses", "without either both are lost"),
        ("fault skew n1 --rate nan", "finite number"),
        ("fault kill n1,,n2", "lab: 'n1,,n2': a name is empty"),
        ("put x", "give a VALUE"),
        ("put x 1 --file f", "and not both"),
        ("put x --file /nowhere/at/all", "cannot read /nowhere/at/all"),
        ("put x -5", "goes behind `--`"),
        ("put x 1 --timeout 5", "--timeout 5"),
        ("logs n1 --lines 0", "--lines"),
        ("status --bogus", "No such option"),
    ],
)
def test_usage(nothing_runs: Path, capsys: Captured, command: str, cause: str) -> None:
    del nothing_runs
    assert run(command.split()) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert cause in err
    assert err.count("\n") == 1, err


def test_where_to_begin(nothing_runs: Path, capsys: Captured) -> None:
    """`lab` alone offers the labs, and so does `lab up`, which cannot do what it was asked."""
    del nothing_runs
    assert run([]) == 0
    assert "lab up raft" in capsys.readouterr().out
    assert run(["up"]) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith("Which lab?\n")
    assert [line.split()[2] for line in err.splitlines()[1:]] == [lab.id for lab in all_labs()]
    assert run(["up", "--json"]) == 2
    assert "which lab" in document(capsys)["error"]


def test_every_fault_is_in_the_help(nothing_runs: Path, capsys: Captured) -> None:
    del nothing_runs
    assert run(["fault", "--help"]) == 0
    page = capsys.readouterr().out
    assert len(page.splitlines()) < 30
    assert max(map(len, page.splitlines())) <= 80
    assert {name for name in FAULTS if name not in page} == set()


def test_help_fits_one_screen(nothing_runs: Path, capsys: Captured) -> None:
    """Every command but those of the labs' clients is there, each with what it is for."""
    del nothing_runs
    assert run(["--help"]) == 0
    page = capsys.readouterr().out
    assert len(page.splitlines()) < 30
    assert max(map(len, page.splitlines())) <= 80
    assert {name for name in command_names(app) if not re.search(rf"\b{name}\b", page)} == set()


@pytest.mark.parametrize(
    ("guess", "meant"),
    [("start rft", "up rft"), ("kill n1", "fault kill n1"), ("heal", "fault heal")],
)
def test_a_guess_teaches_the_name(
    nothing_runs: Path, capsys: Captured, guess: str, meant: str
) -> None:
    """What people type before they know better is done as the command that was meant."""
    del nothing_runs
    assert run(meant.split()) == 2
    asked = capsys.readouterr().err
    assert run(guess.split()) == 2
    assert capsys.readouterr().err == f"(lab {meant})\n{asked}"


def test_hints_can_be_pasted(
    capsys: Captured, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """Where `lab` is not on the PATH they say where it is, and no terminal's width breaks them."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", "/nowhere")
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setattr(sys, "argv", [".venv/bin/lab", "up"])
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    tell("the raft lab runs here. End it: lab down. Or heal it with `lab fault heal`")
    assert capsys.readouterr().err.splitlines() == [
        "the raft lab runs here. End it:",
        ".venv/bin/lab down. Or heal it with",
        "`.venv/bin/lab fault heal`",
    ]


def test_unexpected_errors_have_no_traceback(
    nothing_runs: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    del nothing_runs

    def broken() -> None:
        raise ZeroDivisionError("boom\x1b[2J")

    monkeypatch.setattr("labs.kit.command.session.connect", broken)
    assert run(["status"]) == 2
    err = capsys.readouterr().err
    assert "unexpected ZeroDivisionError: boom\\x1b[2J" in err
    assert err.count("\n") == 1
    assert run(["status", "--debug"]) == 2
    assert "Traceback" in capsys.readouterr().err


def test_commands_start_light() -> None:
    code = (
        "import sys; from labs.kit.command.main import run; run(['status']);"
        "print([m for m in ('grpc', 'aiohttp', 'google.protobuf', 'docker', 'rich', 'asyncio') "
        "if m in sys.modules])"
    )
    out = subprocess.run(
        [sys.executable, "-c", code],
        capture_output=True,
        text=True,
        check=True,
        env={**os.environ, HOME_VARIABLE: "/nowhere"},
    )
    assert out.stdout.strip() == "[]"


def test_doctor(nothing_runs: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch) -> None:
    """The verdict, then what is missing; what a dead lab left is found, and cleaned when asked."""
    monkeypatch.setenv("PATH", "/nowhere")
    nothing_runs.mkdir()
    (nothing_runs / "session.json").write_text("{}")
    assert run(["doctor", "--json"]) == 0
    findings = {finding["subject"]: finding for finding in document(capsys)}
    assert {one["level"] for one in findings.values()} <= {"ok", "warn", "bad"}
    assert findings["docker engine"]["level"] == "warn"
    assert "not installed" in findings["docker engine"]["text"]
    assert findings["session"]["level"] == "warn"
    assert run(["doctor"]) == 0
    verdict, *missing, more = capsys.readouterr().out.splitlines()
    assert verdict == "This machine can run every lab. Worth knowing:"
    assert "python" not in "".join(missing), "only what is missing"
    assert more.endswith("lab doctor --all")
    assert run(["doctor", "--clean"]) == 0
    assert "cleaned up after" in capsys.readouterr().out
    assert not (nothing_runs / "session.json").exists()


# ----------------------------------------------------------------------------------- a lab runs


async def test_status(running: Desk, capsys: Captured) -> None:
    assert await running.lab("status", "--json") == 0
    status = document(capsys)
    assert (status["lab"], status["runtime"], status["leader"]) == ("raft", "local", "n1")
    assert [node["id"] for node in status["nodes"]] == ["n1", "n2", "n3", "n4", "n5"]
    assert {node["state"] for node in status["nodes"]} == {"up"}
    assert status["nodes"][1]["role"] == "follower"
    assert status["faults"] == []
    assert await running.lab("status") == 0
    table = capsys.readouterr().out
    assert table.startswith("raft: n1 leads term 1 ")
    assert table.count("follower") == 4


async def test_status_is_drawn_for_the_terminal_that_asks(
    running: Desk, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The conductor draws it, with the asker's width, colours and path to `lab`."""
    assert await running.lab("fault", "kill", "n2") == 0
    capsys.readouterr()
    asker = {"COLUMNS": "66", "command": "bin/lab"}
    monkeypatch.setattr("labs.kit.command.quick.terminal", lambda: asker)
    assert await running.lab("status") == 0
    plain = capsys.readouterr().out
    assert len(plain.splitlines()[0]) == 66
    assert "undo: bin/lab fault heal" in plain
    asker["TTY_COMPATIBLE"] = "1"
    assert await running.lab("status") == 0
    assert "\x1b[31mdown" in capsys.readouterr().out


async def test_faults(running: Desk, capsys: Captured) -> None:
    """A fault says what a role resolved to, what it did and what to look for; heal undoes it."""
    assert await running.lab("fault", "kill", "leader") == 0
    out, err = capsys.readouterr()
    assert out == "Killed n1, the leader.\n"
    assert "Watch for: " in err
    assert "Undo: lab fault heal" in err
    assert running.cluster.node_state("n1") is NodeState.DOWN
    assert await running.lab("fault", "partition", "n2", "n3,n4,n5", "--json") == 0
    assert document(capsys)["fault"] == {"do": "partition", "groups": [["n2"], ["n3", "n4", "n5"]]}
    assert await running.lab("status") == 0
    table = capsys.readouterr().out
    assert "2 faults in force" in table
    assert "! killed n1" in table
    assert "! partitioned n2 | n3, n4, n5: nothing crosses" in table
    assert "down" in table
    assert await running.lab("fault") == 0
    assert "killed n1 (" in capsys.readouterr().out
    assert await running.lab("fault", "list", "--json") == 0
    assert [fault["kind"] for fault in document(capsys)] == ["kill", "partition"]
    assert await running.lab("fault", "heal") == 0
    assert running.cluster.node_state("n1") is NodeState.UP
    assert await running.lab("fault", "list") == 0
    assert "no fault is active" in capsys.readouterr().err


async def test_heal_waits_for_those_behind(running: Desk, capsys: Captured) -> None:
    """A healed cluster has no node that does not know yet what was committed before."""
    running.cluster.behind_looks = 3
    assert await running.lab("fault", "kill", "n2") == 0
    assert await running.lab("fault", "heal") == 0
    assert "Not caught up yet" not in capsys.readouterr().err
    assert running.cluster.behind["n2"] == 0


async def test_heal_names_those_that_stay_behind(running: Desk, capsys: Captured) -> None:
    running.cluster.behind_looks = 1_000_000
    assert await running.lab("fault", "kill", "n2") == 0
    assert await running.lab("fault", "heal") == 0
    assert "Not caught up yet: n2. How far: lab status" in capsys.readouterr().err


FAULTS_ASKED = (
    *(fault.example[0] for fault in FAULTS.values() if fault.example and fault is not Resume),
    "cut n1 n2 --one-way",
    "sever client n1",
    "delay n1 n2 200ms --jitter 50ms",
    "pause random",
    "restart n1,n2 n3",
    "skew n1 --offset -5s --rate 0.5",
    "lose leader n2 30% --responses",
    "reorder 20 --hold 100ms",
)


async def test_every_kind_of_fault(running: Desk, capsys: Captured) -> None:
    for command in FAULTS_ASKED:
        assert await running.lab("fault", *command.split()) == 0, capsys.readouterr().err
        assert await running.lab("fault", "heal") == 0, command
        assert running.cluster.faults.active() == [], command


FAULTS_REFUSED = (
    ("kill n9", "there is no node or role 'n9'"),
    ("kill leadr", "did you mean leader?"),
    ("kill candidate", "no candidate right now"),
    ("resume n1", "n1"),
    ("partition n1 n1", "named twice"),
    ("partition n1,n2 n2,n3", "named twice"),
    ("partition n1,n2,n3,n4,n5", "nothing to partition"),
    ("cut n1 n1", "no link to itself"),
    ("cut n1,n2 n3", "one node is needed"),
    ("kill client", "client is not a node"),
    ("delay n1 n2 -5ms", "5"),
    ("delay n1 n2 0ms", "changes nothing"),
    ("delay n1 n2 10ms --jitter 20ms", "jitter"),
    ("bandwidth n1 n2 0", "rate"),
    ("slice n1 n2 --size 0", "0"),
    ("slice n1 n2 --size 5 --variation 5", "5"),
    ("skew n1", "needs an offset or a rate"),
    ("skew n1 --rate 0", "rate"),
    ("lose 0", "above 0"),
    ("lose 101", "at most 100"),
    ("lose nan", "nan"),
)


async def test_refused_faults(running: Desk, capsys: Captured) -> None:
    for command, cause in FAULTS_REFUSED:
        assert await running.lab("fault", *command.replace("-5ms", "-- -5ms").split()) == 2, command
        out, err = capsys.readouterr()
        assert (out, err.count("\n")) == ("", 1), command
        assert cause in err
        assert running.cluster.faults.active() == [], command
        assert running.cluster.wanted == {}
        assert set(running.cluster.states.values()) == {NodeState.UP}


async def test_client_verbs(running: Desk, capsys: Captured) -> None:
    assert await running.lab("put", "x", "blue") == 0
    assert await running.lab("get", "x") == 0
    assert capsys.readouterr().out == "blue\n"
    assert await running.lab("watch", "--json") == 0
    told = [event["sentence"] for event in document(capsys)["events"]]
    assert any(line.startswith("client: get x, ok from n1 after ") for line in told)
    assert await running.lab("cas", "x", "green", "red") == 1
    assert "no: the key holds blue" in capsys.readouterr().err
    assert await running.lab("cas", "x", "blue", "red", "--json") == 0
    done = document(capsys)
    assert (done["ok"], done["node"], done["error"]) == (True, "n1", None)
    assert await running.lab("append", "x", "--", "-5") == 0
    assert running.cluster.values["x"] == b"red-5"
    assert await running.lab("delete", "x") == 0
    assert await running.lab("get", "x") == 1
    assert "no such key" in capsys.readouterr().err
    assert await running.lab("cas", "--absent", "y", "1") == 0
    assert await running.lab("put", "x", "1", "--node", "n2") == 1
    assert "n2 refused: not the leader" in capsys.readouterr().err


async def test_what_is_typed_most_loads_no_other_command(
    running: Desk, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`lab list`, `lab status` and plain requests are answered before all commands are loaded; with
    an option, or without all that is needed, they go the long way."""
    went_on: list[Sequence[str]] = []
    monkeypatch.setattr("labs.kit.command.main.run", went_on.append)
    assert await running.lab("list") == 0
    assert await running.lab("status") == 0
    assert await running.lab("put", "x", "a 'b' \\") == 0
    assert await running.lab("get", "x") == 0
    assert capsys.readouterr().out.endswith("a 'b' \\\n")
    assert await running.lab("get", "nothing") == 1
    assert not went_on
    longer = [
        ("get", "x", "--json"),
        ("put", "x"),
        ("get", "x", "y"),
        ("kill", "n1"),
        ("list", "raft"),
    ]
    for words in longer:
        await running.lab(*words)
    assert went_on == longer


async def test_any_bytes_survive(running: Desk, capsys: Captured, tmp_path: Path) -> None:
    """Arguments that are not UTF-8 arrive byte for byte, and are shown with escapes."""
    value = b"\xff\x00\x1b[2J" + "é世".encode()
    argument = os.fsdecode(value.replace(b"\x00", b""))
    assert await running.lab("put", "x", argument) == 0
    assert running.cluster.values["x"] == value.replace(b"\x00", b"")
    (tmp_path / "value").write_bytes(value)
    assert await running.lab("put", "x", "--file", str(tmp_path / "value")) == 0
    assert running.cluster.values["x"] == value
    capsys.readouterr()
    assert await running.lab("get", "x") == 0
    shown = capsys.readouterr().out
    assert shown == "\\xff\\x00\\x1b[2Jé世\n"
    assert await running.lab("get", "x", "--json") == 0
    import base64

    assert base64.b64decode(document(capsys)["value_base64"]) == value


@pytest.mark.parametrize("key", [os.fsdecode(b"\xff"), "", "k" * 1025])
async def test_bad_keys(running: Desk, capsys: Captured, key: str) -> None:
    assert await running.lab("put", key, "1") == 2
    assert capsys.readouterr().err.startswith("lab: a key ")
    assert running.cluster.sent == []


async def test_unknown_outcome_is_status_2(running: Desk, capsys: Captured) -> None:
    running.cluster.silent = set(running.cluster.nodes)
    words = ("put", "x", "1", "--node", "n1", "--timeout", "20ms")
    assert await running.lab(*words, "--json") == 2
    assert document(capsys)["ok"] is None
    assert await running.lab(*words) == 2
    assert "it may have happened" in capsys.readouterr().err


async def test_waiting_is_said_and_passes(
    running: Desk, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    """At a terminal an operation that takes long says what it waits for; the answer replaces it."""
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr("labs.kit.command.asking.SILENCE_S_MAX", 0.01)
    running.cluster.leader = None
    await running.silence()
    assert await running.lab("put", "x", "1", "--timeout", "300ms") == 1
    waiting, answer = capsys.readouterr().err.split("\r\x1b[K")[1:]
    assert waiting == "waiting for a leader: 5 of 5 nodes are up (300 ms at most)"
    assert answer.startswith("no: ")


async def test_logs(running: Desk, capsys: Captured) -> None:
    """A node's log, with everything that could steer the terminal escaped (SEC-10)."""
    running.cluster.log_path("n2").write_bytes(b"one\n\x1b]0;owned\x07two\n")
    assert await running.lab("logs", "n2", "--lines", "1") == 0
    assert capsys.readouterr().out == "\\x1b]0;owned\\x07two\n"
    assert await running.lab("logs", "n2", "--json") == 0
    assert document(capsys)["lines"][0] == "one"
    assert await running.lab("logs", "n7") == 2
    assert "no node is called 'n7'" in capsys.readouterr().err


async def test_an_empty_log_says_so(running: Desk, capsys: Captured) -> None:
    """A node that complained of nothing is no riddle: a line on stderr says where to look."""
    running.cluster.log_path("n1").write_bytes(b"")
    assert await running.lab("logs", "n1") == 0
    shown = capsys.readouterr()
    assert shown.out == ""
    assert "lab watch" in shown.err
