"""What a node serves: its protocol, the control service, gRPC's health and reflection."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from google.protobuf.message import DecodeError, Message

from nodes.core import Caller, NodeId
from nodes.host.control import Control
from nodes.host.headers import LAMPORT, MESSAGE, CallHeader, read_header, refusal
from nodes.host.http2 import Connection, Headers
from nodes.host.listener import Served
from nodes.host.process import Host
from nodes.host.rpc import CARRY_PATH, CallBroken, Method, Status, control_methods, too_large
from nodes.host.stream_server import NO_METHOD, NO_REQUEST, ServedStream

CLIENT: NodeId = "client"
HEALTH_CHECK, HEALTH_WATCH = "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"
REFLECTION = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
QUESTION_BYTES_MAX = 64 * 1024
_UNITS_S = {"H": 3600, "M": 60, "S": 1, "m": 1e-3, "u": 1e-6, "n": 1e-9}


class Services:
    """Decides by its headers who serves a call. Strangers get health and reflection only."""

    def __init__(
        self, session: str, host: Host, methods: Iterable[Method], control: Control
    ) -> None:
        self._session = session
        self._host = host
        self._control = control
        self._known = frozenset({*host.core.env.peers, CLIENT})
        self._methods = {method.path: method for method in methods}
        self._controls = {method.path: method for method in control_methods().values()}
        self._names = sorted(
            {method.service for method in (self._methods | self._controls).values()}
        )

    def route(self, connection: Connection, number: int, headers: Headers) -> Served:
        """Raises CallBroken to refuse the call."""
        path = headers.get(":path", "")
        if path == CARRY_PATH or path in self._methods:
            header = read_header(headers.items())
            if refused := refusal(header, self._session, self._known):
                raise CallBroken(*refused)
            if path == CARRY_PATH:
                return ServedStream(connection, number, header.node, self._methods, self._host)
            timeout = headers.get("grpc-timeout", "")
            return _UnaryCall(connection, number, self._methods[path], header, timeout, self._host)
        if method := self._controls.get(path):
            self._control.admit(method, headers.items())
            return _Question(connection, number, partial(self._control.answer, method))
        if path == HEALTH_CHECK:
            return _Question(connection, number, self._check)
        if path == HEALTH_WATCH:
            return _Watch(connection, number, self._health)
        if path == REFLECTION:
            return _Question(connection, number, self._reflect)
        raise CallBroken(*NO_METHOD)

    # Few nodes are ever asked these, so they import what they need when it happens.

    def _health(self, request: bytes) -> Any:
        from grpc_health.v1 import health_pb2

        known = health_pb2.HealthCheckRequest.FromString(request).service in ("", *self._names)
        return health_pb2.HealthCheckResponse(status="SERVING" if known else "SERVICE_UNKNOWN")

    def _check(self, request: bytes) -> Any:
        health = self._health(request)
        if health.status != health.SERVING:
            raise CallBroken(Status.NOT_FOUND, "this node has no such service")
        return health

    def _reflect(self, request: bytes) -> Any:
        from grpc_reflection.v1alpha import reflection, reflection_pb2

        servicer = reflection.ReflectionServicer((*self._names, reflection.SERVICE_NAME))
        asked = reflection_pb2.ServerReflectionRequest.FromString(request)
        return next(servicer.ServerReflectionInfo([asked], None))


class _Question(Served):
    """Each request is answered on the spot, without the core."""

    message_bytes_max = QUESTION_BYTES_MAX

    def __init__(
        self, connection: Connection, number: int, answer: Callable[[bytes], Message]
    ) -> None:
        super().__init__(connection, number)
        self._answer = answer

    def on_message(self, message: bytes) -> None:
        if self.unsent:
            self.finish(Status.RESOURCE_EXHAUSTED, "read each response before you ask again")
            return
        try:
            self.reply(self._answer(message).SerializeToString())
        except DecodeError:
            self.finish(*NO_REQUEST)
        except CallBroken as broken:
            self.finish(broken.code, broken.details)

    def on_end(self) -> None:
        self.finish(Status.OK)


class _Watch(_Question):
    def on_end(self) -> None:
        """It stays open for as long as the node serves."""


class _UnaryCall(Served):
    """One request for the core, as a gRPC call of its own. A Waiter."""

    def __init__(
        self,
        connection: Connection,
        number: int,
        method: Method,
        header: CallHeader,
        timeout: str,
        host: Host,
    ) -> None:
        super().__init__(connection, number)
        self._method = method
        self._header = header
        self._host = host
        self._caller: Caller | None = None
        self._deadline: asyncio.TimerHandle | None = None
        if found := re.fullmatch("([0-9]{1,8})([HMSmun])", timeout):
            self._deadline = asyncio.get_running_loop().call_later(
                int(found[1]) * _UNITS_S[found[2]], self.finish, Status.DEADLINE_EXCEEDED
            )

    def on_message(self, message: bytes) -> None:
        self.stop_reading()
        try:
            request = self._method.request_type.FromString(message)
        except DecodeError:
            self.finish(*NO_REQUEST)
            return
        node, _, lamport, name = self._header
        self._caller = self._host.accept(node, self._method, request, lamport, name, self, 0)

    def on_end(self) -> None:
        self.finish(*NO_REQUEST)

    def on_closed(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
        if self._caller is not None:
            self._host.abandon(self._caller)

    def respond(self, call: int, response: Message, lamport: int, message: str) -> None:
        payload = response.SerializeToString()
        if len(payload) > self.message_bytes_max:
            self.finish(*too_large("SERVER: Sent", len(payload)))
            return
        self.reply(payload)
        self.finish(Status.OK, "", (LAMPORT, str(lamport)), (MESSAGE, message))

    def stopped(self, call: int) -> None:
        self.stop()
