"""Deadlines of many calls on one timer."""

from __future__ import annotations

import asyncio
from time import monotonic

from nodes.host.deadlines import Deadlines


async def test_calls_expire_in_the_order_of_their_deadlines() -> None:
    """Whichever was set first; and a call that has ended does not."""
    expired = asyncio.Queue[int]()
    deadlines = Deadlines(expired.put_nowait)
    now_s = monotonic()
    for call, timeout_ms in ((1, 60), (2, 20), (3, 1), (4, 40)):
        deadlines.set(call, now_s + timeout_ms / 1000)
    deadlines.drop(4)
    assert [await expired.get() for _ in range(3)] == [3, 2, 1]


async def test_nothing_expires_once_closed() -> None:
    """And what is set after that does."""
    expired = asyncio.Queue[int]()
    deadlines = Deadlines(expired.put_nowait)
    deadlines.set(1, 0)
    deadlines.close()
    deadlines.set(2, monotonic() + 0.005)
    assert await expired.get() == 2
