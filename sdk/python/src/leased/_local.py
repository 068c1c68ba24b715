"""The transport of `Client.local()`. `leased local start` starts or joins the agent."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass
from time import monotonic
from typing import Any
from weakref import WeakSet

from ._binary import find_binary
from ._errors import LeasedError
from ._http import Closed, Endpoint, is_exhausted
from ._io import BlockingIO, ForkSafeLock
from ._transport import DEFAULT_URL, Request, Retry, Transport

START_TIMEOUT = 60.0
"""Longer than the command's own timeout, whose error says more."""
MAX_RESTARTS = 3
"""How often one request starts an agent that keeps exiting."""
MIN_UPTIME = 1.0
"""An agent that queued a request for this many seconds is not in a crash loop."""

_EXITED = (FileNotFoundError, ConnectionError, Closed)
_lock = ForkSafeLock()
_transports: "WeakSet[LocalTransport]" = WeakSet()


@dataclass
class _Instance:
    """One agent process."""

    url: str
    state_dir: str
    ready_file: str
    """The agent removes this file before it exits, unless it is killed."""
    supervised: bool
    exited: bool = False

    def needs_start(self) -> bool:
        return not self.supervised and (self.exited or not os.access(self.ready_file, os.F_OK))


def _error(detail: str) -> LeasedError:
    return LeasedError(detail, "local_agent")  # not Unavailable, which could fail open


def _start(*flags: str) -> _Instance:
    binary = find_binary()
    try:
        result = subprocess.run(
            [binary, "local", "start", "--output", "json", *flags],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=START_TIMEOUT,
            start_new_session=True,  # the application may survive a Ctrl-C
            creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise _error(f"cannot run {binary}: {error}") from error
    try:
        s = json.loads(result.stdout)
        return _Instance(s["url"], s["state_dir"], s["ready_file"], s["supervised"])
    except (ValueError, TypeError, KeyError):
        detail = result.stderr.strip().removeprefix("leased: ")
    raise _error(detail or f"{binary} exited with status {result.returncode} and no address")


class LocalTransport(Transport):
    """Starts the agent again when a request finds that it has exited."""

    def __init__(
        self, io: BlockingIO, timeout: float, retries: int, outage_after: float, *flags: str
    ) -> None:
        super().__init__(io, DEFAULT_URL, "", None, None, timeout, retries, outage_after)
        self._starting: tuple[int, Future[Exception | None]] | None = None  # process, result
        self.on_redirect: list[Callable[[], None]] = []
        """The functions that clear what the client has cached about its state directory."""
        self._use(_start(*flags))
        with _lock.held:
            _transports.add(self)

    def constructor(self) -> tuple[Callable[..., Transport], tuple[Any, ...]]:
        *_, timeout, retries, outage_after = self._options
        flags = "--state-dir", self._instance.state_dir
        return _rejoin, (socket.gethostname(), timeout, retries, outage_after, *flags)

    def _use(self, instance: _Instance) -> None:
        endpoint = Endpoint(instance.url, None)
        endpoint.url = "local agent"  # for errors, which must not show the secret of a TCP address
        # Requests in progress compare endpoints by identity.
        vars(self._endpoints[0]).update(vars(endpoint))
        self._instance = instance
        self.outage.forget()

    def _redirect(self, instance: _Instance) -> None:
        self._use(instance)
        for clear in self.on_redirect:
            clear()

    async def _exchange(
        self, endpoint: Endpoint, request: Request, first: bool
    ) -> tuple[bytes, dict[str, Any]]:
        exits = 0
        while exits <= MAX_RESTARTS:
            if self._instance.needs_start():
                started = monotonic()
                await self._restart()
                request.deadline += monotonic() - started
            instance, earlier = self._instance, request.endpoint
            queued_at = monotonic() if request.wait_until else None
            try:
                return await super()._exchange(endpoint, request, first)
            except _EXITED as error:
                instance.exited = True
                if instance.supervised or not _can_repeat(request, error):
                    raise
                request.close()
                if request.retry is not Retry.ANYWHERE:
                    request.endpoint = earlier
                exits = 1 if queued_at and monotonic() - queued_at >= MIN_UPTIME else exits + 1
        raise _error(f"the local agent keeps exiting: see its log in {instance.state_dir}")

    async def _ping(self, endpoint: Endpoint, io: BlockingIO, timeout: float) -> OSError | None:
        """An agent that has exited is no outage, because the next request starts it."""
        error = await super()._ping(endpoint, io, timeout)
        return None if isinstance(error, _EXITED) and not self._instance.supervised else error

    async def _restart(self) -> None:
        """Run the command in a thread, which concurrent callers share."""
        with _lock.held:
            starting = self._starting
            if not starting or starting[0] != os.getpid() or starting[1].done():
                result: Future[Exception | None] = Future()
                result.set_running_or_notify_cancel()
                try:
                    threading.Thread(target=self._run_start, args=[result], daemon=True).start()
                except RuntimeError:  # as in an atexit handler
                    self._run_start(result)
                starting = self._starting = os.getpid(), result
        while not starting[1].done():
            await self.io.done(starting[1], START_TIMEOUT)
        if error := starting[1].result():
            cause = error.__cause__
            raise cause if isinstance(cause, OSError) and is_exhausted(cause) else error

    def _run_start(self, result: "Future[Exception | None]") -> None:
        try:
            self._use(_start("--state-dir", self._instance.state_dir))
        except Exception as error:
            result.set_result(error)
        else:
            result.set_result(None)


@contextlib.contextmanager
def redirect_clients(state_dir: str) -> Iterator[None]:
    """Make the existing local clients use another state directory, for the pytest fixtures."""
    with _lock.held:
        transports = list(_transports)
    with contextlib.ExitStack() as restore:
        if transports:
            instance = _start("--state-dir", state_dir)
            for transport in transports:
                restore.callback(transport._redirect, transport._instance)
                transport._redirect(instance)
        yield


def _rejoin(io: BlockingIO, host: str, *options: Any) -> LocalTransport:
    if host != socket.gethostname():
        raise _error(f"Client.local() is from the host {host!r}: several hosts need a cluster")
    return LocalTransport(io, *options)


def _can_repeat(request: Request, error: OSError) -> bool:
    """Report whether a request whose agent has exited can be sent to the next one."""
    # Linux resets a Unix socket only if its peer has not read the request.
    unread = isinstance(error, ConnectionResetError) and sys.platform == "linux"
    waits = bool(request.wait_until or request.polls)  # the queue has ended with the agent
    return unread or waits or not request.endpoint or request.retry is not Retry.NOWHERE
