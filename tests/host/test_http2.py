"""The gRPC that nodes speak: with gRPC's own library, and with callers that break the rules."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from random import Random
from typing import Any
from unittest.mock import Mock

import grpc
import grpc.aio
import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc

from nodes.host import http2, listener
from nodes.host.http2 import CONTINUATION, DATA, END_HEADERS, HEADERS, frame
from nodes.host.rpc import CARRY_PATH, CallBroken, Status
from nodes.host.server import HEALTH_CHECK
from protos import node_pb2
from tests.host.test_stream import ECHO, Bench, ask, echo_frame, frames
from tests.host.test_stream import bench as bench
from tests.support import ping_pb2 as pb
from tests.support.seeds import share_of
from tests.support.wire import header_block, prefixed, wire


def test_status_codes_are_those_of_grpc() -> None:
    assert {code.name: code.value[0] for code in grpc.StatusCode} == Status.__members__


async def test_our_caller_talks_to_a_server_of_the_library(bench: Bench) -> None:
    """Several windows' worth of data each way, and then a status with its words."""

    async def carry(batches: AsyncIterator[bytes], context: Any) -> AsyncIterator[bytes]:
        async for batch in batches:
            for asked in node_pb2.RequestFrames.FromString(batch).frames:
                if not asked.part:
                    await context.abort(grpc.StatusCode.DATA_LOSS, "100% gone ☃")
                back = node_pb2.ResponseFrame(call=asked.call, part=asked.part, more=asked.more)
                yield node_pb2.ResponseFrames(frames=[back]).SerializeToString()

    handlers: Any = {"Carry": grpc.stream_stream_rpc_method_handler(carry)}
    service = grpc.method_handlers_generic_handler("faultlab.node.Transport", handlers)
    server = grpc.aio.server(handlers=[service])
    carrier = bench.carrier(f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}")
    await server.start()
    try:
        texts = ["small", *(letter * 3_000_000 for letter in "abcd")]
        found = await asyncio.gather(*(ask(carrier, text, 60_000) for text in texts))
        assert [end.response for end in found] == [pb.EchoResponse(text=text) for text in texts]
        with pytest.raises(CallBroken, match="DATA_LOSS: 100% gone ☃"):
            await ask(carrier, "")
    finally:
        await server.stop(0)


async def test_health_is_watched_until_the_node_stops(bench: Bench) -> None:
    async with grpc.aio.insecure_channel(bench.address) as channel:
        health = health_pb2_grpc.HealthStub(channel)
        with pytest.raises(grpc.aio.AioRpcError, match="NOT_FOUND"):
            await health.Check(health_pb2.HealthCheckRequest(service="other"))
        watch = health.Watch(health_pb2.HealthCheckRequest())
        assert (await watch.read()).status == health_pb2.HealthCheckResponse.SERVING
        await bench.server.stop()
        with pytest.raises(grpc.aio.AioRpcError, match="the node stops"):
            await watch.read()


async def test_a_unary_caller_is_forgotten_at_its_deadline_or_reset(bench: Bench) -> None:
    async with wire(bench.address) as caller:
        caller.open(1, ECHO.path)
        caller.send(1, pb.EchoRequest())
        caller.write(http2.RESET, 0, 1, bytes(4))
        caller.open(3, ECHO.path, ("grpc-timeout", "20m"))
        caller.send(3, pb.EchoRequest())
        assert await caller.status() is Status.DEADLINE_EXCEEDED
        assert bench.desk.abandoned == [1, 2]


async def test_a_response_keeps_to_the_window_and_its_status_comes_last(bench: Bench) -> None:
    async with wire(bench.address) as caller:
        caller.write(http2.SETTINGS, 0, 0, b"\0\4" + (3).to_bytes(4))
        caller.open(1, ECHO.path)
        caller.send(1, pb.EchoRequest(text="hello"))
        await bench.desk.until_accepted(1)
        bench.desk.answer(1)
        await caller.ping()
        assert len(caller.data) == 3
        caller.write(http2.SETTINGS, 0, 0, b"\0\4" + (100).to_bytes(4))
        assert await caller.status() is Status.OK
        assert caller.data == prefixed(pb.EchoResponse(text="hello"))


async def test_sec_14_streams_and_strangers_messages_are_limited(bench: Bench) -> None:
    async with wire(bench.address) as caller:
        for stream in range(http2.STREAMS_MAX + 1):
            caller.open(2 * stream + 1, HEALTH_CHECK)
        assert int.from_bytes(await caller.next(http2.RESET)) == http2.REFUSED_STREAM
        caller.write(DATA, 0, 1, (1_000_000).to_bytes(5))
        assert await caller.status() is Status.RESOURCE_EXHAUSTED
        caller.write(DATA, 0, 3, b"\1\0\0\0\0")  # compressed
        assert await caller.status() is Status.UNIMPLEMENTED


