"""Rate limiting middleware for ASGI applications on asyncio, such as FastAPI and Django."""

import asyncio
from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any

from ._budget import AsyncBudget
from ._middleware import Middleware, new_request
from ._middleware import Rule as Rule

_Message = MutableMapping[str, Any]
_Receive = Callable[[], Awaitable[Any]]
_Send = Callable[[Any], Awaitable[None]]

_WITH_HEADERS = ("http.response.start", "websocket.accept", "websocket.http.response.start")


class RateLimitMiddleware(Middleware[Callable[[Any, Any, Any], Awaitable[None]], AsyncBudget]):
    """Passes requests within a budget to `app`. A WebSocket connection counts as one request."""

    _client, _budget_type = "AsyncClient", AsyncBudget

    async def __call__(self, scope: Any, receive: _Receive, send: _Send) -> None:
        """Serve one ASGI connection."""
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        receiver = _Receiver(receive)
        try:
            await self._serve(scope, receiver, send)
        finally:
            receiver.close()

    async def _serve(self, scope: Any, receive: "_Receiver", send: _Send) -> None:
        fields = ((name.decode("latin-1"), value) for name, value in scope["headers"])
        address, _ = scope.get("client") or ("", 0)
        request = new_request(scope.get("method", "GET"), scope["path"], fields, address, scope)
        admission = await self._admit(request, receive.is_disconnected)
        admission.stack(scope)

        async def send_with_headers(message: _Message) -> None:
            if admission.headers and message["type"] in _WITH_HEADERS:
                given = message.get("headers") or ()
                texts = ((k.decode("latin-1"), v.decode("latin-1")) for k, v in given)
                merged = admission.merge(message.get("status", 101), texts)
                headers = [(k.encode("latin-1").lower(), v.encode("latin-1")) for k, v in merged]
                message = {**message, "headers": headers}
            await send(message)

        if admission.rejection is None:
            try:
                return await self.app(scope, receive, send_with_headers)
            finally:
                if admission.slot:
                    await admission.slot.release()
        kind = "http.response"
        if scope["type"] == "websocket":
            kind = "websocket.http.response"
            await receive()  # websocket.connect
            if kind not in (scope.get("extensions") or ()):
                return await send({"type": "websocket.close"})  # the server responds with 403
        await send_with_headers({"type": f"{kind}.start", "status": admission.rejection.value})
        await send({"type": f"{kind}.body", "body": admission.body})


class _Receiver:
    """A `receive` that can read two messages ahead, since only a message tells of a disconnect."""

    def __init__(self, receive: _Receive) -> None:
        self._receive = receive
        self._ahead: list[asyncio.Future[Any]] = []

    async def __call__(self) -> Any:
        return await (self._ahead.pop(0) if self._ahead else self._receive())

    def is_disconnected(self) -> bool:
        messages = [future.result() for future in self._ahead if future.done()]
        if len(messages) == len(self._ahead) < 2:
            self._ahead.append(asyncio.ensure_future(self._receive()))
        return any(message["type"].endswith(".disconnect") for message in messages)

    def close(self) -> None:
        for future in self._ahead:
            future.cancel()
