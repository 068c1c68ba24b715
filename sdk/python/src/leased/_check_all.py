"""Several limits in one decision."""

from collections.abc import Sequence
from dataclasses import replace
from time import monotonic
from typing import Any

from ._declare import call_declared
from ._errors import Unavailable
from ._fallback import deciding
from ._results import Decision, parse_decision
from ._session import Session, fall_back
from ._transport import Request, Retry

MAX_CHECKS = 16
"""The most checks that the agent decides together."""

Charges = Sequence[tuple[Session, dict[str, Any]]]
"""Budgets of one client, each with the fields of its request."""


async def check_all(charges: Charges) -> Decision:
    """Charge all checks or none, and return the deciding result."""
    started, fields = monotonic(), {"checks": [body for _, body in charges]}
    request = charges[0][0].request("/v1/check-all", fields, Retry.NOWHERE)
    try:
        decision = await _attempt(charges, request)
    except Unavailable as error:
        try:
            results = await fall_back(charges, request, error, started)
        except Unavailable as failure:
            for session, body in charges:
                session.emit("unavailable", body, waited=monotonic() - started, error=failure)
            raise
        decision = replace(deciding(results), results=tuple(results))
        if decision.allowed:
            decision.failed_open = any(d.failed_open for d in results)
            decision.shadowed = any(d.shadowed for d in results)
    for session, body in charges:
        if session.on_event:
            session.report(body, decision, started)
    return decision


async def _attempt(charges: Charges, request: Request) -> Decision:
    sent_at = monotonic()
    head, response = await call_declared(charges, request)
    decision, results = parse_decision(response, head), response.get("results") or ()
    decision.results = tuple(parse_decision(result, b"") for result in results)
    for (session, body), result, parsed in zip(charges, results, decision.results, strict=False):
        if parsed.allowed or parsed.code in ("denied", "too_large", "blocked"):
            known = parsed if parsed.allowed else replace(parsed, _head=head)
            session.fallback.record(body, result.get("on_outage"), known, sent_at)
            session.failing_open = False
    return decision
