"""The calls of a budget."""

import math
import os
from collections.abc import Iterable, Mapping
from typing import Any

from ._decorator import LimitDecorator
from ._errors import Invalid, denial
from ._estimate import Estimate
from ._fast_path import try_decide
from ._holds import AsyncReservation, AsyncSlot
from ._limits import Limit, expand, parse_cost
from ._results import Cost, Decision, Status, parse_decision, parse_status
from ._session import DEFAULT_WAIT, Session
from ._transport import Retry


class AsyncBudget(LimitDecorator):
    """A named set of limits. `key` or `labels` select an account of a keyed budget.

    A `timeout` is how long a call may wait for credits, in seconds, or None for no limit. A `tag`
    names a waiting call for `queue_position`.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self.name = session.name

    def _async_budget(self) -> "AsyncBudget":
        return self

    async def decide(
        self,
        cost: Cost | None = None,
        *,
        key: str | None = None,
        labels: Mapping[str, str] | None = None,
    ) -> Decision:
        """Charge a cost if it is within the limits. A denial is a result, not an exception."""
        s = self._session
        if (
            not s.transport.io.has_queues
            and labels is None
            and (cost is None or type(cost) is int)
            and (key is None or type(key) is str)
            and (decision := try_decide(s, cost, key)) is not None
        ):
            return decision
        request = s.request("/v1/check", s.charge(cost, key, labels), Retry.NOWHERE)
        return (await s.admit(request))[0]

    async def wait(
        self,
        cost: Cost | None = None,
        *,
        key: str | None = None,
        labels: Mapping[str, str] | None = None,
        timeout: float | None = DEFAULT_WAIT,
        tag: str | None = None,
    ) -> Decision:
        """Wait in FIFO order until a cost is charged. It raises Denied after the timeout."""
        return await self._wait(cost, key, labels, timeout, tag)

    async def _wait(
        self,
        cost: Cost | None,
        key: str | None,
        labels: Mapping[str, str] | None,
        timeout: float | None,
        tag: str | None = None,
        can_hold: bool = False,
    ) -> Decision:
        s, path = self._session, "/v1/check" if timeout == 0 else "/v1/wait"
        request = s.request(path, s.charge(cost, key, labels), Retry.NOWHERE, timeout)
        request.tag, request.can_hold = _parse_tag(tag), can_hold
        decision, _ = await s.admit(request)
        if not decision.allowed:
            raise denial(decision)
        return decision

    def reserve(
        self,
        cost: Cost | None = None,
        *,
        key: str | None = None,
        labels: Mapping[str, str] | None = None,
        timeout: float | None = DEFAULT_WAIT,
        tag: str | None = None,
        ttl: float | None = None,
        durable: bool = False,
        request: Mapping[str, Any] | None = None,
    ) -> AsyncReservation:
        """Return a context manager that waits until an estimate is charged.

        The estimate counts as used if it is not settled within `ttl` seconds, 900 by default. A
        `durable` reservation can last longer and is settled at any endpoint, but does not wait in
        FIFO order. On a declared budget with a concurrency limit, it becomes a local one.

        `request` has the arguments of an OpenAI or Anthropic call, from which the agent estimates
        the cost. The metrics that `cost` names replace the estimated ones.
        """
        estimate = None if request is None else Estimate(self._session, request, cost)
        if estimate:
            cost = estimate.provisional_cost()
        body = self._session.charge(cost, key, labels)
        body["id"] = os.urandom(16).hex()
        if ttl is not None:
            if not (isinstance(ttl, int | float) and 0 < ttl <= 86400):
                raise Invalid(f"ttl: is {ttl!r}, must be above 0 and at most 86400 seconds")
            body["ttl_ms"] = math.ceil(ttl * 1000)
        if not durable:
            body["local"] = body["hold"] = True
        retry = Retry.ANYWHERE if durable else Retry.SAME_AGENT
        reservation = AsyncReservation(self._session, "/v1/reserve", body, retry, timeout)
        reservation._request.tag = _parse_tag(tag)
        if estimate:
            reservation._request.prepare, reservation._estimate = estimate.apply, estimate.tokens
        elif isinstance(cost, Mapping):
            reservation._estimate = parse_cost("cost", cost)
        return reservation

    def slot(
        self,
        cost: Cost | None = None,
        *,
        key: str | None = None,
        labels: Mapping[str, str] | None = None,
        timeout: float | None = DEFAULT_WAIT,
        tag: str | None = None,
    ) -> AsyncSlot:
        """Return a context manager that waits for slots of a concurrency limit, and holds them."""
        body = self._session.charge(cost, key, labels, slot=True)
        body["hold"] = True
        slot = AsyncSlot(self._session, "/v1/acquire", body, Retry.NOWHERE, timeout)
        slot._request.tag = _parse_tag(tag)
        return slot

    async def peek(
        self,
        cost: Cost | None = None,
        *,
        key: str | None = None,
        labels: Mapping[str, str] | None = None,
    ) -> Decision:
        """Return what `decide` would, without charging. It ignores `fail_open`."""
        s = self._session
        request = s.request("/v1/peek", s.charge(cost, key, labels), Retry.ANYWHERE)
        head, body = await s.call(request)
        return parse_decision(body, head)

    async def status(
        self, *, key: str | None = None, labels: Mapping[str, str] | None = None
    ) -> Status:
        """Return the remaining credits of each limit, and the queue depth."""
        s, queue = self._session, self._session.transport.wait_queue
        account = s.account(key, labels)
        request = s.request("/v1/status", dict(account), Retry.ANYWHERE)
        request.headers = f"X-Leased-Client: {queue.reporter.client_id}\r\n"
        _, body = await s.call(request)
        return parse_status(body, queue.depth(account))

    async def queue_position(
        self, tag: str, *, key: str | None = None, labels: Mapping[str, str] | None = None
    ) -> int | None:
        """Return the position in the fleet's queue, from 1, of this client's call with a `tag`.

        The result is None if no such call is waiting.
        """
        s, queue = self._session, self._session.transport.wait_queue
        account = s.account(key, labels)
        if _parse_tag(tag) is None or not (found := queue.find(account, tag)):
            return None
        request = s.request("/v1/status", dict(account), Retry.ANYWHERE)
        request.headers = queue.header(found[0])
        _, body = await s.call(request)
        found = queue.find(account, tag)
        return int(body["queue_position"]) + found[1] if found else None

    async def reset(
        self, *, key: str | None = None, labels: Mapping[str, str] | None = None
    ) -> None:
        """Cancel the usage of an account."""
        s = self._session
        body = {**s.account(key, labels), "id": os.urandom(16).hex()}
        await s.call(s.request("/v1/reset", body, Retry.ANYWHERE))
        s.fallback.forget_denial(body)
        s.transport.wait_queue.poll_now(body)

    async def update(
        self,
        *,
        rpm: int | None = None,
        tpm: int | None = None,
        itpm: int | None = None,
        otpm: int | None = None,
        concurrency: int | None = None,
        limits: Iterable[Limit] = (),
    ) -> None:
        """Change amounts of a declared budget for all processes. Its usage is kept.

        Each argument changes the limit with its metric and period, or adds a limit. As with an
        operator's change, the other settings stay, and a restart does not revert it.
        """
        changes = expand(limits, rpm=rpm, tpm=tpm, itpm=itpm, otpm=otpm, concurrency=concurrency)
        await self._session.update(changes)


def _parse_tag(tag: object) -> str | None:
    if tag is None or isinstance(tag, str):
        return tag
    raise Invalid(f"tag: is {tag!r:.40}, must be a string")
