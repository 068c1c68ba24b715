"""A storage for the `limits` package, which Flask-Limiter and SlowAPI use.

Importing this module registers the URL schemes `leased`, `leased+https`, `leased+unix` and
`leased+local`, and the same with the prefix `async+`.
"""

import functools
import math
import re
import time
from collections import OrderedDict
from typing import Any
from urllib.parse import unquote

from limits import storage
from limits.aio import storage as aio
from limits.errors import ConfigurationError
from limits.limits import TIME_TYPES

from ._client import AsyncClient, Client
from ._errors import Invalid, LeasedError
from ._io import run
from ._strategies import MAX_REMEMBERED, UNLIMITED, Account, Strategies, remember
from .keys import escape

_SCHEMES = ["leased", "leased+https", "leased+unix", "leased+local"]
_URL = re.compile(
    r"(?:async\+)?leased(?:\+(https|unix|local))?://(?:(?:[^:@/]*:)?([^@/]*)@)?([^?#]*)"
)
_LIMIT_IN_KEY = re.compile(rf".*/(\d+)/(\d+)/({'|'.join(TIME_TYPES)})", re.DOTALL)
_MAX_CACHED_KEY = 256
"""Bounds the memory of the cache, since callers can choose parts of their keys."""


class _Counters(Strategies):
    """The strategies for a storage URL, and the accounts of the keys that `limits` builds."""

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
        if scheme == "local":
            if token or location.strip("/"):
                raise ConfigurationError("the URL must be leased+local://, without host or token")
        elif scheme == "unix":
            options["endpoints"] = [f"unix://{location}"]
        elif re.search(r"/\d+$", location):
            raise ConfigurationError("the URL must not end with a Redis database number")
        elif scheme or location.strip("/"):
            options["endpoints"] = [f"{scheme or 'http'}://{host}" for host in location.split(",")]
        try:
            super().__init__((client.local if scheme == "local" else client)(**options), name)
        except (Invalid, TypeError) as error:
            raise ConfigurationError(f"leased storage: {error}") from error
        self._keep_count = keep_count
        self._custom: OrderedDict[str, Account] = OrderedDict()

    def account(self, key: str, per: int | None = None, limit: int | None = None) -> Account:
        """Return the account of a key. Some methods of a storage get neither period nor limit.

        `limits` ends its keys with both. A custom key has those of this process's latest call, and
        before that a limit of 0, for which nothing is read.
        """
        parse = _parse_key_cached if len(key) <= _MAX_CACHED_KEY else _parse_key
        parsed = parse(key, self._keep_count)
        if limit is None and per == parsed.per and key not in self._custom:
            return parsed if parsed.limit <= UNLIMITED else parsed._replace(limit=UNLIMITED)
        known = self._custom.get(key, parsed)
        if limit is None:
            limit = known.limit if known.per or per is None else UNLIMITED
        account = Account(parsed.key, limit, known.per if per is None else per)
        if account != parsed or known != parsed:
            remember(self._custom, key, account)
        return account._replace(limit=min(int(limit), UNLIMITED))


def _parse_key(key: str, keep_count: bool) -> Account:
    """Return the account that a key describes. That of a custom key has no limit and no period."""
    if not (match := _LIMIT_IN_KEY.fullmatch(key)):
        return Account(escape(key), 0, 0)
    # Only the amount tells two limits of one period apart, so it stays by default.
    name = escape(key.rsplit("/", 3)[0] if keep_count else key)
    return Account(name, int(match[1]), int(match[2]) * TIME_TYPES[match[3]].seconds)


_parse_key_cached = functools.lru_cache(maxsize=MAX_REMEMBERED)(_parse_key)


def _cost(amount: float) -> int:
    """Round a cost up. A cost function may return a fraction, or a bool."""
    if not 0 <= amount < math.inf:
        raise Invalid(f"cost: is {amount!r:.40}, must be a finite number, at least 0")
    return math.ceil(amount)


class LeasedStorage(
    storage.Storage, storage.MovingWindowSupport, storage.SlidingWindowCounterSupport
):
    """The blocking storage. Its options are those of Client, and two more.

    `name` is the budgets' prefix. With `keep_count`, a key keeps its count when its amount changes.
    """

    STORAGE_SCHEME = _SCHEMES

    def __init__(self, uri: str, wrap_exceptions: bool = False, **options: Any) -> None:
        self._counters = _Counters(Client, uri, **options)
        self._account = self._counters.account
        self.storage = "leased agent"  # `flask limiter config` prints it
        super().__init__(uri, wrap_exceptions=wrap_exceptions)

    @property
    def base_exceptions(self) -> type[Exception]:
        return LeasedError

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return run(self._counters.incr(self._account(key, expiry), _cost(amount)))

    def get(self, key: str) -> int:
        return run(self._counters.count(self._account(key)))

    def get_expiry(self, key: str) -> float:
        return run(self._counters.usage(self._account(key), "window"))[1] + time.time()

    def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        account = self._account(key, expiry, limit)
        return run(self._counters.acquire(account, _cost(amount)))

    def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return run(self._counters.moving_window(self._account(key, expiry, limit)))

    def acquire_sliding_window_entry(
        self, key: str, limit: int, expiry: int, amount: int = 1
    ) -> bool:
        account = self._account(key, expiry, limit)
        return run(self._counters.acquire(account, _cost(amount), weighted=True))

    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return run(self._counters.weighted_window(self._account(key, expiry)))

    def clear(self, key: str) -> None:
        run(self._counters.clear(self._account(key), "window", "sliding"))

    def clear_sliding_window(self, key: str, expiry: int) -> None:
        run(self._counters.clear_weighted(self._account(key, expiry)))

    def check(self) -> bool:
        return run(self._counters.check())

    def reset(self) -> int:
        return run(self._counters.reset())


class AsyncLeasedStorage(aio.Storage, aio.MovingWindowSupport, aio.SlidingWindowCounterSupport):
    """The asyncio form of LeasedStorage."""

    STORAGE_SCHEME = [f"async+{scheme}" for scheme in _SCHEMES]  # noqa: RUF012

    def __init__(self, uri: str, wrap_exceptions: bool = False, **options: Any) -> None:
        self._counters = _Counters(AsyncClient, uri, **options)
        self._account = self._counters.account
        super().__init__(uri, wrap_exceptions=wrap_exceptions)

    @property
    def base_exceptions(self) -> type[Exception]:
        return LeasedError

    async def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return await self._counters.incr(self._account(key, expiry), _cost(amount))

    async def get(self, key: str) -> int:
        return await self._counters.count(self._account(key))

    async def get_expiry(self, key: str) -> float:
        return (await self._counters.usage(self._account(key), "window"))[1] + time.time()

    async def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        account = self._account(key, expiry, limit)
        return await self._counters.acquire(account, _cost(amount))

    async def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return await self._counters.moving_window(self._account(key, expiry, limit))

    async def acquire_sliding_window_entry(
        self, key: str, limit: int, expiry: int, amount: int = 1
    ) -> bool:
        account = self._account(key, expiry, limit)
        return await self._counters.acquire(account, _cost(amount), weighted=True)

    async def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return await self._counters.weighted_window(self._account(key, expiry))

    async def clear(self, key: str) -> None:
        await self._counters.clear(self._account(key), "window", "sliding")

    async def clear_sliding_window(self, key: str, expiry: int) -> None:
        await self._counters.clear_weighted(self._account(key, expiry))

    async def check(self) -> bool:
        return await self._counters.check()

    async def reset(self) -> int:
        return await self._counters.reset()
