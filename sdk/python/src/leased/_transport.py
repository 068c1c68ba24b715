"""Deadlines, retries and failover."""

import contextlib
import enum
import errno
import json
import math
import os
import random
import re
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from ssl import SSLContext, SSLEOFError
from time import monotonic
from typing import Any

from ._errors import (
    Invalid,
    LeasedError,
    Overloaded,
    Reason,
    Unauthorized,
    Unavailable,
    error_for,
    unavailable,
)
from ._http import (
    SAFE_REUSE,
    Connection,
    Endpoint,
    TimedOut,
    TransportError,
    is_congestion,
    is_network_error,
    is_untrusted,
    spare_descriptors,
)
from ._io import BlockingIO, run
from ._outage import Outage
from ._wait_queue import WaitQueue

DEFAULT_URL = "http://127.0.0.1:8080"
FIRST_BACKOFF, MAX_BACKOFF = 0.05, 1.0
MAX_AGENT_WAIT = 86400.0
"""The longest time for which an agent queues one request, in seconds."""
CALLER_CHECK_INTERVAL = 0.1
"""The seconds between two calls of `Request.check_caller`."""
SETTLEMENT_QUEUE_TIMEOUT = 900.0
"""A settlement that times out loses its refund, so it queues for a reservation's default TTL."""
SILENCE = 0.9
"""The part of a timeout without any response that makes it an outage. The rest allows for calls
that were in flight when the agent hung."""

_PRECEDENCE: tuple[Reason, ...] = ("overloaded", "cluster", "lost", "unreachable")
"""Which of the endpoints' errors a call reports: any response tells more than none."""
_REFUSED = (ConnectionRefusedError, FileNotFoundError)
"""The errors of a port or Unix socket without a listener."""
DENIALS = ("denied", "too_large", "blocked")
encode_json = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode


class Retry(enum.Enum):
    """Where a request can be repeated after its response was lost."""

    NOWHERE = enum.auto()
    SAME_AGENT = enum.auto()
    ANYWHERE = enum.auto()


