"""One execution of an operation for all threads and tasks that need it at the same time."""

import asyncio
import copy
import math
import os
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from time import monotonic

from ._errors import LeasedError
from ._io import BlockingIO, ForkSafeLock, Wakeup

POLL_INTERVAL = 0.005
"""How often one task of an event loop looks whether another loop has finished, in seconds."""

_lock = ForkSafeLock()


@dataclass(slots=True)
class _Flight:
    """The callers of one event loop, or all blocking callers. The first is the leader."""

    loop: asyncio.AbstractEventLoop | None
    deadline: float
    pid: int = field(default_factory=os.getpid)
    followers: list[Wakeup] = field(default_factory=list)
    error: LeasedError | None = None

    def abandoned(self) -> bool:
        if self.pid != os.getpid():
            return True
        # A signal handler may be waiting for the thread that it has interrupted.
        return self.loop.is_closed() if self.loop else monotonic() >= self.deadline

    def progressing(self) -> bool:
        return (not self.loop or self.loop.is_running()) and monotonic() < self.deadline


class SingleFlight:
    """Followers share their leader's LeasedError. After its cancellation, one takes over."""

    def __init__(self) -> None:
        self.generation = 0
        """The number of executions that have succeeded."""
        self._flights: list[_Flight] = []

    async def run(
        self, io: BlockingIO, seen: int, timeout: float, operation: Callable[[], Awaitable[None]]
    ) -> bool:
        """Return once the generation is past `seen`, and report whether this caller did the work.

        `timeout` is how long the caller relies on another thread or event loop.
        """
        loop = io.event_loop()
        while self.generation == seen:
            own = None
            try:
                with _lock.held:
                    self._flights = [f for f in self._flights if not f.abandoned()]
                    if flight := next((f for f in self._flights if f.loop is loop), None):
                        flight.followers.append(wakeup := io.wakeup())
                    else:
                        flight = own = _Flight(loop, monotonic() + timeout)
                        self._flights.append(own)
                if own:
                    return await self._lead(io, own, seen, operation)
            finally:
                if own:
                    self._finish(own)
            await wakeup.wait(math.inf if loop else flight.deadline - monotonic())
            if flight.error:  # each caller may edit the error, and extends its traceback
                raise copy.copy(flight.error) from flight.error.__cause__
        return False

    async def _lead(
        self, io: BlockingIO, own: _Flight, seen: int, operation: Callable[[], Awaitable[None]]
    ) -> bool:
        while next((f for f in self._flights if f is own or f.progressing()), own) is not own:
            await io.sleep(POLL_INTERVAL)
        if self.generation != seen:
            return False
        try:
            await operation()
        except LeasedError as error:
            own.error = error
            raise
        self.generation += 1
        return True

    def _finish(self, own: _Flight) -> None:
        with _lock.held:
            self._flights = [f for f in self._flights if f is not own]
        if own.pid == os.getpid():
            for follower in own.followers:
                follower.set()
