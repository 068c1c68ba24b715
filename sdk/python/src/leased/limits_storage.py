"""A storage for the `limits` package, which Flask-Limiter and SlowAPI use.

Importing this module registers the URL schemes `leased`, `leased+https` and `leased+unix`, and
the same with the prefix `async+`.
"""

import math
import re
import time
from typing import Any, Literal
from urllib.parse import unquote

from limits import storage
from limits.aio import storage as aio
from limits.errors import ConfigurationError
from limits.limits import TIME_TYPES

from ._budget import AsyncBudget
from ._client import AsyncClient, Budget, Client, session_of
from ._errors import Invalid, LeasedError, Overloaded, Unavailable
from ._io import run
from ._limits import Limit
from ._middleware import LOG_INTERVAL
from ._results import Decision
from ._session import log
from .keys import escape

_Kind = Literal["window", "sliding"]

_SCHEMES = ["leased", "leased+https", "leased+unix"]
_URL = re.compile(r"(?:async\+)?leased(?:\+(https|unix))?://(?:(?:[^:@/]*:)?([^@/]*)@)?([^?#]*)")
_LIMIT_IN_KEY = re.compile(rf".*/(\d+)/(\d+)/({'|'.join(TIME_TYPES)})", re.DOTALL)


class _Counters:
    """The operations of both storages. Each is a call with a limit in the request."""

    def __init__(
        self,
        client: type[Client | AsyncClient],
        uri: str,
        name: str = "limits",
        keep_count: bool = False,
        **options: Any,
    ) -> None:
        url = _URL.fullmatch(uri)
        if url is None:  # the message omits the URL, which may contain a token
            raise ConfigurationError("the URL must be leased://[:TOKEN@]HOST:PORT, without a query")
        scheme, token, location = url.groups()
        if token:
            options.setdefault("token", unquote(token))
        if scheme == "unix":
            options["endpoints"] = [f"unix://{location}"]
        elif re.search(r"/\d+$", location):
            raise ConfigurationError("the URL must not end with a Redis database number")
        elif scheme or location.strip("/"):
            options["endpoints"] = [f"{scheme or 'http'}://{host}" for host in location.split(",")]
        try:
            self.client = client(**options)
        except (Invalid, TypeError) as error:
            raise ConfigurationError(f"leased storage: {error}") from error
        self._name, self._keep_count = name, keep_count
        self._logged_at = -math.inf

    def _account(self, key: str) -> str:
        """Return the account of a key, which `limits` ends with the amount and the period.

        Only the amount tells two limits of one period on one route apart, so it stays by default.
        """
        return escape(key.rsplit("/", 3)[0] if self._keep_count else key)

    def _budget(self, limit: int, per: int, kind: _Kind) -> AsyncBudget:
        budget = self.client.budget(self._name, inline=Limit("requests", limit, per, kind))
        return budget._inner if isinstance(budget, Budget) else budget

    async def hit(self, key: str, kind: _Kind, amount: int) -> Decision:
        """Charge `amount` if it is within the key's limit."""
        limit, per = _limit_of(key)
        if amount == 0 or amount > limit:  # the API has no cost of 0 and no limit of 0
            return Decision(amount == 0)
        try:
            return await self._budget(limit, per, kind).decide(amount, key=self._account(key))
        except Overloaded as error:
            # With swallow_errors or an in-memory fallback, an exception would admit the request.
            if time.monotonic() - self._logged_at >= LOG_INTERVAL:
                self._logged_at = time.monotonic()
                log.error("denying requests because of overload: %s", error)
            return Decision(False)

    async def incr(self, key: str, amount: int) -> int:
        """Return the count after a hit. `limits` takes a count above the limit as a denial."""
        limit, decision = _limit_of(key)[0], await self.hit(key, "window", amount)
        if not decision:
            return limit + 1
        return amount if decision.remaining is None else max(0, limit - decision.remaining)

    async def usage(self, key: str, kind: _Kind) -> tuple[int, float]:
        """Return the count, and the seconds until there are more credits."""
        limit, per = _limit_of(key)
        if limit == 0:
            return 0, per
        budget = self._budget(limit, per, kind)
        session, sent_at = session_of(budget), time.monotonic()
        body = session.charge(None, self._account(key), None)
        try:
            d = await budget.peek(key=self._account(key))
        except Unavailable as error:
            # `test` decides from the count, so the count follows the outage policy.
            await session.transport.outage.confirm(session.transport.io, error)
            decisions = session.fallback.decide([session.ask(body)], error, charge=False)
            if decisions is None:
                if isinstance(error, Overloaded):
                    return limit, 1.0
                raise
            return (0, 0.0) if decisions[0] else (limit, decisions[0].retry_after or 0.0)
        session.fallback.record_outcome(body, d, sent_at)
        remaining = min(limit, d.remaining or 0) if d else 0
        return limit - remaining, d.retry_after or d.reset or 0.0

    async def moving_window(self, key: str, expiry: int) -> tuple[float, int]:
        """Return the start of the window, and its count."""
        count, reset = await self.usage(key, "sliding")
        return time.time() + reset - expiry, count

    async def sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        """Return the count as that of the current window, since it needs no weighting."""
        count, reset = await self.usage(key, "sliding")
        return 0, 0.0, count, min(reset, expiry - 0.001)  # `limits` takes it modulo expiry

    async def clear(self, key: str, *kinds: _Kind) -> None:
        """Cancel the usage of a key."""
        limit, per = _limit_of(key)
        for kind in kinds if limit else ():
            await self._budget(limit, per, kind).reset(key=self._account(key))

    async def check(self) -> bool:
        """Report whether the cluster responds."""
        try:
            await self._budget(1, 1, "window").peek(key="health")
        except LeasedError:
            return False
        return True


