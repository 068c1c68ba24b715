"""A call that waits for credits, through restarts of the agent and outages."""

from __future__ import annotations

import math
import random
import re
from time import monotonic
from typing import TYPE_CHECKING

from ._errors import Unavailable, unavailable
from ._fallback import account_of
from ._http import TimedOut, is_exhausted
from ._results import Decision
from ._transport import Request, Retry

if TYPE_CHECKING:
    from ._session import Session

RETRY_INTERVAL = 0.25
"""The most seconds between two rounds of attempts. A round is free while the agents are down."""

_FAIL_ON_OUTAGE = "X-Leased-On-Outage: fail\r\n"
_STOPPING = re.compile("shutting down|service is closed")


class Waiter:
    """Repeats a request until it has a decision, its time is up, or an outage ends it."""

    def __init__(self, session: Session, request: Request) -> None:
        self._session, self._request = session, request
        self._outage, self._io = session.transport.outage, session.transport.io
        self._started = monotonic()
        self._cluster_errors = 0
        if session.fail_open or request.serves_others:
            request.headers = _FAIL_ON_OUTAGE

    async def wait(self) -> tuple[Decision, str | None]:
        """Return the decision, and the id of what it holds. The call keeps its turn throughout."""
        request, name = self._request, self._session.name
        account = account_of(request.body)
        if not await self._io.enter_queue(account, request.wait_until - self._started):
            if self._outage.error:
                error = unavailable("unreachable", self._outage.error)
                request.interrupted = True
                if (decision := self._conclude(error, True)) is not None:
                    return decision, None
            detail = f"budget {name!r}: timed out behind other tasks of this process"
            return Decision(False, name, code="denied", detail=detail), None
        try:
            while True:
                request.ends_on_outage = self._ends_on_outage()
                try:
                    return await self._session.attempt(request)
                except Unavailable as error:
                    last = not await self._can_repeat(error) or monotonic() >= request.wait_until
                    if last:
                        await self._outage.confirm(self._io, error)
                    if (decision := self._conclude(error, last)) is not None:
                        return decision, None
                pause = RETRY_INTERVAL * random.uniform(0.5, 1)
                if self._cluster_errors != 1:  # the first may be a shutdown: find out at once
                    await self._io.sleep(max(0, min(pause, request.wait_until - monotonic())))
        finally:
            self._io.leave_queue(account)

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
            # Other calls free descriptors as they end.
            cause = error.__cause__
            unsent = not request.endpoint or request.retry is not Retry.NOWHERE
            exhausted = isinstance(cause, OSError) and is_exhausted(cause)
            return exhausted and unsent and not request.serves_others
        if not request.endpoint or request.retry is Retry.ANYWHERE or error.reason == "cluster":
            return True
        if not isinstance(error.__cause__, TimedOut):
            await self._session.transport.explain_loss(request, error)
            if error.reason == "lost":  # the agent is up, and the request has had its retries
                return False
        elif self._outage.established and request.retry is Retry.NOWHERE:
            request.endpoint = None  # closing the connection has withdrawn the request
        return not (request.endpoint and request.retry is Retry.NOWHERE)

    def _conclude(self, error: Unavailable, last: bool) -> Decision | None:
        """Return a decision or raise `error` to end the call, or return None to go on."""
        s, body = self._session, self._request.body
        # An agent that shuts down sends the same code as one without a cluster. Behind a load
        # balancer, a rolling restart can do so many times in a row.
        no_cluster = error.reason == "cluster" and not _STOPPING.search(str(error))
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
