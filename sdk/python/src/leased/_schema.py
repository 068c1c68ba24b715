"""The translation of requests for a stored budget that another release has declared."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from ._limits import SPLIT_TOKENS, TOKENS, Charge, Declaration, with_total

DEFAULT_LABEL = "default"
"""The value of a stored label for which a call has none."""


@dataclass(frozen=True, slots=True)
class Schema:
    """The requests that a stored budget accepts: the `schema` of /v1/declare."""

    costs: frozenset[str]
    slots: frozenset[str]
    labels: tuple[str, ...]
    weights: Mapping[str, Mapping[str, int]]
    ignored: frozenset[str]

    @staticmethod
    def parse(body: Mapping[str, Any]) -> "Schema":
        """Convert the agent's description."""
        costs, slots, ignored = (frozenset(body.get(k, ())) for k in ("costs", "slots", "ignored"))
        return Schema(costs, slots, tuple(body.get("labels", ())), body.get("weights", {}), ignored)

    @staticmethod
    def from_status(status: Mapping[str, Any], own: Declaration) -> "Schema | None":
        """Infer the schema from an older agent's status, which has neither keys nor weights."""
        limits = status.get("limits") or ()
        costs = [name for x in limits for name in own.weights.get(x["metric"], [x["metric"]])]
        slots = [x["metric"] for x in limits if x["kind"] == "slots"]
        body = {"costs": costs, "slots": slots, "labels": own.labels}
        return Schema.parse(body) if costs else None

    def fit_account(self, own: Declaration, body: Mapping[str, Any]) -> dict[str, Any]:
        """Return a copy of a request with the labels of the stored key template."""
        given = {"key": body["key"]} if "key" in body else body.get("labels", {})
        invalid = ("key" in body and "labels" in body) or not given.keys() >= set(own.labels)
        if invalid or self.labels == own.labels:
            return dict(body)
        surplus = [name for name in own.labels if name not in self.labels]
        labels = {name: value for name, value in given.items() if name not in surplus}
        value = "/".join(given[name] for name in surplus)
        for name in self.labels:
            if name not in labels:
                labels[name], value = value or DEFAULT_LABEL, ""
        return {**{k: v for k, v in body.items() if k != "key"}, "labels": labels}

    def fit_cost(
        self, own: Declaration, body: Mapping[str, Any], output_weight: float
    ) -> dict[str, int]:
        """Return a cost with every stored name. An unknown name stays, for the agent to reject."""
        given, slot = (body.given, body.slot) if isinstance(body, Charge) else ({}, False)
        if isinstance(given, int):
            given = {own.main_metric(given, slot): given}
        cost = with_total(self.convert(own, given, self.costs), output_weight)
        # Without any metric in common, a call would be free.
        metrics = (*self.costs - self.slots, *self.weights)
        disjoint = not any(own.has(k) or k in own.weights or k in cost for k in metrics)
        fitted = {
            name: int(name == "requests" or name in self.slots or (disjoint and name not in TOKENS))
            for name in self.costs
        }
        optional = {*TOKENS, *self.ignored, *getattr(body, "estimated", ())}
        for name, n in cost.items():
            if name in fitted or not (name in optional or own.has(name)):
                fitted[name] = n
        return fitted

    def convert_usage(
        self,
        own: Declaration,
        used: Mapping[str, int],
        estimate: object,
        reserved: Collection[str | None],
    ) -> dict[str, int]:
        """Do `convert` for usage. The estimate supplies the omitted inputs of a weighted total."""
        given = estimate if isinstance(estimate, Mapping) else {}
        totals = (w for metric, w in own.weights.items() if metric in reserved)
        omitted = {name: given[name] for weights in totals for name in weights if name in given}
        return self.convert(own, {**omitted, **used}, reserved)

    def convert(
        self, own: Declaration, cost: Mapping[str, int], names: Collection[str | None]
    ) -> dict[str, int]:
        """Add those of `names` that follow from a cost by either definition's weights."""
        result = dict(cost)
        for metric, weights in own.weights.items():
            if metric in names and not own.has(metric) and weights.keys() & cost.keys():
                result.setdefault(metric, sum(w * cost.get(k, 0) for k, w in weights.items()))
        for metric, weights in {"tokens": dict.fromkeys(SPLIT_TOKENS, 1), **self.weights}.items():
            inputs = [(w, name) for name, w in weights.items() if w and name in names]
            only_total = metric in cost and not weights.keys() & cost.keys()
            if only_total and inputs and own.has(metric) and not any(map(own.has, weights)):
                weight, name = min(inputs)  # the split is unknown
                result[name] = -(-cost[metric] // weight)
        return result
