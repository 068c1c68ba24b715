"""The translation of requests for a stored budget that another release has declared."""

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from ._limits import TOKENS, Charge, Declaration, with_total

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
        cost = self.convert(own, given, with_total(given, output_weight), self.costs, {})
        # Without any metric in common, a call would be free.
        metrics = (*self.costs, *self.weights)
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

    def convert(
        self,
        own: Declaration,
        cost: Mapping[str, int],
        with_tokens: Mapping[str, int],
        names: Collection[str | None],
        estimate: Mapping[str, int],
    ) -> dict[str, int]:
        """Add those of `names` that follow from a cost by either definition's weights.

        `with_tokens` is the cost with its total of input and output tokens. For usage, `estimate`
        supplies the omitted inputs of a weighted total.
        """
        totals, amounts = dict(with_tokens), {**estimate, **cost}
        for metric, weights in own.weights.items():
            if metric not in cost and not own.has(metric) and weights.keys() & cost.keys():
                totals[metric] = sum(w * amounts.get(k, 0) for k, w in weights.items())
        result = {k: n for k, n in totals.items() if k in cost or k in names}
        # A total may be too large for an output limit, which gets it only as a last resort.
        split = {"input_tokens": 1, "output_tokens": int("tokens" not in names)}
        for metric, weights in {"tokens": split, **self.weights}.items():
            inputs = [(w, name) for name, w in weights.items() if w and name in names]
            if metric in totals and inputs and not any(k in cost or own.has(k) for k in weights):
                weight, name = min(inputs)  # the split is unknown
                result[name] = -(-totals[metric] // weight)
        return result


def describe_mismatch(own: Declaration, stored: Schema | None) -> str:
    """Name the differences that a schema shows. It has neither amounts nor periods."""
    parts = []
    if stored and "parent" not in own.body:  # a schema includes the parents
        for what, theirs, ours in (
            ("metrics", sorted(stored.costs), sorted(own.cost_names)),
            ("key labels", sorted(stored.labels), sorted(own.labels)),
        ):
            if theirs != ours:
                parts.append(f"stored {what} are [{', '.join(theirs)}], not [{', '.join(ours)}]")
        parts = parts or ["an amount, period or option differs"]
    declared = f"declared {json.dumps(own.body['limits'])}"
    return "; ".join([*parts, declared, "status() shows the stored limits"])
