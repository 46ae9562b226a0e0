"""What a lab is: data that the command, the conductor and the checks read.

A lab's `lab.py` imports this module and nothing heavy, so that `lab list` stays quick: cores and
protos are named, never imported here. Views reach a lab as plain dictionaries, in the field names
of its proto.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import field
from typing import TYPE_CHECKING

from labs.kit.lab.delays import DelaysMs
from labs.kit.lab.look import Look, Value, Views
from labs.kit.lab.tour import Step
from nodes.parts.fact import fact

if TYPE_CHECKING:
    from nodes.cluster.api import ClusterSpec


@fact
class Setting:
    """One setting of a lab: a whole number within bounds, or one of a few words.

    `doc` is one line; a name ends in its unit.
    """

    name: str
    default: Value
    doc: str
    minimum: int = 0
    maximum: int = 2**31 - 1
    choices: tuple[str, ...] = ()

    def parse(self, text: str) -> Value:
        """The value that a user wrote. Raises ValueError with one line that says what is
        allowed."""
        if self.choices:
            if text not in self.choices:
                raise ValueError(f"{self.name}={text}: expected one of {', '.join(self.choices)}")
            return text
        try:
            value = int(text)
        except ValueError:
            raise ValueError(f"{self.name}={text}: expected a whole number") from None
        if not self.minimum <= value <= self.maximum:
            raise ValueError(f"{self.name}={text}: expected {self.minimum} to {self.maximum}")
        return value


PATIENCE_WAIT_UNITS = 10  # of the lab's own waits: how long an operation tries, unless told


@fact
class SettingsVerdict:
    """What a lab thinks of a combination of settings: errors refuse it, warnings are told."""

    errors: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


def accept(settings: Mapping[str, Value], node_count: int) -> SettingsVerdict:
    """The verdict of a lab whose settings do not depend on each other."""
    return SettingsVerdict()


def no_leader(views: Views) -> str | None:
    """For labs that have no leader."""
    return None


def all_answer(views: Views, node_ids: Sequence[str]) -> bool:
    """Ready once every node answers."""
    return all(node in views for node in node_ids)


def silent(then: Views, now: Views, node_ids: Sequence[str]) -> tuple[str, ...]:
    """For labs in which a node that answers has nothing to catch up with."""
    return tuple(node for node in node_ids if node not in now)


def no_diagnosis(
    settings: Mapping[str, Value], views: Views, states: Mapping[str, str], delays_ms: DelaysMs
) -> Sequence[str]:
    """For labs that cannot get stuck, or do not know why."""
    return ()


@fact
class Lab:
    """A lab. `core` is `module:Class`; `protos` are module names whose services the core serves.

    `parts` are the files of the course, in their order, each with a `PART` in it
    (labs.kit.grading.course); a lab may have none.
    `ready(views, node_ids)` says whether the cluster can serve; `lagging(then, now, node_ids)`
    names those that have yet to learn what was committed `then`; `wait_unit_ms(settings)` is the
    longest time the protocol waits before it acts, the unit of all deadlines around it.
    `diagnose(settings, views, states, delays_ms)` says in sentences why the cluster is stuck, or
    may get stuck, and what to do.
    `crash_points` are the points of the core at which a node can be made to die, each with what it
    means, in one line.
    `system` is the `module:Class` that runs somebody else's program (nodes.cluster.system_world),
    in a lab that has no core; `needs` are its programs, each with how to get it, and `own_client`
    is the command of the system's own client, with {host} and {port}.
    `client` is the `module:Class` of what clients can ask (labs.kit.lab.client); `look` is all that
    is display; `tour` is what to try, step by step (labs.kit.lab.tour). `interview` is a module
    with `draw_question(seed)` and `CASES` (labs.kit.lab.question).
    """

    id: str
    title: str
    summary: str
    protos: tuple[str, ...]
    core: str
    client: str
    system: str = ""
    needs: Mapping[str, str] = field(default_factory=dict)
    own_client: str = ""
    parts: tuple[str, ...] = ()
    look: Look = field(default_factory=Look)
    nodes_default: int = 5
    nodes_min: int = 1
    nodes_max: int = 7
    order: int = 100
    settings: tuple[Setting, ...] = ()
    validate: Callable[[Mapping[str, Value], int], SettingsVerdict] = accept
    leader: Callable[[Views], str | None] = no_leader
    ready: Callable[[Views, Sequence[str]], bool] = all_answer
    lagging: Callable[[Views, Views, Sequence[str]], tuple[str, ...]] = silent
    diagnose: Callable[[Mapping[str, Value], Views, Mapping[str, str], DelaysMs], Sequence[str]] = (
        no_diagnosis
    )
    wait_unit_ms: Callable[[Mapping[str, Value]], int] = lambda _settings: 1000
    crash_points: Mapping[str, str] = field(default_factory=dict)
    tour: tuple[Step, ...] = ()
    interview: str = ""

    def setting(self, name: str) -> Setting | None:
        return next((setting for setting in self.settings if setting.name == name), None)

    def defaults(self) -> dict[str, Value]:
        return {setting.name: setting.default for setting in self.settings}

    def simulated(
        self, params: Mapping[str, Value] | None = None, *, nodes: int = 0, seed: int = 0
    ) -> ClusterSpec:
        """A cluster of this lab for the simulator, with the default settings but for these."""
        from nodes.cluster.api import ClusterSpec, NodeSpec

        numbers = range(1, 1 + (nodes or self.nodes_default))
        ids = tuple(NodeSpec(f"n{number}", self.core) for number in numbers)
        settings = self.defaults() | dict(params or {})
        return ClusterSpec(self.id, self.protos, ids, settings, seed)
