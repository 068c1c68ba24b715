"""Declaring budgets once, and sending requests that fit the stored definition."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Sequence
from time import monotonic
from typing import TYPE_CHECKING, Any

from ._claims import Claims
from ._errors import Invalid, LeasedError, Unauthorized, Unavailable, UnknownBudget
from ._io import ForkSafeLock
from ._limits import Declaration
from ._schema import Schema, describe_mismatch
from ._single_flight import SingleFlight
from ._transport import Request, Retry

if TYPE_CHECKING:
    from ._session import Session

MAX_DECLARATIONS = 16_384
"""The declarations that a client remembers with `overwrite`, and again without. A budget object
never forgets its own."""
MAX_REFITS = 3
"""How often one request is repeated because the stored definition has changed."""
MAX_LOCAL_TTL_MS = 900_000
"""The longest lifetime of a reservation that is not durable."""

COMPLETE_COST = "X-Leased-Cost: complete\r\n"
_TRANSIENT_SLOTS = "X-Leased-Slots: transient\r\n"

log = logging.getLogger("leased")

Body = dict[str, Any]


class Registration(SingleFlight):
    """What a client knows about one declaration. Its generation is 0 until that is sent."""

    def __init__(self, declaration: Declaration, overwrite: bool, claims: Claims) -> None:
        super().__init__()
        self.declaration, self.claims = declaration, claims
        self.inherited = declaration.updated
        """An update or another process has written the declaration, so it is only compared."""
        self.version: str | None = None
        """What the agent has given to claim."""
        self.overwrite = overwrite
        """The overwrite is still to be done."""
        self.schema: Schema | None = None
        self.matching_costs: frozenset[str] | None = None
        """The schema's cost names, if requests that have them need no translation."""
        self._matches = True

    def reset(self, overwrite: bool) -> None:
        """Make the next call declare the budget."""
        self.generation, self.overwrite, self._matches = 0, overwrite, True
        self.schema = self.matching_costs = self.version = None

    async def refresh(self, session: Session, seen: int) -> bool:
        """Declare the budget and read its schema, as `SingleFlight.run` does."""
        transport = session.transport
        return await self.run(
            transport.io, seen, 2 * transport.timeout, lambda: self._declare(session)
        )

    async def update(self, session: Session, indexes: list[int]) -> None:
        """Set the limits with these indexes. Without any, overwrite."""
        mode = "limits=" + ",".join(map(str, indexes)) if indexes else "start"
        await self._send(session, mode, True)
        self.generation += 1

    async def _declare(self, session: Session) -> None:
        # Only the first declaration writes, or two releases would keep replacing each other's.
        mode = "compare" if self.generation or self.inherited else "start"
        matched, advice = self._matches, None
        try:
            reason = await self._send(session, mode, self.overwrite)
        except (Invalid, Unauthorized) as error:
            if not self.overwrite:
                raise
            advice = f"the overwrite was refused: {error}"
            reason = await self._send(session, mode, False)
        if matched and not self._matches:
            message = "budget %r exists with other limits, which stay in effect (%s); %s"
            detail = describe_mismatch(self.declaration, self.schema)
            advice = advice or reason or "to replace them, pass overwrite=True"
            log.warning(message, session.name, detail, advice)
            session.emit("mismatch", {})

    async def _send(self, session: Session, mode: str, update: bool) -> str | None:
        """Return the agent's reason for a mismatch."""
        own = self.declaration
        body = {"budget": own.body, "update": update}
        request = session.request("/v1/declare", body, Retry.ANYWHERE)
        request.headers = f"X-Leased-Declare: {mode}\r\n"
        _, response = await session.transport.call(request)
        if (version := response.get("version")) and not own.updated:
            self.version = version
            self.claims.add(version, own.body, replace=mode == "start")
        schema = Schema.parse(response["schema"]) if "schema" in response else None
        self._matches, self.overwrite = response.get("matches", True), False
        self.schema = schema
        same = schema and self._matches and not (own.slots or "parent" in own.body)
        self.matching_costs = schema.costs if schema and same else None
        return response.get("reason")


