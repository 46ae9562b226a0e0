"""HTTP/1.1 for the API, by h11: importing aiohttp took longer than all else in a lab's start."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final, NamedTuple

import h11

BODY_BYTES_MAX: Final = 1024 * 1024


class Request(NamedTuple):
    method: str
    target: str
    headers: Mapping[str, str]  # by lower-case name
    body: bytes | None  # None: too large


class Response(NamedTuple):
    status: int
    text: str = ""
    content_type: str = "text/plain"


async def serve_connection(
    answer: Callable[[Request], Awaitable[Response]],
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
) -> None:
    """Until the client hangs up or breaks the protocol, or the proxy ends."""
    http = h11.Connection(h11.SERVER)
    with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.CancelledError):
        try:
            while request := await _read(http, reader, writer):
                response = await answer(request)
                if writer.is_closing():
                    return
                writer.write(_written(http, response, with_body=request.method != "HEAD"))
                await writer.drain()
                if http.our_state is not h11.DONE:
                    return
                http.start_next_cycle()
        except h11.RemoteProtocolError as error:
            if not writer.is_closing():
                writer.write(_written(http, Response(error.error_status_hint), with_body=False))


async def _read(
    http: h11.Connection, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> Request | None:
    head, body = None, bytearray()
    while not isinstance(event := http.next_event(), h11.EndOfMessage | h11.ConnectionClosed):
        if isinstance(event, h11.Request):
            head = event
        elif isinstance(event, h11.Data):
            body += event.data if len(body) <= BODY_BYTES_MAX else b""
        else:
            if http.they_are_waiting_for_100_continue:
                writer.write(http.send(h11.InformationalResponse(status_code=100, headers=[])))
            http.receive_data(await reader.read(64 * 1024))
    if head is None:
        return None
    headers = {name.decode(): value.decode("latin-1") for name, value in head.headers}
    kept = bytes(body) if len(body) <= BODY_BYTES_MAX else None
    return Request(head.method.decode(), head.target.decode(), headers, kept)


def _written(http: h11.Connection, response: Response, *, with_body: bool) -> bytes:
    body, status = response.text.encode(), HTTPStatus(response.status)
    headers = [] if status is HTTPStatus.NO_CONTENT else [("Content-Length", str(len(body)))]
    if body:
        headers.append(("Content-Type", f"{response.content_type}; charset=utf-8"))
        headers.append(("X-Content-Type-Options", "nosniff"))
    head = http.send(h11.Response(status_code=status, reason=status.phrase, headers=headers))
    return head + http.send(h11.Data(body if with_body else b"")) + http.send(h11.EndOfMessage())
