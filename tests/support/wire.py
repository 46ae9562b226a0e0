"""A caller that writes HTTP/2 frame by frame, for what no gRPC library would do."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator

import hpack
from google.protobuf.message import Message

from nodes.host import http2
from nodes.host.headers import NODE, SESSION
from nodes.host.rpc import Status


def prefixed(message: Message) -> bytes:
    return message.ByteSize().to_bytes(5) + message.SerializeToString()


def header_block(path: str, *more: tuple[str, str]) -> bytes:
    return hpack.Encoder().encode([(":path", path), (NODE, "client"), (SESSION, "right"), *more])


class Wire:
    """It grants no more than the window that every connection begins with."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer
        self.data = bytearray()
        self._decoder = hpack.Decoder()

    def write(self, kind: int, flags: int, stream: int, payload: bytes = b"") -> None:
        self.writer.write(http2.frame(kind, flags, stream, payload))

    def open(self, stream: int, path: str, *more: tuple[str, str]) -> None:
        self.write(http2.HEADERS, http2.END_HEADERS, stream, header_block(path, *more))

    def send(self, stream: int, message: Message) -> None:
        self.write(http2.DATA, 0, stream, prefixed(message))

    async def next(self, kind: int) -> bytes:
        """The payload of the next frame of this kind."""
        while True:
            head = await self.reader.readexactly(9)
            payload = await self.reader.readexactly(int.from_bytes(head[:3]))
            if head[3] == http2.DATA:
                self.data += payload
            if head[3] == http2.HEADERS:
                self.headers = dict(self._decoder.decode(payload, raw=True))
            if head[3] == kind:
                return payload

    async def ping(self) -> None:
        """Returns once the node has read all that came before."""
        self.write(http2.PING, 0, 0, b"12345678")
        assert await self.next(http2.PING) == b"12345678"

    async def status(self) -> Status:
        while True:
            await self.next(http2.HEADERS)
            if b"grpc-status" in self.headers:
                return Status(int(self.headers[b"grpc-status"]))

    def messages(self) -> Iterator[bytes]:
        while self.data:
            end = 5 + int.from_bytes(self.data[:5])
            yield bytes(self.data[5:end])
            del self.data[:end]


@contextlib.asynccontextmanager
async def wire(address: str) -> AsyncIterator[Wire]:
    host, _, port = address.rpartition(":")
    reader, writer = await asyncio.open_connection(host, int(port))
    writer.write(http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0))
    try:
        async with asyncio.timeout(30):
            yield Wire(reader, writer)
    finally:
        writer.transport.abort()