async def test_sec_14_a_stranger_that_reads_nothing_is_not_buffered(bench: Bench) -> None:
    async with wire(bench.address) as caller:
        caller.write(http2.SETTINGS, 0, 0, b"\0\4" + bytes(4))  # no window at all
        caller.open(1, HEALTH_CHECK)
        for _ in range(10):
            caller.write(DATA, 0, 1, bytes(10_000))
        await caller.ping()
        [connection] = bench.server._callers
        assert len(connection.streams[1]._unread) + len(connection.streams[1].unsent) < 100


async def test_a_silent_caller_is_pinged_and_then_dropped(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(listener, "SILENCE_S", 0.02)
    async with wire(bench.address) as caller:
        assert (await caller.reader.read()).endswith(frame(http2.PING, 0, 0, bytes(8)))


def served(bench: Bench, data: bytes, piece_bytes: int) -> Any:
    """The transport of a connection that has read this."""
    transport, connection = Mock(), listener._Caller(bench.services.route, set())
    transport.is_closing.return_value = False
    connection.connection_made(transport)
    with contextlib.ExitStack() as stack:
        stack.callback(connection.connection_lost, None)
        for start in range(0, len(data), piece_bytes):
            if not transport.abort.called:
                piece = data[start : start + piece_bytes]
                connection.get_buffer(-1)[: len(piece)] = piece
                connection.buffer_updated(len(piece))
    return transport


BLOCK = header_block(ECHO.path)
TWO_CALLS = b"".join(
    (
        http2.PREFACE,
        frame(http2.SETTINGS, 0, 0, b"\0\1\0\0\0\0"),
        frame(HEADERS, http2.PADDED | http2.WEIGHTED, 1, b"\2" + bytes(5) + BLOCK[:7] + b"\0\0"),
        frame(CONTINUATION, END_HEADERS, 1, BLOCK[7:]),
        frame(99, 0, 0, b"of a later version"),
        frame(DATA, http2.PADDED, 1, b"\1" + prefixed(pb.EchoRequest(text="x")) + b"\0"),
        frame(http2.WINDOW, 0, 1, (5).to_bytes(4)),
        frame(HEADERS, END_HEADERS, 3, header_block(CARRY_PATH)),
        frame(DATA, http2.END_STREAM, 3, prefixed(frames(echo_frame(1, timeout_ms=1000)))),
    )
)


@pytest.mark.parametrize("piece_bytes", [1, 7, 1000])
async def test_frames_may_be_padded_continued_and_cut_anywhere(
    bench: Bench, piece_bytes: int
) -> None:
    assert not served(bench, TWO_CALLS, piece_bytes).abort.called
    assert bench.desk.accepted == 2


OFFENCES = {
    "a frame of 16385": frame(DATA, 0, 1, bytes(16_385)),
    "beyond its window": frame(DATA, 0, 1, bytes(16_384)) * 257,
    "beyond the end": frame(DATA, 0, 3, b"x"),
    "too large": frame(HEADERS, 0, 5) + frame(CONTINUATION, 0, 5, bytes(1000)) * 17,
    "wrong stream": frame(HEADERS, END_HEADERS, 6, BLOCK),
    "follow each other": frame(HEADERS, 0, 5) + frame(DATA, 0, 1),
    "has 8 bytes": frame(http2.PING, 0, 0, bytes(9)),
    "more padding": frame(DATA, http2.PADDED, 1, b"\5"),
    "table index": frame(HEADERS, END_HEADERS, 5, b"\xfe"),
}


@pytest.mark.parametrize("why", OFFENCES)
async def test_a_caller_that_breaks_http2_is_told_and_dropped(bench: Bench, why: str) -> None:
    transport = served(bench, TWO_CALLS + OFFENCES[why], 50_000)
    assert why.encode() in transport.write.call_args.args[0]
    assert transport.abort.called


async def test_no_damaged_bytes_raise_or_leave_a_call_behind(bench: Bench) -> None:
    for seed in range(share_of(2000)):
        rng, data = Random(seed), bytearray(TWO_CALLS)
        for _ in range(rng.randint(1, 3)):
            data[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
        served(bench, bytes(data), rng.randint(1, 300))
        assert not bench.desk.waiting, seed
