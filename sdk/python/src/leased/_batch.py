"""Many independent decisions in few requests."""

import json
from collections.abc import Iterator
from time import monotonic
from typing import Any

from ._check_all import Charges
from ._declare import call_declared
from ._errors import LeasedError, Unavailable, error_for
from ._results import Decision, parse_decision
from ._session import Session
from ._transport import Request, Retry

MAX_BATCH = 256
"""The most checks that the agent takes in one request."""
MAX_BATCH_BYTES = 192 << 10
"""Less than the agent's 256 KiB, since a cost grows if the stored budget has more metrics."""


class Batch:
    """One call of `decide_many`."""

    def __init__(self) -> None:
        self._started = monotonic()
        self._failure: Unavailable | None = None
        """The error of a whole request. No more are sent, since each could take a timeout."""

    async def decide(self, charges: Charges) -> list[Decision]:
        """Return a result for each check. An exception would hide what others have been charged."""
        decisions: list[Decision] = []
        first_error, decided = None, False
        for chunk in _chunks(charges):
            sent_at = monotonic()
            for (session, body), result in zip(chunk, await self._send(chunk), strict=True):
                try:
                    decisions.append(await self._conclude(session, body, result, sent_at))
                    decided = True
                except LeasedError as error:
                    first_error = first_error or error
                    failed = Decision(False, session.name, code=error.code, detail=str(error))
                    decisions.append(failed)
        if first_error and not decided:
            raise first_error
        return decisions

    async def _send(self, chunk: Charges) -> list[dict[str, Any]]:
        """Return the agent's results, which are empty if the request has failed as a whole."""
        if not self._failure:
            fields = {"checks": [body for _, body in chunk]}
            request = chunk[0][0].request("/v1/batch", fields, Retry.NOWHERE)
            try:
                return list((await call_declared(chunk, request))[1]["results"])
            except Unavailable as error:
                self._failure = await _diagnose(chunk[0][0], request, error)
            except LeasedError:
                pass  # nothing was charged, and single requests find the check that is at fault
        return [{}] * len(chunk)

    async def _conclude(
        self, session: Session, body: dict[str, Any], result: dict[str, Any], sent_at: float
    ) -> Decision:
        code = result.get("code")
        if result.get("allowed") or code in ("denied", "too_large", "blocked"):
            decision = parse_decision(result, b"")
            session.fallback.record(body, result.get("on_outage"), decision, sent_at)
            session.failing_open = False
        else:
            decision = await self._recover(session, body, result)
        session.report(body, decision, self._started)
        return decision

    async def _recover(
        self, session: Session, body: dict[str, Any], result: dict[str, Any]
    ) -> Decision:
        """Decide a check for which the batch has no decision, or raise its error."""
        request = session.request("/v1/check", body, Retry.NOWHERE)
        error = error_for(result)
        if not isinstance(error, Unavailable):
            if not self._failure:
                try:  # a single request declares the budget again, fits the cost, reloads the token
                    return (await session.attempt(request))[0]
                except Unavailable as failure:
                    self._failure = await _diagnose(session, request, failure)
            elif result:
                raise error
            error = self._failure
        if decisions := session.fallback.decide([session.ask(body)], error):
            session.report_fallback(body, decisions[0], error, self._started)
            return decisions[0]
        session.emit("unavailable", body, waited=monotonic() - self._started, error=error)
        raise error.with_traceback(None)  # which would grow with each check


async def _diagnose(session: Session, request: Request, error: Unavailable) -> Unavailable:
    """Find out, once for all checks, whether an error is an outage."""
    transport = session.transport
    if error.reason == "lost":
        await transport.explain_loss(request, error)
    await transport.outage.confirm(transport.io, error)
    return error


def _chunks(charges: Charges) -> Iterator[Charges]:
    start = total = 0
    for i, (_, body) in enumerate(charges):
        size = len(json.dumps(body, default=str, skipkeys=True))
        if i - start == MAX_BATCH or (total and total + size > MAX_BATCH_BYTES):
            yield charges[start:i]
            start, total = i, 0
        total += size
    if charges:
        yield charges[start:]
