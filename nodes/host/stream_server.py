"""The served end of a stream that carries calls: it is bounded in what it can make the node hold.

A stream that has too much under way is not read until some of it is done: the caller waits, the
node's memory does not grow, and other streams go on.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from time import monotonic

from google.protobuf.message import DecodeError, Message

from nodes.core import Caller, NodeId
from nodes.host.deadlines import Deadlines
from nodes.host.frames import FramesBroken, Incoming, Outgoing
from nodes.host.http2 import Connection
from nodes.host.listener import STOPS, Served
from nodes.host.process import Host
from nodes.host.rpc import RECEIVE_BYTES_MAX, Method, Status, too_large
from protos import node_pb2

CALLS_MAX = 1000  # under way on one stream
# All open requests may end up in one commit, during which a leader sends no heartbeat.
REQUEST_BYTES_MAX = RECEIVE_BYTES_MAX
HELD_BYTES_MAX = 4 * RECEIVE_BYTES_MAX  # together with the responses that are not sent yet
NO_METHOD = Status.UNIMPLEMENTED, "Method not found!"
NO_REQUEST = Status.INTERNAL, "the request is not a valid message"


class ServedStream(Served):
    """Transport.Carry of protos/node.proto. The Waiter of all its calls."""

    def __init__(
        self,
        connection: Connection,
        number: int,
        node: NodeId,
        methods: Mapping[str, Method],
        host: Host,
    ) -> None:
        super().__init__(connection, number)
        self._node = node
        self._methods = methods
        self._host = host
        self._calls: dict[int, tuple[Caller, int]] = {}  # with the size of the request
        self._held_bytes = 0  # their sum
        self._deadlines = Deadlines(self._abandon)
        # A response is written also when its deadline has passed meanwhile: the caller ignores it.
        self._outgoing = Outgoing(node_pb2.ResponseFrames)
        self._incoming: Incoming[node_pb2.RequestFrame] = Incoming()
        self._untaken: deque[node_pb2.RequestFrame] = deque()  # while the stream is full
        self._will_write = self._is_read = self._stopping = False

    # ------------------------------------------------------------------------------------ requests

    def on_message(self, message: bytes) -> None:
        try:
            frames = node_pb2.RequestFrames.FromString(message).frames
        except DecodeError as error:
            self.finish(Status.INVALID_ARGUMENT, f"not a valid batch of frames: {error}")
            return
        if len(frames) > CALLS_MAX:
            self.finish(Status.INVALID_ARGUMENT, f"a batch has {CALLS_MAX} frames at most")
            return
        self._untaken += frames[:]
        self._take_frames()

    def _take_frames(self) -> bool:
        """Says whether there was room for all of them."""
        frames, outgoing, now_s = self._untaken, self._outgoing, monotonic()
        try:
            while frames:
                if (
                    len(self._calls) + outgoing.count >= CALLS_MAX
                    or self._held_bytes >= REQUEST_BYTES_MAX
                    or self._held_bytes + outgoing.waiting_bytes >= HELD_BYTES_MAX
                ):
                    self.pause_reading()
                    return False
                frame = frames.popleft()
                if frame.abandoned:
                    self._incoming.forget(frame.call)
                    self._abandon(frame.call)
                elif not frame.more and self._incoming.first is None:
                    self._accept(frame, frame.part, now_s)
                elif arrived := self._incoming.take(frame):
                    self._accept(arrived.frame, arrived.payload, now_s, arrived.size_bytes)
        except FramesBroken as error:
            frames.clear()
            self.finish(Status.INVALID_ARGUMENT, str(error))
            return False
        return True

    def _accept(
        self, frame: node_pb2.RequestFrame, payload: bytes | None, now_s: float, size_bytes: int = 0
    ) -> None:
        call, method = frame.call, self._methods.get(frame.method)
        if call in self._calls:
            raise FramesBroken(f"call {call} is under way already")
        if method is None:
            self._fail(call, *NO_METHOD)
            return
        if payload is None:
            self._fail(call, *too_large("SERVER: Received", size_bytes))
            return
        try:
            request = method.request_type.FromString(payload)
        except DecodeError:
            self._fail(call, *NO_REQUEST)
            return
        caller = self._host.accept(
            self._node, method, request, frame.lamport, frame.message[:80], self, call
        )
        self._calls[call] = caller, len(payload)
        self._held_bytes += len(payload)
        if timeout_ms := frame.timeout_ms:
            self._deadlines.set(call, now_s + timeout_ms / 1000)

    def _abandon(self, call: int) -> None:
        if call in self._calls:
            self._host.abandon(self._release(call))

    def _release(self, call: int) -> Caller:
        caller, size_bytes = self._calls.pop(call)
        self._held_bytes -= size_bytes
        self._deadlines.drop(call)
        self._write_soon()
        return caller

    # ----------------------------------------------------------------------------------- responses

    def respond(self, call: int, response: Message, lamport: int, message: str) -> None:
        self._release(call)
        payload = response.SerializeToString()
        if len(payload) > RECEIVE_BYTES_MAX:
            self._fail(call, *too_large("SERVER: Sent", len(payload)))
            return
        frame = self._outgoing.put(call, payload)
        frame.lamport, frame.message = lamport, message

    def stopped(self, call: int) -> None:
        self._fail(call, Status.UNAVAILABLE, STOPS)

    def _fail(self, call: int, status: Status, details: str) -> None:
        frame = self._outgoing.put(call, b"")
        frame.status, frame.details = status, details
        self._write_soon()

    def _write_soon(self) -> None:
        if not self._will_write:
            self._will_write = True
            self.connection.turn.at_end(self._write)

    def _write(self) -> None:
        """Writes what the caller takes, and reads on if that has made room."""
        self._will_write = False
        if not self.is_open:
            return
        while self._outgoing.count and not self.unsent:
            self.reply(self._outgoing.take().SerializeToString())
            self.connection.flush()
        if self._stopping:
            if not self._outgoing.count:
                super().stop()
        elif self._untaken:
            if self._take_frames():
                self.resume_reading()
        elif self._is_read and not self._calls and not self._outgoing.count:
            self.finish(Status.OK)

    def on_drained(self) -> None:
        super().on_drained()
        self._write_soon()

    # ------------------------------------------------------------------------------------- the end

    def stop(self) -> None:
        """No more is read; what is answered is written."""
        self._stopping = True
        self.pause_reading()
        self._write()

    def on_end(self) -> None:
        self._is_read = True
        self._write_soon()

    def on_closed(self) -> None:
        for call in tuple(self._calls):
            self._abandon(call)
        self._deadlines.close()
