"""A core as a running process: one inbox, one step at a time, group commit.

The host steps every event that waits, makes all that they want durable in one transaction with one
fsync, and only then lets go what came behind the first durable effect. What came before it goes out
at once: so a leader's messages travel while its own disk works.
"""

from __future__ import annotations

import asyncio
import time
import traceback
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Protocol, TypeAlias

from google.protobuf.message import Message

from nodes import timeline
from nodes.core import (
    DURABLE,
    Call,
    Caller,
    CancelTimer,
    Core,
    CrashPoint,
    DurableEffect,
    Effect,
    Event,
    NodeId,
    Note,
    Requested,
    Respond,
    SetTimer,
    Started,
    TimerFired,
    saves_of,
)
from nodes.host.causality import Causality
from nodes.host.clock import SkewedClock
from nodes.host.crash_points import CrashPoints, kill_this_process
from nodes.host.deadlines import Deadlines
from nodes.host.peers import Transport
from nodes.host.rpc import Method
from nodes.host.text import printable
from nodes.host.turn import running_turn

BATCH_EVENTS_MAX = 512
SYNC_S = 1.0  # how long a node with fsync off leaves data unsynced
VIEW_S = 0.1  # how long what the node shows of itself may change before the timeline has it

# A commit as quick as this runs on the loop: the next batch has to wait for it anyway, and a second
# thread would fight for Python's lock. A slower disk gets its thread, so that the node still
# answers those who watch it.
INLINE_COMMIT_MS_MAX = 10.0
INLINE_SLOT_BYTES_MAX = 256 * 1024  # of one Save; a snapshot may be many megabytes
GATHER_S = 0.0003  # what is read so soon after such a commit has waited for it
COMMIT_WEIGHT = 0.2  # of the latest commit in the running mean

_OUTWARD = (Respond, Call, Note)


class CoreFailed(Exception):
    """The protocol raised. One line: what, and where; the cause is chained."""


class DurableStorage(Protocol):
    """Where a host keeps what must survive it. Used from one thread at a time."""

    @property
    def unsynced_bytes(self) -> int: ...
    def commit(self, effects: Sequence[DurableEffect]) -> None:
        """Makes all durable, in order."""

    def sync(self) -> None:
        """Makes durable what a commit without fsync left behind."""

    def size_bytes(self) -> int: ...


Die: TypeAlias = Callable[[str], Awaitable[None]]


async def die_at_once(_: str) -> None:
    """Without seeing off what was sent."""
    kill_this_process()


class Waiter(Protocol):
    """Waits for responses, to calls that it has numbered itself. It hears once of each, unless it
    abandons the call first."""

    def respond(self, call: int, response: Message, lamport: int, message: str) -> None: ...
    def stopped(self, call: int) -> None:
        """The host ended before it had a response."""


