"""What the ASGI and WSGI middleware share: admission, and the responses that reject a request."""

import json
import math
import posixpath
import re
from collections.abc import Callable, Iterable, Mapping, MutableMapping, Sequence
from dataclasses import KW_ONLY, dataclass
from http import HTTPStatus
from time import monotonic
from typing import Any, ClassVar, Generic, TypeVar

from ._budget import AsyncBudget
from ._check_all import MAX_CHECKS, check_all
from ._client import Budget, Check, charge_of, session_of
from ._errors import Denied, Invalid, LeasedError, Unavailable, denial
from ._holds import AsyncSlot
from ._results import Cost, Decision, policy_name
from ._session import log
from ._transport import CALLER_CHECK_INTERVAL, Retry
from .keys import InvalidKey, KeyFunc, NoKey, Request, derive

MAX_WAIT = 600.0
"""The longest time for which a request is delayed, in seconds."""
LOG_INTERVAL = 10.0
"""The seconds between two log records of requests that could not be decided."""
MODE_TTL = 3.0
"""The seconds for which requests without a key reuse the agent's answer about shadow mode."""

_QUOTA_EXCEEDED = "https://iana.org/assignments/http-problem-types#quota-exceeded"
_PARAMETER = re.compile(r"; *([rt])=([0-9]{1,15})")
_ENFORCED = "leased.enforced"

App = TypeVar("App")
B = TypeVar("B", Budget, AsyncBudget)