def _limit_of(key: str) -> tuple[int, int]:
    """Return the amount and the period, which `limits` passes to some methods only in the key."""
    match = _LIMIT_IN_KEY.fullmatch(key)
    if match is None:
        raise Invalid(f"key: is {key!r:.80}, must end with a limit, such as /10/1/minute")
    return int(match[1]), int(match[2]) * TIME_TYPES[match[3]].seconds


_NO_RESET = "leased cannot reset all keys at once: clear each key, or delete the budget"


class LeasedStorage(
    storage.Storage, storage.MovingWindowSupport, storage.SlidingWindowCounterSupport
):
    """The blocking storage. Its options are those of Client, and two more.

    `name` is the budgets' prefix. With `keep_count`, a key keeps its count when its amount changes.
    """

    STORAGE_SCHEME = _SCHEMES

    def __init__(self, uri: str, wrap_exceptions: bool = False, **options: Any) -> None:
        self._counters = _Counters(Client, uri, **options)
        super().__init__(uri, wrap_exceptions=wrap_exceptions)

    @property
    def base_exceptions(self) -> type[Exception]:
        return LeasedError

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return run(self._counters.incr(key, amount))

    def get(self, key: str) -> int:
        return run(self._counters.usage(key, "window"))[0]

    def get_expiry(self, key: str) -> float:
        return run(self._counters.usage(key, "window"))[1] + time.time()

    def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return run(self._counters.hit(key, "sliding", amount)).allowed

    def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return run(self._counters.moving_window(key, expiry))

    acquire_sliding_window_entry = acquire_entry

    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return run(self._counters.sliding_window(key, expiry))

    def clear(self, key: str) -> None:
        run(self._counters.clear(key, "window", "sliding"))

    def clear_sliding_window(self, key: str, expiry: int) -> None:
        run(self._counters.clear(key, "sliding"))

    def check(self) -> bool:
        return run(self._counters.check())

    def reset(self) -> None:
        raise NotImplementedError(_NO_RESET)


class AsyncLeasedStorage(aio.Storage, aio.MovingWindowSupport, aio.SlidingWindowCounterSupport):
    """The asyncio form of LeasedStorage."""

    STORAGE_SCHEME = [f"async+{scheme}" for scheme in _SCHEMES]  # noqa: RUF012

    def __init__(self, uri: str, wrap_exceptions: bool = False, **options: Any) -> None:
        self._counters = _Counters(AsyncClient, uri, **options)
        super().__init__(uri, wrap_exceptions=wrap_exceptions)

    @property
    def base_exceptions(self) -> type[Exception]:
        return LeasedError

    async def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return await self._counters.incr(key, amount)

    async def get(self, key: str) -> int:
        return (await self._counters.usage(key, "window"))[0]

    async def get_expiry(self, key: str) -> float:
        return (await self._counters.usage(key, "window"))[1] + time.time()

    async def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return (await self._counters.hit(key, "sliding", amount)).allowed

    async def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return await self._counters.moving_window(key, expiry)

    acquire_sliding_window_entry = acquire_entry

    async def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return await self._counters.sliding_window(key, expiry)

    async def clear(self, key: str) -> None:
        await self._counters.clear(key, "window", "sliding")

    async def clear_sliding_window(self, key: str, expiry: int) -> None:
        await self._counters.clear(key, "sliding")

    async def check(self) -> bool:
        return await self._counters.check()

    async def reset(self) -> None:
        raise NotImplementedError(_NO_RESET)
