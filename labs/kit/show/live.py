"""The cluster as a picture in a terminal: what `lab up`, `lab watch` and `lab status` show.

Everything is drawn from the document of `lab status --json`, so that a view from a second terminal
is the same as that of the conductor.
"""

from __future__ import annotations

import io
import time
from collections.abc import Mapping, Sequence
from typing import Any

from rich.console import Console, Group, RenderableType
from rich.table import Table
from rich.text import Text

from labs.kit.lab import Lab, no_leader
from labs.kit.lab.look import Column
from labs.kit.lab.registry import load_lab
from labs.kit.show.output import pasteable
from labs.kit.show.text import counted, span, visible
from nodes.wording import listed

REFRESH_S = 0.25
LINKS_SHOWN = 8
TOGETHER_MS = 250
Status = Mapping[str, Any]
Event = Mapping[str, Any]
_ROLE_STYLES = {"leader": "bold green", "candidate": "yellow", "pre_candidate": "yellow"}
_EVENT_STYLES = {"fault": "red", "down": "red", "crashed": "red", "heal": "green"}
_STATE_STYLES = {"up": "", "down": "red", "paused": "yellow", "silent": "magenta", "cut off": "red"}


def draw(lab: Lab, status: Status, events: Sequence[Event], lines: int, typed: str = "") -> Group:
    """The whole picture; `lines` of the last events. `typed` is how its reader types `lab`."""
    parts: list[RenderableType] = [headline(lab, status), node_table(lab, status)]
    parts += ending_lines(status)
    parts += diagnosis_lines(status, typed)
    parts += picture_lines(lab, status)
    parts += network_lines(status)
    told = story(status, events, lines)
    if status["faults"]:
        parts += [Text(), fault_line(status, typed, is_marked=len(told) > len(status["faults"]))]
    elif told:
        parts.append(Text())
    return Group(*parts, *told)


def print_status(status: Status) -> None:
    Console(highlight=False).print(draw(load_lab(status["lab"]), status, (), 0))


def status_text(status: Status, terminal: Mapping[str, str]) -> str:
    """What `print_status` would print there; see labs.kit.show.output.terminal."""
    text = io.StringIO()
    console = Console(file=text, highlight=False, _environ=terminal)
    console.print(draw(load_lab(status["lab"]), status, (), 0, terminal.get("command", "lab")))
    return text.getvalue()


def headline(lab: Lab, status: Status) -> Table:
    age_ms = (time.time() - float(status["started_at"])) * 1000
    line = Table.grid(expand=True)
    line.add_column(ratio=1, no_wrap=True, style="bold")
    line.add_column(justify="right", no_wrap=True, style="dim")
    line.add_row(Text(f"{visible(lab.id)}: {how_it_is(lab, status)}"), f"up {span(age_ms)}")
    line.add_row()
    return line


def how_it_is(lab: Lab, status: Status) -> str:
    """Who leads where a lab has a leader, and how many nodes are up unless that goes without
    saying."""
    if status["phase"] != "ready":
        return str(status["phase"])
    parts = []
    if leader := status.get("leader"):
        [view] = [node.get("view") or {} for node in status["nodes"] if node["id"] == leader]
        term = f" term {view['term']}" if "term" in view else ""
        parts.append(f"{visible(str(leader))} leads{term}")
    elif lab.leader is not no_leader:
        parts.append("no leader")
    states = [str(node["state"]) for node in status["nodes"]]
    if not parts or set(states) != {"up"}:
        parts.append(f"{states.count('up')} of {len(states)} nodes are up")
    return ", ".join(parts)


def node_table(lab: Lab, status: Status) -> Table:
    columns = [column for column in lab.look.columns if _is_shown(column, status)]
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim")
    for title in ("node", "state", *(("role",) if lab.look.roles else ())):
        table.add_column(title, no_wrap=True)
    for column in columns:
        table.add_column(column.title, justify="right", no_wrap=True)
    for node in status["nodes"]:
        table.add_row(*_row(lab, columns, status, node))
    return table


