"""Toxiproxy's HTTP API: the same paths, JSON shapes, status codes and error bodies.

Only programs on this machine may use it: web pages are kept out by more than their user agent,
which a page can change.
"""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final, TypeAlias
from urllib.parse import unquote

from nodes.cluster.embedded_proxy.http_server import Request, Response
from nodes.cluster.embedded_proxy.proxies import (
    ApiError,
    Proxy,
    ProxyCollection,
    checked_values,
    new_toxic,
    toxic_as_json,
)
from nodes.cluster.embedded_proxy.stages import ToxicDefinition
from nodes.cluster.embedded_proxy.toxics import TOXICS

# The API that is followed, and who follows it.
VERSION: Final = "2.12.0-faultlab"

_LOOPBACK_HOSTS: Final = ("127.0.0.1", "localhost", "[::1]")
_Handler: TypeAlias = Callable[[Request], Awaitable[Response]]
_MISSING: Final = object()


class Api:
    """The API over these proxies."""

    def __init__(self, collection: ProxyCollection) -> None:
        self._collection = collection
        self._routes: Mapping[tuple[str, ...], Mapping[str, _Handler]] = {
            ("version",): {"GET": self.version},
            ("reset",): {"POST": self.reset},
            ("populate",): {"POST": self.populate},
            ("proxies",): {"GET": self.list_proxies, "POST": self.create_proxy},
            ("proxies", "*"): {
                "GET": self.show_proxy,
                "POST": self.update_proxy,
                "PATCH": self.update_proxy,
                "DELETE": self.delete_proxy,
            },
            ("proxies", "*", "toxics"): {"GET": self.list_toxics, "POST": self.create_toxic},
            ("proxies", "*", "toxics", "*"): {
                "GET": self.show_toxic,
                "POST": self.update_toxic,
                "PATCH": self.update_toxic,
                "DELETE": self.delete_toxic,
            },
        }

    async def answer(self, request: Request) -> Response:
        if refusal := _refusal(request):
            return Response(403, f"{refusal}\n")
        route = ("*" if place % 2 and part else part for place, part in enumerate(_path(request)))
        handlers = self._routes.get(tuple(route))
        if handlers is None:
            return Response(404, "404 page not found\n")
        if request.method not in handlers:
            return Response(405)
        try:
            return await handlers[request.method](request)
        except ApiError as error:
            text = json.dumps({"error": error.message, "status": error.status})
            return Response(error.status, f"{text}\n")

    async def version(self, _request: Request) -> Response:
        return _json({"version": VERSION})

    async def reset(self, _request: Request) -> Response:
        async with self._collection.lock:
            for proxy in self._collection.proxies.values():
                proxy.start()
                proxy.remove_all_toxics()
        return Response(204)

    async def populate(self, request: Request) -> Response:
        added: list[Proxy] = []
        failure: ApiError | None = None
        try:
            wanted = self._wanted(_body(request))
            async with self._collection.lock:
                for proxy, enabled in wanted:
                    added.append(await self._collection.add_or_replace(proxy, enabled))
        except ApiError as error:
            failure = error
        answered: dict[str, Any] = {}
        if failure is not None:
            answered |= {"error": failure.message, "status": failure.status}
        # Toxiproxy's list is null, not empty, when there is nothing in it.
        answered["proxies"] = [proxy.as_json() for proxy in added] or None
        return _json(answered, 201 if failure is None else failure.status)

    @staticmethod
    def _wanted(body: object) -> list[tuple[Proxy, bool]]:
        if not isinstance(body, list):
            raise ApiError("bad request body: a list of proxies is expected", 400)
        wanted = []
        for number, item in enumerate(body, 1):
            fields = _fields(item)
            name, upstream = _text(fields, "name", ""), _text(fields, "upstream", "")
            for field, value in (("name", name), ("upstream", upstream)):
                if not value:
                    raise ApiError(f"missing required field: {field} at proxy {number}", 400)
            proxy = Proxy(name, _text(fields, "listen", ""), upstream)
            wanted.append((proxy, _flag(fields, "enabled", True)))
        return wanted

    async def list_proxies(self, _request: Request) -> Response:
        proxies = self._collection.proxies
        return _json({name: proxy.as_json() for name, proxy in sorted(proxies.items())})

    async def create_proxy(self, request: Request) -> Response:
        fields = _fields(_body(request))
        name, upstream = _text(fields, "name", ""), _text(fields, "upstream", "")
        enabled = _flag(fields, "enabled", True)
        listen = _text(fields, "listen", "")
        for field, value in (("name", name), ("upstream", upstream)):
            if not value:
                raise ApiError(f"missing required field: {field}", 400)
        proxy = Proxy(name, listen, upstream)
        async with self._collection.lock:
            await self._collection.add(proxy, enabled)
        return _json(proxy.as_json(), 201)

    async def show_proxy(self, request: Request) -> Response:
        return _json(self._proxy(request).as_json())

    async def update_proxy(self, request: Request) -> Response:
        self._proxy(request)  # one that is not there is said before a bad body is
        fields = _fields(_body(request))
        async with self._collection.lock:
            proxy = self._proxy(request)
            await proxy.update(
                _text(fields, "listen", proxy.listen),
                _text(fields, "upstream", proxy.upstream),
                _flag(fields, "enabled", proxy.enabled),
            )
        return _json(proxy.as_json())

    async def delete_proxy(self, request: Request) -> Response:
        async with self._collection.lock:
            await self._collection.remove(_path(request)[1])
        return Response(204)

    async def list_toxics(self, request: Request) -> Response:
        return _json([toxic_as_json(toxic) for toxic in self._proxy(request).toxics()])

    async def create_toxic(self, request: Request) -> Response:
        proxy, fields = self._proxy(request), _fields(_body(request))
        toxic_type, stream = _text(fields, "type", ""), _text(fields, "stream", "downstream")
        toxicity = _number(fields, "toxicity", 1.0)
        attributes = _known_attributes(toxic_type, fields.get("attributes"))
        toxic = new_toxic(toxic_type, _text(fields, "name", ""), stream, attributes, toxicity)
        if any(other.name == toxic.name for other in proxy.toxics()):
            raise ApiError("toxic already exists", 409)
        proxy.add_toxic(toxic)
        return _json(toxic_as_json(toxic))

    async def show_toxic(self, request: Request) -> Response:
        return _json(toxic_as_json(self._toxic(request)))

    async def update_toxic(self, request: Request) -> Response:
        toxic, fields = self._toxic(request), _fields(_body(request))
        given = _known_attributes(toxic.type, fields.get("attributes"))
        attributes, toxicity = checked_values(
            toxic.type, toxic.attributes | given, _number(fields, "toxicity", toxic.toxicity)
        )
        self._proxy(request).update_toxic(toxic, attributes, toxicity)
        return _json(toxic_as_json(toxic))

    async def delete_toxic(self, request: Request) -> Response:
        self._proxy(request).remove_toxic(self._toxic(request))
        return Response(204)

    def _proxy(self, request: Request) -> Proxy:
        return self._collection.get(_path(request)[1])

    def _toxic(self, request: Request) -> ToxicDefinition:
        return self._proxy(request).toxic(_path(request)[3])


