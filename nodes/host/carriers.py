"""What carries the calls of one link: each as a gRPC call of its own, or all on one stream.

Which of the two is the setting `transport` (transports.py). Cores, faults on single calls, and the
timeline are above, and see no difference.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol, TypeAlias

from google.protobuf.message import Message

from nodes.host.rpc import CallBroken, Method

# gRPC says this only when no connection could be made, so that nothing was sent.
NEVER_CONNECTED = "failed to connect to all addresses"

# Takes the outcome of a call, and the Lamport time and message id that came with a response.
Done: TypeAlias = Callable[[Message | CallBroken, int, str], None]


class Carrier(Protocol):
    """Carries the calls of one caller over one link."""

    def begin(
        self,
        method: Method,
        request: Message,
        lamport: int,
        message: str,
        timeout_ms: float,
        done: Done,
    ) -> int:
        """Starts a call and returns its number. `done` is called once, after this has returned."""

    def abandon(self, call: int) -> None:
        """The caller waits no longer, and the node is told."""

    async def close(self) -> None:
        """Calls under way end as CANCELLED."""