@dataclass(frozen=True, slots=True)
class FirstAttempt:
    """An attempt that the fast path has made, and its error or its error response."""

    endpoint: Endpoint
    sent_at: float
    outcome: tuple[bytes, dict[str, Any]] | OSError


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
    headers: str = ""
    """Further header lines."""
    call_id: str = ""
    """Identifies the attempts of a wait, so that the cluster charges it once."""
    repeated: bool = False
    """An earlier attempt has carried the call's id."""
    ends_on_outage: bool = False
    """It stops waiting at an agent that has hung."""
    serves_others: bool = False
    """It waits for somebody else's request, and so does not wait through an outage."""
    check_caller: Callable[[], None] | None = None
    """Raises if the request that it serves has been abandoned. It is called while it waits."""
    interrupted: bool = False
    """An agent had it and did not admit it, so its limit may be used up."""
    urgent: bool = False
    """Its deadline is never extended, so its timeout says nothing about the agent."""
    polls: bool = False
    """Its call waits for credits, but the agent is to decide this attempt at once."""
    can_hold: bool = False
    """Its caller takes a slot instead, if the agent rejects it for a concurrency limit."""
    tag: str | None = None
    """The caller's name for a waiting call."""
    prepare: "Callable[[Request], Awaitable[None]] | None" = None
    """Completes the body of a request for credits before an attempt."""
    sent_at: float = math.inf
    """When the latest attempt was written."""
    first_attempt: FirstAttempt | None = None
    """The transport takes this outcome instead of sending the request for the first time."""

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
        outage_after: float,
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
        if not (isinstance(outage_after, int | float) and 0 < outage_after <= 3600):
            raise Invalid(
                f"outage_after: is {outage_after!r}, must be above 0 and at most 3600 seconds"
            )
        if token is not None and token_file is not None:
            raise Invalid("token: must be omitted if token_file is given")
        if not isinstance(ssl, SSLContext | None):
            raise Invalid(f"ssl: is {ssl!r}, must be an ssl.SSLContext")
        if ssl and any(url.strip().lower().startswith("http:") for url in urls):
            raise Invalid("ssl: is given, so endpoints must use https:// instead of http://")
        self.io, self.timeout = io, timeout
        self._endpoints = [Endpoint(url.strip(), ssl) for url in urls]
        self.outage = Outage(len(urls), outage_after, self._probe)
        self._cluster_failed_at = -math.inf
        self._wait_queues: dict[int, WaitQueue] = {}
        self._current = 0
        self._attempts = (retries + 1) * len(urls)
        self._token_file = token_file
        if token is None and token_file is None:
            token = os.environ.get("LEASED_TOKEN", "")
        self._authorization = _authorization(token or "")
        self._reload_token()
        path = None if token_file is None else str(Path(token_file).absolute())
        self._options = tuple(urls), token, path, ssl, timeout, retries, outage_after

    def constructor(self) -> tuple[Callable[..., "Transport"], tuple[Any, ...]]:
        """Return what creates this transport in another process, and its arguments after the IO."""
        if any(isinstance(option, SSLContext) for option in self._options):
            raise TypeError(
                "cannot pickle a client with an ssl.SSLContext: create the client in the worker,"
                " or omit ssl and set SSL_CERT_FILE"
            )
        return Transport, self._options

    @property
    def endpoint(self) -> Endpoint:
        """The agent that is tried first."""
        return self._endpoints[self._current]

    @property
    def wait_queue(self) -> WaitQueue:
        """The waiting calls of this process. A forked child has none of its parent's."""
        pid, queues = os.getpid(), self._wait_queues
        return queues.get(pid) or queues.setdefault(pid, WaitQueue(self.io, self._report_backlog))

    def close(self) -> None:
        """Close the idle connections."""
        for endpoint in self._endpoints:
            endpoint.close()

    def call(self, request: Request) -> Awaitable[tuple[bytes, dict[str, Any]]]:
        """Return the head and body of a response that allows or denies, or else raise."""
        # A waiting request has been through the queue of its account.
        if request.wait_until or not self.io.has_queues:
            return self._retry(request)
        return self._queue(request)

    async def _queue(self, request: Request) -> tuple[bytes, dict[str, Any]]:
        timeout = request.deadline - monotonic()
        if request.path in ("/v1/settle", "/v1/release") and not request.urgent:
            timeout = SETTLEMENT_QUEUE_TIMEOUT
        if not await self.io.enter_queue(timeout):
            if self.outage.error:
                raise unavailable("unreachable", self.outage.error)
            raise Overloaded("timed out behind other requests of this process")
        try:
            return await self._retry(request)
        finally:
            self.io.leave_queue()

    async def explain_loss(self, request: Request, error: Unavailable) -> None:
        """Find out whether a response was lost because its agent has stopped.

        If so, the error's reason becomes "unreachable", and the request can be sent again: what
        the agent held for it has ended with the agent.
        """
        await self._explain_at(request.endpoint or self.endpoint, request, error)

    async def _explain_at(self, endpoint: Endpoint, request: Request, error: Unavailable) -> None:
        started = monotonic()
        cause = await self._ping(endpoint, self.io, self.timeout)
        if cause is None:
            self.outage.responded(monotonic(), probe=True)
            error.reason = "lost"
        elif not is_congestion(cause):
            timed_out = isinstance(cause, TimedOut)
            self.outage.failed(endpoint, started, f"{endpoint.url}: {cause}", timed_out)
            error.reason = "unreachable"
            if not (timed_out or request.retry is Retry.ANYWHERE):
                request.endpoint = None

    async def _retry(self, request: Request) -> tuple[bytes, dict[str, Any]]:
        down = self.outage.error and not request.first_attempt
        if down and (detail := await self.outage.recheck(self.io)):
            raise unavailable("unreachable", detail)
        attempt, count, index = 0, len(self._endpoints), self._current
        errors: dict[Endpoint, Unavailable] = {}
        first_started = 0.0
        while True:
            earlier, started = request.endpoint, monotonic()
            pinned = earlier if request.retry is Retry.SAME_AGENT else None
            endpoint = pinned or self._endpoints[index]
            if made := request.first_attempt:
                endpoint, started = made.endpoint, made.sent_at
            try:
                head, body = await self._exchange(endpoint, request, endpoint not in errors)
            except OSError as cause:
                if not is_network_error(cause):
                    raise
                request.close()
                if is_untrusted(cause):  # the agent has not read the request
                    request.endpoint = earlier
                error = self._classify(request, endpoint, cause, started, errors.get(endpoint))
            else:
                if body["allowed"]:
                    return head, body
                code = body.get("code")
                # An error response means that this attempt charged nothing. Only a write to the
                # cluster, which is retried anywhere, can be applied nonetheless.
                may_apply = code == "unavailable" or body.get("still_reserved")
                if not (may_apply and request.retry is Retry.ANYWHERE):
                    request.endpoint = earlier
                if code in DENIALS:
                    return head, body
                if code == "unauthenticated" and self._reload_token():
                    continue
                error = _retriable_error(request, endpoint, body)
            if not isinstance(error.__cause__, TimedOut):
                started = monotonic()  # until now, the request may have been waiting for credits
            errors[endpoint], first_started = error, first_started or started
            request.interrupted |= error.reason in ("cluster", "lost")
            if endpoint is self._endpoints[index]:
                index = self._current = (index + 1) % count
            attempt += 1
            backoff = 0.0
            if attempt % count == 0:
                backoff = min(MAX_BACKOFF, FIRST_BACKOFF * 2 ** (attempt // count - 1))
                backoff *= random.uniform(0.5, 1)
            if request.endpoint and request.retry is Retry.NOWHERE:
                raise self._give_up({endpoint: error}, first_started)
            if (
                attempt >= self._attempts
                or monotonic() + backoff >= request.deadline
                or (backoff and self._is_known(error))
            ):
                await self._explain_losses(request, errors)
                raise self._give_up(errors, first_started)
            await self.io.sleep(backoff)

    async def _explain_losses(self, request: Request, errors: dict[Endpoint, Unavailable]) -> None:
        """Do `explain_loss` for a request that can lose a response at every endpoint."""
        if request.retry is Retry.ANYWHERE and not request.urgent:
            for endpoint, error in errors.items():
                if error.reason == "lost":
                    await self._explain_at(endpoint, request, error)

    def _classify(
        self,
        request: Request,
        endpoint: Endpoint,
        cause: OSError,
        started: float,
        previous: Unavailable | None,
    ) -> Unavailable:
        """Return the error of an attempt without a response."""
        reason: Reason = "unreachable"
        if isinstance(cause, TimedOut):
            now, outage = monotonic(), self.outage
            if previous and now - started < SILENCE * self.timeout:
                return previous  # this retry had too little time to tell anything
            busy = now - outage.responded_at < SILENCE * min(self.timeout, now - started)
            if request.urgent or busy:
                reason = "overloaded"
        elif is_congestion(cause):
            reason = "overloaded"
        elif isinstance(cause, _REFUSED):
            endpoint.stopped_at = monotonic()
        elif request.endpoint is endpoint and isinstance(
            cause, TransportError | ConnectionResetError | ConnectionAbortedError | SSLEOFError
        ):
            reason = "lost"  # or replaced by a proxy's, such as a 502
        return unavailable(reason, f"{endpoint.url}: {cause}", cause)

    def _is_known(self, error: Unavailable) -> bool:
        """Report whether an earlier call has already done the retries for such an error."""
        if error.reason == "cluster":
            return monotonic() - self._cluster_failed_at < self.outage.outage_after
        return error.reason == "unreachable" and self.outage.error is not None

    def _give_up(self, errors: dict[Endpoint, Unavailable], started: float) -> LeasedError:
        untrusted = [error for error in errors.values() if is_untrusted(error.__cause__)]
        if 2 * len(untrusted) > len(errors):
            return Unauthorized(str(untrusted[0]))
        for error in untrusted:  # a minority must not hide an outage of the others
            error.reason = "unreachable"
        for endpoint, error in errors.items():
            if error.reason == "unreachable":
                timed_out = isinstance(error.__cause__, TimedOut)
                self.outage.failed(endpoint, started, str(error), timed_out)
        error = min(errors.values(), key=lambda e: _PRECEDENCE.index(e.reason))
        if error.reason == "cluster":
            self._cluster_failed_at = monotonic()
        return error

    async def _exchange(
        self, endpoint: Endpoint, request: Request, first: bool
    ) -> tuple[bytes, dict[str, Any]]:
        if made := request.first_attempt:
            request.first_attempt, request.endpoint, request.sent_at = None, endpoint, made.sent_at
            if isinstance(made.outcome, OSError):
                raise made.outcome
            return made.outcome
        # The first attempt at an agent has a whole timeout, whatever has delayed it in this
        # process. Only then does a timeout say something about the agent.
        extend = first and not request.urgent
        connection = endpoint.take_idle()
        if connection is None:
            # An endpoint that drops packets must leave time for the others.
            limit = monotonic() + self.timeout / len(self._endpoints)
            connection = await endpoint.connect(
                self.io, limit if extend else min(limit, request.deadline)
            )
        earlier, holds = request.endpoint, "hold" in request.body
        try:
            if holds and request.wait_until and not request.serves_others:
                spare_descriptors(connection)
            if extend:
                request.deadline = max(request.deadline, monotonic() + self.timeout)
            data: bytes | None = self._format(endpoint, request)
            # An agent may be closing an idle connection, and this request cannot be repeated.
            unsafe = request.wait_until and request.retry is Retry.NOWHERE
            if data and unsafe and monotonic() - connection.sent_at >= SAFE_REUSE:
                data = await connection.send_head(data, request.deadline)
            if data is None:
                connection.close()
                endpoint.close()
                return await self._exchange(endpoint, request, first)
            request.endpoint = endpoint
            request.sent_at = connection.sent_at = monotonic()
            if holds:
                request.connection = connection
            try:
                await connection.send(data, request.deadline)
            except OSError as error:
                if is_network_error(error):
                    request.endpoint = earlier
                raise
            watch = self._watcher(request) if request.ends_on_outage else None
            response = await connection.receive(request.deadline, watch)
        except BaseException:
            # Closing would count a held reservation as used, so its owner first cancels it.
            if request.connection is not connection:
                connection.close()
            raise
        self.outage.responded(connection.used_at)
        if not (holds and connection.streaming):
            request.connection = None
            endpoint.put(connection)
        return response

    def _watcher(self, request: Request) -> Callable[[], float]:
        """Return the function that ends a wait in an outage, or when its caller has left."""
        outage = self.outage
        interval = outage.outage_after / 10
        due = monotonic() + interval
        if request.check_caller:
            interval = min(interval, CALLER_CHECK_INTERVAL)

        def watch() -> float:
            if request.check_caller:
                request.check_caller()
            if monotonic() >= due:
                outage.watch()
                if outage.established:
                    raise TimedOut(f"timed out: no response for {outage.outage_after:g} seconds")
            return interval

        return watch

    def _probe(self) -> None:
        """Try each agent until one responds. It runs in a thread of its own."""
        io, count, first = BlockingIO(), len(self._endpoints), self._current
        untrusted = 0
        for index in ((first + i) % count for i in range(count)):
            endpoint, started = self._endpoints[index], monotonic()
            timeout = min(self.timeout, self.outage.outage_after)
            error = run(self._ping(endpoint, io, timeout))
            if error is None:
                self._current = index
                return self.outage.responded(monotonic(), probe=True)
            untrusted += is_untrusted(error)
            if not is_congestion(error) or (is_untrusted(error) and 2 * untrusted <= count):
                if self.outage.heard_at < started:
                    detail = f"{endpoint.url}: {error}"
                    self.outage.failed(endpoint, started, detail, isinstance(error, TimedOut))
            elif error.errno != errno.EAGAIN:  # probes themselves fill a hung agent's backlog
                return self.outage.forget()  # this process cannot tell, so it must not fail open

    async def _ping(self, endpoint: Endpoint, io: BlockingIO, timeout: float) -> OSError | None:
        """Send a request that an agent rejects by itself, and return why it did not."""
        request = Request("/v1/peek", {}, Retry.ANYWHERE, monotonic() + timeout)
        try:
            await self._send_once(endpoint, io, request)
        except OSError as error:
            if not is_network_error(error):
                raise
            if isinstance(error, _REFUSED):
                endpoint.stopped_at = monotonic()
            return error
        return None

    def _report_backlog(self, report: dict[str, Any]) -> bool:
        return self.notify("/v1/backlog", report) is not None

    def notify(self, path: str, body: dict[str, Any], headers: str = "") -> dict[str, Any] | None:
        """Send a request of a background thread. Its failure returns None, and affects no call."""
        request = Request(path, body, Retry.ANYWHERE, monotonic() + self.timeout, headers=headers)
        try:
            response = run(self._send_once(self.endpoint, BlockingIO(), request))
        except (OSError, LeasedError):
            return None
        return response if response["allowed"] else None

    async def _send_once(
        self, endpoint: Endpoint, io: BlockingIO, request: Request
    ) -> dict[str, Any]:
        """Send a request on a connection of its own, and return the body of the response."""
        with contextlib.closing(await endpoint.connect(io, request.deadline)) as connection:
            await connection.send(self._format(endpoint, request), request.deadline)
            return (await connection.receive(request.deadline))[1]

    def _format(self, endpoint: Endpoint, request: Request) -> bytes:
        path = request.path
        if request.polls:
            path = "/v1/check" if path == "/v1/wait" else path
            request.body.pop("timeout_ms", None)
        elif request.wait_until:
            left = request.wait_until - monotonic()
            request.body["timeout_ms"] = max(1, math.floor(left * 1000))
        try:
            body = encode_json(request.body)
        except (TypeError, ValueError) as error:
            raise Invalid(f"an argument is not a string or an integer: {error}") from None
        headers = "X-Leased-Can-Hold: slots\r\n" if request.can_hold else ""
        if request.call_id and request.path == "/v1/wait":
            headers += f"X-Leased-Call: {request.call_id}\r\n"
            headers += "X-Leased-Retry: true\r\n" if request.repeated else ""
            request.repeated = True
        return self.format(endpoint, path, headers + request.headers, body)

    def format(self, endpoint: Endpoint, path: str, headers: str, body: str) -> bytes:
        """Return an HTTP request. The body is ASCII, so its length is in bytes."""
        return (
            f"POST {endpoint.prefix}{path} HTTP/1.1\r\nHost: {endpoint.authority}\r\n"
            f"User-Agent: leased-python\r\n"
            f"{self._authorization}{headers}Content-Type: application/json\r\n"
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
            if is_congestion(error):
                raise Overloaded(f"token_file: {error}") from error
            raise Invalid(f"token_file: {error}") from error
        changed, self._authorization = authorization != self._authorization, authorization
        return changed


def _retriable_error(request: Request, endpoint: Endpoint, body: dict[str, Any]) -> Unavailable:
    """Return the error of a response if another attempt can succeed, and else raise it."""
    code = body.get("code")
    if request.endpoint and request.path == "/v1/reserve" and code in ("expired", "settled"):
        request.retry = Retry.NOWHERE
        return unavailable("lost", f"{endpoint.url}: the reservation ended with its connection")
    if body.get("status") == 404 and code == "invalid":
        path = request.path.partition("?")[0]
        raise Invalid(f"{endpoint.url}: the agent has no {path}: upgrade it, or check the URL")
    error = error_for(body)
    if not isinstance(error, Unavailable):
        raise error
    if error.subcode == "shutting_down":
        endpoint.stopped_at = monotonic()
    return error


def _authorization(token: str) -> str:
    token = token.strip()
    if not re.fullmatch("[!-~]*", token):
        raise Invalid("token: must have only printable ASCII characters, without spaces")
    return f"Authorization: Bearer {token}\r\n" if token else ""
