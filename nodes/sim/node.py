"""One simulated node: steps its core and carries out the effects in order.

A crash can fall between any two effects of a step. That is how "told but not saved" is found.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from google.protobuf.message import Message

from nodes.cluster.api import NodeState
from nodes.core import (
    DURABLE,
    Append,
    Call,
    Caller,
    CallFailed,
    CancelTimer,
    Core,
    CrashPoint,
    Effect,
    Event,
    NodeId,
    Note,
    Now,
    Requested,
    Respond,
    Responded,
    Save,
    SaveAll,
    SetTimer,
    TimerFired,
)
from nodes.sim.disk import SimDisk
from nodes.sim.loop import Timer, cancel

if TYPE_CHECKING:
    from nodes.sim.cluster import SimCluster

WALL_CLOCK_BEGAN_MS = 1_700_000_000_000
UP, DOWN, PAUSED = NodeState.UP, NodeState.DOWN, NodeState.PAUSED  # an enum is slow to ask
TELLING = (Call, Respond)  # what was ordered before has to be durable
TRUE_CLOCK = (0, 0.0, 1.0)  # wall = mono + offset, drifting at a rate since a moment


class SimNode:
    """Volatile: the core, its timers, what waits for it. Durable: the disk."""

    def __init__(self, world: SimCluster, node_id: NodeId, disk: SimDisk) -> None:
        self.world = world
        self.node_id = node_id
        self.disk = disk
        self.state = DOWN
        self.core: Core | None = None
        self.incarnation = 0
        self.steps = 0
        self.viewed_at = -1  # how many steps came before `viewed`
        self.viewed: Message | None = None
        self.told: Message | None = None  # the view that the timeline has
        self.amnesia = False
        self.effects_until_crash: int | None = None
        self.boundaries = 0  # before and between effects, and before each sync: where it may crash
        self.crash_points: dict[str, int] = {}  # armed, and how many passes are let go first
        self.passed: dict[str, int] = {}  # how often the core came by, armed or not
        self.crashed_at: str | None = None  # the point at which the latest life ended
        self.crashed_before: Effect | None = None  # by `effects_until_crash`
        self.ended = asyncio.Event()
        self.ended.set()
        self.clock = TRUE_CLOCK
        self._timers: dict[str, Timer | TimerFired] = {}  # the latter waits in the inbox
        self._inbox: deque[Event] = deque()
        self._busy = False
        self._frozen: Callable[[], None] | None = None  # what a paused node will go on with

    # ----------------------------------------------------------------------------- life and death

    def start(self, make_core: Callable[[], Core]) -> None:
        """Comes up with what the disk holds."""
        self.incarnation += 1
        self.viewed_at = -1
        self.told = None
        self.crashed_at = None
        self.ended.clear()
        self.state = UP
        self.core = make_core()
        self.take(self.disk.load(amnesia=self.amnesia))

    def crash(self, *, power_cut: bool) -> None:
        """Everything volatile is gone, in the middle of whatever it was."""
        self.state = DOWN
        self.incarnation += 1
        self.core = None
        for name in tuple(self._timers):
            self._cancel_timer(name)
        self._inbox.clear()
        self._busy = False
        self._frozen = None
        self.effects_until_crash = None
        self.disk.crash(power_cut=power_cut)
        self.ended.set()

    def pause(self) -> None:
        """Stops between two instructions; the kernel goes on taking messages in."""
        self.state = PAUSED

    def resume(self) -> None:
        """Goes on as if nothing had happened; no harm if it was not paused."""
        if self.state != PAUSED:
            return
        self.state = UP
        frozen, self._frozen = self._frozen, None
        if frozen:
            frozen()
        self._work()

    @property
    def between_steps(self) -> bool:
        """Up, and nothing is half done."""
        return self.state == UP and not self._busy

    # -------------------------------------------------------------------------------------- events

    def take(self, event: Event) -> None:
        """Steps an event, or puts it into the inbox if it has to wait."""
        if self._busy or self._inbox or self.state is not UP or type(event) is TimerFired:
            if self.state is not DOWN:
                self._inbox.append(event)
        else:
            assert self.core is not None
            effects = self.world.step(self, self.core, event)
            self._busy = True
            self._carry_out(event, effects, 0, written=False)
        if self._inbox:
            self._work()

    def now(self) -> Now:
        """The node's own clocks."""
        mono_ms = self.world.now_ms()
        if self.clock is TRUE_CLOCK:
            return Now(mono_ms, WALL_CLOCK_BEGAN_MS + mono_ms)
        offset_ms, since_ms, rate = self.clock
        drift_ms = (mono_ms - since_ms) * (rate - 1)
        return Now(mono_ms, WALL_CLOCK_BEGAN_MS + mono_ms + offset_ms + int(drift_ms))

    def _work(self) -> None:
        while self._inbox and self.state is UP and not self._busy:
            event = self._inbox.popleft()
            if isinstance(event, TimerFired):
                if self._timers.get(event.name) is not event:
                    continue  # Cancelled or set anew while it waited.
                del self._timers[event.name]
            assert self.core is not None
            effects = self.world.step(self, self.core, event)
            self._busy = True
            self._carry_out(event, effects, 0, written=False)

    def _carry_out(self, event: Event, effects: list[Effect], start: int, *, written: bool) -> None:
        position = start - 1
        for effect in effects[start:] if start else effects:
            position += 1
            self.boundaries += 1
            if self.effects_until_crash is not None and self._crashes_here(effect):
                return
            if written and isinstance(effect, TELLING):
                self._sync_then(event, effects, position)
                return
            if isinstance(effect, Call):
                ended = partial(self._call_ended, self.incarnation, effect)
                self.world.send(self.node_id, effect.peer, effect.request, effect.timeout_ms, ended)
            elif type(effect) is Respond:
                self.world.respond(self.node_id, effect.caller, effect.response)
            elif type(effect) is SetTimer:
                name = effect.name
                if type(timer := self._timers.get(name)) is list:
                    cancel(timer)
                self._timers[name] = self.world.loop.after(effect.delay_ms, self._fire, name)
            elif isinstance(effect, DURABLE):
                self.disk.write(effect)
                written = True
            elif isinstance(effect, Note):
                self.world.noted(self.node_id, effect.kind, effect.fields)
            elif isinstance(effect, CancelTimer):
                self._cancel_timer(effect.name)
            elif self.crash_points.get(effect.name) != 0:
                self._pass(effect.name)
            elif written:  # What was ordered before is durable.
                self._sync_then(event, effects, position)
                return
            else:
                self._die_at(effect.name)
                return
        if written:
            self.boundaries += 1
            if self.effects_until_crash is None or not self._crashes_here(None):
                self._sync_then(event, effects, len(effects))
            return
        self._busy = False
        self.amnesia = False  # What the node made of it, if anything, is durable by now.
        self.world.stepped(self, event, effects)

    def _sync_then(self, event: Event, effects: list[Effect], position: int) -> None:
        """Later effects wait for the disk, and so does the next event."""
        incarnation = self.incarnation

        def synced() -> None:
            if incarnation != self.incarnation:
                return
            if self.state == PAUSED:
                self._frozen = synced
                return
            self.disk.sync()
            self._carry_out(event, effects, position, written=False)
            self._work()

        delay_ms = self.world.sync_ms()
        if delay_ms:
            self.world.loop.after(delay_ms, synced)
        else:
            self.disk.sync()
            self._carry_out(event, effects, position, written=False)

    def _pass(self, point: str) -> None:
        self.passed[point] = self.passed.get(point, 0) + 1
        if point in self.crash_points:
            self.crash_points[point] -= 1

    def _die_at(self, point: str) -> None:
        """A point that was died of is spent."""
        self._pass(point)
        del self.crash_points[point]
        self.world.crash_now(self.node_id, point=point)
        self.crashed_at = point

    def _crashes_here(self, before: Effect | None) -> bool:
        assert self.effects_until_crash is not None, "it was told when to crash"
        self.effects_until_crash -= 1
        if self.effects_until_crash >= 0:
            return False
        self.crashed_before = before
        self.world.crash_now(self.node_id)
        return True

    def _call_ended(
        self, incarnation: int, call: Call, response: Message | None, reason: str
    ) -> None:
        if incarnation == self.incarnation:
            self.take(CallFailed(call, reason) if response is None else Responded(call, response))

    def _fire(self, name: str) -> None:
        self._timers[name] = fired = TimerFired(name)
        self.take(fired)

    def _cancel_timer(self, name: str) -> None:
        timer = self._timers.pop(name, None)
        if isinstance(timer, list):
            cancel(timer)


def describe(event: Event) -> tuple[str, Message | None]:
    """What an event is, for digests and timelines."""
    match event:
        case Requested(Caller(node, _), request):
            return f"requested {node}", request
        case Responded(call, response):
            return f"responded {call.peer}", response
        case CallFailed(call, reason):
            return f"failed {call.peer} {reason}", call.request
        case TimerFired(name):
            return f"timer {name}", None
        case _:
            return "started", None


def describe_effect(effect: Effect | None) -> str:
    """An effect in few words."""
    match effect:
        case None:
            return "the sync at the end of the step"
        case Save(slot):
            return f"saving {slot}"
        case SaveAll(saves):
            return f"saving {', '.join(save.slot for save in saves)} as one"
        case Append(log, first_index):
            return f"appending to {log} at {first_index}"
        case Call(peer, request):
            return f"{type(request).__name__} to {peer}"
        case Respond(caller, response):
            return f"{type(response).__name__} to {caller.node}"
        case CrashPoint(name):
            return f"the crash point {name}"
    return type(effect).__name__