# ------------------------------------------------------------------------- who may ask, and errors


def _path(request: Request) -> list[str]:
    return [unquote(part) for part in request.target.partition("?")[0].split("/")[1:]]


def _refusal(request: Request) -> str | None:
    if request.headers.get("user-agent", "").startswith("Mozilla/"):
        return "User agent not allowed"
    if "origin" in request.headers or "sec-fetch-site" in request.headers:
        return "requests from web pages are not allowed"
    host = request.headers.get("host", "").lower()
    name = host.rpartition(":")[0] if not host.endswith("]") and ":" in host else host
    if name not in _LOOPBACK_HOSTS:
        return "the Host header must name this machine's loopback address"
    return None


def _json(value: object, status: int = 200) -> Response:
    text = json.dumps(value, separators=(",", ":"))
    return Response(status, text, "application/json")


# ------------------------------------------------------------ reading bodies the way Toxiproxy does


def _body(request: Request) -> Any:
    if request.body is None:
        raise ApiError("bad request body: too large", 400)
    text = request.body.decode("utf-8", "replace")
    if not text.strip():
        raise ApiError("bad request body: EOF", 400)
    try:
        # As in Toxiproxy, what follows the first JSON value is not looked at.
        return json.JSONDecoder(parse_constant=_no_constant).raw_decode(text.lstrip())[0]
    except (ValueError, RecursionError) as error:
        raise ApiError(f"bad request body: {error}", 400) from None


def _no_constant(name: str) -> object:
    raise ValueError(f"{name} is no number in JSON")


def _fields(body: object) -> Mapping[str, Any]:
    """The fields by lower-case name (case does not count), without those that are null."""
    if body is None:
        return {}
    if not isinstance(body, dict):
        raise ApiError("bad request body: a JSON object is expected", 400)
    return {name.lower(): value for name, value in body.items() if value is not None}


def _text(fields: Mapping[str, Any], name: str, default: str) -> str:
    value = fields.get(name, default)
    if not isinstance(value, str):
        raise ApiError(f"bad request body: {name} must be a string", 400)
    return value


def _flag(fields: Mapping[str, Any], name: str, default: bool) -> bool:
    value = fields.get(name, default)
    if not isinstance(value, bool):
        raise ApiError(f"bad request body: {name} must be true or false", 400)
    return value


def _number(fields: Mapping[str, Any], name: str, default: float) -> float:
    value = fields.get(name, default)
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise ApiError(f"bad request body: {name} must be a number", 400)
    return value


def _known_attributes(toxic_type: str, given: object) -> dict[str, object]:
    """The attributes that the type has."""
    known = TOXICS[toxic_type].attributes if toxic_type in TOXICS else {}
    return {name: value for name, value in _fields(given).items() if name in known}
