"""The caller's end of a stream that carries the calls of a link.

A call meets what it would meet on its own: a deadline, or the loss of the connection, which fails
all calls under way at once. The next call connects again.
"""

from __future__ import annotations

import asyncio
from time import monotonic
from urllib.parse import unquote

from google.protobuf.message import DecodeError, Message

from nodes.core import NodeId
from nodes.host.carriers import NEVER_CONNECTED, Done
from nodes.host.deadlines import Deadlines
from nodes.host.frames import FramesBroken, Incoming, Outgoing
from nodes.host.headers import NODE, SESSION
from nodes.host.http2 import Connection, Headers, Stream
from nodes.host.rpc import CARRY_PATH, RECEIVE_BYTES_MAX, CallBroken, Method, Status, too_large
from protos import node_pb2

CONNECT_S_MAX = 3.0  # on a busy machine or a slow link
BACKOFF_S = 0.01  # after an attempt to connect has failed, calls fail at once for so long


class StreamCarrier:
    """A Carrier with one connection at a time. Use it on one loop."""

    def __init__(self, address: str, node: NodeId, session: str) -> None:
        self._headers = {
            ":method": "POST",
            ":scheme": "http",
            ":path": CARRY_PATH,
            ":authority": address,
            "content-type": "application/grpc",
            "te": "trailers",
            NODE: node,
            SESSION: session,
        }
        self._link: _Link | None = None
        self._calls = 0

    def begin(
        self,
        method: Method,
        request: Message,
        lamport: int,
        message: str,
        timeout_ms: float,
        done: Done,
    ) -> int:
        self._calls = call = self._calls + 1
        link, payload, now_s = self._link, request.SerializeToString(), monotonic()
        if link is None or (link.broken and now_s >= link.retry_s):
            link = self._link = _Link(self._headers)
        broken = link.broken
        if len(payload) > RECEIVE_BYTES_MAX:
            broken = CallBroken(*too_large("CLIENT: Sent", len(payload)))
        if broken:
            asyncio.get_running_loop().call_soon(done, broken, 0, "")
            return call
        link.calls[call] = method.response_type, done
        link.deadlines.set(call, now_s + timeout_ms / 1000)
        frame = link.outgoing.put(call, payload)
        frame.method, frame.message = method.path, message
        # The node forgets the caller a little later than the caller gives up, never earlier.
        frame.timeout_ms = int(timeout_ms) + 1 if timeout_ms > 0 else 1
        if lamport:
            frame.lamport = lamport
        if not link.will_write:
            link.write_soon()
        return call

    def abandon(self, call: int) -> None:
        if self._link is not None:
            self._link.abandon(call)

    async def close(self) -> None:
        if self._link is not None:
            await self._link.close()


