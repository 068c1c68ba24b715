"""What the calls of one budget share: its declaration, admission, failing open and events."""

import logging
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass
from time import monotonic
from typing import Any

from ._errors import Invalid, Unavailable, UnknownBudget
from ._limits import Declaration, parse_cost
from ._results import Cost, Decision, Event, EventKind, parse_decision
from ._transport import Request, Retry, Transport

MAX_WAIT = 600.0
"""The longest time for which the agent queues a request, in seconds."""
MAX_DECLARATIONS = 1024
"""The declarations that a client remembers. It repeats one that it has forgotten."""

log = logging.getLogger("leased")

Labels = Mapping[str, str]


@dataclass(slots=True)
class Session:
    """The state of one budget in one client."""

    transport: Transport
    name: str
    declaration: Declaration | None
    declared: set[tuple[str, bool]]
    """The client's declarations that the cluster has seen: a fingerprint, and `overwrite`."""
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
            cost = self.declaration.complete(cost, self.output_weight, slot)
        if cost is not None:
            body["cost"] = cost
        return body

    def request(
        self, path: str, body: dict[str, Any], retry: Retry, timeout: float = 0.0
    ) -> Request:
        """Return a request that starts now, and that the agent may queue for `timeout` seconds."""
        if not (isinstance(timeout, int | float) and 0 <= timeout <= MAX_WAIT):
            raise Invalid(f"timeout: is {timeout!r}, must be in 0..{MAX_WAIT:g} seconds")
        until = monotonic() + timeout
        return Request(path, body, retry, until + self.transport.timeout, until if timeout else 0)

    async def declare(self, declaration: Declaration, update: bool, deadline: float) -> None:
        """Create the budget, or with `update` also edit it."""
        body = {"budget": declaration.body, "update": update}
        deadline = min(deadline, monotonic() + self.transport.timeout)
        _, response = await self.transport.call(
            Request("/v1/declare", body, Retry.ANYWHERE, deadline)
        )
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

    async def call(self, request: Request) -> tuple[bytes, dict[str, Any]]:
        """Send a request for an account, and declare the budget if necessary."""
        declaration = self.declaration
        if declaration and (declaration.fingerprint, self.overwrite) not in self.declared:
            await self.declare(declaration, self.overwrite, request.deadline)
        try:
            return await self.transport.call(request)
        except UnknownBudget:
            if not declaration:
                raise
        await self.declare(declaration, False, request.deadline)  # the budget was deleted
        return await self.transport.call(request)

    async def admit(self, request: Request) -> tuple[Decision, str | None]:
        """Return the decision on a request for credits, and the id of what it holds."""
        started, body, io = monotonic(), request.body, self.transport.io
        queue = held = None
        try:
            if request.wait_until:
                self.emit("wait", body)
                account = queue_key(body)
                if await io.enter_queue(account, request.wait_until - started):
                    queue = account
            if request.wait_until and queue is None:
                detail = f"budget {self.name!r}: timed out behind other tasks of this process"
                decision = Decision(False, self.name, code="denied", detail=detail)
            else:
                head, response = await self.call(request)
                decision, held = parse_decision(response, head), response.get("id")
                self.failing_open = False
        except Unavailable as error:
            self.emit("unavailable", body, waited=monotonic() - started, error=error)
            if not self.fail_open:
                raise
            if not self.failing_open:
                log.warning("budget %r is failing open: %s", self.name, error)
            self.failing_open = True
            decision = Decision(True, detail=str(error), failed_open=True)
        finally:
            if queue is not None:
                io.leave_queue(queue)
        if self.on_event:
            kind: EventKind = "allowed" if decision.allowed else "denied"
            self.emit(kind, body, waited=monotonic() - started, decision=decision)
        return decision, held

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


def queue_key(body: dict[str, Any]) -> Hashable:
    """Identify the account of a request."""
    labels, limit = body.get("labels", {}), body.get("limit", {})
    return body["budget"], body.get("key"), *sorted(labels.items()), *limit.values()
