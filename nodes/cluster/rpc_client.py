"""A client of a running cluster: its requests over the links, and the control service beside them.

An outcome is definite or it is not, and the exception says which: Refused when the request surely
did not happen, Indeterminate when nobody can say.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping
from typing import Any, NoReturn, TypeVar

from google.protobuf.message import DecodeError, Message

from nodes.cluster.api import CLIENT, Indeterminate, Refused, RuntimeFailure, definite
from nodes.core import NodeId, Param
from nodes.host.carriers import NEVER_CONNECTED, Carrier
from nodes.host.faults_rpc import RpcFaults
from nodes.host.headers import TOKEN
from nodes.host.rpc import (
    RECEIVE_BYTES_MAX,
    CallBroken,
    MessageTypes,
    Methods,
    Status,
    control_methods,
)
from nodes.host.stream_client import StreamCarrier
from nodes.host.text import printable
from nodes.host.transports import TRANSPORT_DEFAULT, TransportKind, transport_of
from nodes.host.unary_client import UnaryCarrier
from protos import node_pb2

_Response = TypeVar("_Response", bound=Message)

# The receiver's own words when a message exceeds its cap: the server's, before the core saw it.
_TOO_LARGE_FOR_SERVER = "SERVER: Received message larger"
_SURELY_NOT_SERVED = frozenset(
    {
        Status.UNAUTHENTICATED,  # another session's node, or a wrong token
        Status.FAILED_PRECONDITION,
        Status.UNIMPLEMENTED,
    }
)


class Channels:
    """Carriers by address, made when first used. Use it on one loop only."""

    def __init__(self, session: str) -> None:
        self._session = session
        self._unary: dict[str, UnaryCarrier] = {}
        self._streams: dict[str, StreamCarrier] = {}

    def unary(self, address: str) -> UnaryCarrier:
        """Calls that address one by one."""
        if address not in self._unary:
            self._unary[address] = UnaryCarrier(address, CLIENT, self._session)
        return self._unary[address]

    def stream(self, address: str) -> Carrier:
        """Calls that address on one stream."""
        if address not in self._streams:
            self._streams[address] = StreamCarrier(address, CLIENT, self._session)
        return self._streams[address]

    async def drop(self, address: str) -> None:
        """Nobody listens there any more."""
        for carriers in (self._unary, self._streams):
            carrier = carriers.pop(address, None)
            if carrier is not None:
                await carrier.close()

    async def close(self) -> None:
        """Closes all."""
        for address in {*self._unary, *self._streams}:
            await self.drop(address)


class RpcClient:
    """Sends clients' requests. `address_of` says where the link to a node begins, `transport` how
    they travel there; `faults` are drawn for each of them."""

    def __init__(
        self,
        methods: Methods,
        channels: Channels,
        address_of: Callable[[NodeId], str],
        transport: TransportKind = TRANSPORT_DEFAULT,
        faults: RpcFaults | None = None,
    ) -> None:
        self._methods = methods
        self._carrier_to = channels.stream if transport == "stream" else channels.unary
        self._address_of = address_of
        self._faults = faults or RpcFaults()
        self._calls = 0

    async def call(self, node: NodeId, request: Message, *, timeout_ms: int) -> Message:
        """The response. Raises Refused, Indeterminate, or TypeError for what is no request."""
        method = self._methods.get(type(request))
        if method is None:
            raise TypeError(f"{request.DESCRIPTOR.full_name} is no request of this lab")
        self._calls += 1
        message, fate = f"{CLIENT}-{self._calls}", self._faults.draw(node)
        began_s, rest_ms = time.monotonic(), timeout_ms - fate.hold_ms
        if fate.lose_request or rest_ms <= 0:
            await _time_out(node, began_s, timeout_ms)
        if fate.hold_ms:
            await asyncio.sleep(fate.hold_ms / 1000)
        carrier = self._carrier_to(self._address_of(node))
        ended: asyncio.Future[Any] = asyncio.Future()

        def done(outcome: Message | CallBroken, _lamport: int, _message: str) -> None:
            if not ended.done():
                ended.set_result(outcome)

        # Clients have no Lamport clock of their own: 0 orders them before whatever comes of it.
        if fate.duplicate:
            carrier.begin(method, request, 0, message, rest_ms, lambda *_: None)
        call = carrier.begin(method, request, 0, message, rest_ms, done)
        try:
            outcome = await ended
        except asyncio.CancelledError:
            carrier.abandon(call)
            raise
        if type(outcome) is CallBroken:
            if (size_bytes := request.ByteSize()) > RECEIVE_BYTES_MAX:
                raise Refused(
                    f"the request has {size_bytes} bytes, "
                    f"and {node} takes {RECEIVE_BYTES_MAX} at most"
                )
            raise outcome_of(outcome, node, timeout_ms) from outcome
        if fate.lose_response:
            await _time_out(node, began_s, timeout_ms)
        return definite(outcome)


async def _time_out(node: NodeId, began_s: float, timeout_ms: int) -> NoReturn:
    await asyncio.sleep(began_s + timeout_ms / 1000 - time.monotonic())
    raise outcome_of(CallBroken(Status.DEADLINE_EXCEEDED, ""), node, timeout_ms)


def client_transport(params: Mapping[str, Param]) -> TransportKind:
    """How clients' calls travel: as the nodes' do. Another word than those there are is for the
    nodes to refuse, in their own start."""
    try:
        return transport_of(params)
    except ValueError:
        return TRANSPORT_DEFAULT


def outcome_of(broken: CallBroken, node: NodeId, timeout_ms: int) -> Refused | Indeterminate:
    """What a failed call means for the one who made it."""
    code, details = broken.code, printable(broken.details)
    if code is Status.DEADLINE_EXCEEDED:
        return Indeterminate(f"no response from {node} within {timeout_ms} ms")
    if code is Status.UNAVAILABLE and details.startswith(NEVER_CONNECTED):
        return Refused(f"{node} cannot be reached")
    if code is Status.RESOURCE_EXHAUSTED and details.startswith(_TOO_LARGE_FOR_SERVER):
        return Refused(f"the request is too large for {node}")
    if code in _SURELY_NOT_SERVED:
        return Refused(f"{node} refuses: {details}")
    return Indeterminate(f"call to {node} broke off: {code.name.lower()}: {details}")


class ControlClient:
    """Calls nodes' control services, directly: never through a proxy."""

    def __init__(self, token: str, channels: Channels, types: MessageTypes) -> None:
        self._metadata = ((TOKEN, token),)
        self._channels = channels
        self._types = types
        self._methods = control_methods()

    async def view(
        self, address: str, node: NodeId, *, timeout_ms: int
    ) -> tuple[Message, node_pb2.HostView] | None:
        """None when the node does not answer in time. Raises RuntimeFailure when it is a
        stranger's, or its view is none."""
        try:
            response = await self._call(
                address, node_pb2.ViewRequest(), node_pb2.ViewResponse, timeout_ms
            )
        except CallBroken as error:
            if error.code is Status.INVALID_ARGUMENT:
                raise RuntimeFailure(f"{node}: {printable(error.details)}") from error
            return None
        if response.node_id != node:
            raise RuntimeFailure(f"{address} is {printable(response.node_id)!r}, not {node}")
        try:
            view = self._types.decode(response.view.type, response.view.value)
        except (LookupError, DecodeError) as error:
            raise RuntimeFailure(f"{node} has a view that is none: {error}") from error
        return view, response.host

    async def set_clock(
        self, address: str, node: NodeId, *, offset_ms: int, rate: float, timeout_ms: int
    ) -> None:
        """Raises RuntimeFailure unless the node reads back what was asked."""
        wanted = node_pb2.SetClockRequest(offset_ms=offset_ms, rate=rate)
        found = await self._act(address, node, wanted, node_pb2.SetClockResponse, timeout_ms)
        if (found.offset_ms, found.rate) != (wanted.offset_ms, wanted.rate):
            raise RuntimeFailure(
                f"{node} set its clock to {found.offset_ms} ms at rate {found.rate:g}, "
                f"asked for {offset_ms} ms at {rate:g}"
            )

    async def set_rpc_faults(
        self,
        address: str,
        node: NodeId,
        faults: tuple[node_pb2.RpcFault, ...],
        seed: int,
        *,
        timeout_ms: int,
    ) -> None:
        """Raises RuntimeFailure unless the node reads back what was asked."""
        request = node_pb2.SetRpcFaultsRequest(faults=faults, seed=seed)
        found = await self._act(address, node, request, node_pb2.SetRpcFaultsResponse, timeout_ms)
        if tuple(found.faults) != faults:
            raise RuntimeFailure(f"{node} did not take the RPC faults that were asked for")

    async def set_crash_points(
        self,
        address: str,
        node: NodeId,
        points: tuple[node_pb2.CrashPoint, ...],
        *,
        timeout_ms: int,
    ) -> None:
        """Raises RuntimeFailure unless the node reads back what was asked."""
        request = node_pb2.SetCrashPointsRequest(points=points)
        found = await self._act(address, node, request, node_pb2.SetCrashPointsResponse, timeout_ms)
        if {point.name for point in found.points} != {point.name for point in points}:
            raise RuntimeFailure(f"{node} did not take the crash points that were asked for")

    async def stop(self, address: str, node: NodeId, *, timeout_ms: int) -> None:
        """Raises RuntimeFailure when the node does not answer."""
        await self._act(address, node, node_pb2.StopRequest(), node_pb2.StopResponse, timeout_ms)

    async def _act(
        self,
        address: str,
        node: NodeId,
        request: Message,
        response_type: type[_Response],
        timeout_ms: int,
    ) -> _Response:
        try:
            return await self._call(address, request, response_type, timeout_ms)
        except CallBroken as error:
            raise RuntimeFailure(
                f"{node} did not do {type(request).DESCRIPTOR.name}: "
                f"{printable(error.details or error.code.name)}; "
                f"`lab status` shows how it is, `lab logs {node}` why"
            ) from error

    async def _call(
        self, address: str, request: Message, response_type: type[_Response], timeout_ms: int
    ) -> _Response:
        response, _ = await self._channels.unary(address).call(
            self._methods[type(request)], request, self._metadata, timeout_ms
        )
        assert isinstance(response, response_type)
        return response
