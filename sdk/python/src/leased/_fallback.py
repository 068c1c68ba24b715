"""What a client decides by itself when it gets no decision. See docs/operations/outages.md."""

import math
from collections import OrderedDict
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, replace
from time import monotonic
from typing import Any

from ._errors import Unavailable
from ._io import ForkSafeLock
from ._results import Decision, policy_name

MAX_ENTRIES = 4096
"""The size of each table. Those of policies, plans, blocks and denials drop their oldest entry."""
MAX_SHARES = 16384
"""The accounts whose use of a share is counted. Further ones fail closed."""
MAX_BLOCKS = 16
"""The blocked metrics that are remembered for one account."""
UNKNOWN_RETRY = 1.0
"""The seconds for which a denial without a retry time holds, as its Retry-After header says."""
MAX_HEADER_INTEGER = 999_999_999_999_999
"""The largest integer of a structured field (RFC 9651)."""

Policy = Mapping[str, Any]
"""The member `on_outage` of a decision. It is empty for a budget that fails closed."""
Body = Mapping[str, Any]
"""The fields of a request for credits."""

_CLOSED: Policy = {}


@dataclass(frozen=True, slots=True)
class Ask:
    """A request for credits, with what its caller has configured."""

    body: Body
    fail_open: bool
    declared: Policy
    """The policy until the agent tells one, with the declared `weights` and `blocked` metrics."""

    @property
    def holds(self) -> bool:
        """Whether the caller gets a slot or a reservation, which it releases later."""
        return "hold" in self.body or "id" in self.body

    def credits(self, metric: str) -> int | None:
        """Return what the request draws on a metric, or None if its cost does not say."""
        cost: int | Mapping[str, int] = self.body.get("cost", 1)
        if isinstance(cost, int):
            return cost
        weights: Mapping[str, int] = self.declared.get("weights", {}).get(metric, {})
        if weights:
            return sum(weight * cost.get(name, 0) for name, weight in weights.items())
        return cost.get(metric)

    def draw(self, limit: Policy) -> int | None:
        """Return `credits` for a limit of a share, which may say what a plain number draws."""
        cost, default = self.body.get("cost", 1), limit.get("default_cost")
        if not (default and cost and isinstance(cost, int)):
            return self.credits(limit["metric"])
        skips_slots = limit.get("slots") and not self.holds
        return int(cost * default["per_unit"] + (0 if skips_slots else default["per_call"]))


@dataclass(frozen=True, slots=True)
class _Denial:
    decision: Decision
    cost: int
    amount: float
    """The largest inline amount to which it applies."""
    received_at: float
    until: float
    named_only: bool = False
    """It applies only to the costs that name its metric."""


@dataclass(slots=True)
class _Window:
    end: float
    used: int = 0


def account_of(body: Body) -> Hashable:
    """Identify the account of a request."""
    return _budget_of(body), body.get("key"), *sorted(body.get("labels", {}).items())


