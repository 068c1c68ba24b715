"""A call that waits for credits, through restarts of the agent and outages."""

from __future__ import annotations

import copy
import math
import os
import random
from time import monotonic
from typing import TYPE_CHECKING

from ._errors import Unavailable, unavailable
from ._http import TimedOut
from ._results import Decision
from ._scheduler import Turn
from ._transport import MAX_AGENT_WAIT, Request, Retry
from ._wait_queue import Place

if TYPE_CHECKING:
    from ._session import Session

RETRY_INTERVAL = 0.25
"""The most seconds between two rounds of attempts. A round is free while the agents are down."""
MIN_TIME_SLICE = 10.0
"""A call's first time slice, in seconds. Later ones grow, until one outlasts the fleet's queue."""
POLL_OUTAGE_DELAY = 3.0
"""The seconds by which the agent reports an outage earlier to a poll than to a waiting request."""

_FAIL_ON_OUTAGE = "X-Leased-On-Outage: fail\r\n"

Result = tuple[Decision, str | None]
"""A decision, and the id of what it holds."""


class Waiter:
    """Repeats a request until it has a decision, its time is up, or an outage ends it."""

    def __init__(self, session: Session, request: Request) -> None:
        self._session, self._request = session, request
        self._outage, self._io = session.transport.outage, session.transport.io
        self._started, self._until = monotonic(), request.wait_until
        self._place = Place(session.transport.wait_queue)
        self._first_turn_at = 0.0
        self._agent_position = 0
        self._cluster_errors = 0
        self._poll_outage_at = 0.0
        request.call_id = os.urandom(16).hex()
        if session.fail_open or request.serves_others:
            request.headers += _FAIL_ON_OUTAGE

    async def wait(self) -> Result:
        """Return the call's result. The call keeps its place in this process throughout."""
        request, place, result = self._request, self._place, None
        try:
            place.join(request.body, request.tag)
            if request.tag is not None:
                request.headers += self._session.transport.wait_queue.header(place.ticket)
            while result is None and (turn := await place.turn(self._until)):
                if request.check_caller:
                    request.check_caller()
                await self._yield_to_settlements()
                result = await self._attempt(turn)
        finally:
            place.leave()
        result = result or await self._last_poll() or self._time_out()
        result[0].queue_position = max(self._agent_position, place.position)
        return result

    async def _yield_to_settlements(self) -> None:
        """Apply backpressure, because admissions have more connections than their settlements."""
        if self._io.congested() and await self._io.enter_queue(self._until - monotonic()):
            self._io.leave_queue()

    async def _last_poll(self) -> Result | None:
        """Get the agent's decision for a call whose time is up while it has no turn.

        The calls of a batch time out together, so those of an account poll one at a time, and
        share a denial. The result is None if that takes a whole timeout, or the agents are down.
        """
        transport, request = self._session.transport, self._request
        request.interrupted = True
        if self._outage.error:
            return None
        place = Place(transport.wait_queue, expired=True)
        try:
            place.join(request.body, None)
            turn = await place.turn(monotonic() + transport.timeout)
            queue = place.ticket.queue
            if queue.denial and queue.denial[0] >= self._until:
                return copy.copy(queue.denial[1]), None
            result = await self._attempt(turn) if turn and not self._outage.error else None
            if result and result[0].code == "denied":
                queue.denial = monotonic(), result[0]
            return result
        finally:
            place.leave()

    def _time_out(self) -> Result:
        """End a call whose time is up without a decision of the agent."""
        if self._outage.error:
            decision = self._conclude(unavailable("unreachable", self._outage.error), True)
            if decision is not None:
                return decision, None
        name = self._session.name
        detail = f"budget {name!r}: timed out behind other tasks of this process"
        return Decision(False, name, code="denied", detail=detail), None

    async def _attempt(self, turn: Turn) -> Result | None:
        """Ask the agent, and return None if the call goes on."""
        request, transport, now = self._request, self._session.transport, monotonic()
        self._first_turn_at = self._first_turn_at or now
        longest = MAX_AGENT_WAIT
        if turn is Turn.TIME_SLICE:
            longest = min(longest, max(MIN_TIME_SLICE, now - self._first_turn_at))
        request.wait_until = min(self._until, now + longest)
        request.deadline = min(self._until, now + MAX_AGENT_WAIT) + transport.timeout
        request.polls = turn is Turn.POLL
        # Polls that hang would keep other accounts from applying their outage policy.
        request.ends_on_outage = request.polls or self._ends_on_outage()
        try:
            decision, held = await self._session.attempt(request)
        except Unavailable as error:
            return await self._after_error(turn, error)
        if decision.failed_open and self._defers_outage():
            self._discard_admission()
            return None
        self._agent_position = self._agent_position or decision.queue_position
        waited_until = monotonic() if request.polls else request.wait_until
        if decision.code not in ("denied", "blocked") or waited_until >= self._until:
            return decision, held
        await self._after_denial(turn, decision)
        return None

    async def _after_denial(self, turn: Turn, decision: Decision) -> None:
        self._cluster_errors, self._poll_outage_at = 0, 0.0
        self._request.interrupted = True
        retry_at = monotonic() + (decision.retry_after or math.inf)
        if turn is not Turn.POLL and monotonic() < self._request.wait_until - RETRY_INTERVAL:
            await self._pause()  # the agent has not waited
        if turn is not Turn.WAIT:
            self._place.yield_turn(min(retry_at, self._until))

    async def _after_error(self, turn: Turn, error: Unavailable) -> Result | None:
        if error.reason == "cluster" and self._defers_outage():
            return None
        last = not await self._can_repeat(error) or monotonic() >= self._until
        if last:
            await self._outage.confirm(self._io, error)
        if (decision := self._conclude(error, last)) is not None:
            return decision, None
        full = error.subcode == "queue_full"
        if full and turn is not Turn.POLL:
            # Idle connections count toward the agent's limit.
            self._session.transport.close()
        if full or turn is Turn.POLL:
            self._place.yield_turn(self._until, agent_full=full)
        elif self._cluster_errors != 1:  # the first may be a shutdown: find out at once
            await self._pause()
        return None

    async def _pause(self) -> None:
        pause = RETRY_INTERVAL * random.uniform(0.5, 1)
        await self._io.sleep(max(0, min(pause, self._until - monotonic())))

    def _defers_outage(self) -> bool:
        """Yield the turn if a poll has met an outage that may be only a leader election."""
        if not self._request.polls:
            return False
        now = monotonic()
        self._poll_outage_at = self._poll_outage_at or now + POLL_OUTAGE_DELAY
        if now >= min(self._poll_outage_at, self._until):
            return False
        self._place.yield_turn(self._until, earliest=self._poll_outage_at)
        return True

    def _discard_admission(self) -> None:
        """Give up an admission that has failed open, and so has charged no limit."""
        request = self._request
        request.close()
        if request.retry is not Retry.ANYWHERE:  # a durable reservation was not stored
            request.endpoint = None
            if "id" in request.body:
                request.body["id"] = os.urandom(16).hex()

    @property
    def _unproven(self) -> bool:
        """The client has never reached an agent, and so probably has a wrong address."""
        return self._outage.heard_at == -math.inf

    def _ends_on_outage(self) -> bool:
        s, request = self._session, self._request
        return request.serves_others or self._unproven or s.fallback.admits(s.ask(request.body))

    async def _can_repeat(self, error: Unavailable) -> bool:
        """Report whether the request can be sent again without a second charge."""
        request = self._request
        if error.reason == "overloaded":
            # Descriptors, the event loop and the agent's queue become free as other calls end.
            passes = isinstance(error.__cause__, OSError) or error.subcode == "queue_full"
            # A request that had waited for the whole timeout would have outlasted a slow cluster.
            passes |= request.polls or error.subcode == "cluster_slow"
            unsent = not request.endpoint or request.retry is not Retry.NOWHERE
            return passes and unsent and not request.serves_others
        if not request.endpoint or request.retry is Retry.ANYWHERE or error.reason == "cluster":
            return True
        if not isinstance(error.__cause__, TimedOut):
            await self._session.transport.explain_loss(request, error)
            if error.reason == "lost":
                # After a fast restart, the probe reaches the new agent.
                if request.endpoint.stopped_at < request.sent_at:
                    return False  # the agent has stayed up, and the request has had its retries
                if request.retry is Retry.NOWHERE:
                    request.endpoint = None
        elif self._outage.established and request.retry is Retry.NOWHERE:
            request.endpoint = None  # closing the connection has withdrawn the request
        return not (request.endpoint and request.retry is Retry.NOWHERE)

    def _conclude(self, error: Unavailable, last: bool) -> Decision | None:
        """Return a decision or raise `error` to end the call, or return None to go on."""
        s, body = self._session, self._request.body
        # An agent that shuts down sends the same code as one without a cluster. Behind a load
        # balancer, a rolling restart can do so many times in a row.
        no_cluster = error.reason == "cluster" and error.subcode != "shutting_down"
        self._cluster_errors = self._cluster_errors + 1 if no_cluster else 0
        if no_cluster:
            outage = self._cluster_errors > 1 or last
        elif error.reason == "unreachable":
            # A call whose time is up is one that does not wait, unless it has lost its place.
            outage = self._outage.established or (last and not self._request.interrupted)
        else:
            outage = False
        ask = s.ask(body)
        # Without an outage, only shadow mode admits.
        decision = s.fallback.decide([ask], error if outage else unavailable("lost", str(error)))
        if decision is None:
            # A request whose share is used up waits for the next.
            ends = self._request.serves_others or (self._unproven and not s.fallback.admits(ask))
            if last or (outage and ends):
                raise error
            return None
        permanent = decision[0].code != "denied" and decision[0].retry_after is None
        if not (decision[0].allowed or last or (outage and permanent)):
            return None
        s.report_fallback(body, decision[0], error, self._started)
        return decision[0]
