"""Shares a bounded connection pool among waiting calls. See docs/reference/client-behavior.md.

The scheduler does no I/O, reads no clock and is not thread-safe.
"""

import enum
import itertools
from collections import OrderedDict
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any

from ._results import Decision

SHARED_CONNECTIONS = 64
"""While fewer connections are in use, any account gets another one."""
LASTING_CONNECTIONS, FEW = 80, 4
"""While fewer are in use, an account that has fewer than FEW gets another one."""
MAX_CONNECTIONS = 96
"""While fewer are in use, an account without a connection gets one for a time slice."""
MAX_POLLS = 16
"""The polls in flight."""
POLL_INTERVAL, POLL_RATE = 0.25, 200
"""A denied account polls at its retry time, and before that to notice refunds and edits: every
POLL_INTERVAL seconds, or less often, so that all accounts send POLL_RATE such polls a second."""


class Turn(enum.Enum):
    """How a call may ask the agent."""

    WAIT = enum.auto()
    """It waits in the agent's queue until it ends."""
    TIME_SLICE = enum.auto()
    """It waits there for some time, and then yields its connection."""
    POLL = enum.auto()
    """It sends one request that does not wait."""


@dataclass(eq=False, slots=True)
class Ticket:
    """One waiting call."""

    queue: "Queue"
    sequence: int
    tag: str | None
    turn: Turn | None = None
    poll_at: float = 0.0
    refunded: bool = False
    """The account has got credits back since the turn began, so a denial may be out of date."""
    wake: Callable[[], object] | None = None
    """It is called when the ticket gets a turn."""


@dataclass(eq=False, slots=True)
class Queue:
    """The waiting calls of one account, in order of arrival."""

    account: Hashable
    body: Mapping[str, Any]
    """A request that names the account."""
    connected: dict[Ticket, None] = field(default_factory=dict)
    backlog: OrderedDict[Ticket, None] = field(default_factory=OrderedDict)
    """The calls that are not in the agent's queue. Only the first polls."""
    exclusive: bool = False
    """A call polls or has a time slice. Later calls would overtake it if they got a turn."""
    denial: tuple[float, Decision] | None = None
    """In a queue of calls that have timed out, the time of the latest denial, and that denial."""


class Scheduler:
    """Gives turns to the calls of each account in FIFO order. No account waits for another."""

    def __init__(self) -> None:
        self.queues: dict[Hashable, Queue] = {}
        self.poll_only_until = 0.0
        """No call gets a connection before this time."""
        self._sequence = itertools.count()
        self._connected: set[Ticket] = set()
        self._polling: set[Ticket] = set()
        self._need_connection: OrderedDict[Queue, None] = OrderedDict()
        self._need_poll: OrderedDict[Queue, None] = OrderedDict()

    def add(self, account: Hashable, body: Mapping[str, Any], tag: str | None) -> Ticket:
        """Append a call to its account's queue. `advance` gives it a turn."""
        queue = self.queues.get(account)
        if queue is None:
            queue = self.queues[account] = Queue(account, body)
        ticket = Ticket(queue, next(self._sequence), tag)
        queue.backlog[ticket] = None
        return ticket

    def remove(self, ticket: Ticket, now: float) -> None:
        """End a call."""
        queue = ticket.queue
        self._end_turn(ticket)
        queue.backlog.pop(ticket, None)
        if not (queue.backlog or queue.connected):
            del self.queues[queue.account]
        self._redistribute(queue, now)

    def requeue(self, ticket: Ticket, now: float, poll_at: float) -> None:
        """End a call's turn. The call keeps its place, and does not poll before `poll_at`."""
        backlog = ticket.queue.backlog
        self._end_turn(ticket)
        earlier = list(itertools.takewhile(lambda t: t.sequence < ticket.sequence, backlog))
        backlog[ticket], ticket.poll_at = None, 0.0 if ticket.refunded else poll_at
        for each in reversed([*earlier, ticket]):
            backlog.move_to_end(each, last=False)
        self._redistribute(ticket.queue, now)

    def poll_interval(self) -> float:
        """Return the longest time between two polls of an account."""
        return max(POLL_INTERVAL, len(self._need_connection) / POLL_RATE)

    def poll_now(self, account: Hashable, now: float) -> None:
        """End the pause of an account that may have credits again."""
        if (queue := self.queues.get(account)) and queue.backlog:
            first = next(iter(queue.backlog))
            first.poll_at, first.refunded = 0.0, True
            self.advance(queue, now)

    def advance(self, queue: Queue, now: float) -> None:
        """Give turns to the first calls of an account, or record what the account waits for."""
        while queue.backlog and not queue.exclusive and (turn := self._connection(queue, now)):
            ticket, _ = queue.backlog.popitem(last=False)
            queue.connected[ticket] = None
            self._connected.add(ticket)
            _start_turn(ticket, turn)
        if queue.connected or not queue.backlog:
            self._need_connection.pop(queue, None)
        else:
            self._need_connection[queue] = None
            first = next(iter(queue.backlog))
            if not queue.exclusive and first.poll_at <= now:
                if len(self._polling) >= MAX_POLLS:
                    self._need_poll[queue] = None
                    return
                self._polling.add(first)
                _start_turn(first, Turn.POLL)
        self._need_poll.pop(queue, None)

    def _connection(self, queue: Queue, now: float) -> Turn | None:
        used, own = len(self._connected), len(queue.connected)
        if now < self.poll_only_until or used >= MAX_CONNECTIONS:
            return None
        if used < SHARED_CONNECTIONS or (used < LASTING_CONNECTIONS and own < FEW):
            return Turn.WAIT
        return None if own else Turn.TIME_SLICE

    def _end_turn(self, ticket: Ticket) -> None:
        if ticket.turn in (Turn.POLL, Turn.TIME_SLICE):
            ticket.queue.exclusive = False
        ticket.turn = None
        ticket.queue.connected.pop(ticket, None)
        self._connected.discard(ticket)
        self._polling.discard(ticket)

    def _redistribute(self, changed: Queue, now: float) -> None:
        """Offer what is free to the accounts that have waited longest, and then to `changed`."""
        while len(self._connected) < MAX_CONNECTIONS and now >= self.poll_only_until:
            queue = next((q for q in self._need_connection if not q.exclusive), None)
            if queue is None:
                break
            self.advance(queue, now)
        while self._need_poll and len(self._polling) < MAX_POLLS:
            self.advance(next(iter(self._need_poll)), now)
        self.advance(changed, now)


def _start_turn(ticket: Ticket, turn: Turn) -> None:
    ticket.turn, ticket.queue.exclusive = turn, turn is not Turn.WAIT
    ticket.refunded = False
    if ticket.wake:
        ticket.wake()
