"""A small HTTP/1.1 client on non-blocking sockets, which threads and event loops can share."""

import contextlib
import errno
import json
import math
import os
import re
import select
import socket
import ssl
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from time import monotonic
from typing import Any
from urllib.parse import urlsplit

from ._errors import Invalid
from ._io import BlockingIO, is_ready

if sys.platform != "win32":
    import resource

MANY_CONNECTIONS, SPARE_DESCRIPTORS = 128, 0.3
"""Beyond so many connections, held slots leave this part of the file descriptors to other work."""
MAX_RESPONSE = 1 << 20
"""The bytes that are read for one response. The agent's largest has a few thousand."""
MAX_IDLE = 256
"""The idle connections that are kept for one endpoint."""
IDLE_TIMEOUT = 30.0
"""Shorter than that of the agent and of common proxies, so that none closes during a request."""
SAFE_REUSE = 0.25
"""The seconds after a request in which no agent closes its connection to make room for others."""
CONTINUE_TIMEOUT = 0.5
"""The seconds after which a body is sent without a "100 Continue", which a proxy may not send."""
MAX_BODY_DELAY = 5.0
"""Half of the seconds for which an agent waits for a request's body."""

# The agent's own head, without a Connection header. One match replaces the searches below.
_USUAL_HEAD = re.compile(
    rb"HTTP/1\.1 (200|429) [^\r]*\r\n(?:(?:Content-Type|[DRX])[^\r]*\r\n)*"
    rb"Content-Length: (\d{1,9})\r\n\r\n"
)
_CONTINUE = re.compile(rb"HTTP/1\.1 100\b")
_STATUS = re.compile(rb"HTTP/1\.[01] ([2-5]\d\d)")
_LENGTH = re.compile(rb"\r\ncontent-length:[ \t]*(\d{1,9})[ \t]*\r\n")
_CHUNKED = re.compile(rb"\r\ntransfer-encoding:[ \t]*chunked")
_CLOSE = re.compile(rb"\r\nconnection:[ \t]*close")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,8})(;.*)?\r\n")
# What OpenSSL's versions report for a response that is not TLS. `SSLError.reason` can be None.
_NOT_TLS = re.compile("wrong version number|record layer failure|packet length too long")
_TLS_REQUIRED = b"Client sent an HTTP request to an HTTPS server"  # from Go's net/http
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
# The codes with which the agent rejects a request before it reaches an operation.
_REJECTIONS = ("invalid", "unauthenticated", "forbidden", "overloaded", "unavailable")
_NO_RESOURCES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
_KEEPALIVE = {"TCP_KEEPIDLE": 30, "TCP_KEEPALIVE": 30, "TCP_KEEPINTVL": 10, "TCP_KEEPCNT": 3}
_decode = json.JSONDecoder().raw_decode


class TransportError(OSError):
    """A timeout, or a response that is not the agent's."""


class TimedOut(TransportError):
    """The peer was silent until the deadline."""


class OutOfTime(TransportError):
    """The deadline passed before the peer had its turn, as it does in a busy event loop."""


class Closed(TransportError):
    """The peer has closed the connection."""


class Misconfigured(TransportError):
    """Only one side uses TLS, or a proxy or another server has responded in the agent's place."""


def _foreign(status: int, detail: str) -> TransportError:
    """Return the error for a response that is not the agent's.

    It is an outage only if a proxy has reached no agent.
    """
    kind = TransportError if status >= 500 or status == 408 else Misconfigured
    return kind(f"status {status} is not from leased: {detail}")


def _remaining(deadline: float, error: type[TransportError] = TimedOut) -> float:
    left = deadline - monotonic()
    if left <= 0:
        raise error("timed out")
    return left