class Fallback:
    """The policies, blocks and denials that a client has seen, and its use of shares.

    Threads and event loops can share it. Blocks have their own table, so that a flood of denied
    keys cannot displace them. A forked child continues with a copy.
    """

    def __init__(self) -> None:
        self._lock = ForkSafeLock()
        self._policies: OrderedDict[Hashable, Policy] = OrderedDict()
        self._key_amounts: OrderedDict[Hashable, Mapping[Hashable, int]] = OrderedDict()
        """By account and limit, the undivided amounts of the keys' plans and overrides."""
        self._blocks: OrderedDict[Hashable, list[_Denial]] = OrderedDict()
        """By account, the latest block of each metric. The lists are replaced, never changed."""
        self._too_large: OrderedDict[Hashable, _Denial] = OrderedDict()
        self._denials: OrderedDict[Hashable, _Denial] = OrderedDict()
        self._shares: dict[Hashable, _Window] = {}
        self._sweep_at = 0.0

    def record(self, body: Body, policy: Policy | None, decision: Decision, sent_at: float) -> None:
        """Learn from a decision of the agent. An ordinary admission takes no lock."""
        name = _budget_of(body) if "limit" in body else body["budget"]
        if self._policies.get(name) != (policy or _CLOSED):
            self._put(self._policies, name, policy or _CLOSED)
        if policy and "limits" in policy:
            self._record_key_amounts(body, policy["limits"], decision)
        self.record_outcome(body, decision, sent_at)

    def _record_key_amounts(self, body: Body, limits: Sequence[Policy], decision: Decision) -> None:
        account = account_of(body)
        if amounts := {_limit_id(x): x["key_amount"] for x in limits if "key_amount" in x}:
            if self._key_amounts.get(account) != amounts:
                self._put(self._key_amounts, account, amounts)
        # An agent may not know a plan in an outage, or for a durable reservation.
        elif not (decision.failed_open or ("id" in body and "local" not in body)):
            self._key_amounts.pop(account, None)

    def record_outcome(self, body: Body, decision: Decision, sent_at: float) -> None:
        """Learn from a response that tells no policy, such as that of a peek."""
        if not decision.allowed:
            retry = decision.retry_after or (
                UNKNOWN_RETRY if decision.code == "denied" else math.inf
            )
            account, cost, now = account_of(body), _cost(body, decision.metric), monotonic()
            if decision.code == "blocked":
                least = 0 if decision._key_blocked else min(1, cost)
                self._record_block(body, _Denial(decision, least, math.inf, now, now + retry))
                return
            table = self._denials if decision.code == "denied" else self._too_large
            if table is self._denials:
                self._disprove(body, sent_at, self._too_large)
            old, new = table.get(account), _Denial(decision, cost, _amount(body), now, now + retry)
            # Keep the denial of a smaller cost, which covers more requests.
            if not (old and old.cost < cost and old.amount >= new.amount and old.until > now):
                self._put(table, account, new)
        elif (self._denials or self._blocks or self._too_large) and not decision.failed_open:
            self._disprove(body, sent_at, self._too_large, self._denials)

    def _record_block(self, body: Body, block: _Denial) -> None:
        """Store a block. It replaces that of the same metric, and that of the whole key."""
        cost, metric, account = body.get("cost", 1), block.decision.metric, account_of(body)
        if block.decision._key_blocked is False and block.cost:
            block = replace(block, named_only=isinstance(cost, int) or metric in cost)
        others = [
            old
            for old in self._blocks.get(account, ())
            if old.decision._key_blocked is False and old.decision.metric != metric
        ]
        self._put(self._blocks, account, [block, *others][:MAX_BLOCKS])

    def _disprove(
        self, body: Body, sent_at: float, *tables: "OrderedDict[Hashable, _Denial]"
    ) -> None:
        """Drop the blocks and denials that would have applied to a request, but did not."""
        account = account_of(body)
        for table in tables:
            if (known := table.get(account)) and _is_disproved(known, body, sent_at):
                table.pop(account, None)
        blocks = self._blocks.get(account, ())
        if not (kept := [block for block in blocks if not _is_disproved(block, body, sent_at)]):
            self._blocks.pop(account, None)
        elif len(kept) < len(blocks):
            self._put(self._blocks, account, kept)

    def forget_denial(self, body: Body) -> None:
        """Drop the denial of an account whose usage was reset."""
        self._denials.pop(account_of(body), None)

    def forget_denials(self) -> None:
        """Drop the denials of all accounts."""
        with self._lock.held:
            self._denials.clear()

    def clear(self) -> None:
        """Drop all state."""
        with self._lock.held:
            denials = self._blocks, self._too_large, self._denials
            for table in self._policies, self._key_amounts, self._shares, *denials:
                table.clear()

    def release(self, decision: Decision) -> None:
        """Free the slots that a decision has taken from a share."""
        with self._lock.held:
            slots, decision._slots = decision._slots, ()
            for key, n in slots:
                if window := self._shares.get(key):
                    window.used -= n
                    if window.used <= 0:
                        del self._shares[key]

    def admits(self, ask: Ask) -> bool:
        """Report whether the policy is anything but failing closed."""
        return ask.fail_open or self._policy(ask).get("policy") in ("open", "share", "shadow")

    def has_slots(self, body: Body) -> bool:
        """Report whether the agent's last policy for a budget has a share of slots."""
        limits = self._policies.get(_budget_of(body), _CLOSED).get("limits") or ()
        return any(limit.get("slots") for limit in limits)

    def decide(
        self, asks: Sequence[Ask], error: Unavailable, charge: bool = True
    ) -> list[Decision] | None:
        """Decide requests together, and charge their shares only if all are allowed.

        The result is None if one of them fails closed, unless another is known to be denied.
        """
        now, charges = monotonic(), dict[Hashable, _Window]()
        with self._lock.held:
            results = [self._decide(ask, error, now, charges) for ask in asks]
            decisions = [Decision(False, code=error.code) if d is None else d for d in results]
            if any(d is not None and not d.allowed for d in results):
                return decisions
            if all(decisions) and (not charge or self._charge(charges, now)):
                return decisions
        return None

    def _policy(self, ask: Ask) -> Policy:
        return self._policies.get(_budget_of(ask.body), ask.declared)

    def _decide(
        self, ask: Ask, error: Unavailable, now: float, charges: dict[Hashable, _Window]
    ) -> Decision | None:
        policy = self._policy(ask)
        kind = policy.get("policy")
        account = account_of(ask.body)
        denials = () if kind == "shadow" else (self._too_large, self._denials)
        blocks = self._blocks.get(account, [])
        if kind == "shadow":  # only the block of a key holds in every mode
            blocks = [block for block in blocks if not block.decision._zero_amount]
        for known in (*blocks, *(table.get(account) for table in denials)):
            if known and now < known.until and _covers(known, ask.body):
                return _repeat(known, now)
        if kind == "shadow":
            return Decision(True, detail=str(error), shadowed=True)
        for metric in filter(ask.credits, policy.get("blocked", ())):
            detail = f"budget {ask.body['budget']!r}: the declared limit on {metric} is 0"
            block = Decision(False, ask.body["budget"], metric, 0, 0, code="blocked", detail=detail)
            return _with_headers(block)
        # An agent that responds has applied the budget's policy itself.
        unreachable = error.reason == "unreachable"
        outage = unreachable or error.reason == "cluster"
        if (outage and ask.fail_open) or (unreachable and kind == "open"):
            return Decision(True, detail=str(error), failed_open=True)
        if unreachable and kind == "share":
            return self._share(ask, policy, now, charges)
        return None

    def _share(
        self, ask: Ask, policy: Policy, now: float, charges: dict[Hashable, _Window]
    ) -> Decision | None:
        """Admit a request that fits, in windows that start with their first use."""
        body, account, decisions = ask.body, account_of(ask.body), []
        # Limits that differ only in their kind or zone share one counter.
        slots, windows = dict[Hashable, int](), dict[Hashable, _Window]()
        key_amounts = self._key_amounts.get(account, {})
        for limit in policy.get("limits") or ():
            metric, amount = limit["metric"], limit["amount"]
            if _limit_id(limit) in key_amounts and not limit.get("shadow"):
                amount = key_amounts[_limit_id(limit)] // policy.get("share", 1)
            per = math.inf if limit.get("slots") else limit["per_ms"] / 1000
            if (n := ask.draw(limit)) is None:
                continue
            key = account, _limit_id(limit)
            window = charges.get(key) or self._shares.get(key)
            if window is None or window.end <= now:
                window = _Window(now + per)
            left = amount - window.used - n
            if n and left < 0:
                return None
            if per < math.inf or ask.holds:  # other calls release their slots at once
                windows[key] = _Window(window.end, window.used + n)
                if per == math.inf:
                    slots[key] = n
            decisions.append(Decision(True, body["budget"], metric, amount, max(0, left)))
        if not decisions:  # the cost reaches the limits through weights that are not declared here
            return None
        charges.update(windows)
        return replace(deciding(decisions), failed_open=True, _slots=tuple(slots.items()))

    def _charge(self, charges: dict[Hashable, _Window], now: float) -> bool:
        """Store the windows unless the table is full. Dropping a count would renew its share."""
        if len(self._shares) + len(charges) > MAX_SHARES and now >= self._sweep_at:
            self._shares = {key: w for key, w in self._shares.items() if w.end > now}
            self._sweep_at = now + 1
        if len(self._shares) + sum(key not in self._shares for key in charges) > MAX_SHARES:
            return False
        self._shares.update(charges)
        return True

    def _put(self, table: "OrderedDict[Hashable, Any]", key: Hashable, value: object) -> None:
        with self._lock.held:
            table.pop(key, None)
            table[key] = value
            if len(table) > MAX_ENTRIES:
                table.popitem(last=False)


