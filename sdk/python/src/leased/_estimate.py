"""The cost of a reservation that the agent estimates from an LLM request."""

from collections.abc import Mapping
from time import monotonic
from typing import Any
from urllib.parse import urlencode

from ._declare import call_declared
from ._errors import Invalid
from ._limits import SPLIT_TOKENS, TOKENS, Charge, parse_cost, with_total
from ._llm_request import LLMRequest
from ._results import Cost
from ._session import Session
from ._transport import Request, Retry

MAX_PATH = 32 << 10
"""It fits any valid account. The HTTP server would reject far more in a way that looks like an
outage."""


class Estimate:
    """Asks the agent once, when the call has its first turn.

    So a call has its place in the queue from the start, the queue bounds the prompts in flight, and
    a failure is retried as one of the reservation itself. No agent receives the provisional cost.
    """

    __slots__ = ("_given", "_request", "_session", "tokens")

    def __init__(self, session: Session, arguments: Mapping[str, Any], cost: Cost | None) -> None:
        given = {} if cost is None else parse_cost("cost", cost)
        if not isinstance(given, Mapping):
            raise Invalid(f"cost: is {cost!r}, must be a dict by metric if request is given")
        if session.inline:
            raise Invalid("request: must be omitted with an inline limit, which counts no tokens")
        self._session, self._given, self._request = session, given, LLMRequest(arguments)
        self.tokens = {k: given.get(k, n) for k, n in self._request.rough_tokens().items()}
        """The input and output tokens. `apply` updates them in place."""

    def provisional_cost(self) -> Cost:
        """Return the cost until the agent has responded."""
        cost, session = {**self.tokens, **self._given}, self._session
        if session.declaration:
            return cost
        return {"requests": 1, **with_total(cost, session.output_weight)}

    async def apply(self, reservation: Request) -> None:
        """Replace the provisional cost of a request with the agent's estimate."""
        s, body = self._session, reservation.body
        account = s.account(body.get("key"), body.get("labels"))
        deadline = monotonic() + s.transport.timeout
        request = Request(self._path(account), self._request.body, Retry.ANYWHERE, deadline)
        # As a poll, it uses the turn of a waiting call and does not queue again.
        request.wait_until, request.polls = reservation.wait_until, True
        _, response = await call_declared([(s, account)], request, self._path)
        cost, estimated = response["cost"], tuple(response["cost"])
        for name, n in self._given.items():
            # The agent rejects a metric that neither the budget nor its declaration has.
            if name in cost or not (name in TOKENS or (s.declaration and s.declaration.has(name))):
                cost[name] = n
        self.tokens.update({name: response[name] for name in SPLIT_TOKENS})
        body["cost"], reservation.prepare = cost, None
        if isinstance(body, Charge):
            # The agent gives 0 to a metric that it cannot estimate. The schema may derive it.
            known = {name: n for name, n in cost.items() if n or name in TOKENS}
            body.given, body.estimated = {**self.tokens, **known, **self._given}, estimated

    def _path(self, account: Mapping[str, Any]) -> str:
        query = {
            "api": self._request.api,
            "output_weight": float(self._session.output_weight),
            **{name: value for name, value in account.items() if name != "labels"},
            **{f"label.{name}": value for name, value in account.get("labels", {}).items()},
            **{name: n for name, n in self._given.items() if name in SPLIT_TOKENS},
        }
        path = "/v1/estimate?" + urlencode(query, errors="replace")
        if len(path) > MAX_PATH:
            raise Invalid(f"key or labels: have {len(path)} bytes, must have at most 256 each")
        return path
