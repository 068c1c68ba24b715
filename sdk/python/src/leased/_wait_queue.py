"""The waiting calls of a client, across its threads or event loops."""

import asyncio
import math
from collections.abc import Callable, Hashable, Mapping
from time import monotonic
from typing import Any

from ._backlog import Backlog, BacklogReporter
from ._fallback import account_of
from ._io import BlockingIO, ForkSafeLock
from ._scheduler import Scheduler, Ticket, Turn

POLL_ONLY_FOR = 5.0
"""The seconds for which a client only polls after the agent's queue was full."""


class WaitQueue:
    """The calls of one process. Each event loop has a scheduler, and threads share one."""

    def __init__(self, io: BlockingIO, send_report: Callable[[dict[str, Any]], bool]) -> None:
        self.io, self.lock = io, ForkSafeLock()
        self.reporter = BacklogReporter(self._backlog, send_report)
        self.schedulers: dict[asyncio.AbstractEventLoop | None, Scheduler] = {}
        self.expired: dict[asyncio.AbstractEventLoop | None, Scheduler] = {}
        """The schedulers of the last poll of each call that has timed out without a turn."""

    def depth(self, body: Mapping[str, Any]) -> int:
        """Return the number of an account's calls that are not in the agent's queue."""
        account = account_of(body)
        with self.lock.held:
            queues = (s.queues.get(account) for s in self.schedulers.values())
            return sum(len(queue.backlog) for queue in queues if queue)

    def find(self, body: Mapping[str, Any], tag: str) -> tuple[Ticket, int] | None:
        """Return an account's first call with a tag, and the calls before it in the backlog."""
        account = account_of(body)
        with self.lock.held:
            for scheduler in self.schedulers.values():
                if queue := scheduler.queues.get(account):
                    for i, ticket in enumerate((*queue.connected, *queue.backlog)):
                        if ticket.tag == tag:
                            return ticket, max(0, i - len(queue.connected))
        return None

    def header(self, ticket: Ticket) -> str:
        """Return the header line that identifies a call at the agent."""
        return f"X-Leased-Request: {self.reporter.client_id}-{id(ticket):x}\r\n"

    def poll_now(self, body: Mapping[str, Any]) -> None:
        """Let an account poll, because this client has returned credits or slots to it."""
        with self.lock.held:
            if scheduler := self.schedulers.get(self.io.event_loop()):
                scheduler.poll_now(account_of(body), monotonic())

    def _backlog(self) -> dict[Hashable, Backlog]:
        backlog: dict[Hashable, Backlog] = {}
        with self.lock.held:
            for loop in (*self.schedulers, *self.expired):
                if loop and loop.is_closed():  # its tasks never end
                    self.schedulers.pop(loop, None)
                    self.expired.pop(loop, None)
            for scheduler in list(self.schedulers.values()):
                for account, queue in scheduler.queues.items():
                    if queue.backlog:
                        others = backlog[account].calls if account in backlog else 0
                        backlog[account] = Backlog(queue.body, others + len(queue.backlog))
        return backlog


class Place:
    """One call's place in a WaitQueue. `leave` must follow `join`, even if that is interrupted."""

    __slots__ = (
        "_arrived_at",
        "_loop",
        "_queue",
        "_scheduler",
        "_schedulers",
        "position",
        "ticket",
    )
    ticket: Ticket

    def __init__(self, queue: WaitQueue, expired: bool = False) -> None:
        self._schedulers = queue.expired if expired else queue.schedulers
        self._queue, self._loop = queue, queue.io.event_loop()
        self.position = 0
        """The call's position on arrival, or 0 until it has had to wait in this process."""

    def join(self, body: Mapping[str, Any], tag: str | None) -> None:
        """Take the last place of the request's account."""
        schedulers, account = self._schedulers, account_of(body)
        with self._queue.lock.held:
            self._scheduler = schedulers[self._loop] = schedulers.get(self._loop) or Scheduler()
            if schedulers is self._queue.expired:
                self._scheduler.poll_only_until = math.inf
            self.ticket = self._scheduler.add(account, body, tag)
            self._arrived_at = len(self.ticket.queue.connected) + len(self.ticket.queue.backlog)

    async def turn(self, deadline: float) -> Turn | None:
        """Wait until the call has a turn. The result is None after the deadline."""
        queue, ticket = self._queue, self.ticket
        while True:
            with queue.lock.held:
                now = monotonic()
                self._scheduler.advance(ticket.queue, now)
                if ticket.turn or now >= deadline:
                    return ticket.turn
                wakeup = queue.io.wakeup()
                ticket.wake = wakeup.set
                until = min(deadline, ticket.poll_at if ticket.poll_at > now else math.inf)
            self.position = self._arrived_at
            queue.reporter.start()
            await wakeup.wait(until - now)

    def yield_turn(self, latest: float, earliest: float = 0.0, agent_full: bool = False) -> None:
        """End the turn. The next poll is after the poll interval, within `earliest`..`latest`."""
        scheduler = self._scheduler
        with self._queue.lock.held:
            now = monotonic()
            if agent_full:
                scheduler.poll_only_until = now + POLL_ONLY_FOR
            poll_at = min(latest, max(earliest, now + scheduler.poll_interval()))
            scheduler.requeue(self.ticket, now, poll_at)

    def leave(self) -> None:
        """End the call, and pass its turn on."""
        if hasattr(self, "ticket"):
            with self._queue.lock.held:
                self._scheduler.remove(self.ticket, monotonic())
                if not self._scheduler.queues:
                    self._schedulers.pop(self._loop, None)