class Host:
    """Steps a core and carries out its effects. Everything but the disk runs on one loop."""

    def __init__(
        self,
        core: Core,
        *,
        storage: DurableStorage,
        transport: Transport,
        clock: SkewedClock,
        causality: Causality,
        crash_points: CrashPoints | None = None,
        die: Die = die_at_once,
        inline_commit_ms_max: float = INLINE_COMMIT_MS_MAX,
    ) -> None:
        self.core = core
        self._node = core.env.node_id
        self._storage = storage
        self._transport = transport
        self._clock = clock
        self._causality = causality
        self.crash_points = crash_points or CrashPoints()
        self._die = die  # ends the process at the crash point of that name
        self._dies_at: str | None = None
        self._loop = asyncio.get_running_loop()
        self._turn = running_turn()
        self._ended: asyncio.Future[None] = self._loop.create_future()
        self._inbox: deque[Event] = deque()
        self._busy = True  # a batch is under way or about to begin, or the host does not run
        self._stage: Callable[[], None] = self._step_batch  # what comes next of it
        self._durable: list[DurableEffect] = []  # of the batch
        self._held: list[Effect] = []  # until that is committed
        # A timer is the order that set it, and once it has run out, its event in the inbox. Only
        # the latest of a name counts: one that is replaced or cancelled meanwhile must not fire.
        self._timers: dict[str, SetTimer | TimerFired] = {}
        self._delays = Deadlines(self._fire)
        self._waiting: dict[int, tuple[Method, str, Waiter, int]] = {}
        self._calls = 0
        self._stopping = False
        self._sync_due = False
        self._sync_timer: asyncio.TimerHandle | None = None
        self._view_timer: asyncio.TimerHandle | None = None
        self._viewed: Message | None = None
        self._disk = ThreadPoolExecutor(max_workers=1, thread_name_prefix="disk")
        self._inline_commit_ms_max = inline_commit_ms_max
        self._commit_ms = 0.0  # running mean
        self._gathers_until_s = 0.0
        self.recovered = asyncio.Event()  # the core has digested what was on disk
        self.steps = 0
        self.commits = 0

    @property
    def inbox_length(self) -> int:
        """Events that wait."""
        return len(self._inbox)

    # ------------------------------------------------------------------------------- from outside

    def accept(
        self,
        node: NodeId,
        method: Method,
        request: Message,
        lamport: int,
        message: str,
        waiter: Waiter,
        call: int,
    ) -> Caller:
        """A request came in. A host that stops tells the waiter so before this returns."""
        self._calls = call_id = self._calls + 1
        caller = Caller(node, call_id)
        if self._stopping:
            waiter.stopped(call)
            return caller
        message = message or self._causality.next_message()
        self._causality.received(message, node, method.name, "request", lamport)
        self._waiting[call_id] = method, message, waiter, call
        self._deliver(Requested(caller, request))
        return caller

    def abandon(self, caller: Caller) -> None:
        """The caller is gone: a later response to it is dropped."""
        self._waiting.pop(caller.call_id, None)

    def stop(self) -> None:
        """`run` returns after the batch at hand. No harm if called twice."""
        self._stopping = True
        self._wake()

    async def run(self, started: Started) -> None:
        """Until `stop`. Raises CoreFailed when the core raises, StorageFailed when the disk fails;
        in both cases nothing of the step at hand goes out."""
        self._busy = False
        self._deliver(started)
        del started  # a log may be large, and this frame lives as long as the node
        try:
            await self._ended
            if self._dies_at is not None:
                await self._die(self._dies_at)
            elif self._storage.unsynced_bytes:
                await self._loop.run_in_executor(self._disk, self._storage.sync)
        finally:
            self._close()

    def _close(self) -> None:
        self._stopping = True
        self._delays.close()
        for timer in (self._sync_timer, self._view_timer):
            if timer is not None:
                timer.cancel()
        waiting, self._waiting = self._waiting, {}
        for _, _, waiter, call in waiting.values():
            waiter.stopped(call)
        self._disk.shutdown()

    def _tell_view(self) -> None:
        self._view_timer = None
        view = self.core.view()
        if view != self._viewed:
            self._viewed = view
            self._causality.happened(timeline.VIEW, timeline.view_fields(view))

    # ------------------------------------------------------------------------------------ stepping

    def _deliver(self, event: Event) -> None:
        self._inbox.append(event)
        self._wake()

    def _wake(self) -> None:
        if self._busy:
            return
        self._busy, self._stage = True, self._step_batch
        if time.monotonic() < self._gathers_until_s:
            # It came while the loop was committing, and other sockets may hold more of the batch.
            self._loop.call_soon(self._in_own_turn)
        else:
            self._turn.at_end(self._go_on)

    def _in_own_turn(self) -> None:
        self._turn.begin()
        self._go_on()
        self._turn.finish()

    def _go_on(self, disk_work: asyncio.Future[None] | None = None) -> None:
        """Runs the next stage of the batch. Whatever is raised ends `run`."""
        try:
            if disk_work is not None:
                disk_work.result()
            if not self._ended.done():
                self._stage()
        except Exception as error:
            if not self._ended.done():
                self._ended.set_exception(error)

    def _step_batch(self) -> None:
        # One reading of the clocks serves the batch: its messages had all arrived by then.
        inbox, durable, now = self._inbox, self._durable, self._clock.now()
        last_step = self.steps + (0 if self._stopping else BATCH_EVENTS_MAX)
        while inbox and self.steps < last_step and self._dies_at is None:
            event = inbox.popleft()
            if type(event) is TimerFired:
                if self._timers.get(event.name) is not event:
                    continue
                del self._timers[event.name]
                self._causality.happened(timeline.TIMER, {"name": event.name})
            self.steps += 1
            try:
                effects = self.core.step(event, now)
            except BaseException as error:
                why = describe_failure(self.core, event, error)
                raise CoreFailed(f"{self._node}: {why}") from error
            self._take(effects)
        if not durable:
            self._end_batch()
        elif self._commits_inline():
            self._stage = self._commit_inline
            self._turn.at_end(self._go_on)  # after the writes: they travel while the disk works
        else:
            self._on_disk_thread(self._commit, then=self._committed)

    def _take(self, effects: list[Effect]) -> None:
        for effect in effects:
            if type(effect) is SetTimer:
                if effect.delay_ms <= 0:
                    if not (self._inbox and self._timers.get(effect.name) is self._inbox[-1]):
                        self._fire(effect.name)  # else it fires last already
                    continue
                self._delays.drop(effect.name)
                self._timers[effect.name] = effect  # at once; its delay begins in its turn
            elif not isinstance(effect, _OUTWARD):
                if isinstance(effect, DURABLE):
                    self._durable.append(effect)
                elif isinstance(effect, CancelTimer):
                    self._delays.drop(effect.name)
                    self._timers.pop(effect.name, None)
                elif not isinstance(effect, CrashPoint):
                    raise self._blame(f"ordered {effect!r}: no effect")
                elif self.crash_points.ends_here(effect.name):
                    self._dies_at = effect.name
                    return
                continue
            if self._durable:
                self._held.append(effect)
            else:
                self._carry_out(effect)

    def _carry_out(self, effect: Effect) -> None:
        if type(effect) is Respond:
            caller, response = effect.caller, effect.response
            waiting = self._waiting.get(caller.call_id)
            if waiting is None:
                return  # its deadline passed, or its connection broke
            method, message, waiter, call = waiting
            if type(response) is not method.response_type:
                raise self._blame(f"responds to {method.path} with {response.DESCRIPTOR.full_name}")
            del self._waiting[caller.call_id]
            message += "r"
            lamport = self._causality.sent(message, caller.node, method.name, "response")
            waiter.respond(call, response, lamport, message)
        elif isinstance(effect, Call):
            try:
                self._transport.send(effect, self._deliver)
            except LookupError as error:
                raise self._blame(f"made a call that cannot be sent: {error}") from error
        elif isinstance(effect, Note):
            self._causality.happened(effect.kind, effect.fields)
        elif type(effect) is SetTimer and self._timers.get(effect.name) is effect:
            self._delays.set(effect.name, time.monotonic() + effect.delay_ms / 1000)

    def _fire(self, name: str) -> None:
        self._delays.drop(name)
        self._timers[name] = fired = TimerFired(name)
        self._deliver(fired)

    def _end_batch(self) -> None:
        if self._stopping or self._dies_at is not None:
            self._ended.set_result(None)
            return
        if self._view_timer is None:
            self.recovered.set()
            self._view_timer = self._loop.call_later(VIEW_S, self._tell_view)
        if self._sync_due:
            self._sync_due = False
            self._on_disk_thread(self._storage.sync, then=self._end_batch)
        elif self._inbox:  # A core that is never idle must not starve the server.
            self._stage = self._step_batch
            self._loop.call_soon(self._in_own_turn)
        else:
            self._busy = False

    def _blame(self, deed: str) -> CoreFailed:
        return CoreFailed(printable(f"{self._node}: {type(self.core).__name__} {deed}"))

    # ------------------------------------------------------------------------------------ the disk

    def _commits_inline(self) -> bool:
        if self._commit_ms >= self._inline_commit_ms_max:
            return False
        for effect in self._durable:
            for save in saves_of(effect):
                if save.state.ByteSize() > INLINE_SLOT_BYTES_MAX:
                    return False
        return True

    def _commit_inline(self) -> None:
        self._commit()
        self._committed()
        self._gathers_until_s = time.monotonic() + GATHER_S

    def _on_disk_thread(self, work: Callable[[], None], *, then: Callable[[], None]) -> None:
        self._stage = then
        self._loop.run_in_executor(self._disk, work).add_done_callback(self._go_on)

    def _commit(self) -> None:
        began_s = time.monotonic()
        try:
            self._storage.commit(self._durable)
        except ValueError as error:
            raise self._blame(f"ordered an {error}") from error
        took_ms = (time.monotonic() - began_s) * 1000
        self._commit_ms += COMMIT_WEIGHT * (took_ms - self._commit_ms)

    def _committed(self) -> None:
        self.commits += 1
        self._causality.happened(timeline.SAVED, {"effects": len(self._durable)})
        held, self._held, self._durable = self._held, [], []
        for effect in held:
            self._carry_out(effect)
        if self._storage.unsynced_bytes and self._sync_timer is None:
            self._sync_timer = self._loop.call_later(SYNC_S, self._ask_to_sync)
        self._end_batch()

    def _ask_to_sync(self) -> None:
        self._sync_timer = None
        self._sync_due = self._storage.unsynced_bytes > 0
        self._wake()


def describe_failure(core: Core, event: Event, error: BaseException) -> str:
    """One line: the exception, where it was raised, and at which event."""
    place = ""
    if frames := traceback.extract_tb(error.__traceback__):
        place = f" ({frames[-1].filename}:{frames[-1].lineno})"
    match event:
        case Requested(caller, request):
            what = f"{request.DESCRIPTOR.name} from {caller.node}"
        case TimerFired(name):
            what = f"timer {name}"
        case _:
            what = type(event).__name__
    return printable(f"{type(core).__name__} raised {error!r:.300}{place} at {what}")