@dataclass
class Admission:
    """The response headers of a request, and either its rejection or the slot that it may hold."""

    headers: dict[str, str]
    slot: AsyncSlot | None = None
    rejection: HTTPStatus | None = None
    body: bytes = b""
    shadowed: bool = False

    def stack(self, raw: MutableMapping[str, Any]) -> None:
        """Tell inner middleware that a limit is enforced, which shadow mode must not hide."""
        if self.shadowed and raw.get(_ENFORCED):
            self.headers = {}
        elif self.headers and not self.shadowed:
            raw[_ENFORCED] = True

    def merge(self, status: int, headers: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
        """Return the headers of the application's response, with the tightest limit."""
        headers = list(headers)
        inner = [rank for k, v in headers if k.lower() == "ratelimit" for rank in _ranks(v)]
        if inner:
            own = _ranks(self.headers.get("RateLimit", ""))
            if status == 429 or self.shadowed or not own or min(inner) <= own[0]:
                return headers
            headers = [h for h in headers if h[0].lower() not in ("ratelimit", "ratelimit-policy")]
        return [*headers, *self.headers.items()]


def _ranks(value: str) -> list[tuple[int, int]]:
    """Order the items of a RateLimit header: by the fewest credits, and then the longest wait."""
    items = (dict(_PARAMETER.findall(item)) for item in value.split(","))
    return [(int(item["r"]), -int(item.get("t", 0))) for item in items if "r" in item]


@dataclass(frozen=True)
class Rule:
    """One of the `limits` of a middleware. The other fields are the middleware's options."""

    budget: Budget | AsyncBudget
    _: KW_ONLY
    key: KeyFunc | None = None
    labels: Mapping[str, KeyFunc] | None = None
    cost: Callable[[Request], Cost] | None = None
    optional: bool = False
    """A request without the key skips this limit, instead of getting 401."""

    def __post_init__(self) -> None:
        if self.key is not None and self.labels:
            raise Invalid("labels: must be omitted if key is given")
        for name, function in (("key", self.key), ("cost", self.cost)):
            if function is not None:
                _require_function(name, function)
        for name, function in (self.labels or {}).items():
            _require_function(f"labels[{name!r}]", function)


def _require_function(name: str, function: object) -> None:
    if not callable(function):
        raise Invalid(f"{name}: is {function!r}, must be a function of the request")


class Middleware(Generic[App, B]):
    """The options and the decision of a middleware."""

    _client: ClassVar[str]
    _budget_type: type[B]

    def __init__(
        self,
        app: App,
        budget: B | None = None,
        *,
        key: KeyFunc | None = None,
        labels: Mapping[str, KeyFunc] | None = None,
        cost: Callable[[Request], Cost] | None = None,
        limits: Sequence[Rule] = (),
        max_wait: float = 0.0,
        exempt: Callable[[Request], bool] | None = None,
    ) -> None:
        """Apply `budget`, or all of `limits`, to the requests of `app`. It contacts no agent.

        `key`, or `labels` for a key template, select the account. A request waits for credits for
        up to `max_wait` seconds. A request for which `exempt` is true is not limited.
        """
        if not (isinstance(max_wait, int | float) and 0 <= max_wait <= MAX_WAIT):
            raise Invalid(f"max_wait: is {max_wait!r}, must be in 0..{MAX_WAIT:g} seconds")
        if exempt is not None:
            _require_function("exempt", exempt)
        if not limits:
            limits = [Rule(self._require_budget(budget), key=key, labels=labels, cost=cost)]
        elif any(option is not None for option in (budget, key, labels, cost)):
            raise Invalid("limits: is given, so budget, key, labels and cost must be in its rules")
        self._rules = list(limits)
        for rule in self._rules:
            if not isinstance(rule, Rule):
                raise Invalid(f"limits: has {rule!r}, must have only Rule objects")
            self._require_budget(rule.budget)
        sessions = [session_of(rule.budget) for rule in self._rules]
        self._has_slots = any(s.declaration and s.declaration.slots for s in sessions)
        if len(sessions) > MAX_CHECKS:
            raise Invalid(f"limits: has {len(sessions)} rules, must have at most {MAX_CHECKS}")
        if any(s.transport is not sessions[0].transport for s in sessions):
            raise Invalid("limits: has budgets of several clients, must have those of one")
        if len(sessions) > 1 and (max_wait or self._has_slots):
            raise Invalid(
                "limits: has several rules, which can neither wait nor hold slots: use a second"
                " middleware for max_wait or a concurrency limit"
            )
        self.app = app
        self._max_wait, self._exempt = max_wait, exempt
        self._logged_at = -math.inf
        self._modes: dict[str, tuple[bool, float]] = {}
        """Whether each rule's budget is in shadow mode, and when that answer expires."""

    def _require_budget(self, budget: object) -> B:
        if not isinstance(budget, self._budget_type):
            raise Invalid(f"budget: is {budget!r}, must be the result of {self._client}.budget()")
        return budget

    async def _checks(self, request: Request) -> list[Check]:
        checks = []
        for rule in self._rules:
            try:
                key = derive(rule.key, request) if rule.key else None
                labels = {name: derive(f, request) for name, f in (rule.labels or {}).items()}
            except (NoKey, InvalidKey) as error:
                optional = rule.optional and isinstance(error, NoKey)
                if optional or await self._is_shadow(rule.budget):
                    continue
                raise
            cost = rule.cost(request) if rule.cost else None
            checks.append(Check(rule.budget, cost, key=key, labels=labels or None))
        return checks

    async def _is_shadow(self, budget: Budget | AsyncBudget) -> bool:
        """Report whether a budget is in shadow mode, and so admits a request without a key."""
        s = session_of(budget)
        shadow, expires_at = self._modes.get(s.name, (False, -math.inf))
        if s.inline:
            return False
        if monotonic() < expires_at:
            return shadow
        body = {"budget": s.name, "labels": {"": ""}}  # they select no account, and charge nothing
        try:
            shadow = (await s.attempt(s.request("/v1/check", body, Retry.NOWHERE)))[0].shadowed
        except Unavailable as error:
            decisions = s.fallback.decide([s.ask(body)], error, charge=False)
            return any(d.shadowed for d in decisions or ())
        except LeasedError:
            shadow = False
        self._modes[s.name] = shadow, monotonic() + MODE_TTL
        return shadow

    async def _admit(self, request: Request, disconnected: Callable[[], bool]) -> Admission:
        if self._exempt and self._exempt(request):
            return Admission({})
        try:
            checks = await self._checks(request)
            if not checks:
                return Admission({})
            if len(self._rules) == 1:
                return await self._charge(checks[0], disconnected)
            return _admission(await check_all([charge_of(check) for check in checks]))
        except NoKey as error:
            return _reject(HTTPStatus.UNAUTHORIZED, {}, code="no_key", detail=str(error))
        except InvalidKey as error:
            return _reject(HTTPStatus.BAD_REQUEST, {}, code="invalid", detail=str(error))
        except Denied as error:
            d, policy = error.decision, policy_name(error.decision)
            policies = {"violated-policies": [policy]} if policy else {}
            headers = d.headers or ({"Retry-After": "1"} if error.code == "denied" else {})
            problem = {"type": _QUOTA_EXCEEDED, "title": "Quota exceeded", **policies}
            return _reject(HTTPStatus.TOO_MANY_REQUESTS, headers, code=error.code, **problem)
        except LeasedError as error:
            # The reason names internal addresses and budgets, so only the log gets it.
            if monotonic() - self._logged_at >= LOG_INTERVAL:
                self._logged_at = monotonic()
                names = ",".join(rule.budget.name for rule in self._rules)
                log.error("cannot apply the rate limit of budget %r: %s", names, error)
            if isinstance(error, Unavailable):
                headers = {"Retry-After": "1"}
                return _reject(HTTPStatus.SERVICE_UNAVAILABLE, headers, code=error.code)
            return _reject(HTTPStatus.INTERNAL_SERVER_ERROR, {}, code=error.code)

    async def _charge(self, check: Check, disconnected: Callable[[], bool]) -> Admission:
        """Charge a request, and take a slot if the budget has a concurrency limit.

        The agent rejects the call that does not fit the budget and charges nothing for it. The
        middleware remembers which call fits, and so also follows an edit of the budget.
        """
        s, timeout, errors = session_of(check.budget), self._max_wait, []
        expected = self._has_slots or s.has_slot_share()
        first_check_at = monotonic() + CALLER_CHECK_INTERVAL

        def check_caller() -> None:
            if monotonic() >= first_check_at and disconnected():
                raise denial(Decision(False, s.name, code="denied", detail="the client has left"))

        for has_slots in (expected, not expected):
            try:
                if has_slots:
                    account: dict[str, Any] = {"key": check.key, "labels": check.labels}
                    slot = AsyncBudget(s).slot(check.cost, **account, timeout=timeout)
                    slot._request.serves_others, slot._request.check_caller = True, check_caller
                    admission = _admission((await slot.acquire()).decision, slot)
                else:
                    path = "/v1/wait" if timeout else "/v1/check"
                    call = s.request(path, charge_of(check)[1], Retry.NOWHERE, timeout)
                    call.serves_others = call.can_hold = True
                    call.check_caller = check_caller
                    admission = _admission((await s.admit(call))[0])
            except Invalid as error:
                if error.code != "invalid":
                    raise
                errors.append(str(error))
            else:
                self._has_slots = has_slots
                return admission
        raise Invalid("; ".join(dict.fromkeys(errors)))


def _admission(decision: Decision, slot: AsyncSlot | None = None) -> Admission:
    if not decision.allowed:
        raise denial(decision)
    return Admission(decision.headers, slot, shadowed=decision.shadowed)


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
    normalized = posixpath.normpath("/" + path.lstrip("/"))
    return Request(method, normalized, values, remote_addr, raw, path)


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
