"""The two ways to wait: by blocking a thread, and in asyncio.

All other logic is written once, as coroutines that suspend only through an IO. BlockingIO never
suspends, so `run` completes such a coroutine without an event loop.
"""

import asyncio
import concurrent.futures
import math
import os
import select
import socket
import threading
import time
import weakref
from collections import deque
from collections.abc import Coroutine
from typing import Any, Protocol, TypeVar

T = TypeVar("T")

MAX_IN_FLIGHT = 64
"""The requests of an event loop that are in flight, besides those of calls that wait for credits.

Each needs a connection, so a gather() of thousands of calls would exhaust the file descriptors.
"""

_POLL_INTERVAL = 0.002


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Return the result of a coroutine that uses BlockingIO."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise RuntimeError("a blocking call has suspended")


def is_ready(sock: socket.socket, write: bool, timeout: float) -> bool:
    """Block until a socket is readable or writable, or has failed."""
    # select() fails for descriptors above 1023. eventlet can remove poll() after this import.
    if hasattr(select, "poll"):
        poll = select.poll()
        poll.register(sock, select.POLLOUT if write else select.POLLIN)
        return bool(poll.poll(timeout * 1000))
    return any(select.select([] if write else [sock], [sock] if write else [], [sock], timeout))


class ForkSafeLock:
    """A lock that is free in a forked child. It is reentrant, for signal handlers."""

    def __init__(self) -> None:
        self.held = threading.RLock()
        """For a `with` statement. A wrapper in Python could be interrupted while it holds it."""
        _locks.add(self)


_locks: "weakref.WeakSet[ForkSafeLock]" = weakref.WeakSet()


def _renew_locks() -> None:
    for lock in list(_locks):
        lock.held = threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_locks)


class Wakeup(Protocol):
    """An event that is set at most once, and that one caller waits for."""

    def set(self) -> None:
        """End the wait."""

    async def wait(self, timeout: float) -> None:
        """Wait until the event is set. It may return early, and the timeout may be infinite."""


class _ThreadWakeup:
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    async def wait(self, timeout: float) -> None:
        self._event.wait(min(timeout, 86400))


class _TaskWakeup:
    __slots__ = ("_future",)

    def __init__(self) -> None:
        self._future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()

    def set(self) -> None:
        if not self._future.get_loop().is_closed():
            _resolve(self._future, True)

    async def wait(self, timeout: float) -> None:
        loop = self._future.get_loop()
        timer = loop.call_later(timeout, self.set) if timeout < math.inf else None
        try:
            await self._future
        finally:
            if timer:
                timer.cancel()


class BlockingIO:
    """Waits by blocking the calling thread."""

    has_queues = False

    def event_loop(self) -> asyncio.AbstractEventLoop | None:
        """Return the event loop in which the caller waits, if any."""
        return None

    def wakeup(self) -> Wakeup:
        """Return an event. Only the caller's event loop, if it has one, may set it."""
        return _ThreadWakeup()

    async def ready(self, sock: socket.socket, write: bool, timeout: float) -> None:
        """Wait until a socket is ready. It may return early."""
        is_ready(sock, write, timeout)

    async def done(self, future: "concurrent.futures.Future[Any]", timeout: float) -> None:
        """Wait until a future is done."""
        concurrent.futures.wait([future], timeout)

    async def sleep(self, seconds: float) -> None:
        """Wait for a time."""
        time.sleep(seconds)

    async def shield(self, cleanup: Coroutine[Any, Any, None]) -> None:
        """Run a cleanup to its end, even if the caller is cancelled."""
        await cleanup

    async def join(self) -> None:
        """Wait for the cleanups that have outlived their callers."""

    async def enter_queue(self, timeout: float) -> bool:
        """Wait for a turn to send a request. If the result is true, `leave_queue` must follow."""
        return True

    def leave_queue(self) -> None:
        """Pass the turn on."""

    def congested(self) -> bool:
        """Report whether a caller waits in `enter_queue`."""
        return False


class _Queue:
    def __init__(self) -> None:
        self.active = 0
        self.waiters: deque[asyncio.Future[bool]] = deque()


def _resolve(future: "asyncio.Future[bool]", value: bool) -> None:
    if not future.done():
        future.set_result(value)


class AsyncIO(BlockingIO):
    """Waits in the running event loop. Several loops may share it."""

    has_queues = True

    def __init__(self) -> None:
        self._cleanups: set[asyncio.Task[None]] = set()
        self._queues: dict[asyncio.AbstractEventLoop, _Queue] = {}

    def event_loop(self) -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()

    def wakeup(self) -> Wakeup:
        return _TaskWakeup()

    async def ready(self, sock: socket.socket, write: bool, timeout: float) -> None:
        loop, fd = asyncio.get_running_loop(), sock.fileno()
        future: asyncio.Future[bool] = loop.create_future()
        timer = loop.call_later(timeout, _resolve, future, False)
        try:
            (loop.add_writer if write else loop.add_reader)(fd, _resolve, future, True)
            await future
        except NotImplementedError:  # the default loop on Windows cannot watch a socket
            await asyncio.sleep(min(timeout, _POLL_INTERVAL))
        finally:
            timer.cancel()
            # The socket is closed in a forked child, which must not edit the parent's selector.
            if sock.fileno() == fd:
                try:  # noqa: SIM105 - suppress() is slow for every request
                    (loop.remove_writer if write else loop.remove_reader)(fd)
                except NotImplementedError:
                    pass

    async def done(self, future: "concurrent.futures.Future[Any]", timeout: float) -> None:
        await asyncio.wait([asyncio.wrap_future(future)], timeout=timeout)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def shield(self, cleanup: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(cleanup)
        self._cleanups.add(task)  # the loop has only a weak reference
        task.add_done_callback(self._cleanups.discard)
        await asyncio.shield(task)

    async def join(self) -> None:
        loop = asyncio.get_running_loop()
        if tasks := [task for task in self._cleanups.copy() if task.get_loop() is loop]:
            await asyncio.wait(tasks)

    async def enter_queue(self, timeout: float) -> bool:
        loop = asyncio.get_running_loop()
        queue = self._queues.get(loop)
        if queue is None:
            queue = self._queues[loop] = _Queue()
        if queue.active < MAX_IN_FLIGHT:
            queue.active += 1
            return True
        turn: asyncio.Future[bool] = loop.create_future()
        queue.waiters.append(turn)
        timer = loop.call_later(timeout, _resolve, turn, False)
        try:
            return await turn
        except asyncio.CancelledError:
            if turn.done() and not turn.cancelled() and turn.result():
                self.leave_queue()
            raise
        finally:
            timer.cancel()
            while queue.waiters and queue.waiters[0].done():
                queue.waiters.popleft()

    def leave_queue(self) -> None:
        try:
            loop = asyncio.get_running_loop()
            queue = self._queues[loop]
        except (RuntimeError, KeyError):  # the garbage collector is closing a task of another loop
            return
        while queue.waiters:
            if not (turn := queue.waiters.popleft()).done():
                turn.set_result(True)
                return
        queue.active -= 1
        if not queue.active:
            del self._queues[loop]

    def congested(self) -> bool:
        queue = self._queues.get(asyncio.get_running_loop())
        return bool(queue and queue.waiters)