def _is_shown(column: Column, status: Status) -> bool:
    views = [node["view"] for node in status["nodes"] if node.get("view")]
    return not column.optional or any(column.value(view) not in ("", "0") for view in views)


def _row(
    lab: Lab, columns: Sequence[Column], status: Status, node: Mapping[str, Any]
) -> list[Text]:
    state, label = _state(status, node)
    role, view = visible(str(node.get("role") or "")), node.get("view")
    remark = lab.look.role_remark(view) if view else ""
    cells = [
        Text(visible(str(node["id"]))),
        Text(label, style=_STATE_STYLES.get(state, "")),
    ]
    if lab.look.roles:
        text = ", ".join(filter(None, (role.replace("_", "-"), remark)))
        cells.append(Text(text, style=_ROLE_STYLES.get(role, "")))
    style = "dim" if state != "up" else ""
    for column in columns:
        cells.append(Text(visible(column.value(view)) if view else "", style=style))
    return cells


def _state(status: Status, node: Mapping[str, Any]) -> tuple[str, str]:
    now_ms, state = float(status["now_ms"]), str(node["state"])
    if state == "up" and node.get("silent_since_ms") is not None:
        return "silent", f"silent {span(now_ms - float(node['silent_since_ms']))}"
    if state == "up":
        return ("cut off",) * 2 if _is_cut_off(status, str(node["id"])) else ("up", "up")
    return state, f"{state} {span(now_ms - float(node['since_ms']))}"


def _is_cut_off(status: Status, node: str) -> bool:
    """Whether nothing passes between this node and any other."""
    closed = [
        _lets_nothing_through(link)
        for link in status["links"]
        if link["from"] != "client" and node in (link["from"], link["to"])
    ]
    return len(closed) == 2 * (len(status["nodes"]) - 1) > 0 and all(closed)


def diagnosis_lines(status: Status, typed: str) -> list[Text]:
    """Why the lab is stuck, or may get stuck, and what to do; after an empty line."""
    sentences = [pasteable(visible(str(sentence)), typed) for sentence in status["diagnosis"]]
    return [Text(sentence, style="yellow") for sentence in ("", *sentences) if sentences]


def ending_lines(status: Status) -> list[Text]:
    """Why nodes are down that ended by themselves, or refused to start. A SIGKILL needs no line: it
    is a fault's, and those are listed."""
    endings = {node["id"]: str(node.get("ended") or "") for node in status["nodes"]}
    return [
        Text(visible(f"{node} {how}"), style="red")
        for node, how in endings.items()
        if how and "SIGKILL" not in how
    ]


def picture_lines(lab: Lab, status: Status) -> list[Text]:
    """What the lab draws besides, of the cluster and of the key that was asked for."""
    lines = list(lab.look.picture(_views(status), status["settings"]))
    if "key" in status:
        lines += lab.look.key_lines(status)
    return [Text(visible(line), no_wrap=True, overflow="ellipsis") for line in lines]


def _views(status: Status) -> dict[str, Mapping[str, Any]]:
    return {str(node["id"]): node["view"] for node in status["nodes"] if node["answers"]}


def network_lines(status: Status) -> list[Text]:
    """The links that are not clean, unless a fault in force says it already."""
    if status.get("network_error"):
        return [Text(f"network: {visible(str(status['network_error']))}", style="red")]
    names = [
        visible(f"{link['from']}->{link['to']}")
        for link in status["links"]
        if link.get("toxics") or not link.get("enabled", True)
    ]
    if not names or any(_is_of_links(str(fault["kind"])) for fault in status["faults"]):
        return []
    more = f" and {len(names) - LINKS_SHOWN} more" if len(names) > LINKS_SHOWN else ""
    shown = ", ".join(names[:LINKS_SHOWN]) + more
    return [Text(f"not clean: {shown} (lab status --json says how)", style="yellow")]


