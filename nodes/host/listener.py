"""A gRPC server on nodes/host/http2.py: a port, its connections, and how a served call ends."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Callable
from typing import TypeAlias
from urllib.parse import quote

from nodes.host.http2 import END_STREAM, NO_ERROR, PING, Connection, Headers, Stream, frame
from nodes.host.rpc import CallBroken, Status

STOPS = "the node stops"
GRACE_S = 0.2  # for responses under way when the node stops
SILENCE_S = 30.0  # after which a caller gets a ping, and as long again to answer it
_DETAILS_MAX = 500  # characters
_RESPONSE = ((":status", "200"), ("content-type", "application/grpc"))


class Served(Stream):
    """The served end of a call."""

    def __init__(self, connection: Connection, number: int) -> None:
        super().__init__(connection, number)
        self._has_begun = False
        self._trailers: list[tuple[str, str]] = []

    def reply(self, message: bytes) -> None:
        if not self.is_open or self._trailers:
            return
        if not self._has_begun:
            self._has_begun = True
            self.connection.write_headers(self.number, _RESPONSE)
        self.send(message)

    def finish(self, status: Status, details: str = "", *metadata: tuple[str, str]) -> None:
        """Ends the call once its replies are written. Only the first status counts."""
        if not self.is_open or self._trailers:
            return
        self.stop_reading()
        self._trailers = [("grpc-status", str(status.value)), *metadata]
        if details:
            self._trailers.append(("grpc-message", quote(details[:_DETAILS_MAX], safe=" :,'()")))
        if not self.unsent:
            self.on_drained()

    def stop(self) -> None:
        """The node stops."""
        self.finish(Status.UNAVAILABLE, STOPS)

    def on_bad_message(self, status: Status, details: str) -> None:
        self.finish(status, f"SERVER: {details}")

    def on_drained(self) -> None:
        if self._trailers:
            head = () if self._has_begun else _RESPONSE
            self.connection.write_headers(self.number, [*head, *self._trailers], END_STREAM)
            if not self.peer_ended:
                self.connection.reset(self.number, NO_ERROR)
            self.close()


# Makes the served end of a new call, or raises CallBroken to refuse it.
Route: TypeAlias = Callable[[Connection, int, Headers], Served]


class Listener:
    """Binds at once, so that the address is known, and serves later. Raises OSError."""

    def __init__(self, address: str) -> None:
        host, _, port = address.rpartition(":")
        if not (host and port.isdecimal() and int(port) < 2**16):
            raise OSError(f"{address} is not HOST:PORT")
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self._socket = socket.create_server((host.strip("[]"), int(port)), family=family)
        self.address = f"{host}:{self._socket.getsockname()[1]}"
        self._server: asyncio.Server | None = None
        self._callers: set[_Caller] = set()

    async def serve(self, route: Route) -> None:
        self._server = await asyncio.get_running_loop().create_server(
            lambda: _Caller(route, self._callers), sock=self._socket
        )

    async def settle(self) -> None:
        """Returns once the kernel has every response."""
        await asyncio.sleep(0)  # the turn ends
        while any(caller.has_unsent for caller in self._callers):  # noqa: ASYNC110  see below
            await asyncio.sleep(0.002)  # asyncio does not tell when a buffer is empty

    async def stop(self) -> None:
        """Callers get a moment to take their responses and hang up. No harm if called twice."""
        (self._server or self._socket).close()
        for caller in self._callers:
            caller.stop()
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(GRACE_S):
                    for caller in tuple(self._callers):
                        await caller.gone.wait()
        finally:
            for caller in self._callers:
                caller.transport.abort()
        await asyncio.sleep(0)  # asyncio closes the sockets


class _Caller(Connection):
    def __init__(self, route: Route, callers: set[_Caller]) -> None:
        super().__init__(serves=True)
        self._route = route
        self._callers = callers
        self.gone = asyncio.Event()

    @property
    def has_unsent(self) -> bool:
        waiting = any(stream.unsent for stream in self.streams.values())
        return waiting or self.transport.get_write_buffer_size() > 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        # asyncio sets this only on sockets that it made itself.
        with contextlib.suppress(OSError):
            transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._callers.add(self)
        self._watch = asyncio.get_running_loop().call_later(SILENCE_S, self._check_silence, False)

    def connection_lost(self, error: Exception | None) -> None:
        super().connection_lost(error)
        self._callers.discard(self)
        self._watch.cancel()
        self.gone.set()

    def on_stream(self, number: int, headers: Headers) -> None:
        try:
            self._route(self, number, headers)
        except CallBroken as refusal:
            Served(self, number).finish(refusal.code, refusal.details)

    def stop(self) -> None:
        for stream in tuple(self.streams.values()):
            assert isinstance(stream, Served)
            stream.stop()
        self.go_away()

    def _check_silence(self, was_pinged: bool) -> None:
        """A fault can hold a connection open for ever."""
        silent, self.was_heard = not self.was_heard, False
        if silent and was_pinged:
            self.transport.abort()
            return
        if silent:
            self.write(frame(PING, 0, 0, bytes(8)))
        self._watch = asyncio.get_running_loop().call_later(SILENCE_S, self._check_silence, silent)
