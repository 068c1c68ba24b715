"""The three strategies of the package `limits`, as calls with a limit in the request."""

import math
import time
from collections import OrderedDict
from contextlib import suppress
from typing import Literal, NamedTuple, TypeVar

from ._budget import AsyncBudget
from ._check_all import check_all
from ._client import AsyncClient, Budget, Client, session_of
from ._errors import LeasedError, Overloaded, Unauthorized, Unavailable
from ._limits import Limit
from ._middleware import LOG_INTERVAL
from ._results import Decision
from ._session import log
from ._transport import Retry
from .keys import escape

Kind = Literal["window", "sliding"]
K = TypeVar("K")
T = TypeVar("T")

UNLIMITED = 2**51
"""The amount of a counter whose limit only the caller knows."""
MAX_PERIOD = 400 * 86400
MAX_REMEMBERED = 10_000
"""The keys in each table of a storage."""
MAX_RESET_CALLS = 2_000
"""Ends a reset of all keys that the traffic keeps ahead of."""


class Account(NamedTuple):
    """A key as the agent knows it, its amount, and its period in seconds."""

    key: str
    limit: int
    per: int


def remember(table: OrderedDict[K, T], key: K, value: T) -> None:
    """Store a value, and drop the oldest one if the table is full."""
    table[key] = value
    with suppress(KeyError):  # another thread may have removed it
        table.move_to_end(key)
        if len(table) > MAX_REMEMBERED:
            table.popitem(last=False)


