"""What the ASGI and WSGI middleware share: admission, and the responses that reject a request."""

import json
import math
import posixpath
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from time import monotonic
from typing import Any, ClassVar, Generic, TypeVar

from ._budget import AsyncBudget
from ._client import Budget
from ._errors import Denied, Invalid, LeasedError, Unavailable
from ._holds import AsyncSlot
from ._results import Cost
from ._session import MAX_WAIT, log
from .keys import InvalidKey, KeyFunc, NoKey, Request, derive

LOG_INTERVAL = 10.0
"""The seconds between two log records of requests that could not be decided."""

_QUOTA_EXCEEDED = "https://iana.org/assignments/http-problem-types#quota-exceeded"

App = TypeVar("App")
B = TypeVar("B", Budget, AsyncBudget)


@dataclass
class Admission:
    """The response headers of a request, and either its rejection or the slot that it may hold."""

    headers: dict[str, str]
    slot: AsyncSlot | None = None
    rejection: HTTPStatus | None = None
    body: bytes = b""


class Middleware(Generic[App, B]):
    """The options and the decision of a middleware."""

    _client: ClassVar[str]
    _budget_type: type[B]

    def __init__(
        self,
        app: App,
        budget: B,
        *,
        key: KeyFunc | None = None,
        labels: Mapping[str, KeyFunc] | None = None,
        cost: Callable[[Request], Cost] | None = None,
        max_wait: float = 0.0,
        exempt: Callable[[Request], bool] | None = None,
    ) -> None:
        """Apply `budget` to the requests of `app`, without contacting the agent.

        `key`, or `labels` for a key template, select the account. A request waits for credits for
        up to `max_wait` seconds. A request for which `exempt` is true is not limited.
        """
        given: object = budget
        if not isinstance(given, self._budget_type):
            raise Invalid(f"budget: is {budget!r}, must be the result of {self._client}.budget()")
        if key is not None and labels:
            raise Invalid("labels: must be omitted if key is given")
        if not (isinstance(max_wait, int | float) and 0 <= max_wait <= MAX_WAIT):
            raise Invalid(f"max_wait: is {max_wait!r}, must be in 0..{MAX_WAIT:g} seconds")
        options: dict[str, object] = {"key": key, "cost": cost, "exempt": exempt}
        functions = {name: f for name, f in options.items() if f is not None}
        functions.update({f"labels[{name!r}]": f for name, f in (labels or {}).items()})
        for name, function in functions.items():
            if not callable(function):
                raise Invalid(f"{name}: is {function!r}, must be a function of the request")
        self.app = app
        self._budget: AsyncBudget = budget._inner if isinstance(budget, Budget) else budget
        self._key, self._labels, self._cost = key, dict(labels or {}), cost
        self._max_wait, self._exempt = max_wait, exempt
        self._has_slots = False
        self._logged_at = -math.inf

    async def _admit(self, request: Request) -> Admission:
        if self._exempt and self._exempt(request):
            return Admission({})
        try:
            key = derive(self._key, request) if self._key else None
            labels = {name: derive(f, request) for name, f in self._labels.items()} or None
        except NoKey as error:
            return _reject(HTTPStatus.UNAUTHORIZED, {}, code="no_key", detail=str(error))
        except InvalidKey as error:
            return _reject(HTTPStatus.BAD_REQUEST, {}, code="invalid", detail=str(error))
        try:
            return await self._charge(self._cost(request) if self._cost else None, key, labels)
        except Denied as error:
            d, policies = error.decision, {}
            if d.budget and d.metric:
                policy = d.budget if d.metric == "requests" else f"{d.budget}:{d.metric}"
                policies = {"violated-policies": [policy]}
            headers = d.headers or ({"Retry-After": "1"} if error.code == "denied" else {})
            problem = {"type": _QUOTA_EXCEEDED, "title": "Quota exceeded", **policies}
            return _reject(HTTPStatus.TOO_MANY_REQUESTS, headers, code=error.code, **problem)
        except LeasedError as error:
            # The reason names internal addresses and budgets, so only the log gets it.
            if monotonic() - self._logged_at >= LOG_INTERVAL:
                self._logged_at = monotonic()
                log.error("cannot apply the rate limit of budget %r: %s", self._budget.name, error)
            if isinstance(error, Unavailable):
                headers = {"Retry-After": "1"}
                return _reject(HTTPStatus.SERVICE_UNAVAILABLE, headers, code=error.code)
            return _reject(HTTPStatus.INTERNAL_SERVER_ERROR, {}, code=error.code)

    async def _charge(
        self, cost: Cost | None, key: str | None, labels: Mapping[str, str] | None
    ) -> Admission:
        """Charge a request, and take a slot if the budget has a concurrency limit.

        The agent rejects the call that does not fit the budget and charges nothing for it. The
        middleware remembers which call fits, and so also follows an edit of the budget.
        """
        budget, timeout, errors = self._budget, self._max_wait, []
        for has_slots in (self._has_slots, not self._has_slots):
            try:
                if has_slots:
                    slot = budget.slot(cost, key=key, labels=labels, timeout=timeout)
                    admission = Admission((await slot.acquire()).decision.headers, slot)
                else:
                    decision = await budget.wait(cost, key=key, labels=labels, timeout=timeout)
                    admission = Admission(decision.headers)
            except Invalid as error:
                if error.code != "invalid":
                    raise
                errors.append(str(error))
            else:
                self._has_slots = has_slots
                return admission
        raise Invalid("; ".join(dict.fromkeys(errors)))


def new_request(
    method: str,
    path: str,
    headers: Iterable[tuple[str, bytes]],
    remote_addr: str,
    raw: Mapping[str, Any],
) -> Request:
    """Return a request in which a path or a header has one form, whichever server received it."""
    values: dict[str, list[str]] = {}
    for name, value in headers:
        values.setdefault(name.lower(), []).append(value.decode(errors="surrogateescape"))
    return Request(method, posixpath.normpath("/" + path.lstrip("/")), values, remote_addr, raw)


def _reject(status: HTTPStatus, headers: Mapping[str, str], **fields: object) -> Admission:
    problem = {"type": "about:blank", "title": status.phrase, "status": status.value, **fields}
    body = json.dumps(problem, separators=(",", ":")).encode() + b"\n"
    fixed = {
        "Content-Type": "application/problem+json",
        "Content-Length": str(len(body)),
        "X-Content-Type-Options": "nosniff",
        "Cache-Control": "no-store",
    }
    return Admission({**headers, **fixed}, rejection=status, body=body)
