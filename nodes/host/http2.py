"""gRPC's messages over HTTP/2 (RFC 9113), read and written on the event loop itself.

Python's gRPC library hands each message from thread to thread, which makes a round trip eight times
as long as the socket's own (guide/performance.md). So nodes write the same bytes on their
own. There is no TLS, compression, push or priority. The library remains the caller of every unary
and control call, so each lab that starts shows that the two understand each other.

A stream buffers one window and one message at most, whatever the other end does.
"""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Iterable
from typing import TypeAlias, cast

import hpack

from nodes.host.rpc import RECEIVE_BYTES_MAX, Status
from nodes.host.turn import running_turn

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, PRIORITY, RESET, SETTINGS, PUSH, PING, GOAWAY, WINDOW, CONTINUATION = range(10)
END_STREAM, ACK, END_HEADERS, PADDED, WEIGHTED = 1, 1, 4, 8, 32  # flags
NO_ERROR, PROTOCOL_ERROR, REFUSED_STREAM = 0, 1, 7
_TABLE_SIZE, _ENABLE_PUSH, _STREAMS_MAX, _FIRST_WINDOW, _HEADERS_MAX = 1, 2, 3, 4, 6  # settings

STREAMS_MAX = 1000
FRAME_BYTES_MAX = 16 * 1024
HEADERS_BYTES_MAX = 16 * 1024
WINDOW_BYTES = 4 * 1024 * 1024  # that the other end may send ahead
BACKLOG_BYTES_MAX = 64 * 1024 * 1024  # written, and not taken by the socket
_DEFAULT_WINDOW_BYTES = 65_535
_READ_BYTES = 64 * 1024
_31_BITS = 2**31 - 1

_FRAME = struct.Struct(">IBI")  # length << 8 | kind, flags, stream
_MESSAGE = struct.Struct(">BI")  # compressed, length
_SETTING = struct.Struct(">HI")
_NUMBER = struct.Struct(">I")

Headers: TypeAlias = dict[str, str]


class ProtocolError(Exception):
    """The other end breaks the rules of HTTP/2, which ends the connection."""


def frame(kind: int, flags: int, stream: int, payload: bytes | bytearray = b"") -> bytes:
    return _FRAME.pack(len(payload) << 8 | kind, flags, stream) + payload


class Stream:
    """One gRPC call, at either end. Subclasses say what happens in the methods named `on_...`."""

    message_bytes_max = RECEIVE_BYTES_MAX

    def __init__(self, connection: Connection, number: int) -> None:
        self.connection = connection
        self.number = number
        self.is_open = True
        self.peer_ended = False
        self.window_bytes = connection.first_window_bytes  # that we may send
        self.unsent = bytearray()
        self._unread = bytearray()
        self._owed_bytes = 0  # received, and not yet given back as window
        self._reads = self._keeps = True
        connection.streams[number] = self

    def on_headers(self, headers: Headers) -> None:
        """Any but those that opened the stream."""

    def on_message(self, message: bytes) -> None:
        raise NotImplementedError

    def on_bad_message(self, status: Status, details: str) -> None:
        """Nothing more can be read."""
        raise NotImplementedError

    def on_end(self) -> None:
        """The other end sends no more, and all its messages have been read."""

    def on_drained(self) -> None:
        """What had to wait in `unsent` has been written."""

    def on_closed(self) -> None:
        """Once, whichever end closed the stream."""

    def close(self) -> None:
        if self.is_open:
            self.is_open = False
            self.stop_reading()
            self.unsent.clear()
            del self.connection.streams[self.number]
            self.on_closed()

    # ------------------------------------------------------------------------------------- sending

    def send(self, message: bytes) -> None:
        """What the windows or the socket do not take now waits in `unsent`."""
        self.unsent += _MESSAGE.pack(False, len(message)) + message
        self.send_unsent()

    def send_unsent(self) -> None:
        connection, unsent = self.connection, self.unsent
        while unsent and not connection.is_congested:
            size = min(len(unsent), self.window_bytes, connection.window_bytes, FRAME_BYTES_MAX)
            if size <= 0:
                return
            self.window_bytes -= size
            connection.window_bytes -= size
            connection.write(frame(DATA, 0, self.number, unsent[:size]))
            del unsent[:size]
            if len(unsent) > _READ_BYTES:
                connection.flush()  # so that a full socket is noticed

    # ----------------------------------------------------------------------------------- receiving

    def pause_reading(self) -> None:
        """The other end has to wait once it has used up its window."""
        self._reads = False

    def stop_reading(self) -> None:
        """For good: whatever else comes is dropped."""
        self._reads = self._keeps = False
        self._unread.clear()

    def resume_reading(self) -> None:
        self._reads = self._keeps
        self._read()

    def receive(self, data: bytes, counted_bytes: int, ends: bool) -> None:
        self._owed_bytes += counted_bytes
        if self.peer_ended or self._owed_bytes > WINDOW_BYTES:
            raise ProtocolError("data beyond the end of a stream, or beyond its window")
        if self._keeps:
            self._unread += data
        self.peer_ended = ends
        self._read()

    def _read(self) -> None:
        unread = self._unread
        while self._reads and len(unread) >= _MESSAGE.size:
            compressed, size = _MESSAGE.unpack_from(unread)
            end = _MESSAGE.size + size
            if compressed:
                self.stop_reading()
                self.on_bad_message(Status.UNIMPLEMENTED, "compression is not supported")
            elif size > self.message_bytes_max:
                self.stop_reading()
                why = f"Received message larger than max ({size} vs. {self.message_bytes_max})"
                self.on_bad_message(Status.RESOURCE_EXHAUSTED, why)
            elif len(unread) < end:
                break
            else:
                message = bytes(unread[_MESSAGE.size : end])
                del unread[:end]
                self.on_message(message)
        if not self._reads:
            return
        if self.peer_ended:
            self.on_end()
        elif self._owed_bytes >= WINDOW_BYTES // 4:
            self.connection.write(frame(WINDOW, 0, self.number, _NUMBER.pack(self._owed_bytes)))
            self._owed_bytes = 0


