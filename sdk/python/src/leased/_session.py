"""What the calls of one budget share: its declaration, admission, failing open and events."""

import logging
import math
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from time import monotonic
from typing import Any

from ._errors import Invalid, LeasedError, Unavailable, UnknownBudget
from ._fallback import Ask, Fallback
from ._limits import Charge, Declaration, parse_cost
from ._results import Cost, Decision, Event, EventKind, parse_decision
from ._transport import Request, Retry, Transport
from ._waiter import Waiter

DEFAULT_WAIT = 600.0
"""The seconds for which a call waits for credits, unless it has a timeout."""
MAX_DECLARATIONS = 1024
"""The declarations that a client remembers. It repeats one that it has forgotten."""
STORED_TTL = 10.0
"""The seconds for which costs follow a stored definition that differs from the declared one."""

log = logging.getLogger("leased")

Labels = Mapping[str, str]


class Declared(set[tuple[str, bool]]):
    """A client's declarations that the cluster has seen: a fingerprint, and `overwrite`."""

    postponed_until = 0.0
    """Until then the cluster counts as down, and only a missing budget is declared."""

    def __init__(self, seen: Sequence[tuple[str, bool]] = ()) -> None:
        super().__init__(seen)
        self.stored: dict[str, tuple[Mapping[str, str], float]] = {}
        """By budget, the kinds of the metrics of a definition that differs, and their expiry."""

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle it without its times, which are those of this machine's monotonic clock."""
        return Declared, (list(self),)


@dataclass(slots=True)
class Session:
    """The state of one budget in one client."""

    transport: Transport
    fallback: Fallback
    name: str
    declaration: Declaration | None
    declared: Declared
    overwrite: bool
    inline: dict[str, Any] | None
    output_weight: float
    fail_open: bool
    on_event: Callable[[Event], object] | None
    failing_open: bool = False

    def account(self, key: str | None, labels: Labels | None) -> dict[str, Any]:
        """Return the fields of a request that select the account."""
        body: dict[str, Any] = {"budget": self.name}
        if key is not None:
            if not isinstance(key, str):
                raise Invalid(f"key: is {key!r:.40}, must be a string")
            body["key"] = key
        if labels is not None:
            texts = (*labels, *labels.values()) if isinstance(labels, Mapping) else [None]
            if not all(isinstance(text, str) for text in texts):
                raise Invalid(f"labels: is {labels!r:.80}, must be a mapping of strings")
            body["labels"] = dict(labels)
        if self.inline:
            body["limit"] = self.inline
        return body

    def charge(
        self, cost: Cost | None, key: str | None, labels: Labels | None, slot: bool = False
    ) -> dict[str, Any]:
        """Return the fields of a request for credits."""
        body = self.account(key, labels)
        if cost is not None:
            cost = parse_cost("cost", cost)
        if self.declaration:
            if cost is not None:
                body = Charge(body)
                body.given, body.slot = cost, slot
            cost = self.declaration.complete(cost, self.output_weight, slot)
        if cost is not None:
            body["cost"] = cost
        return body

    def request(
        self, path: str, body: dict[str, Any], retry: Retry, timeout: float | None = 0.0
    ) -> Request:
        """Return a request that starts now, and may wait for credits for `timeout` seconds."""
        if timeout is None:
            timeout = math.inf
        elif not (isinstance(timeout, (int, float)) and timeout >= 0):
            raise Invalid(f"timeout: is {timeout!r:.40}, must be 0 or more seconds, or None")
        until = monotonic() + timeout
        return Request(path, body, retry, until + self.transport.timeout, until if timeout else 0)

    async def declare(self, declaration: Declaration, update: bool, deadline: float) -> None:
        """Create the budget, or with `update` also edit it."""
        body = {"budget": declaration.body, "update": update}
        deadline = min(deadline, self._deadline())
        _, response = await self.transport.call(
            Request("/v1/declare", body, Retry.ANYWHERE, deadline)
        )
        self.declared.stored.pop(self.name, None)
        if (declaration.fingerprint, self.overwrite) in self.declared:
            return
        if len(self.declared) >= MAX_DECLARATIONS:
            self.declared.clear()
        self.declared.add((declaration.fingerprint, self.overwrite))
        if not update and not response.get("matches"):
            log.warning(
                "budget %r exists with other limits, which stay in effect; to replace them, pass"
                " overwrite=True or call update()",
                self.name,
            )
            self.emit("mismatch", {})

    async def declare_first(self, declaration: Declaration, request: Request) -> None:
        """Declare the budget before its first use, unless the cluster is down.

        An agent without its cluster may still be able to decide, so that is no error here.
        """
        if monotonic() < self.declared.postponed_until:
            return
        try:
            await self.declare(declaration, self.overwrite, request.deadline)
        except Unavailable as error:
            # During an election the declaration may time out, which must not end a waiting call.
            if error.reason == "overloaded" and request.wait_until:
                return
            if error.reason != "cluster":
                raise
            self.declared.postponed_until = monotonic() + self.transport.outage.outage_after

    def call(self, request: Request) -> Awaitable[tuple[bytes, dict[str, Any]]]:
        """Send a request for an account, and declare the budget if necessary."""
        if not self.declaration:
            return self.transport.call(request)
        return call_declared(((self, request.body),), request)

    def fit(self, body: dict[str, Any]) -> bool:
        """Fit a cost to the stored definition, if that is known to differ. Report a change."""
        kinds, expiry = self.declared.stored.get(self.name, ({}, 0.0))
        if not (self.declaration and "cost" in body):
            return False
        if monotonic() >= expiry:
            self.declared.stored.pop(self.name, None)
            return False
        before = body["cost"]
        body["cost"] = self.declaration.fit(kinds, body, self.output_weight) or before
        return bool(body["cost"] != before)

    async def refit(self, body: dict[str, Any], deadline: float) -> bool:
        """Read the stored definition after the agent has rejected a cost, and call `fit`."""
        if not (self.declaration and "cost" in body):
            return False
        account = self.account(body.get("key"), body.get("labels"))
        _, status = await self.transport.call(
            Request("/v1/status", account, Retry.ANYWHERE, min(deadline, self._deadline()))
        )
        if len(self.declared.stored) >= MAX_DECLARATIONS:
            self.declared.stored.clear()
        kinds = {limit["metric"]: limit["kind"] for limit in status.get("limits") or ()}
        self.declared.stored[self.name] = kinds, monotonic() + STORED_TTL
        if changed := self.fit(body):
            log.warning("budget %r has other metrics than declared: %s", self.name, list(kinds))
        else:
            self.declared.stored.pop(self.name, None)
        return changed

    def _deadline(self) -> float:
        return monotonic() + self.transport.timeout

    def ask(self, body: dict[str, Any]) -> Ask:
        """Return a request in the form that the fallback decides."""
        return Ask(body, self.fail_open, self.declaration.policy if self.declaration else {})

    async def admit(self, request: Request) -> tuple[Decision, str | None]:
        """Return the decision on a request for credits, and the id of what it holds."""
        started, body, held = monotonic(), request.body, None
        try:
            if request.wait_until:
                self.emit("wait", body)
                decision, held = await Waiter(self, request).wait()
            else:
                try:
                    decision, held = await self.attempt(request)
                except Unavailable as error:
                    (decision,) = await fall_back([(self, body)], request, error, started)
        except Unavailable as error:
            self.emit("unavailable", body, waited=monotonic() - started, error=error)
            raise
        if self.on_event:
            self.report(body, decision, started)
        return decision, held

    async def attempt(self, request: Request) -> tuple[Decision, str | None]:
        """Return the agent's decision, and the id of what it holds."""
        if request.prepare:
            await request.prepare(request)
        sent_at = monotonic()
        head, response = await self.call(request)
        decision = parse_decision(response, head)
        # A durable reservation has neither quota nor policy if the agent could not read them.
        unread = request.retry is Retry.ANYWHERE and decision.limit is None
        if unread and "on_outage" not in response:
            self.fallback.record_outcome(request.body, decision, sent_at)
        else:
            self.fallback.record(request.body, response.get("on_outage"), decision, sent_at)
        self.failing_open = False
        return decision, response.get("id")

    def report(self, body: dict[str, Any], decision: Decision, started: float) -> None:
        """Emit the event of a decision."""
        kind: EventKind = "allowed" if decision.allowed else "denied"
        self.emit(kind, body, waited=monotonic() - started, decision=decision)

    def report_fallback(
        self, body: dict[str, Any], decision: Decision, error: Unavailable, started: float
    ) -> None:
        """Emit the error behind a decision of the fallback, and log the first admission."""
        self.emit("unavailable", body, waited=monotonic() - started, error=error)
        if decision.failed_open and not self.failing_open:
            self.failing_open = True
            log.warning("budget %r is failing open: %s", self.name, error)

    def emit(self, kind: EventKind, body: dict[str, Any], **fields: Any) -> None:
        """Call the callback, whose exceptions must not change the result of a call."""
        if self.on_event:
            account = body.get("key"), body.get("labels")
            cost = body.get("cost")
            cost = dict(cost) if isinstance(cost, dict) else cost
            try:
                self.on_event(Event(kind, self.name, *account, cost, **fields))
            except Exception:
                log.exception("on_event failed")