class Strategies:
    """The operations of the blocking and the asyncio storage."""

    def __init__(self, client: Client | AsyncClient, name: str) -> None:
        self.client, self._name = client, name
        self._logged_at = -math.inf
        # When a full sliding window has room again. A peek tells only when it is empty.
        self._room_at: OrderedDict[Account, float] = OrderedDict()
        self._budgets: OrderedDict[tuple[int, int, Kind], AsyncBudget] = OrderedDict()

    async def incr(self, account: Account, cost: int) -> int:
        """Count a hit in a fixed window. `limits` takes a result above the limit as a denial."""
        key, limit, _ = account
        if limit == 0:
            return cost
        if cost == 0:
            return await self.count(account)
        charged = min(cost, limit + 1)
        try:
            decision = await self._budget(account, "window").decide(charged, key=key)
        except (Overloaded, Unauthorized) as error:
            decision = self._deny(error)
        if not decision.allowed:
            return max(limit + 1, limit - (decision.remaining or 0) + cost)
        if decision.remaining is None:
            return cost
        if limit == UNLIMITED:  # the caller decides from the count, so an estimate will not do
            return max(cost, (await self.usage(account, "window"))[0])
        return max(0, limit - decision.remaining)

    async def count(self, account: Account) -> int:
        """Return the count of a fixed window. Denied hits raise it to one above the limit."""
        count, _ = await self.usage(account, "window")
        if count == account.limit > 0:
            above = account._replace(limit=count + 1)
            with suppress(LeasedError):  # the key is at its limit in any case
                if not await self._budget(above, "window").peek(key=account.key):
                    return count + 1
        return count

    async def acquire(self, account: Account, cost: int, weighted: bool = False) -> bool:
        """Charge a sliding window. With `weighted`, the weighted count must have room too."""
        if cost == 0 or cost > account.limit:
            return cost == 0
        decide = self._decide_weighted if weighted else self._decide
        try:
            decision = await decide(account, cost)
        except (Overloaded, Unauthorized) as error:
            decision = self._deny(error)
        sliding = decision.results[0] if decision.results else decision
        if sliding:
            self._room_at.pop(account, None)
        elif sliding.code == "denied" and sliding.retry_after:
            remember(self._room_at, account, time.monotonic() + sliding.retry_after)
        return decision.allowed

    async def _decide(self, account: Account, cost: int) -> Decision:
        return await self._budget(account, "sliding").decide(cost, key=account.key)

    async def _decide_weighted(self, account: Account, cost: int) -> Decision:
        previous, current, left = _periods(account)
        count = await self._period_count(previous)
        if count is None:
            return await self._decide(account, cost)
        room = account.limit - math.floor(count * left / account.per)
        if cost > room:
            return Decision(False)
        if room == account.limit:  # let only the sliding window deny, which knows the retry time
            room += cost
        charges = []
        for part in (account, current._replace(limit=room)):
            session = session_of(self._budget(part, "sliding"))
            charges.append((session, session.charge(cost, part.key, None)))
        return await check_all(charges)

    async def _period_count(self, period: Account) -> int | None:
        """Return the count of one period, or None if the sliding window must decide alone."""
        try:
            d = await self._budget(period, "sliding").peek(key=period.key)
        except Overloaded:
            raise
        except Unavailable:
            return None
        return None if d.remaining is None else period.limit - d.remaining

    async def usage(self, account: Account, kind: Kind) -> tuple[int, float]:
        """Return the count, and the seconds until there are more credits."""
        key, limit, per = account
        if limit == 0:
            return 0, per
        session, sent_at = session_of(self._budget(account, kind)), time.monotonic()
        body = session.charge(None, key, None)
        try:
            d = await self._budget(account, kind).peek(key=key)
        except Unavailable as error:
            # `test` decides from the count, so the count follows the outage policy.
            await session.transport.outage.confirm(session.transport.io, error)
            decisions = session.fallback.decide([session.ask(body)], error, charge=False)
            if decisions is None:
                if isinstance(error, Overloaded):
                    return limit, 1.0
                raise
            return (0, 0.0) if decisions[0] else (limit, decisions[0].retry_after or 0.0)
        except Unauthorized as error:
            self._deny(error)
            return limit, 1.0
        session.fallback.record_outcome(body, d, sent_at)
        if d and d.remaining is None:  # the agent has failed open
            return 0, 0.0
        remaining, reset = min(limit, d.remaining or 0) if d else 0, d.retry_after or d.reset or 0.0
        room_in = self._room_at.get(account, -math.inf) - time.monotonic()
        if kind == "sliding" and d.code != "blocked" and room_in > 0:
            reset = min(reset, room_in)
        return limit - remaining, reset

    async def moving_window(self, account: Account) -> tuple[float, int]:
        """Return the start of the window, and its count."""
        count, reset = await self.usage(account, "sliding")
        return time.time() + (reset - account.per if count else 0), count

    async def weighted_window(self, account: Account) -> tuple[int, float, int, float]:
        """Return the count and the TTL of the previous and of the current period.

        If the sliding window has a higher count, that stands in for the current period.
        """
        count, reset = await self.usage(account, "sliding")
        previous, current, left = _periods(account)
        try:
            if count < account.limit and (before := await self._period_count(previous)):
                since = await self._period_count(current) or 0
                if before * left / account.per + since >= count:
                    return before, left, since, left + account.per
        except (Overloaded, Unauthorized):
            count, reset = account.limit, 1.0
        return 0, 0.0, count, min(reset, account.per - 0.001)  # `limits` takes it modulo the period

    async def clear(self, account: Account, *kinds: Kind) -> None:
        """Cancel the usage of a key."""
        for kind in kinds if account.limit else ():
            await self._budget(account, kind).reset(key=account.key)
        self._room_at.pop(account, None)

    async def clear_weighted(self, account: Account) -> None:
        """Cancel the usage of a key, and the counts of its periods."""
        for part in (account, *_periods(account)[:2]):
            await self.clear(part, "sliding")

    async def reset(self) -> int:
        """Cancel the usage of all keys, and return their number."""
        session, keys = session_of(self.client.budget(self._name)), 0
        for _ in range(MAX_RESET_CALLS):
            request = session.request("/v1/reset-all", {"budget": self._name}, Retry.ANYWHERE)
            _, response = await session.call(request)
            keys += int(response["keys"])
            if not response["more"]:
                session.fallback.forget_denials()
                return keys
        raise Overloaded(f"keys are still in use after {keys} were reset")

    async def check(self) -> bool:
        """Report whether the cluster responds."""
        account = Account("health", 1, 1)
        try:
            await self._budget(account, "window").peek(key=account.key)
        except LeasedError:
            return False
        return True

    def _budget(self, account: Account, kind: Kind) -> AsyncBudget:
        """Return the budget of a limit. It is cached, since creating one costs as much as a hit."""
        identity = account.limit, account.per, kind
        if budget := self._budgets.get(identity):
            return budget
        limit = Limit("requests", account.limit, account.per, kind)
        created = self.client.budget(self._name, inline=limit)
        budget = created._inner if isinstance(created, Budget) else created
        if kind == "window":
            session = session_of(budget)
            session.inline = {**(session.inline or {}), "first_hit": True, "count_denied": True}
        remember(self._budgets, identity, budget)
        return budget

    def _deny(self, error: LeasedError) -> Decision:
        """With swallow_errors or an in-memory fallback, an exception would admit the request."""
        if time.monotonic() - self._logged_at >= LOG_INTERVAL:
            self._logged_at = time.monotonic()
            log.error("denying requests because of overload or misconfiguration: %s", error)
        return Decision(False)


def _periods(account: Account) -> tuple[Account, Account, float]:
    """Return the accounts of the previous and the current period, and the seconds left in that.

    As in the memory storage, periods follow the wall clock. A count lasts for two periods, and six
    keys rotate, so that even leased credits have expired when a key is used again.
    """
    key, limit, per = account
    index, elapsed = divmod(time.time(), per)
    previous, current = (
        Account(escape(f"{key}#{i % 6:.0f}"), limit, min(2 * per, MAX_PERIOD))
        for i in (index - 1, index)
    )
    return previous, current, per - elapsed
