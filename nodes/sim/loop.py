"""An asyncio event loop whose time is virtual: it never waits, it jumps to the next timer.

Checks and workloads are plain async code; on this loop ten seconds of theirs take milliseconds, and
the same program takes the same course every time.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context
from dataclasses import dataclass
from heapq import heappop, heappush
from selectors import SelectSelector
from typing import Any, TypeAlias, TypeVar, TypeVarTuple, Unpack

T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")


class Deadlock(Exception):
    """The program waits, and nothing is left that could ever happen."""


# What `VirtualLoop.after` returns: [when, how many were set before, callback, arguments]. A list,
# because the simulator makes two per step. A handle takes the callback's place, without arguments.
Timer: TypeAlias = list[Any]


def cancel(timer: Timer) -> None:
    """It will not run; no harm if it has. What it holds is let go at once: a deadline stays in the
    heap until its moment, long after the call that it was for."""
    timer[2], timer[3] = None, ()


@dataclass(slots=True)
class Look:
    """Comes again and again, and runs once there is news since it was set, or its time is up."""

    awake: asyncio.Future[None]
    every_s: float
    ends_s: float
    seen: int
    _cancelled: bool = False

    def _run(self) -> None:
        _wake(self.awake)


class VirtualLoop(asyncio.SelectorEventLoop):
    """Time starts at 0 and moves only when everything that is ready has run.

    Timers are kept here and not by asyncio: those of one moment run in the order in which they were
    set, and a heap of lists is several times faster than one of handles.
    """

    _ready: deque[Any]  # asyncio's own: handles, and our timers
    _stopping: bool

    def __init__(self) -> None:
        self.now_s = 0.0
        self._timers: list[Timer] = []
        self._timers_set = 0
        self.news = 0  # grows whenever something may have changed
        super().__init__(SelectSelector())

    # Nothing ever comes from another thread, so the loop needs no sockets to be woken by; a browser
    # has none.
    def _make_self_pipe(self) -> None:
        self._csock = None

    def _close_self_pipe(self) -> None:
        pass

    def time(self) -> float:
        return self.now_s

    def call_at(
        self,
        when: float,
        callback: Callable[[Unpack[Arguments]], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        handle = asyncio.TimerHandle(when, callback, args, self, context)
        self._set(when, handle)
        return handle

    def after(self, delay_ms: float, callback: Callable[..., object], *args: object) -> Timer:
        """As `call_later`, at a fraction of the price."""
        self._timers_set += 1
        timer = [self.now_s + delay_ms / 1000, self._timers_set, callback, args]
        heappush(self._timers, timer)
        return timer

    async def sleep(self, delay_ms: float) -> None:
        """As `asyncio.sleep`, at a fraction of the price."""
        if delay_ms <= 0:
            return await asyncio.sleep(0)
        awake = self.create_future()
        timer = self.after(delay_ms, _wake, awake)
        try:
            await awake
        finally:
            cancel(timer)

    async def next_look(self, seen: int, *, every_s: float, ends_s: float) -> None:
        """Sleeps for `every_s`, and again while `news` is still what was `seen`; not beyond
        `ends_s`."""
        awake = self.create_future()
        # What is ready may change something yet.
        look = Look(awake, every_s, ends_s, -1 if self._ready else seen)
        self._set(self.now_s + every_s, look)
        try:
            await awake
        finally:
            look._cancelled = True

    def _set(self, when: float, handle: asyncio.TimerHandle | Look) -> None:
        self._timers_set += 1
        heappush(self._timers, [when, self._timers_set, handle, None])

    def _run_once(self) -> None:
        """Runs all that is ready. Asyncio's own asks sockets first, and for the time."""
        ready = self._ready
        if not ready and not self._stopping:
            self._jump()
        for _ in range(len(ready)):
            handle = ready.popleft()
            if type(handle) is not list:
                if not handle._cancelled:
                    handle._run()
            elif handle[2] is not None:
                try:
                    handle[2](*handle[3])
                except Exception as error:
                    self._raised(handle, error)

    def _raised(self, timer: Timer, error: Exception) -> None:
        context = {"message": "a timer raised", "exception": error, "handle": timer}
        self.call_exception_handler(context)

    def _jump(self) -> None:
        """Moves on to the next timer, and makes all timers of that moment ready.

        One that is alone and cheap is run on the spot; if nothing came of it, so is the next.
        """
        ready, timers = self._ready, self._timers
        while not ready:
            if not timers:
                raise Deadlock("nothing is scheduled, and the program waits")
            when, _, callback, args = timer = heappop(timers)
            if callback is None or (args is None and callback._cancelled):
                continue
            if when > self.now_s:
                self.now_s = when
            is_alone = not timers or timers[0][0] > self.now_s
            if is_alone and args is not None:
                self.news += 1
                try:
                    callback(*args)
                except Exception as error:
                    self._raised(timer, error)
                continue
            if is_alone and type(callback) is Look and self._is_idle(callback):
                self._set(self.now_s + callback.every_s, callback)
                continue
            due = [callback if args is None else timer]
            while timers and timers[0][0] <= self.now_s:
                timer = heappop(timers)
                due.append(timer[2] if timer[3] is None else timer)
            looks = [handle for handle in due if type(handle) is Look]
            if len(looks) < len(due):
                self.news += 1
            elif all(map(self._is_idle, looks)):
                for look in looks:
                    self._set(self.now_s + look.every_s, look)
                continue
            ready.extend(due)

    def _is_idle(self, look: Look) -> bool:
        return look.seen == self.news and self.now_s < look.ends_s


def _wake(sleeper: asyncio.Future[None]) -> None:
    if not sleeper.done():
        sleeper.set_result(None)


def run_virtual(main: Callable[[], Coroutine[Any, Any, T]]) -> T:
    """Runs `main` on a loop of its own in virtual time and returns its result.

    Raises Deadlock when the program waits for something that cannot happen.
    """
    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        return runner.run(main())
