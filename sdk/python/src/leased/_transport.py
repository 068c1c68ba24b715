"""Deadlines, retries and failover."""

import enum
import json
import math
import os
import random
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from ssl import SSLContext
from time import monotonic
from typing import Any

from ._errors import Invalid, Unavailable, error_for
from ._http import Connection, Endpoint, is_network_error
from ._io import BlockingIO

DEFAULT_URL = "http://127.0.0.1:8080"
FIRST_BACKOFF, MAX_BACKOFF = 0.05, 1.0

_DENIALS = ("denied", "too_large", "blocked")
_encode = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode


class Retry(enum.Enum):
    """Where a request can be repeated after its response was lost."""

    NOWHERE = enum.auto()
    SAME_AGENT = enum.auto()
    ANYWHERE = enum.auto()


@dataclass(slots=True)
class Request:
    """One call of the API, over all of its attempts."""

    path: str
    body: dict[str, Any]
    retry: Retry
    deadline: float
    wait_until: float = 0.0
    """The end of the time in which the agent may queue the request."""
    endpoint: Endpoint | None = None
    """The agent that has, or may have, applied the request."""
    connection: Connection | None = None
    """The open connection of a request with "hold", which the caller must close."""

    def close(self) -> None:
        """Close the connection, which frees what it holds."""
        connection, self.connection = self.connection, None
        if connection:
            connection.close()


class Transport:
    """Sends requests to the first agent that responds, and stays with it."""

    def __init__(
        self,
        io: BlockingIO,
        urls: str | Sequence[str] | None,
        token: str | None,
        token_file: str | os.PathLike[str] | None,
        ssl: SSLContext | None,
        timeout: float,
        retries: int,
    ) -> None:
        if urls is None:
            urls = os.environ.get("LEASED_URL") or DEFAULT_URL
        if isinstance(urls, str):
            urls = urls.split(",")
        if not urls:
            raise Invalid("endpoints: is empty, must have at least one URL")
        if not (isinstance(timeout, int | float) and 0 < timeout <= 3600):
            raise Invalid(f"timeout: is {timeout!r}, must be above 0 and at most 3600 seconds")
        if not (isinstance(retries, int) and 0 <= retries <= 100):
            raise Invalid(f"retries: is {retries!r}, must be an integer in 0..100")
        if token is not None and token_file is not None:
            raise Invalid("token: must be omitted if token_file is given")
        if not isinstance(ssl, SSLContext | None):
            raise Invalid(f"ssl: is {ssl!r}, must be an ssl.SSLContext")
        if ssl and any(url.strip().lower().startswith("http:") for url in urls):
            raise Invalid("ssl: is given, so endpoints must use https:// instead of http://")
        self.io, self.timeout = io, timeout
        self._endpoints = [Endpoint(url.strip(), ssl, io) for url in urls]
        self._current = 0
        self._attempts = (retries + 1) * len(urls)
        self._token_file = token_file
        self._authorization = _authorization(
            os.environ.get("LEASED_TOKEN", "") if token is None else token
        )
        self._reload_token()

    def close(self) -> None:
        """Close the idle connections."""
        for endpoint in self._endpoints:
            endpoint.close()

    async def call(self, request: Request) -> tuple[bytes, dict[str, Any]]:
        """Return the head and body of a response that allows or denies, or else raise."""
        if request.wait_until:  # it has been through the queue of its account
            return await self._retry(request)
        if not await self.io.enter_queue(None, request.deadline - monotonic()):
            raise Unavailable("timed out behind other requests of this process")
        try:
            return await self._retry(request)
        finally:
            self.io.leave_queue(None)

    async def _retry(self, request: Request) -> tuple[bytes, dict[str, Any]]:
        attempt, count = 0, len(self._endpoints)
        index = self._current
        while True:
            earlier = request.endpoint
            pinned = earlier if request.retry is Retry.SAME_AGENT else None
            endpoint = pinned or self._endpoints[index]
            try:
                head, body = await self._exchange(endpoint, request)
            except OSError as cause:
                if not is_network_error(cause):
                    raise
                request.close()
                error = Unavailable(f"{endpoint.url}: {cause}")
                error.__cause__ = cause
            else:
                if body["allowed"]:
                    return head, body
                code = body.get("code")
                # An error response means that this attempt charged nothing. Only a write to the
                # cluster, which is retried anywhere, can still be applied after "unavailable".
                if not (code == "unavailable" and request.retry is Retry.ANYWHERE):
                    request.endpoint = earlier
                if code in _DENIALS:
                    return head, body
                if code == "unauthenticated" and self._reload_token():
                    continue
                if earlier and request.path == "/v1/reserve" and code in ("expired", "settled"):
                    raise Unavailable(f"{endpoint.url}: the reservation ended with its connection")
                failure = error_for(code, str(body.get("detail", code)))
                if not isinstance(failure, Unavailable):
                    raise failure
                error = failure
            if endpoint is self._endpoints[index]:
                index = self._current = (index + 1) % count
            attempt += 1
            backoff = 0.0
            if attempt % count == 0:
                backoff = min(MAX_BACKOFF, FIRST_BACKOFF * 2 ** (attempt // count - 1))
                backoff *= random.uniform(0.5, 1)
            if (
                (request.endpoint and request.retry is Retry.NOWHERE)
                or attempt >= self._attempts
                or monotonic() + backoff >= request.deadline
            ):
                raise error
            await self.io.sleep(backoff)

    async def _exchange(self, endpoint: Endpoint, request: Request) -> tuple[bytes, dict[str, Any]]:
        connection = endpoint.take_idle()
        if connection is None:
            # An endpoint that drops packets must leave time for the others.
            limit = monotonic() + self.timeout / len(self._endpoints)
            connection = await endpoint.connect(min(limit, request.deadline))
        earlier, holds = request.endpoint, "hold" in request.body
        try:
            data = self._format(endpoint, request)
            request.endpoint = endpoint
            if holds:
                request.connection = connection
            try:
                await connection.send(data, request.deadline)
            except OSError as error:
                if is_network_error(error):
                    request.endpoint = earlier
                raise
            response = await connection.receive(request.deadline)
        except BaseException:
            # Closing would count a held reservation as used, so its owner first cancels it.
            if request.connection is not connection:
                connection.close()
            raise
        if not (holds and connection.streaming):
            request.connection = None
            endpoint.put(connection)
        return response

    def _format(self, endpoint: Endpoint, request: Request) -> bytes:
        if request.wait_until:
            left = request.wait_until - monotonic()
            request.body["timeout_ms"] = max(1, math.floor(left * 1000))
        try:
            body = _encode(request.body)  # ASCII, so its length is in bytes
        except (TypeError, ValueError) as error:
            raise Invalid(f"an argument is not a string or an integer: {error}") from None
        return (
            f"POST {endpoint.prefix}{request.path} HTTP/1.1\r\nHost: {endpoint.authority}\r\n"
            f"{self._authorization}Content-Type: application/json\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}"
        ).encode()

    def _reload_token(self) -> bool:
        """Read the token file, and report whether the token has changed."""
        if self._token_file is None:
            return False
        try:
            with Path(self._token_file).open(encoding="latin-1") as file:
                authorization = _authorization(file.read(4096))
        except OSError as error:
            raise Invalid(f"token_file: {error}") from error
        changed, self._authorization = authorization != self._authorization, authorization
        return changed


def _authorization(token: str) -> str:
    token = token.strip()
    if not re.fullmatch("[!-~]*", token):
        raise Invalid("token: must have only printable ASCII characters, without spaces")
    return f"Authorization: Bearer {token}\r\n" if token else ""
