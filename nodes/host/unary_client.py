"""Calls by gRPC's own library, each on its own: control calls, and the transport `unary`."""

from __future__ import annotations

import asyncio

import grpc
import grpc.aio
from google.protobuf.message import Message

from nodes.core import NodeId
from nodes.host.carriers import Done
from nodes.host.headers import CallHeader, read_header
from nodes.host.rpc import RECEIVE_BYTES_MAX, CallBroken, Method, Status

CHANNEL_OPTIONS = (
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    # A heal is a reconnect, and it should show within a second.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
    # Despite its name how long one attempt may take. On a busy machine or a slow link a handshake
    # takes longer than the backoff, and would be given up again and again. Attempts that a fault
    # leaves hanging end when it is healed, since that closes their connection.
    ("grpc.min_reconnect_backoff_ms", 3000),
    ("grpc.max_receive_message_length", RECEIVE_BYTES_MAX),
    ("grpc.max_send_message_length", RECEIVE_BYTES_MAX),
    # Channels to one address must not share a connection: a link's connections are its own.
    ("grpc.use_local_subchannel_pool", 1),
)


class UnaryCarrier:
    """A Carrier. Make it on the running loop, to which its channel binds."""

    def __init__(self, address: str, node: NodeId, session: str) -> None:
        self._channel = grpc.aio.insecure_channel(address, options=CHANNEL_OPTIONS)
        self._node = node
        self._session = session
        self._stubs: dict[str, grpc.aio.UnaryUnaryMultiCallable[Message, Message]] = {}
        self._tasks: dict[int, asyncio.Task[tuple[Message, CallHeader]]] = {}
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

        def ended(_: object) -> None:
            try:
                response, trailer = self._tasks.pop(call).result()
            except CallBroken as broken:
                done(broken, 0, "")
            except asyncio.CancelledError:
                done(CallBroken(Status.CANCELLED, "the caller gave up"), 0, "")
            else:
                done(response, trailer.lamport, trailer.message)

        metadata = CallHeader(self._node, self._session, lamport, message).to_metadata()
        self._tasks[call] = asyncio.create_task(self.call(method, request, metadata, timeout_ms))
        self._tasks[call].add_done_callback(ended)
        return call

    def abandon(self, call: int) -> None:
        if call in self._tasks:
            self._tasks[call].cancel()

    async def call(
        self,
        method: Method,
        request: Message,
        metadata: tuple[tuple[str, str], ...],
        timeout_ms: float,
    ) -> tuple[Message, CallHeader]:
        """The response and what came with it. Raises CallBroken."""
        stub = self._stubs.get(method.path)
        if stub is None:
            stub = self._stubs[method.path] = stub_of(self._channel, method)
        rpc = stub(request, timeout=max(0.0, timeout_ms) / 1000, metadata=metadata)
        try:
            return await rpc, read_header(await rpc.trailing_metadata())
        except grpc.aio.AioRpcError as error:
            raise CallBroken(Status[error.code().name], error.details() or "") from None

    async def close(self) -> None:
        for task in self._tasks.values():
            task.cancel()
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)
        await self._channel.close()


def stub_of(
    channel: grpc.aio.Channel, method: Method
) -> grpc.aio.UnaryUnaryMultiCallable[Message, Message]:
    """What calls this method over that channel."""
    return channel.unary_unary(
        method.path,
        request_serializer=method.request_type.SerializeToString,
        response_deserializer=method.response_type.FromString,
    )