def _keep_alive(sock: socket.socket) -> None:
    """Keep a long wait in NAT tables, and end it within a minute if the agent's host is gone."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _KEEPALIVE.items():
        with contextlib.suppress(AttributeError, OSError):  # each platform has only some
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class Connection:
    """A connection with one request at a time."""

    def __init__(self, sock: socket.socket, io: BlockingIO) -> None:
        self.sock, self.io, self.pid = sock, io, os.getpid()
        self.used_at = 0.0
        self.sent_at = math.inf
        """When the latest request was written."""
        self.reusable = False
        self.streaming = False
        """The response is still open, and holds a slot."""
        self._buffer = b""
        self._allowance = 0
        self._poll: select.poll | None = None
        self._watch: Callable[[], float] | None = None
        _connections.add(self)

    def __del__(self) -> None:
        if hasattr(self, "sock"):  # a signal may have interrupted __init__
            self.sock.close()

    def close(self) -> None:
        """Close the connection. In a forked child, the parent's copy stays open."""
        if self.pid == os.getpid():
            with contextlib.suppress(OSError):
                self.sock.shutdown(socket.SHUT_RDWR)  # another process may have the descriptor
        self.sock.close()

    async def connect(self, address: Any, deadline: float) -> None:
        """Connect the socket."""
        self.sock.setblocking(False)
        try:
            self.sock.connect(address)
        except BlockingIOError as error:
            if error.errno == errno.EAGAIN and isinstance(address, str):
                raise  # the backlog of a Unix socket is full
            await self._wait(True, deadline)
            if code := self.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(code, os.strerror(code)) from None
        if not isinstance(address, str):
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            _keep_alive(self.sock)

    async def start_tls(self, context: ssl.SSLContext, host: str, deadline: float) -> None:
        """Perform the TLS handshake."""
        self.sock = sock = context.wrap_socket(
            self.sock, server_hostname=host, do_handshake_on_connect=False
        )
        while True:
            try:
                return sock.do_handshake()
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as error:
                write = isinstance(error, ssl.SSLWantWriteError)
            except ssl.SSLError as error:
                if _NOT_TLS.search(str(error)):
                    raise Misconfigured(f"the server does not use TLS: {error}") from error
                raise
            await self._wait(write, deadline)

    async def _wait(self, write: bool, deadline: float) -> None:
        error: type[TransportError] = OutOfTime
        while not is_ready(self.sock, write, 0):
            await self.io.ready(self.sock, write, _remaining(deadline, error))
            error = TimedOut

    async def send(self, data: bytes | memoryview, deadline: float) -> None:
        """Send a request. After an OSError, the peer has not received all of it."""
        self.reusable = False
        while True:
            try:
                if (sent := self.sock.send(data)) == len(data):
                    return
                data = memoryview(data)[sent:]  # a prompt can have many megabytes
            except _WOULD_BLOCK:
                pass
            except (ConnectionError, ssl.SSLEOFError):
                self._raise_alert()
                raise
            await self.io.ready(self.sock, True, _remaining(deadline))

    async def send_head(self, request: bytes, deadline: float) -> bytes | None:
        """Send a request's head, and return its body once the peer asks for that.

        The result is None if the peer closes the connection or responds instead, or if this
        process has stalled. The peer then cannot have applied the request.
        """
        head, separator, body = request.partition(b"\r\n\r\n")
        head = head.replace(b"\r\n", b"\r\nExpect: 100-continue\r\n", 1) + separator
        self._allowance, self._watch, started = MAX_RESPONSE, None, monotonic()
        try:
            await self.send(head, deadline)
            with contextlib.suppress(TimedOut):
                limit = min(deadline, started + CONTINUE_TIMEOUT)
                if not _CONTINUE.match(await self._read_until(separator, limit)):
                    return None
        except OSError as error:
            if not is_network_error(error):
                raise
            return None
        return body if monotonic() - started < MAX_BODY_DELAY else None

    def _raise_alert(self) -> None:
        """Raise an unread certificate alert. In TLS 1.3 it follows the client's handshake."""
        try:
            self.sock.recv(1)
        except OSError as error:
            if is_untrusted(error) or not is_network_error(error):
                raise

    def is_readable(self, timeout: float) -> bool:
        """Is `is_ready` for an established connection, whose poll object is worth keeping."""
        if self._poll is None:
            if not hasattr(select, "poll"):
                return is_ready(self.sock, False, timeout)
            poll = select.poll()
            poll.register(self.sock, select.POLLIN)
            self._poll = poll
        return bool(self._poll.poll(timeout * 1000))

    def prefetch(self, timeout: float) -> None:
        """Block until a response starts, and buffer what has arrived for `receive`."""
        try:
            if self.is_readable(timeout):
                self._buffer = self._recv()
        except _WOULD_BLOCK:
            pass

    async def receive(
        self, deadline: float, watch: Callable[[], float] | None = None
    ) -> tuple[bytes, dict[str, Any]]:
        """Return the head and the JSON body of a response, or the first line of a stream.

        While the peer is silent, `watch` returns the seconds until its next call, or raises.
        """
        self._allowance, self._watch = MAX_RESPONSE, watch
        if not self._buffer:
            await self._fill(deadline)
        data = self._buffer
        usual = _USUAL_HEAD.match(data)
        if usual and len(data) - (end := usual.end()) == int(usual[2]):
            status, head, body, self._buffer = usual[1], data[:end], data[end:], b""
            reusable = True
        else:
            status, head, body, reusable = await self._read_response(deadline)
        try:
            text = body.decode().strip()
            fields, end = _decode(text)
            if "waiting" in fields:  # a status is not a decision
                fields["allowed"] = True
            elif "allowed" not in fields and fields["code"] in _REJECTIONS:
                fields["allowed"] = False
            valid = end == len(text) and fields["allowed"] is (status == b"200")
            if not valid and status == b"200" and "results" in fields:  # a batch with a denial
                valid = fields["allowed"] = end == len(text)
        except (ValueError, TypeError, KeyError, RecursionError):
            valid = False
        if not valid:
            raise _foreign(int(status), repr(body[:80]))
        if self.streaming:
            self._buffer = body.partition(b"\n")[2] + self._buffer
        self.reusable, self.used_at = reusable, monotonic()
        return head, fields

    async def _read_response(self, deadline: float) -> tuple[bytes, bytes, bytes, bool]:
        """Return the status, head and body, and whether the connection can be used again."""
        if not b"HTTP/".startswith(self._buffer[:5]):
            raise Misconfigured(f"the response is not HTTP: {self._buffer[:40]!r}")
        head = await self._read_until(b"\r\n\r\n", deadline)
        if _CONTINUE.match(head):  # it has arrived after CONTINUE_TIMEOUT
            head = await self._read_until(b"\r\n\r\n", deadline)
        lower = head.lower()
        if not (status := _STATUS.match(head)):
            raise TransportError(f"malformed response {head[:40]!r}")
        if length := _LENGTH.search(lower):
            body = await self._read(int(length[1]), deadline)
        elif _CHUNKED.search(lower):
            self.streaming = status[1] == b"200" and b"application/x-ndjson" in lower
            body = await self._read_chunks(deadline)
        elif status[1] == b"400" and self._buffer.startswith(_TLS_REQUIRED):
            raise Misconfigured("the server uses TLS, so the endpoint must start with https://")
        else:
            raise _foreign(int(status[1]), "it has no content length")
        return status[1], head, body, not (self.streaming or self._buffer or _CLOSE.search(lower))

    def read_available(self) -> bytes:
        """Return what has arrived on a stream, without blocking or decoding it."""
        data, self._buffer = self._buffer, b""
        with contextlib.suppress(*_WOULD_BLOCK):
            while len(data) < MAX_RESPONSE and b"{" not in data:
                data += self._recv()
        return data

    def _recv(self) -> bytes:
        if data := self.sock.recv(16384):
            return data
        raise Closed("the connection was closed")

    async def _fill(self, deadline: float) -> None:
        # TLS may have buffered data for which the socket is not readable.
        wait = not isinstance(self.sock, ssl.SSLSocket)
        while True:
            if wait:
                left = max(0, deadline - monotonic())
                await self.io.ready(
                    self.sock, False, min(left, self._watch()) if self._watch else left
                )
            try:
                data = self._recv()
                break
            except _WOULD_BLOCK:
                _remaining(deadline)
                wait = True
        self._buffer += data
        self._allowance -= len(data)
        if self._allowance < 0:
            raise TransportError(f"the response exceeds {MAX_RESPONSE} bytes")

    async def _read(self, n: int, deadline: float) -> bytes:
        while len(self._buffer) < n:
            await self._fill(deadline)
        data, self._buffer = self._buffer[:n], self._buffer[n:]
        return data

    async def _read_until(self, end: bytes, deadline: float) -> bytes:
        while (at := self._buffer.find(end)) < 0:
            await self._fill(deadline)
        at += len(end)
        data, self._buffer = self._buffer[:at], self._buffer[at:]
        return data

    async def _read_chunks(self, deadline: float) -> bytes:
        body = b""
        while not (self.streaming and b"\n" in body):
            line = await self._read_until(b"\r\n", deadline)
            if not (match := _CHUNK_SIZE.fullmatch(line)):
                raise TransportError(f"malformed chunk size {line[:40]!r}")
            size = int(match[1], 16)
            body += (await self._read(size + 2, deadline))[:size]
            if not size:
                self.streaming = False
                break
        return body