def deciding(decisions: Sequence[Decision]) -> Decision:
    """Return the denial with the longest wait, or else the decision with the fewest credits."""
    if denials := [d for d in decisions if d.code in ("denied", "blocked", "too_large")]:
        return max(denials, key=lambda d: d.retry_after or math.inf)
    return min(decisions, key=lambda d: math.inf if d.remaining is None else d.remaining)


def _budget_of(body: Body) -> Hashable:
    """Identify the budget of a request. Inline limits of one kind and period have one."""
    limit, name = body.get("limit"), str(body["budget"])
    if not limit:
        return name
    separate = limit["kind"] == "bucket" or not limit["amount"]  # as in the agent
    amount = limit["amount"] if separate else None
    return name, limit["kind"], limit["per"], limit.get("zone"), limit.get("burst"), amount


def _limit_id(limit: Policy) -> Hashable:
    """Identify a limit of a share across edits of its budget."""
    return limit.get("parent"), limit["metric"], None if limit.get("slots") else limit["per_ms"]


def _amount(body: Body) -> int:
    """Return the amount of an inline limit, or else 0."""
    return int(body["limit"]["amount"]) if "limit" in body else 0


def _cost(body: Body, metric: str | None) -> int:
    """Return the credits of a metric. A cost that lacks it may reach it through weights."""
    cost = body.get("cost", 1)
    n: int = cost if isinstance(cost, int) else cost.get(metric, sum(cost.values()))
    return n


