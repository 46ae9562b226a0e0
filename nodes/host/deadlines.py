"""Many deadlines on one timer of the loop: nearly all are dropped or moved long before they end."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from math import inf
from time import monotonic
from typing import Generic, TypeVar

_Key = TypeVar("_Key")


class Deadlines(Generic[_Key]):
    """`expire` gets each key whose time is up, the earliest first."""

    def __init__(self, expire: Callable[[_Key], None]) -> None:
        self._expire = expire
        self._ends_s: dict[_Key, float] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._looks_s = inf

    def set(self, key: _Key, ends_s: float) -> None:
        """In monotonic time."""
        self._ends_s[key] = ends_s
        if ends_s < self._looks_s:
            self._look_at(ends_s)

    def drop(self, key: _Key) -> None:
        """No harm if it has no deadline."""
        self._ends_s.pop(key, None)

    def close(self) -> None:
        """Drops all."""
        self._ends_s.clear()
        self._look_at(inf)

    def _look_at(self, time_s: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self._looks_s = None, time_s
        if time_s < inf:
            self._timer = asyncio.get_running_loop().call_later(time_s - monotonic(), self._look)

    def _look(self) -> None:
        now_s, ends_s = monotonic(), self._ends_s
        due = sorted((key for key in ends_s if ends_s[key] <= now_s), key=ends_s.__getitem__)
        try:
            for key in due:
                if ends_s.get(key, inf) <= now_s:  # unless an earlier one has dropped or moved it
                    del ends_s[key]
                    self._expire(key)
        finally:
            self._look_at(min(ends_s.values(), default=inf))