def _lets_nothing_through(link: Mapping[str, Any]) -> bool:
    cut = [
        toxic
        for toxic in link.get("toxics", ())
        if toxic["type"] == "timeout" and toxic["attributes"].get("timeout") == 0
    ]
    return len(cut) == 2 or not link.get("enabled", True)  # upstream and downstream


def _is_of_links(kind: str) -> bool:
    from nodes.cluster.faults import FAULTS
    from nodes.cluster.faults.families import LinkFault

    return issubclass(FAULTS[kind], LinkFault)


def fault_line(status: Status, typed: str, *, is_marked: bool) -> Table:
    """How many faults are in force, and the way out."""
    count = len(status["faults"])
    line = Table.grid(expand=True)
    line.add_column(ratio=1, no_wrap=True, style="red")
    line.add_column(justify="right", no_wrap=True)
    marked = ", marked !" if is_marked else ""
    line.add_row(
        f"{counted(count, 'fault')} in force{marked}", pasteable("undo: lab fault heal", typed)
    )
    return line


def story(status: Status, events: Sequence[Event], lines: int) -> list[Text]:
    """The faults in force, and as many of the last events as there is room for, by their time."""
    faults = [
        {"at_ms": fault["since_ms"], "kind": "fault", "sentence": visible(str(fault["sentence"]))}
        for fault in status["faults"]
    ]
    others = _folded([event for event in events if not any(_tells(event, one) for one in faults)])
    room = max(0, lines - len(faults))
    told = [(event, "  " if faults else "") for event in others[max(0, len(others) - room) :]]
    told += [(fault, "! ") for fault in faults]
    return [event_line(event, mark) for event, mark in sorted(told, key=lambda one: _at_ms(one[0]))]


def _at_ms(event: Event) -> float:
    return float(event["at_ms"])


def _tells(event: Event, fault: Event) -> bool:
    """Whether this event is the beginning of that fault, which may have more to say by now."""
    if event["kind"] != "fault" or _at_ms(event) < _at_ms(fault):
        return False
    return str(fault["sentence"]).startswith(str(event["sentence"]).partition("; ")[0])


def _folded(events: Sequence[Event]) -> list[Event]:
    """What several nodes say at about the same time takes one line."""
    groups: list[list[Event]] = []
    latest: dict[str, list[Event]] = {}
    for event in events:
        node, sentence = str(event.get("node", "")), str(event["sentence"])
        said = sentence.removeprefix(f"{node} ") if node else sentence
        group = latest.get(said)
        if said != sentence and group and _at_ms(event) - _at_ms(group[0]) < TOGETHER_MS:
            group.append(event)
        else:
            latest[said] = [event]
            groups.append(latest[said])
    return [_with_others(group) for group in groups]


def _with_others(group: Sequence[Event]) -> Event:
    first, *others = group
    nodes = {str(event["node"]) for event in others} - {first.get("node")}
    also = f"; {listed(tuple(sorted(nodes)))} too" if nodes else ""
    return {**first, "sentence": f"{first['sentence']}{also}"}


def event_line(event: Event, mark: str = "") -> Text:
    """One event: seconds since the lab began, and its sentence."""
    style = _EVENT_STYLES.get(str(event["kind"]), "none")
    text = Text(no_wrap=True, overflow="ellipsis")
    text.append(f"{_at_ms(event) / 1000:7.2f} s  ", style="dim")
    times = int(event.get("times", 1))
    again = f" ({times} times)" if times > 1 else ""
    return text.append(f"{mark}{event['sentence']}{again}", style=style)


def lines_for_events(console: Console, lab: Lab, status: Status, below: int = 0) -> int:
    """How many events fit between the rest and what is shown `below`, without scrolling."""
    rest = console.render_lines(draw(lab, status, (), 0))
    room = console.height - len(rest) + len(status["faults"]) - below - 2
    return max(3, min(15, room))


def can_redraw(console: Console) -> bool:
    """Whether the terminal can be drawn upon again and again; `TERM=dumb` and pipes cannot."""
    return console.is_terminal and not console.is_dumb_terminal
