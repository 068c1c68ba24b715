"""Limits that code declares, and the costs that they are charged."""

import contextlib
import math
import operator
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import timedelta
from decimal import Decimal
from numbers import Real
from typing import Any, Literal

from ._errors import Invalid
from ._results import Cost

SLOT_PERIOD = 30
"""The seconds after which the cluster frees the `concurrency` slots of an agent that has died."""

SPLIT_TOKENS = ("input_tokens", "output_tokens")
TOKENS = ("tokens", *SPLIT_TOKENS)

_ALIGN_SECONDS = {"minute": 60, "hour": 3600, "day": 86400, "week": 7 * 86400, "month": 30 * 86400}
_DEFAULT_PER = timedelta(minutes=1)
"""Compared by identity, to tell an omitted `per` from a given one."""


def credits(field: str, value: Any) -> int:
    """Return an amount as an int. It accepts NumPy's integers, and floats such as 1e6."""
    try:
        n = int(value) if isinstance(value, float) and value.is_integer() else operator.index(value)
    except TypeError:
        n = -1
    if isinstance(value, bool) or not 0 <= n <= 2**53:
        raise Invalid(f"{field}: is {value!r:.40}, must be an integer in 0..2^53")
    return n


@dataclass(frozen=True)
class Limit:
    """`amount` credits of `metric` in each period `per`, which is in seconds, and 60 by default.

    `kind`, `burst`, `align` and `zone` are those of a budget file. With `align`, `per` defaults to
    the nominal length of the calendar unit. An amount of 0 blocks the limit.
    """

    metric: str = "requests"
    amount: int | None = None
    per: float | timedelta = _DEFAULT_PER
    kind: Literal["window", "sliding", "bucket", "concurrency", "slots"] = "window"
    burst: int | None = None
    align: Literal["minute", "hour", "day", "week", "month"] | None = None
    zone: str | None = None

    def __post_init__(self) -> None:
        if self.kind == "concurrency":  # the name in the API
            object.__setattr__(self, "kind", "slots")
        if self.per is _DEFAULT_PER:
            object.__setattr__(self, "per", _ALIGN_SECONDS.get(str(self.align), 60))
        _fields(self)


def _fields(limit: Limit) -> dict[str, Any]:
    if not isinstance(limit.metric, str):
        raise Invalid(f"metric: is {limit.metric!r}, must be a name such as 'requests'")
    per = limit.per.total_seconds() if isinstance(limit.per, timedelta) else limit.per
    if not (isinstance(per, int | float) and 0.01 <= per <= 400 * 86400):
        raise Invalid(f"per: is {limit.per!r}, must be 0.01 seconds to 400 days")
    amount = credits("amount", limit.amount)
    fields = {"amount": amount, "per": f"{round(per * 1000)}ms", "kind": limit.kind}
    if limit.burst is not None:
        fields["burst"] = credits("burst", limit.burst)
    if limit.align is not None:
        fields.update(_alignment(limit, per))
    elif limit.zone is not None:
        raise Invalid(f"zone: is {limit.zone!r:.80}, must be omitted without align")
    return fields


def _alignment(limit: Limit, per: float) -> dict[str, Any]:
    """Return the validated fields `align` and `zone`. Only the cluster knows which zones exist."""
    align, zone = limit.align, "UTC" if limit.zone is None else limit.zone
    if not (isinstance(align, str) and align in _ALIGN_SECONDS):
        raise Invalid(f"align: is {align!r:.40}, must be one of {', '.join(_ALIGN_SECONDS)}")
    if limit.kind != "window":
        raise Invalid(f"kind: is {limit.kind!r:.40}, must be 'window' with align")
    if per != _ALIGN_SECONDS[align]:
        raise Invalid(f"per: is {limit.per!r}, must be omitted with align {align!r}")
    if not (isinstance(zone, str) and re.fullmatch(r"[\w+/-]{1,64}", zone, re.ASCII)):
        raise Invalid(f"zone: is {zone!r:.80}, must be a time zone's name, such as 'Europe/Berlin'")
    return {"align": align, "zone": zone}


