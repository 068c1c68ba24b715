"""The storage gives the results of the memory storage."""

import asyncio
import inspect
import random
import time

import limits
import pytest
from limits.storage import storage_from_string

import leased
import leased.limits_storage

STRATEGIES = limits.strategies.STRATEGIES
DAY = 86400


@pytest.fixture
def storages(url, unique):
    """A function that returns the memory storage and ours."""
    uris = "memory://", url.replace("http://", "leased://")
    return lambda prefix="": [
        storage_from_string(prefix + uri, name=unique, timeout=60) for uri in uris
    ]


@pytest.fixture
def wall_clock(monkeypatch):
    """Stops the wall clock at noon, so that no period of the weighted count ends by itself."""
    now = [20_000.5 * DAY]
    monkeypatch.setattr(time, "time", lambda: now[0])
    return now


async def result(value):
    return await value if inspect.isawaitable(value) else value


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("prefix", ["", "async+"])
def test_random_calls(prefix, strategy, storages, wall_clock):
    async def history(storage):
        limiter = (limits.aio if prefix else limits).strategies.STRATEGIES[strategy](storage)
        rng, item, seen = random.Random(prefix + strategy), limits.parse("6/day"), []
        for step in range(1, 31):
            key, cost = rng.choice("ab"), rng.choice([0, 1, 1, 2, 3, 4, 7])
            fits = await result(limiter.test(item, key, cost=cost))
            allowed = await result(limiter.hit(item, key, cost=cost))
            stats = await result(limiter.get_window_stats(item, key))
            seen.append((key, cost, fits, allowed, stats.remaining))
            if step % 8 == 0:
                await result(storage.reset() if step == 16 else limiter.clear(item, key))
        if hasattr(storage, "_counters"):
            await result(storage._counters.client.close())
        return seen

    want, got = (asyncio.run(history(storage)) for storage in storages(prefix))
    assert got == want


def test_a_fixed_window_starts_at_the_first_hit(storages):
    for storage in storages():
        limiter, item = STRATEGIES["fixed-window"](storage), limits.parse("1/day")
        assert limiter.get_window_stats(item).reset_time <= time.time()
        before = time.time()
        assert limiter.hit(item)
        assert before + DAY <= limiter.get_window_stats(item).reset_time < time.time() + DAY * 1.002


def test_the_previous_period_is_weighted(storages, wall_clock):
    for storage in storages():
        limiter, item = STRATEGIES["sliding-window-counter"](storage), limits.parse("10/day")
        assert limiter.hit(item, cost=10)
        wall_clock[0] += DAY
        storage.clear(item.key_for())  # empties the agent's sliding window, as a real day would
        assert limiter.get_window_stats(item).remaining == 5
        assert [limiter.hit(item, cost=n) for n in (6, 5, 1)] == [False, True, False]


def test_custom_keys(storages):
    for storage in storages():
        assert storage.get("visits") == 0
        assert [storage.incr("visits", DAY, n) for n in (1, 5)] == [1, 6]
        assert storage.get("visits") == 6
        assert [storage.acquire_entry("logins", 1, DAY) for _ in range(2)] == [True, False]
        storage.clear("visits")
        assert storage.get("visits") == 0
        assert storage.reset() == 1


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_fractional_costs_round_up(strategy, storages):
    limiter, item = STRATEGIES[strategy](storages()[1]), limits.parse("3/day")
    assert [limiter.hit(item, cost=n) for n in (1.5, 0.1, 0.1)] == [True, True, False]
    with pytest.raises(leased.Invalid, match="cost: is -1"):
        limiter.hit(item, cost=-1)