_connections: "weakref.WeakSet[Connection]" = weakref.WeakSet()


def _close_inherited() -> None:
    """Keep a child from holding its parent's slots and queue positions after the parent dies."""
    for connection in list(_connections):
        connection.sock.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited)


class Endpoint:
    """The address of an agent, and its idle connections. It needs no lock, so a fork is safe."""

    def __init__(self, url: str, context: ssl.SSLContext | None) -> None:
        self.url = url
        try:
            parts = urlsplit(url)
            self._port = parts.port or (443 if parts.scheme == "https" else 80)
        except ValueError as error:
            raise Invalid(f"endpoint: is {url!r}: {error}") from None
        if parts.username is not None:
            raise Invalid("endpoint: has credentials, which must be passed as token")
        self._path = parts.netloc + parts.path if parts.scheme == "unix" else ""
        self._host = parts.hostname or ""
        is_tcp = parts.scheme in ("http", "https") and self._host and re.fullmatch("[!-~]+", url)
        if not (self._path or is_tcp) or parts.query:
            raise Invalid(
                f"endpoint: is {url!r}, must be http://HOST, https://HOST or unix:///PATH"
            )
        self._tls = (context or ssl.create_default_context()) if parts.scheme == "https" else None
        self.authority = "localhost" if self._path else parts.netloc
        self.prefix = "" if self._path else parts.path.rstrip("/")
        self.stopped_at = -math.inf
        """When the agent last refused a connection or reported its shutdown."""
        self._idle: deque[Connection] = deque()
        self._lookup: tuple[int, Future[Any]] | None = None

    def take_idle(self) -> Connection | None:
        """Return a connection of this process that the peer has not closed."""
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            if (
                connection.pid == os.getpid()
                and monotonic() - connection.used_at < IDLE_TIMEOUT
                and not connection.is_readable(0)
            ):
                return connection
            connection.close()

    def put(self, connection: Connection) -> None:
        """Keep a connection for another request, or close it."""
        if connection.reusable and len(self._idle) < MAX_IDLE:
            self._idle.append(connection)
        else:
            connection.close()

    def close(self) -> None:
        """Close the idle connections."""
        while connection := self.take_idle():
            connection.close()

    async def connect(self, io: BlockingIO, deadline: float) -> Connection:
        """Open a connection. The addresses of a host share the time."""
        addresses = await self._resolve(io, deadline)
        failure: OSError | None = None
        for i, (family, address) in enumerate(addresses):
            limit = monotonic() + (deadline - monotonic()) / (len(addresses) - i)
            connection = None
            try:
                connection = Connection(socket.socket(family), io)
                await connection.connect(address, limit)
                if self._tls:
                    await connection.start_tls(self._tls, self._host, deadline)
                return connection
            except BaseException as error:
                if connection:
                    connection.close()
                if not (isinstance(error, OSError) and is_network_error(error)):
                    raise
                if error.errno in _NO_RESOURCES:
                    raise
                # For IPv4 this error means that all ports are in use, but here that IPv6 is off.
                if family == socket.AF_INET6 and error.errno == errno.EADDRNOTAVAIL:
                    failure = failure or TransportError(str(error))
                elif not (failure and is_congestion(failure)):
                    failure = error
        raise failure or TransportError("the host has no address")

    async def _resolve(self, io: BlockingIO, deadline: float) -> list[tuple[int, Any]]:
        if self._path:
            return [(socket.AF_UNIX, self._path)]
        found = self._getaddrinfo(socket.AI_NUMERICHOST)
        if isinstance(found, OSError):
            # getaddrinfo has no timeout, so it runs in a thread, which concurrent callers share.
            lookup = self._lookup
            if not lookup or lookup[0] != os.getpid() or lookup[1].done():
                future: Future[Any] = Future()
                future.set_running_or_notify_cancel()
                try:
                    threading.Thread(
                        target=lambda: future.set_result(self._getaddrinfo(0)), daemon=True
                    ).start()
                except RuntimeError as error:
                    raise OSError(errno.EAGAIN, f"cannot resolve the host: {error}") from None
                lookup = self._lookup = os.getpid(), future
            while not lookup[1].done():
                await io.done(lookup[1], _remaining(deadline))
            found = lookup[1].result()
        if isinstance(found, OSError):
            raise found
        return [(family, address) for family, *_, address in found]

    def _getaddrinfo(self, flags: int) -> list[Any] | OSError:
        try:
            return socket.getaddrinfo(self._host, self._port, type=socket.SOCK_STREAM, flags=flags)
        except (OSError, UnicodeError) as error:
            if isinstance(error, OSError) and error.errno in _NO_RESOURCES:
                return error
            try:  # a resolver without file descriptors may report an unknown name
                socket.socket().close()
            except OSError as cause:
                return cause
            return TransportError(f"cannot resolve the host: {error}")


