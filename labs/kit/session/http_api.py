"""The conductor's API on loopback. GET looks, POST acts."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Any

from aiohttp import web

from labs.kit.lab.client import Ask
from labs.kit.lab.errors import LabError
from labs.kit.page.live import FILES, follow, page_file
from labs.kit.session.http_guard import OPERATION_BODY_BYTES_MAX, guard, harden, read_json
from labs.kit.session.logs import LINES_MAX, read_log

if TYPE_CHECKING:
    from labs.kit.session.conductor import Conductor

EVENTS_WAIT_MS_MAX = 20_000


class HttpApi:
    """Serves one conductor on a free port of 127.0.0.1. `port` is known after `start`."""

    def __init__(self, conductor: Conductor, token: str) -> None:
        self._conductor = conductor
        self.port = 0
        app = web.Application(middlewares=[guard(token, lambda: self.port, frozenset(FILES))])
        app.on_response_prepare.append(harden)
        app.router.add_get("/v1/status", self._status, allow_head=False)
        app.router.add_get("/v1/status/text", self._status_text, allow_head=False)
        app.router.add_get("/v1/events", self._events, allow_head=False)
        app.router.add_get("/v1/live", self._live, allow_head=False)
        for path in FILES:
            app.router.add_get(path, page_file, allow_head=False)
        app.router.add_get("/v1/logs", self._logs, allow_head=False)
        app.router.add_get("/v1/tour", self._tour, allow_head=False)
        app.router.add_post("/v1/tour", self._skip)
        app.router.add_post("/v1/fault", self._fault)
        app.router.add_post("/v1/operation", self._operation)
        app.router.add_post("/v1/down", self._down)
        self._runner = web.AppRunner(
            app, access_log=None, handle_signals=False, shutdown_timeout=0.2
        )

    async def start(self) -> None:
        """Listens. Raises LabError when loopback cannot be listened on."""
        await self._runner.setup()
        site = web.TCPSite(self._runner, "127.0.0.1", 0)
        try:
            await site.start()
        except OSError as error:
            raise LabError(f"cannot listen on 127.0.0.1: {error.strerror or error}") from None
        self.port = self._runner.addresses[0][1]

    async def close(self) -> None:
        await self._runner.cleanup()

    async def _status(self, request: web.Request) -> web.Response:
        return web.json_response(await self._conductor.status(request.query.get("key")))

    async def _status_text(self, request: web.Request) -> web.Response:
        """Drawn here, because `lab status` would spend most of its time importing what draws."""
        from labs.kit.show.live import status_text

        terminal = dict(request.query) | {"COLUMNS": str(_number(request, "COLUMNS", 1, 100_000))}
        return web.json_response({"text": status_text(await self._conductor.status(), terminal)})

    async def _events(self, request: web.Request) -> web.Response:
        after = _number(request, "after", 0, 2**53)
        wait_ms = _number(request, "wait_ms", 0, EVENTS_WAIT_MS_MAX)
        lines = await self._conductor.events_after(after, wait_ms / 1000)
        return web.json_response(
            {"events": [line.to_json() for line in lines], "seq": self._conductor.feed.seq}
        )

    async def _live(self, request: web.Request) -> web.StreamResponse:
        # Lines of JSON, read with `fetch`: an EventSource cannot send the token's header.
        response = web.StreamResponse(headers={"Content-Type": "application/x-ndjson"})
        await response.prepare(request)
        async with contextlib.aclosing(follow(self._conductor)) as updates:
            async for update in updates:
                await response.write(update.encode() + b"\n")
        return response

    async def _logs(self, request: web.Request) -> web.Response:
        node = self._conductor.known_node(request.query.get("node", ""))
        lines = _number(request, "lines", 1, LINES_MAX, default=50)
        after = _number(request, "after", -1, 2**62, default=-1)
        path = self._conductor.cluster.log_path(node)
        text, offset = await asyncio.to_thread(
            read_log, path, lines=lines, after=None if after < 0 else after
        )
        return web.json_response({"node": node, "lines": text, "offset": offset})

    async def _tour(self, request: web.Request) -> web.Response:
        return web.json_response(await self._conductor.tour())

    async def _skip(self, request: web.Request) -> web.Response:
        await read_json(request)
        return web.json_response(await self._conductor.tour(skip=True))

    async def _fault(self, request: web.Request) -> web.Response:
        body = await read_json(request)
        fault = body.get("fault")
        if not isinstance(fault, dict):
            raise LabError('expected {"fault": {"do": KIND, ...}}')
        return web.json_response(await self._conductor.inject(fault))

    async def _operation(self, request: web.Request) -> web.Response:
        body = await read_json(request, OPERATION_BODY_BYTES_MAX)
        if isinstance(words := body.get("words"), list):
            operation = self._conductor.typed(list(map(str, words)))
            if operation is None:
                return web.json_response({"outcome": None})
            body = operation.to_json()
        arguments = body.get("arguments", {})
        if not isinstance(arguments, dict):
            raise LabError("expected 'arguments' to be an object")
        node = _text(body, "node") if body.get("node") is not None else None
        ask = Ask(node, _whole(body, "timeout_ms"))
        return web.json_response(await self._conductor.operate(_text(body, "verb"), arguments, ask))

    async def _down(self, request: web.Request) -> web.Response:
        await read_json(request)
        self._conductor.request_stop("lab down")
        return web.json_response({"stopping": True})


def _number(request: web.Request, name: str, low: int, high: int, default: int = 0) -> int:
    text = request.query.get(name)
    if text is None:
        return default
    try:
        number = int(text)
    except ValueError:
        number = low - 1
    if not low <= number <= high:
        raise LabError(f"{name}={text[:30]}: expected a number from {low} to {high}")
    return number


def _text(body: dict[str, Any], name: str) -> str:
    value = body.get(name)
    if not isinstance(value, str):
        raise LabError(f"expected {name!r} to be text")
    return value


def _whole(body: dict[str, Any], name: str) -> int | None:
    value = body.get(name)
    if value is not None and (isinstance(value, bool) or not isinstance(value, int)):
        raise LabError(f"expected {name!r} to be a whole number")
    return value