class Registry:
    """The registrations of a client, which its budget objects share."""

    def __init__(self, claims: Claims) -> None:
        self.claims = claims
        self.postponed_until = 0.0
        """Until then the cluster counts as down, and only a missing budget is declared."""
        self._lock = ForkSafeLock()
        self._tables: tuple[dict[str, Registration], ...] = {}, {}

    def get(self, declaration: Declaration, overwrite: bool) -> Registration:
        """Return a declaration's registration, and evict the least recently used one."""
        table, key = self._tables[bool(overwrite)], declaration.fingerprint
        with self._lock.held:
            known = table.pop(key, None)
            found = table[key] = known or Registration(declaration, overwrite, self.claims)
            if len(table) > MAX_DECLARATIONS:
                del table[next(iter(table))]
        if found.version:  # the program may have returned to an earlier definition
            self.claims.add(found.version, declaration.body)
        return found

    def reset(self) -> None:
        """Treat every declaration as unsent, including its overwrite."""
        self.claims.clear()
        with self._lock.held:
            self.postponed_until = 0.0
            for overwrite, table in enumerate(self._tables):
                for registration in table.values():
                    registration.reset(bool(overwrite))


async def call_declared(
    charges: Sequence[tuple[Session, Body]],
    request: Request,
    path_of: Callable[[Body], str] | None = None,
) -> tuple[bytes, Body]:
    """Send a request for budgets that another process may have deleted, or declared otherwise.

    A rejected request has charged nothing. `path_of` is for a route whose path has the account.
    """
    path, fields, headers = request.path, request.body, request.headers
    refits, strict = 0, True
    while True:
        for session, _ in charges:
            if (r := session.registration) and not r.generation:
                await _declare_first(session, r, request)
        seen, complete, translate = [], strict, False
        for session, body in charges:
            if r := session.registration:
                if r.claims.paused:
                    r.claims.resume()
                seen.append((session, r, r.generation, r.schema))
                translate |= "cost" not in body or body["cost"].keys() != r.matching_costs
                complete &= r.schema is not None
            else:
                complete &= not isinstance(body.get("cost"), dict)
        try:
            if complete and seen:
                request.headers += COMPLETE_COST
            if translate:
                _translate(charges, request, path_of)
            return await charges[0][0].transport.call(request)
        except Invalid as error:
            if not (seen and strict) or refits == MAX_REFITS:
                raise
            refits += 1
            if not await _refresh(seen, error):
                if error.subcode != "incomplete_cost":
                    raise
                strict = False  # the agent can decide although the schema cannot be read
        finally:
            request.path, request.body, request.headers = path, fields, headers


async def _declare_first(session: Session, r: Registration, request: Request) -> None:
    """Declare a budget unless the cluster is down, since the agent may still be able to decide."""
    registry = session.context.registry
    if monotonic() < registry.postponed_until:
        return
    try:
        await r.refresh(session, 0)
    except Unavailable as error:
        # During an election the declaration may time out, which must not end a waiting call.
        if error.reason == "overloaded" and request.wait_until:
            return
        if error.reason != "cluster":
            raise
        registry.postponed_until = monotonic() + session.transport.outage.outage_after


async def _refresh(
    seen: Sequence[tuple[Session, Registration, int, Schema | None]], error: Invalid
) -> bool:
    """Declare the budgets of a rejected request again, and report whether a retry may succeed."""
    changed = missing = isinstance(error, UnknownBudget)
    if not missing and error.code != "invalid":
        return False
    for session, r, generation, schema in seen:
        try:
            # Another caller's read may be older than the change.
            changed |= not await r.refresh(session, generation) or r.schema != schema
        except LeasedError:
            if missing:
                raise
            break
    return changed


def _translate(
    charges: Sequence[tuple[Session, Body]], request: Request, path_of: Callable[[Body], str] | None
) -> None:
    """Fit a request to the schemas. Events and queues keep the account that the caller gave."""
    bodies, transient = [], False
    for session, body in charges:
        if not (r := session.registration):
            bodies.append(body)
            continue
        own, schema = r.declaration, r.schema
        if (schema or own).slots:
            transient = not request.can_hold
            if request.path == "/v1/reserve" and "local" not in body:
                ttl = min(body.get("ttl_ms", math.inf), MAX_LOCAL_TTL_MS)
                body.update(local=True, hold=True, ttl_ms=ttl)
                request.retry = Retry.SAME_AGENT
        if not schema:
            bodies.append(body)
            continue
        if "cost" in body:
            body["cost"] = schema.fit_cost(own, body, session.output_weight)
        bodies.append(schema.fit_account(own, body))
        if request.path == "/v1/acquire" and own.slots and not schema.slots:
            request.path = "/v1/wait" if request.wait_until else "/v1/check"
            del bodies[0]["hold"]
    if transient:
        request.headers += _TRANSIENT_SLOTS
    if path_of:
        request.path = path_of(bodies[0])
    else:
        request.body = {"checks": bodies} if "checks" in request.body else bodies[0]