class _Link(Connection):
    """One connection with its one stream. No call is sent before the node has greeted us, so a
    caller who hears NEVER_CONNECTED knows that nothing happened."""

    def __init__(self, headers: Headers) -> None:
        super().__init__(serves=False)
        self.calls: dict[int, tuple[type[Message], Done]] = {}
        self.deadlines = Deadlines(self._expire)
        self.outgoing = Outgoing(node_pb2.RequestFrames)
        self.will_write = False
        self.broken: CallBroken | None = None
        self.retry_s = 0.0
        self._headers = headers
        self._stream: _Responses | None = None
        self._is_connected = False
        loop = asyncio.get_running_loop()
        self._patience = loop.call_later(CONNECT_S_MAX, self.fail, Status.UNAVAILABLE, "timed out")
        self._connecting = loop.create_task(self._connect())

    async def _connect(self) -> None:
        host, _, port = self._headers[":authority"].rpartition(":")
        loop = asyncio.get_running_loop()
        try:
            await loop.create_connection(lambda: self, host.strip("[]"), int(port))
        except (OSError, ValueError, OverflowError) as error:
            self.fail(Status.UNAVAILABLE, str(error))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._is_connected = True

    def connection_lost(self, error: Exception | None) -> None:
        self._is_connected = False
        self.fail(Status.UNAVAILABLE, "the connection was closed")

    def on_greeted(self) -> None:
        if not self.broken:
            self._patience.cancel()
            self._stream = _Responses(self)
            self.write_headers(self._stream.number, self._headers.items())
            self.write_soon()

    def write_soon(self) -> None:
        self.will_write = True
        self.turn.at_end(self._write)

    def _write(self) -> None:
        self.will_write, stream = False, self._stream
        while stream and self.outgoing.count and not stream.unsent:
            stream.send(self.outgoing.take().SerializeToString())
            self.flush()

    def abandon(self, call: int) -> None:
        if self.calls.pop(call, None):
            self.deadlines.drop(call)
            if not self.outgoing.withdraw(call):
                self.outgoing.put(call, b"").abandoned = True
            self.write_soon()

    def _expire(self, call: int) -> None:
        _, done = self.calls.pop(call)
        self.outgoing.withdraw(call)
        done(CallBroken(Status.DEADLINE_EXCEEDED, "Deadline Exceeded"), 0, "")

    def fail(self, status: Status, details: str) -> None:
        """The connection is over, and with it every call."""
        if self.broken:
            return
        if not self.is_greeted:
            details, self.retry_s = f"{NEVER_CONNECTED}: {details}", monotonic() + BACKOFF_S
        self.broken, self._stream = CallBroken(status, details), None
        self._patience.cancel()
        self._connecting.cancel()
        self.deadlines.close()
        if self._is_connected:
            self.transport.abort()
        calls, self.calls = self.calls, {}
        for _, done in calls.values():
            done(self.broken, 0, "")

    async def close(self) -> None:
        self.fail(Status.CANCELLED, "the caller closed the connection")
        await asyncio.wait({self._connecting})
        await asyncio.sleep(0)  # asyncio closes the socket


class _Responses(Stream):
    def __init__(self, link: _Link) -> None:
        super().__init__(link, 1)
        self._link = link
        self._incoming: Incoming[node_pb2.ResponseFrame] = Incoming()

    def on_message(self, message: bytes) -> None:
        try:
            for frame in node_pb2.ResponseFrames.FromString(message).frames:
                if not frame.more and self._incoming.first is None:
                    self._end_call(frame, frame.part)
                elif arrived := self._incoming.take(frame):
                    self._end_call(arrived.frame, arrived.payload, arrived.size_bytes)
        except (FramesBroken, DecodeError) as error:
            self._link.fail(Status.INTERNAL, str(error))

    def _end_call(
        self, frame: node_pb2.ResponseFrame, payload: bytes | None, size_bytes: int = 0
    ) -> None:
        call = frame.call
        waiting = self._link.calls.pop(call, None)
        if waiting is None:
            return  # its deadline has passed
        self._link.deadlines.drop(call)
        response_type, done = waiting
        outcome: Message | CallBroken
        if frame.status:
            outcome = CallBroken(Status(frame.status), frame.details)
        elif payload is None:
            outcome = CallBroken(*too_large("CLIENT: Received", size_bytes))
        else:
            try:
                outcome = response_type.FromString(payload)
            except DecodeError:
                outcome = CallBroken(Status.INTERNAL, "the response is not a valid message")
        done(outcome, frame.lamport, frame.message)

    def on_headers(self, headers: Headers) -> None:
        status = headers.get("grpc-status", "0")[:3]
        if status != "0":
            code = Status(int(status)) if status.isdecimal() else Status.UNKNOWN
            self._link.fail(code, unquote(headers.get("grpc-message", "")))

    def on_bad_message(self, status: Status, details: str) -> None:
        self._link.fail(Status.INTERNAL, f"CLIENT: {details}")

    def on_drained(self) -> None:
        self._link.write_soon()

    def on_end(self) -> None:
        self.close()

    def on_closed(self) -> None:
        self._link.fail(Status.UNAVAILABLE, "the node ended the stream")
