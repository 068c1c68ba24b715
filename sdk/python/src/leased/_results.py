"""The values that calls return and that callbacks receive."""

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

Cost = int | Mapping[str, int]
"""Credits of the budget's default metric, or credits by metric."""

EventKind = Literal[
    "wait", "allowed", "denied", "unavailable", "settled", "cancelled", "slot_lost", "mismatch"
]

_HEADERS = {name.lower(): name for name in ("RateLimit", "RateLimit-Policy", "Retry-After")}


@dataclass(slots=True)
class Decision:
    """The result of a request for credits. It is true if the request is allowed.

    `budget`, `metric`, `limit`, `remaining` and `reset` describe the limit that denied the request,
    or else the tightest one. They are None if they are unknown. Times are in seconds.
    """

    allowed: bool
    budget: str | None = None
    metric: str | None = None
    limit: int | None = None
    remaining: int | None = None
    reset: float | None = None
    retry_after: float | None = None
    code: str | None = None
    """The reason for a denial: "denied", "too_large" or "blocked"."""
    detail: str | None = None
    shadowed: bool = False
    """Only the budget's shadow mode allowed the request."""
    failed_open: bool = False
    """The request was allowed without credits, because no decision was possible."""
    _head: bytes = field(default=b"", repr=False, compare=False)
    results: "tuple[Decision, ...]" = field(default=(), repr=False)
    """For `decide_all`, whether each check alone would have passed."""
    _slots: tuple[tuple[Hashable, int], ...] = field(default=(), repr=False, compare=False)
    queue_position: int = field(default=0, repr=False, compare=False)
    """The call's position in the queue when it arrived, from 1. It is 0 if it did not wait."""
    _key_blocked: bool | None = field(default=None, repr=False, compare=False)
    _violated_policy: str | None = field(default=None, repr=False, compare=False)
    _zero_amount: bool = field(default=False, repr=False, compare=False)

    def __bool__(self) -> bool:
        return self.allowed

    @property
    def headers(self) -> dict[str, str]:
        """The agent's RateLimit, RateLimit-Policy and Retry-After response headers."""
        fields = (line.partition(":") for line in self._head.decode("latin-1").split("\r\n"))
        return {_HEADERS[k.lower()]: v.strip() for k, _, v in fields if k.lower() in _HEADERS}


def parse_decision(body: dict[str, Any], head: bytes) -> Decision:
    """Convert a response to a decision."""
    get = body.get
    reset, retry_after = get("reset_ms"), get("retry_after_ms")
    policies = get("violated-policies")
    return Decision(
        body["allowed"],
        get("budget"),
        get("metric"),
        get("limit"),
        get("remaining"),
        None if reset is None else reset / 1000,
        None if retry_after is None else retry_after / 1000,
        get("code"),
        get("detail"),
        get("shadowed", False),
        get("failed_open", False),
        head,
        (),
        (),
        get("queue_position", 0),
        get("key_blocked"),
        policies[0] if policies else None,
        get("zero_amount", False),
    )


def policy_name(d: Decision) -> str | None:
    """Return the name of a denial's limit in RateLimit headers, or None if it is unknown."""
    if not d.budget or not d.metric:
        return None
    # Only the agent knows whether the name must distinguish several limits of the metric.
    return d._violated_policy or (d.budget if d.metric == "requests" else f"{d.budget}:{d.metric}")


@dataclass(frozen=True, slots=True)
class LimitStatus:
    """The state of one limit. Times are in seconds."""

    budget: str
    metric: str
    kind: str
    per: float
    limit: int
    remaining: int
    reset: float


@dataclass(frozen=True, slots=True)
class Status:
    """The state of an account: its limits, with those of its parents, and its queue depth."""

    budget: str
    waiting: int
    """The calls that wait in this client or at its agent."""
    limits: tuple[LimitStatus, ...]
    fleet_waiting: int | None = None
    """The calls that wait in any process. It is None if the cluster does not respond."""


def parse_status(body: dict[str, Any], waiting_locally: int) -> Status:
    """Convert a response to a status."""
    limits = tuple(
        LimitStatus(
            each["budget"],
            each["metric"],
            each["kind"],
            each.get("per_ms", 0) / 1000,
            each["limit"],
            each["remaining"],
            each["reset_ms"] / 1000,
        )
        for each in body.get("limits") or ()
    )
    fleet = body["fleet_waiting"] + waiting_locally if "fleet_waiting" in body else None
    return Status(body["budget"], body["waiting"] + waiting_locally, limits, fleet)


@dataclass(frozen=True, slots=True)
class Event:
    """What a client passes to its `on_event` callback."""

    kind: EventKind
    budget: str
    key: str | None = None
    labels: Mapping[str, str] | None = None
    cost: Cost | None = None
    used: Cost | None = None
    """The actual usage, for "settled". None means the whole cost."""
    waited: float = 0.0
    """The seconds from the start of the call to its decision."""
    decision: Decision | None = None
    error: Exception | None = None
