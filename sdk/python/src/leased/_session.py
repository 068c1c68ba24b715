"""What the calls of one budget share: its declaration, admission, failing open and events."""

import logging
import math
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from time import monotonic
from typing import Any

from ._context import Context
from ._declare import Registration, call_declared
from ._errors import Invalid, Unavailable
from ._fallback import Ask, Fallback
from ._limits import Charge, Declaration, Limit, parse_cost
from ._results import Cost, Decision, Event, EventKind, parse_decision
from ._transport import Request, Retry, Transport
from ._waiter import Waiter

DEFAULT_WAIT = 600.0
"""The seconds for which a call waits for credits, unless it has a timeout."""

log = logging.getLogger("leased")

Labels = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Template:
    """The JSON body of a check with one cost, without its key and closing brace."""

    cost: int | None
    declaration: Declaration | None
    metrics: frozenset[str]
    json: str


@dataclass(slots=True)
class Session:
    """The state of one budget in one client."""

    context: Context
    name: str
    declaration: Declaration | None
    overwrite: bool
    inline: dict[str, Any] | None
    output_weight: float
    fail_open: bool
    on_event: Callable[[Event], object] | None
    declared: bool = False
    """It is a copy of a budget that has been declared."""
    failing_open: bool = False
    template: Template | None = None
    """That of the latest check on the fast path."""
    transport: Transport = field(init=False)
    fallback: Fallback = field(init=False)
    registration: Registration | None = field(init=False)

    def __post_init__(self) -> None:
        context, own = self.context, self.declaration
        self.transport, self.fallback = context.transport, context.fallback
        self.registration = context.registry.get(own, self.overwrite) if own else None
        if self.declared and self.registration:
            self.registration.inherited = True

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle the options. A copy must not write a declaration again, which may be stale."""
        r = self.registration
        overwrite, declared = bool(r and r.overwrite), bool(r and (r.generation or r.inherited))
        options = self.inline, self.output_weight, self.fail_open, None, declared
        arguments = self.context, self.name, self.declaration, overwrite, *options
        # The callback is state, because it may be a method of an object that has this budget.
        return Session, arguments, (None, {"on_event": self.on_event})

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

    async def update(self, changes: list[Limit]) -> None:
        """Set limits in the stored definition, and in this object's."""
        if not (old := self.registration):
            raise Invalid(f"budget {self.name!r}: must be declared in code to be updated")
        if not old.generation:  # a later first declaration could revert the update
            await old.refresh(self, 0)
        declaration = old.declaration.merge(changes)
        registration = self.context.registry.get(declaration, False)
        await registration.update(self, declaration.indexes(changes))
        self.declaration, self.registration = declaration, registration

    def call(self, request: Request) -> Awaitable[tuple[bytes, dict[str, Any]]]:
        """Send a request for an account, and declare the budget if necessary."""
        if not self.declaration:
            return self.transport.call(request)
        return call_declared(((self, request.body),), request)

    def ask(self, body: dict[str, Any]) -> Ask:
        """Return a request in the form that the fallback decides."""
        return Ask(body, self.fail_open, self.declaration.policy if self.declaration else {})

    def has_slot_share(self) -> bool:
        """Report whether the agent's last outage policy has a concurrency limit."""
        return self.fallback.has_slots(self.account(None, None))

    async def admit(self, request: Request, started: float = 0.0) -> tuple[Decision, str | None]:
        """Return the decision on a request for credits, and the id of what it holds."""
        started, body, held = started or monotonic(), request.body, None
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