def _covers(known: _Denial, body: Body) -> bool:
    asked = body.get("cost", 1)
    if known.named_only and isinstance(asked, Mapping) and known.decision.metric not in asked:
        return False
    cost = _cost(body, known.decision.metric)
    least = known.cost if known.decision.code == "blocked" else max(1, known.cost)
    return cost >= least and _amount(body) <= known.amount


def _is_disproved(known: _Denial, body: Body, sent_at: float) -> bool:
    # The response to an earlier request may have been decided before the denial.
    return known.received_at <= sent_at and _covers(known, body)


def _repeat(known: _Denial, now: float) -> Decision:
    left = None if known.until == math.inf else known.until - now
    return _with_headers(replace(known.decision, retry_after=left, reset=None, results=()))


def _with_headers(d: Decision) -> Decision:
    """Return a denial with the headers that the agent would send."""
    seconds = math.ceil(d.retry_after or 0)
    lines = [f"Retry-After: {seconds}"] if seconds else []
    if d.budget is not None and d.limit is not None:
        name = f'"{policy_name(d)}"'
        # The draft allows only registered units in qu.
        parameter = "qu" if d.metric == "content-bytes" else "leased-metric"
        unit = "" if d.metric == "requests" else f';{parameter}="{d.metric}"'
        quota = f"{name};q={min(d.limit, MAX_HEADER_INTEGER)}"
        left = f"{name};r={min(d.remaining or 0, MAX_HEADER_INTEGER)}"
        lines.append(f"RateLimit: {left};t={seconds}" if seconds else f"RateLimit: {left}")
        # Only the agent's header has the window, but it describes only one of several checks.
        sent = d.headers.get("RateLimit-Policy", "")
        policy = sent if sent.startswith(f"{quota};") else quota + unit
        lines.append(f"RateLimit-Policy: {policy}")
    return replace(d, _head="\r\n".join(lines).encode())