async def call_declared(
    charges: Sequence[tuple[Session, dict[str, Any]]], request: Request
) -> tuple[bytes, dict[str, Any]]:
    """Send a request for budgets that another process may have deleted, or declared otherwise."""
    transport = charges[0][0].transport
    for session, body in charges:
        declaration = session.declaration
        if declaration and (declaration.fingerprint, session.overwrite) not in session.declared:
            await session.declare_first(declaration, request)
        if session.declared.stored:
            session.fit(body)
    try:
        return await transport.call(request)
    except UnknownBudget:
        declarations = [(s, s.declaration) for s, _ in charges if s.declaration]
        if not declarations:
            raise
        for session, declaration in declarations:
            await session.declare(declaration, False, request.deadline)
    except Invalid as error:
        try:
            changed = [await s.refit(body, request.deadline) for s, body in charges]
        except LeasedError:
            changed = []
        if not any(changed):
            raise error from None
    return await transport.call(request)


async def fall_back(
    checks: Sequence[tuple[Session, dict[str, Any]]],
    request: Request,
    error: Unavailable,
    started: float,
) -> list[Decision]:
    """Decide the checks of a request that does not wait and got no decision, or raise `error`."""
    transport, fallback = checks[0][0].transport, checks[0][0].fallback
    asks = [session.ask(body) for session, body in checks]
    if any(map(fallback.admits, asks)):
        if error.reason == "lost":
            await transport.explain_loss(request, error)
        await transport.outage.confirm(transport.io, error)
    decisions = fallback.decide(asks, error)
    if decisions is None:
        raise error
    for (session, body), decision in zip(checks, decisions, strict=True):
        session.report_fallback(body, decision, error, started)
    return decisions
