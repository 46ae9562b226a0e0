"""Work that waits until all that arrived together has been read, and no longer.

A request is read, stepped, committed and answered. With `call_soon`, each of the four would cost a
round of the event loop; here they follow each other in the reader's own turn.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from weakref import WeakKeyDictionary


class Turn:
    """A reader calls `begin` and `finish` around its work. Without a reader, the loop finishes."""

    def __init__(self) -> None:
        self._work: deque[Callable[[], None]] = deque()
        self._will_finish = False

    def begin(self) -> None:
        self._will_finish = True

    def at_end(self, work: Callable[[], None]) -> None:
        """First come, first served; never before this returns."""
        self._work.append(work)
        if not self._will_finish:
            self._will_finish = True
            asyncio.get_running_loop().call_soon(self.finish)

    def finish(self) -> None:
        self._will_finish, work = True, self._work
        try:
            while work:
                work.popleft()()
        finally:
            self._will_finish = False
            if work:  # one of them raised
                asyncio.get_running_loop().call_soon(self.finish)


_turns: WeakKeyDictionary[asyncio.AbstractEventLoop, Turn] = WeakKeyDictionary()


def running_turn() -> Turn:
    """The one that everything on the running loop shares."""
    return _turns.setdefault(asyncio.get_running_loop(), Turn())