def inline_fields(limit: Limit) -> dict[str, Any]:
    """Return a limit in the form that a request carries."""
    if not isinstance(limit, Limit) or limit.metric != "requests":
        raise Invalid(f"inline: is {limit!r}, must be a Limit of the metric 'requests'")
    return _fields(limit)


def expand(limits: Iterable[Limit], **shorthands: int | None) -> list[Limit]:
    """Return the limits that arguments such as `rpm` stand for, followed by `limits`."""
    result = []
    for name, template in _SHORTHANDS.items():
        if (amount := shorthands[name]) is not None:
            result.append(replace(template, amount=credits(name, amount)))
    for limit in limits:
        if not isinstance(limit, Limit):
            raise Invalid(f"limits: has {limit!r}, must have only Limit objects")
        result.append(limit)
    return result


_SHORTHANDS = {
    "rpm": Limit("requests", 1, 60, "sliding"),
    "tpm": Limit("tokens", 1, 60, "sliding"),
    "itpm": Limit("input_tokens", 1, 60, "sliding"),
    "otpm": Limit("output_tokens", 1, 60, "sliding"),
    "concurrency": Limit("concurrency", 1, SLOT_PERIOD, "slots"),
}


class Charge(dict[str, Any]):
    """The fields of a request for credits, and the arguments from which its cost was completed."""

    __slots__ = ("estimated", "given", "slot")
    given: Cost
    slot: bool
    estimated: tuple[str, ...]
    """The names in `given` that come from the agent. It is unset without an estimate."""


class Declaration:
    """The definition of a budget. It is immutable."""

    def __init__(
        self, limits: list[Limit], fields: Mapping[str, Any], updated: bool = False
    ) -> None:
        self._limits, self._fields = limits, fields
        self.updated = updated
        """It results from `update`, so it is not the text of the code."""
        self.body = {**fields, "limits": [{"metric": x.metric, **_fields(x)} for x in limits]}
        self.fingerprint = repr((self.body, updated))
        self.policy = {
            **_outage_policy(limits, fields),
            "blocked": [x.metric for x in limits if not x.amount],
            "weights": fields.get("weights", {}),
        }
        self.weights: Mapping[str, Mapping[str, int]] = fields.get("weights", {})
        template = fields.get("key", "{key}" if fields.get("keyed") else "")
        self.labels = tuple(dict.fromkeys(re.findall(r"\{(.*?)\}", template)))
        self.slots = sorted({x.metric for x in limits if x.kind == "slots"})
        # A call costs one request and one slot. The zeros let it settle every metric later.
        self._defaults = {x.metric: int(x.metric == "requests") for x in limits}
        self._defaults.update(dict.fromkeys(self.slots, 1))
        self._defaults.update(dict.fromkeys(fields.get("unlimited", ()), 0))
        for metric, costs in fields.get("weights", {}).items():
            self._defaults.pop(metric, None)
            self._defaults.update({name: self._defaults.get(name, 0) for name in costs})

    def merge(self, changes: list[Limit]) -> "Declaration":
        """Return a copy in which each change replaces the limit of its metric and period."""
        limits = list(self._limits)
        for change in changes:
            same = _matches(limits, change)
            if not same:
                limits.append(change)
                continue
            old = limits[same[0]]
            if change.align:
                old = replace(old, kind="window", align=change.align, zone=change.zone or old.zone)
            burst = old.burst if change.burst is None else change.burst
            limits[same[0]] = replace(old, amount=change.amount, burst=burst)
        return Declaration(limits, self._fields, self.updated or bool(changes))

    def indexes(self, changes: list[Limit]) -> list[int]:
        """Return the positions of the limits that `merge` has set."""
        return sorted({_matches(self._limits, change)[0] for change in changes})

    @property
    def cost_names(self) -> list[str]:
        """The names that a cost may have."""
        return list(self._defaults)

    def has(self, metric: str) -> bool:
        """Report whether a cost may name a metric."""
        return metric in self._defaults

    def main_metric(self, n: int, slot: bool = False) -> str:
        """Return the metric that a plain number refers to."""
        others = [name for name, default in self._defaults.items() if not default]
        names = self.slots if slot and self.slots else others or list(self._defaults)
        for preferred in ("tokens", "requests"):
            if preferred in names:
                return preferred
        if len(names) != 1:
            raise Invalid(f"cost: is {n}, must name metrics: {', '.join(self._defaults)}")
        return names[0]

    def complete(self, cost: Cost | None, output_weight: float, slot: bool) -> dict[str, int]:
        """Return a cost with every metric of the budget."""
        if cost is None:
            return self._defaults
        if isinstance(cost, int):
            return {**self._defaults, self.main_metric(cost, slot): cost}
        known = self._defaults
        if "tokens" in known:
            cost = with_total(cost, output_weight)
        elif "tokens" in cost and any(k in known and k not in cost for k in SPLIT_TOKENS):
            raise Invalid("cost: has 'tokens', must name input_tokens and output_tokens")
        if "parent" in self._fields:  # which may limit any of the token counts
            return {**known, **cost}
        return known | {k: n for k, n in cost.items() if k in known or k not in TOKENS}


