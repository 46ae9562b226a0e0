"""How calls share a stream: what waits is written in batches, and what is large in parts.

One message at a time travels in parts, so that neither end ever holds many that are incomplete;
small ones pass between its parts.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from nodes.host.rpc import RECEIVE_BYTES_MAX
from protos import node_pb2

PART_BYTES = 32 * 1024
BATCH_BYTES = 64 * 1024  # a batch is closed once it has this many
BATCH_CALLS = 128  # or this many messages

Frame = TypeVar("Frame", node_pb2.RequestFrame, node_pb2.ResponseFrame)
_Batch = TypeVar("_Batch", node_pb2.RequestFrames, node_pb2.ResponseFrames)


class FramesBroken(Exception):
    """The other end does not keep to the rules. One line."""


@dataclass(slots=True, eq=False)
class _Filled:
    """A batch that has not left yet; `size_bytes` counts its messages."""

    batch: Any
    frames: Any
    calls: list[int]
    size_bytes: int = 0


class Outgoing(Generic[_Batch]):
    """Messages of calls that wait to be written, first come first served. A small one goes straight
    into the batch in which it will leave."""

    def __init__(self, batch_type: type[_Batch]) -> None:
        self._batch_type: type[_Batch] = batch_type
        self._batches: deque[_Filled] = deque()
        self._large: deque[tuple[Any, bytes]] = deque()  # the first frame, the whole message
        self._sent_bytes = 0  # of the first large one
        self.count = 0
        self.waiting_bytes = 0

    def put(self, call: int, payload: bytes) -> Any:
        """Returns the message's first frame, for the caller to fill in what goes with it."""
        size_bytes = len(payload)
        self.count += 1
        self.waiting_bytes += size_bytes
        if size_bytes > PART_BYTES:
            self._large.append((self._batch_type().frames.add(call=call), payload))
            return self._large[-1][0]
        last = self._batches[-1] if self._batches else None
        if last is None or last.size_bytes >= BATCH_BYTES or len(last.calls) >= BATCH_CALLS:
            batch = self._batch_type()
            self._batches.append(last := _Filled(batch, batch.frames, []))
        last.calls.append(call)
        frame = last.frames.add()
        frame.call = call
        if payload:
            last.size_bytes += size_bytes
            frame.part = payload
        return frame

    def withdraw(self, call: int) -> bool:
        """Drops the message, if it still waits. A receiver that has a part of it is told."""
        for filled in self._batches:
            if call in filled.calls:
                place = filled.calls.index(call)
                size_bytes = len(filled.frames[place].part)
                del filled.calls[place], filled.frames[place]
                filled.size_bytes -= size_bytes
                # Protobuf frees nothing of a message before it frees all of it.
                filled.batch = self._batch_type(frames=filled.frames)
                filled.frames = filled.batch.frames
                if not filled.calls:
                    self._batches.remove(filled)
                self._gone(1, size_bytes)
                return True
        for place, (first, payload) in enumerate(self._large):
            if first.call == call:
                del self._large[place]
                self._gone(1, len(payload))
                if place == 0 and self._sent_bytes:  # before any part of the next large one
                    self._sent_bytes = 0
                    batch = self._batch_type(frames=[{"call": call, "abandoned": True}])
                    self._batches.appendleft(_Filled(batch, batch.frames, [call]))
                    self.count += 1
                return True
        return False

    def take(self) -> _Batch:
        """The next batch. It has a part of what is large, so that small ones cannot hold it up."""
        batch: _Batch
        if self._batches:
            filled = self._batches.popleft()
            batch = filled.batch
            self._gone(len(filled.calls), filled.size_bytes)
        else:
            batch = self._batch_type()
        if self._large:
            first, payload = self._large[0]
            begin, end = self._sent_bytes, self._sent_bytes + PART_BYTES
            frame = batch.frames.add(call=first.call, part=payload[begin:end])
            if begin == 0:
                frame.MergeFrom(first)
            frame.more = end < len(payload)
            self._sent_bytes = end if frame.more else 0
            if not frame.more:
                self._large.popleft()
                self._gone(1, len(payload))
        return batch

    def _gone(self, count: int, size_bytes: int) -> None:
        self.count -= count
        self.waiting_bytes -= size_bytes


class Arrived(NamedTuple, Generic[Frame]):
    """A whole message: its first frame, and its bytes, or None when they are too many."""

    frame: Frame
    payload: bytes | None
    size_bytes: int


class Incoming(Generic[Frame]):
    """Puts messages together again that come in parts."""

    def __init__(self) -> None:
        self.first: Frame | None = None  # of the message that is coming in parts
        self._payload = bytearray()
        self._size_bytes = 0

    def take(self, frame: Frame) -> Arrived[Frame] | None:
        """The message that is complete now, if one is. Raises FramesBroken."""
        first = self.first
        if first is None or first.call != frame.call:
            if not frame.more:
                return Arrived(frame, frame.part, len(frame.part))
            if first is not None:
                raise FramesBroken(f"calls {first.call} and {frame.call} both come in parts")
            first = self.first = frame
        self._size_bytes += len(frame.part)
        if self._size_bytes <= RECEIVE_BYTES_MAX:
            self._payload += frame.part
        else:
            self._payload.clear()
        if frame.more:
            return None
        fits = self._size_bytes <= RECEIVE_BYTES_MAX
        arrived = Arrived(first, bytes(self._payload) if fits else None, self._size_bytes)
        self.forget(first.call)
        return arrived

    def forget(self, call: int) -> None:
        """The rest of this message will not come."""
        if self.first is not None and self.first.call == call:
            self.first, self._size_bytes = None, 0
            self._payload.clear()
