"""Measures the client through a local agent beside Redis. `make bench-python` runs it."""

import argparse
import asyncio
import contextlib
import os
import platform
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Iterator

import limits
import redis
import redis.asyncio

import leased
import leased.limits_storage
from leased.pytest_plugin import Agent

TARGET = 1.5
TASKS = 64
AMOUNT = 10**12  # never reached, so that every request is allowed
ESTIMATE, USED = 1000, 400

# Like a local reservation, these charge two limits atomically and are idempotent by id.
RESERVE = """
if redis.call('EXISTS', KEYS[3]) == 1 then return 1 end
local requests = tonumber(redis.call('GET', KEYS[1]) or 0)
local tokens = tonumber(redis.call('GET', KEYS[2]) or 0)
if requests + 1 > tonumber(ARGV[2]) or tokens + ARGV[1] > tonumber(ARGV[2]) then return 0 end
redis.call('INCR', KEYS[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
if requests == 0 then redis.call('EXPIRE', KEYS[1], 3600) redis.call('EXPIRE', KEYS[2], 3600) end
redis.call('SET', KEYS[3], ARGV[1], 'EX', 900)
return 1
"""
SETTLE = """
local reserved = redis.call('GET', KEYS[2])
if not reserved then return 0 end
redis.call('DEL', KEYS[2])
redis.call('DECRBY', KEYS[1], reserved - ARGV[1])
return 1
"""


@contextlib.contextmanager
def start_redis() -> Iterator[str]:
    """Run Redis without persistence, and yield its URL."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            if not any("Ready to accept connections" in line for line in process.stdout):
                raise RuntimeError("redis-server did not start")
            yield f"redis://127.0.0.1:{port}"
        finally:
            process.kill()


def seconds_per_call(call: Callable[[], object], duration: float) -> float:
    """Call from one thread."""
    started, n = time.perf_counter(), 0
    while (elapsed := time.perf_counter() - started) < duration:
        if not call():
            raise RuntimeError("a request was denied")
        n += 1
    return elapsed / n


async def pairs_per_second(pair: Callable[[], Awaitable[object]], duration: float) -> float:
    """Call from TASKS tasks."""

    async def work() -> int:
        n = 0
        while time.perf_counter() - started < duration:
            if not await pair():
                raise RuntimeError("a reservation failed")
            n += 1
        return n

    started = time.perf_counter()
    counts = await asyncio.gather(*(work() for _ in range(TASKS)))
    return sum(counts) / (time.perf_counter() - started)


def report(title: str, samples: dict[str, list[float]]) -> dict[str, float]:
    """Print the rounds after the first, which warms up, and return the ratios to the last row."""
    print(title)
    medians = {name: statistics.median(values[1:]) for name, values in samples.items()}
    *_, baseline = medians.values()
    ratios = {name: median / baseline for name, median in medians.items()}
    for name, (_, *values) in samples.items():
        spread = f"({min(values):,.1f} to {max(values):,.1f})"
        print(f"  {name:22}{medians[name]:10,.1f}  ratio {ratios[name]:.2f}  {spread}")
    return ratios


def compare_decisions(agent_url: str, redis_url: str, rounds: int, duration: float) -> float:
    """Decide on one key of a fixed window, which is the default strategy of `limits`."""
    limit = leased.Limit("requests", AMOUNT, per=3600)
    api = leased.Client(agent_url).budget("api", limits=[limit], keyed=True)
    on_leased, on_redis = (
        limits.strategies.FixedWindowRateLimiter(limits.storage.storage_from_string(url))
        for url in (agent_url.replace("http://", "leased://"), redis_url)
    )
    item = limits.RateLimitItemPerHour(AMOUNT)
    calls: dict[str, Callable[[], object]] = {
        "leased": lambda: api.decide(key="ann"),
        "limits on leased": lambda: on_leased.hit(item, "ann"),
        "limits on Redis": lambda: on_redis.hit(item, "ann"),
    }
    samples: dict[str, list[float]] = {name: [] for name in calls}
    for _ in range(rounds + 1):
        for name, call in calls.items():
            samples[name].append(1e6 * seconds_per_call(call, duration))
    return report("microseconds per decision, one thread", samples)["leased"]


async def compare_pairs(agent_url: str, redis_url: str, rounds: int, duration: float) -> None:
    """Reserve a request and tokens, and refund some of the tokens."""
    both = [leased.Limit(metric, AMOUNT, per=3600) for metric in ("requests", "tokens")]
    llm = leased.AsyncClient(agent_url).budget("llm", limits=both)
    store = redis.asyncio.Redis.from_url(redis_url)
    reserve, settle = store.register_script(RESERVE), store.register_script(SETTLE)

    async def with_leased() -> object:
        async with llm.reserve({"tokens": ESTIMATE}) as reservation:
            return await reservation.settle({"tokens": USED})

    async def with_redis() -> object:
        key = os.urandom(16).hex()
        reserved = await reserve(["requests", "tokens", key], [ESTIMATE, AMOUNT])
        return reserved and await settle(["tokens", key], [USED])

    pairs = {"leased": with_leased, "Redis script": with_redis}
    samples: dict[str, list[float]] = {name: [] for name in pairs}
    for _ in range(rounds + 1):
        for name, pair in pairs.items():
            samples[name].append(await pairs_per_second(pair, duration))
    await store.aclose()
    report(f"reserve-and-settle pairs per second, {TASKS} asyncio tasks", samples)


def main() -> int:
    """Run both comparisons over loopback TCP, in alternating rounds."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=1.0, help="duration of a round")
    args = parser.parse_args()
    with Agent() as agent, start_redis() as redis_url:
        print(
            f"Python {platform.python_version()}, limits {limits.__version__}, redis-py"
            f" {redis.__version__}, {os.cpu_count()} CPUs; medians of {args.rounds} rounds"
        )
        ratio = compare_decisions(agent.url, redis_url, args.rounds, args.seconds)
        asyncio.run(compare_pairs(agent.url, redis_url, args.rounds, args.seconds))
    if ratio > TARGET:
        print(f"a decision takes more than {TARGET} times as long as with limits", file=sys.stderr)
    return int(ratio > TARGET)


if __name__ == "__main__":
    sys.exit(main())