class Connection(asyncio.BufferedProtocol):
    """One socket, at either end. Make it on the running loop."""

    transport: asyncio.Transport

    def __init__(self, *, serves: bool) -> None:
        self.streams: dict[int, Stream] = {}
        self.window_bytes = self.first_window_bytes = _DEFAULT_WINDOW_BYTES
        self.is_greeted = False  # the other end has sent its settings
        self.is_congested = False
        self.was_heard = False
        self.turn = running_turn()
        self._serves = self._awaits_preface = serves
        self._buffer = memoryview(bytearray(_READ_BYTES))
        self._rest = b""  # the start of a frame
        self._unwritten: list[bytes] = []
        self._owed_bytes = 0
        self._last_stream = 0  # that the other end opened
        self._block: tuple[int, int, bytes] | None = None  # stream, flags, headers so far
        self._encoder = hpack.Encoder()
        self._decoder = hpack.Decoder(HEADERS_BYTES_MAX)

    def on_greeted(self) -> None:
        """The connection works."""

    def on_stream(self, number: int, headers: Headers) -> None:
        """The caller opens a stream: make a Stream of it."""

    # ------------------------------------------------------------------------------------- sending

    def write(self, data: bytes) -> None:
        """Everything written in one turn leaves in one piece."""
        if not self._unwritten:
            self.turn.at_end(self.flush)
        self._unwritten.append(data)

    def flush(self) -> None:
        if self._unwritten:
            data, self._unwritten = b"".join(self._unwritten), []
            if not self.transport.is_closing():
                self.transport.write(data)
            if self.is_congested and self.transport.get_write_buffer_size() > BACKLOG_BYTES_MAX:
                self.transport.abort()  # It asks for more and more, and reads none of it.

    def write_headers(self, stream: int, fields: Iterable[tuple[str, str]], flags: int = 0) -> None:
        block = self._encoder.encode(fields, huffman=False)
        assert len(block) <= FRAME_BYTES_MAX, "our own headers are short"
        self.write(frame(HEADERS, flags | END_HEADERS, stream, block))

    def reset(self, stream: int, code: int) -> None:
        self.write(frame(RESET, 0, stream, _NUMBER.pack(code)))

    def go_away(self, code: int = NO_ERROR, why: str = "") -> None:
        """Tells the other end to open no more streams."""
        self.write(frame(GOAWAY, 0, 0, struct.pack(">II", self._last_stream, code) + why.encode()))
        self.flush()

    def _send_unsent(self) -> None:
        for stream in tuple(self.streams.values()):
            if stream.unsent:
                stream.send_unsent()
                if not stream.unsent:
                    stream.on_drained()

    # --------------------------------------------------------------------------- called by asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        settings = (
            (_STREAMS_MAX, STREAMS_MAX) if self._serves else (_ENABLE_PUSH, 0),
            (_FIRST_WINDOW, WINDOW_BYTES),
            (_HEADERS_MAX, HEADERS_BYTES_MAX),
        )
        if not self._serves:
            self.write(PREFACE)
        self.write(frame(SETTINGS, 0, 0, b"".join(_SETTING.pack(*pair) for pair in settings)))
        self.write(frame(WINDOW, 0, 0, _NUMBER.pack(WINDOW_BYTES)))

    def eof_received(self) -> None:
        self.transport.abort()  # `close` would wait for an end that may never read again

    def connection_lost(self, error: Exception | None) -> None:
        for stream in tuple(self.streams.values()):
            stream.close()

    def pause_writing(self) -> None:
        self.is_congested = True
        if self._serves:  # If both ends stopped reading, they would wait for each other.
            self.transport.pause_reading()

    def resume_writing(self) -> None:
        self.is_congested = False
        self.transport.resume_reading()
        self._send_unsent()

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self.was_heard = True
        self.turn.begin()
        try:
            self._rest = self._take_frames(self._rest + self._buffer[:nbytes])
        except (ProtocolError, hpack.HPACKError, struct.error) as error:
            self.go_away(PROTOCOL_ERROR, f"{error!s:.200}")
            self.transport.abort()
        finally:
            self.turn.finish()

    # ----------------------------------------------------------------------------------- receiving

    def _take_frames(self, data: bytes) -> bytes:
        """Returns what is left after the last whole frame."""
        start = 0
        if self._awaits_preface:
            if not PREFACE.startswith(data[: len(PREFACE)]):
                raise ProtocolError("this port speaks gRPC, without TLS")
            if len(data) < len(PREFACE):
                return data
            self._awaits_preface, start = False, len(PREFACE)
        while (begin := start + _FRAME.size) <= len(data):
            head, flags, number = _FRAME.unpack_from(data, start)
            size, kind = head >> 8, head & 0xFF
            if size > FRAME_BYTES_MAX:
                raise ProtocolError(f"a frame of {size} bytes")
            if begin + size > len(data):
                break
            start = begin + size
            if (kind == CONTINUATION) == (self._block is None):
                raise ProtocolError("the parts of a header block must follow each other")
            if kind == DATA:
                self._take_data(flags, number & _31_BITS, data[begin:start])
            else:
                self._take_other(kind, flags, number & _31_BITS, data[begin:start])
        return data[start:]

    def _take_data(self, flags: int, number: int, payload: bytes) -> None:
        self._owed_bytes += len(payload)
        if self._owed_bytes >= WINDOW_BYTES // 4:  # The windows of the streams set the bound.
            self.write(frame(WINDOW, 0, 0, _NUMBER.pack(self._owed_bytes)))
            self._owed_bytes = 0
        if stream := self.streams.get(number):  # else it was on its way when we closed the stream
            data = _unpadded(payload) if flags & PADDED else payload
            stream.receive(data, len(payload), flags & END_STREAM != 0)

    def _take_other(self, kind: int, flags: int, number: int, payload: bytes) -> None:
        """Ignores priorities and unknown kinds; and GOAWAY, after which the connection ends."""
        stream = self.streams.get(number)
        if kind in (HEADERS, CONTINUATION):
            self._take_block(flags, number, payload)
        elif kind == SETTINGS and not flags & ACK:
            self._take_settings(payload)
        elif kind == PING and not flags & ACK:
            if len(payload) != 8:
                raise ProtocolError("a ping has 8 bytes")
            self.write(frame(PING, ACK, 0, payload))
        elif kind == RESET and stream:
            stream.close()
        elif kind == WINDOW and (owner := stream if number else self):
            owner.window_bytes += _NUMBER.unpack(payload)[0] & _31_BITS
            self._send_unsent()
        elif kind == PUSH:
            raise ProtocolError("gRPC has no push")

    def _take_settings(self, payload: bytes) -> None:
        settings = dict(_SETTING.iter_unpack(payload))
        if _TABLE_SIZE in settings and settings[_TABLE_SIZE] < self._encoder.header_table_size:
            self._encoder.header_table_size = settings[_TABLE_SIZE]
        growth = settings.get(_FIRST_WINDOW, self.first_window_bytes) - self.first_window_bytes
        self.first_window_bytes += growth
        for stream in self.streams.values():
            stream.window_bytes += growth
        self.write(frame(SETTINGS, ACK, 0))
        self._send_unsent()
        if not self.is_greeted:
            self.is_greeted = True
            self.on_greeted()

    def _take_block(self, flags: int, number: int, payload: bytes) -> None:
        if self._block is None:
            payload = _unpadded(payload) if flags & PADDED else payload
            payload = payload[5:] if flags & WEIGHTED else payload
        first_number, first_flags, block = self._block or (number, flags, b"")
        block += payload
        if number != first_number or number % 2 == 0 or len(block) > HEADERS_BYTES_MAX:
            raise ProtocolError("headers that are too large, or on the wrong stream")
        if not flags & END_HEADERS:
            self._block = number, first_flags, block
            return
        self._block = None
        fields = cast("list[tuple[bytes, bytes]]", self._decoder.decode(block, raw=True))
        headers = {name.decode("latin-1"): value.decode("latin-1") for name, value in fields}
        if stream := self.streams.get(number):
            stream.on_headers(headers)
        elif self._serves and number > self._last_stream:
            self._last_stream = number
            if len(self.streams) < STREAMS_MAX:
                self.on_stream(number, headers)
            else:
                self.reset(number, REFUSED_STREAM)
        if first_flags & END_STREAM and (stream := self.streams.get(number)):
            stream.receive(b"", 0, ends=True)


def _unpadded(payload: bytes) -> bytes:
    if not payload or payload[0] >= len(payload):
        raise ProtocolError("more padding than frame")
    return payload[1 : len(payload) - payload[0]]