def outage_fields(mode: object, degraded: object) -> dict[str, Any]:
    """Return the validated fields `mode` and `degraded` of a declaration."""
    if mode not in (None, "leased", "strict", "shadow"):
        raise Invalid(f"mode: is {mode!r:.40}, must be 'leased', 'strict' or 'shadow'")
    if isinstance(degraded, Mapping) and degraded.keys() == {"share"}:
        if not (share := credits("degraded['share']", degraded["share"])):
            raise Invalid("degraded['share']: is 0, must be at least 1")
        degraded = {"share": share}
    elif degraded not in (None, "closed", "open"):
        raise Invalid(f"degraded: is {degraded!r:.40}, must be 'closed', 'open' or {{'share': N}}")
    return {"mode": mode, "degraded": degraded}


def _outage_policy(limits: list[Limit], fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return what the agent would send as `on_outage`."""
    degraded = fields.get("degraded")
    if fields.get("mode") == "shadow":
        return {"policy": "shadow"}
    if not isinstance(degraded, Mapping):
        return {"policy": "open"} if degraded == "open" else {}
    shares = [
        {
            "metric": x.metric,
            "amount": _fields(x)["amount"] // degraded["share"],
            "per_ms": int(_fields(x)["per"].removesuffix("ms")),
            "slots": x.kind == "slots",
        }
        for x in limits
    ]
    return {"policy": "share", "limits": shares}


def _identity(limit: Limit) -> tuple[str, str]:
    return limit.metric, "slots" if limit.kind == "slots" else _fields(limit)["per"]


def _matches(limits: list[Limit], change: Limit) -> list[int]:
    """Return the positions of the limits with a change's metric and period, its own zone first."""
    same = [i for i, old in enumerate(limits) if _identity(old) == _identity(change)]
    return sorted(same, key=lambda i: _fields(limits[i]).get("zone") != _fields(change).get("zone"))


def parse_cost(field: str, cost: Any) -> Cost:
    """Return a validated copy of a cost."""
    if isinstance(cost, Mapping):
        return {name: round_up(f"{field}[{name!r}]", n) for name, n in cost.items()}
    return round_up(field, cost)


def round_up(field: str, value: Any) -> int:
    """Return a cost as an int. It accepts any real number, including Decimal and NumPy's."""
    if type(value) is int and 0 <= value <= 2**53:
        return value
    with contextlib.suppress(TypeError, ValueError, ArithmeticError):
        n: Any = value if isinstance(value, Real | Decimal) else operator.index(value)
        if not isinstance(value, bool) and n >= 0 and (whole := int(n) + bool(n % 1)) <= 2**53:
            return whole
    raise Invalid(f"{field}: is {value!r:.40}, must be a number in 0..2^53")


def with_total(cost: Mapping[str, int], output_weight: float) -> Mapping[str, int]:
    """Add `tokens` to a cost that has only input and output tokens."""
    if "tokens" in cost or not ("input_tokens" in cost or "output_tokens" in cost):
        return cost
    output = math.ceil(round(output_weight * cost.get("output_tokens", 0), 6))
    return {**cost, "tokens": cost.get("input_tokens", 0) + output}