def spare_descriptors(connection: Connection) -> None:
    """Raise EMFILE if many connections have left the process few file descriptors.

    Descriptors are allocated in ascending order, so a high one shows that all below are in use.
    """
    if sys.platform != "win32" and len(_connections) > MANY_CONNECTIONS:
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
        if 0 < limit * (1 - SPARE_DESCRIPTORS) <= connection.sock.fileno():
            raise OSError(errno.EMFILE, f"held slots have used most of {limit} file descriptors")


def is_exhausted(error: OSError) -> bool:
    """Report whether descriptors, ports or the agent's listen backlog have run out."""
    if isinstance(error, ssl.SSLError):  # whose errno is OpenSSL's
        return False
    return error.errno in (*_NO_RESOURCES, errno.EAGAIN, errno.EADDRNOTAVAIL)


def is_untrusted(error: BaseException | None) -> bool:
    """Report whether TLS, a proxy or another server has refused a request before the agent read it.

    That is misconfiguration. An expired certificate is too: the cause may be a CA file or a clock.
    """
    if isinstance(error, ssl.SSLCertVerificationError | Misconfigured):
        return True
    reason = getattr(error, "reason", None) if isinstance(error, ssl.SSLError) else None
    return any(x in (reason or "") for x in ("CERTIFICATE", "UNKNOWN_CA", "HANDSHAKE", "PROTOCOL"))


def is_congestion(error: OSError) -> bool:
    """Report whether an error is no sign of an outage: out of time, exhausted or untrusted."""
    return isinstance(error, OutOfTime) or is_exhausted(error) or is_untrusted(error)


def is_network_error(error: BaseException) -> bool:
    """Tell a socket's error from the TimeoutError that an application's signal handler raises."""
    return isinstance(error, OSError) and not (type(error) is TimeoutError and not error.errno)
