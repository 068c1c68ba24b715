import asyncio
import inspect
import time

import limits
import pytest
from flask import Flask
from flask_limiter import Limiter
from flask_limiter.commands import cli
from limits.errors import ConfigurationError, StorageError
from limits.storage import storage_from_string

import leased
import leased.limits_storage
from leased.pytest_plugin import Agent

STRATEGIES = list(limits.strategies.STRATEGIES)


def storage_url(url):
    return url.replace("http://", "leased://")


async def result(value):
    return await value if inspect.isawaitable(value) else value


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("prefix", ["", "async+"])
def test_strategies(prefix, strategy, url, unique):
    storage = storage_from_string(prefix + storage_url(url), timeout=60)
    limiter = (limits.aio if prefix else limits).strategies.STRATEGIES[strategy](storage)
    item, key = limits.parse("3 per 2 hours"), unique + "/\n/9/1/second" * 40

    async def scenario():
        assert await result(storage.check())
        assert (await result(limiter.get_window_stats(item, key))).remaining == 3
        assert await result(limiter.hit(item, key, cost=2))
        stats = await result(limiter.get_window_stats(item, key))
        assert stats.remaining == 1
        assert 3600 < stats.reset_time - time.time() < 3 * 3600
        assert not await result(limiter.test(item, key, cost=2))
        assert await result(limiter.test(item, key))
        hits = [await result(limiter.hit(item, key, cost=n)) for n in (4, 2, 0, 1, 1)]
        fits = strategy != "fixed-window"  # which counts denied hits
        assert hits == [False, False, fits, fits, False]
        assert (await result(limiter.get_window_stats(item, key))).remaining == 0
        assert await result(limiter.hit(item, unique))
        await result(limiter.clear(item, key))
        deadline = time.monotonic() + 60  # the agent learns of a reset asynchronously
        while not await result(limiter.hit(item, key, cost=3)):
            assert time.monotonic() < deadline
        nothing = limits.parse("0/hour")
        assert not await result(limiter.hit(nothing, key))
        assert not await result(limiter.test(nothing, key))
        await result(storage._counters.client.close())

    asyncio.run(scenario())


def flask_client(uri, **options):
    app = Flask(__name__)
    limiter = Limiter(lambda: "ann", app=app, storage_uri=uri, headers_enabled=True, **options)
    app.get("/")(limiter.limit("2/hour")(lambda: "ok"))
    app.limiter = limiter
    return app.test_client()


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_flask_limiter(strategy, url, unique):
    first, second = (
        flask_client(storage_url(url), strategy=strategy, key_prefix=unique) for _ in range(2)
    )
    responses = [first.get("/"), second.get("/"), first.get("/")]
    assert [r.status_code for r in responses] == [200, 200, 429]
    assert [r.headers["X-RateLimit-Remaining"] for r in responses] == ["1", "0", "0"]
    assert 1800 < int(responses[2].headers["Retry-After"]) < 7200


@pytest.mark.parametrize(
    ("options", "storage_options", "want"),
    [
        ({}, {}, [500, 500, 500]),
        ({"swallow_errors": True}, {}, [200, 200, 200]),
        ({"in_memory_fallback_enabled": True}, {}, [200, 200, 429]),
        ({}, {"fail_open": True}, [200, 200, 200]),
    ],
)
def test_flask_limiter_in_an_outage(options, storage_options, want, dead_url):
    storage_options = {"retries": 0, **storage_options}
    client = flask_client(storage_url(dead_url), storage_options=storage_options, **options)
    assert [client.get("/").status_code for _ in want] == want


@pytest.mark.parametrize(
    "options", [{"swallow_errors": True}, {"in_memory_fallback_enabled": True}]
)
@pytest.mark.parametrize("error", [leased.Overloaded, leased.Unauthorized])
def test_overload_and_misconfiguration_are_denials(options, error, url, monkeypatch, caplog):
    async def fail(*_):
        raise error("the cause")

    monkeypatch.setattr("leased._transport.Transport.call", fail)
    client = flask_client(storage_url(url), storage_options={"fail_open": True}, **options)
    assert [client.get("/").status_code for _ in range(2)] == [429, 429]
    assert caplog.text.count("the cause") == 1


def test_a_denial_of_test_holds_in_an_outage(url, unique, monkeypatch):
    """With deduct_when, Flask-Limiter never calls `hit` for a key that is over its limit."""

    async def unavailable(*_):
        raise leased.Unavailable("the cluster is down")

    storage = storage_from_string(storage_url(url), fail_open=True, timeout=60)
    limiter, item = limits.strategies.MovingWindowRateLimiter(storage), limits.parse("1/day")
    assert limiter.hit(item, unique) and not limiter.test(item, unique)
    monkeypatch.setattr("leased._transport.Transport.call", unavailable)
    assert limiter.test(item, "other") and not limiter.test(item, unique)


def test_test_does_not_fail_open_while_an_agent_responds(url, monkeypatch):
    async def one_agent_hangs(*_):
        raise leased._errors.unavailable("unreachable", "timed out")

    storage = storage_from_string(storage_url(url), fail_open=True, timeout=60)
    monkeypatch.setattr("leased._transport.Transport.call", one_agent_hangs)
    with pytest.raises(leased.Unavailable):
        limits.strategies.MovingWindowRateLimiter(storage).test(limits.parse("1/day"), "ann")


@pytest.mark.parametrize(("keep_count", "suffix"), [(False, "/2/1/hour"), (True, "")])
def test_the_documented_budget_and_key_names(keep_count, suffix, url, unique):
    events = []
    options = {"name": unique, "keep_count": keep_count, "on_event": events.append, "timeout": 60}
    flask_client(storage_url(url), storage_options=options).get("/")
    assert events[0].decision.budget == f"{unique}/window-per-1h:inline"
    assert events[0].key == f"LIMITER/ann/<lambda>{suffix}"


def test_two_limits_of_one_period_count_separately(url, unique):
    storage = storage_from_string(storage_url(url), timeout=60)
    limiter = limits.strategies.MovingWindowRateLimiter(storage)
    items = limits.parse_many("3/day;4/day")
    assert [all(limiter.hit(x, unique) for x in items) for _ in range(4)] == [True] * 3 + [False]


@pytest.mark.parametrize(("keep_count", "want"), [(False, 5), (True, 2)])
def test_a_changed_amount(keep_count, want, url, unique):
    storage = storage_from_string(storage_url(url), keep_count=keep_count, timeout=60)
    limiter = limits.strategies.MovingWindowRateLimiter(storage)
    assert sum(limiter.hit(limits.parse("3/day"), unique) for _ in range(4)) == 3
    assert sum(limiter.hit(limits.parse("5/day"), unique) for _ in range(6)) == want


def test_amounts_do_not_count_as_different_limits():
    with Agent(None, "--max-inline-limits", "1") as agent:
        storage = storage_from_string(storage_url(agent.url), timeout=60)
        limiter = limits.strategies.MovingWindowRateLimiter(storage)
        for n in range(1, 4):
            hits = [limiter.hit(limits.parse(f"{n}/day"), f"customer-{n}") for _ in range(4)]
            assert hits.count(True) == n


def test_the_flask_command_describes_the_storage(url):
    runner = flask_client(storage_url(url)).application.test_cli_runner()
    assert "LeasedStorage" in runner.invoke(cli, ["config"]).output


def test_the_local_url_is_explicit(monkeypatch):
    monkeypatch.setattr(leased.Client, "local", dict)
    assert storage_from_string("leased+local://", timeout=1)._counters.client == {"timeout": 1}
    with pytest.raises(ConfigurationError):
        storage_from_string("leased+local://127.0.0.1:1")


def test_errors(dead_url):
    storage = storage_from_string(storage_url(dead_url), wrap_exceptions=True, retries=0)
    assert not storage.check()
    for strategy in limits.strategies.STRATEGIES.values():
        with pytest.raises(StorageError) as raised:
            strategy(storage).hit(limits.parse("1/hour"))
        assert isinstance(raised.value.storage_error, leased.Unavailable)
    with pytest.raises(StorageError):
        storage.reset()


def test_urls(url, dead_url, unique, monkeypatch):
    def hit(uri):
        limiter = limits.strategies.FixedWindowRateLimiter(storage_from_string(uri, name=unique))
        return limiter.hit(limits.parse("2/hour"))

    monkeypatch.setenv("LEASED_URL", url)
    assert hit("leased://")
    monkeypatch.setenv("LEASED_URL", dead_url)
    assert hit(f"{storage_url(dead_url)},{url.removeprefix('http://')}")
    assert not hit(storage_url(url) + "/")


@pytest.mark.parametrize(
    ("uri", "want"),
    [
        (
            "leased+https://:a%2Fb@h:1,i:2",
            {"token": "a/b", "endpoints": ["https://h:1", "https://i:2"]},
        ),
        ("leased://secret@h:1", {"token": "secret", "endpoints": ["http://h:1"]}),
        ("leased+unix:///run/a@b.sock", {"endpoints": ["unix:///run/a@b.sock"]}),
    ],
)
def test_url_becomes_client_options(uri, want, monkeypatch):
    monkeypatch.setattr(leased.limits_storage, "Client", dict)
    assert storage_from_string(uri)._counters.client == want


@pytest.mark.parametrize(
    ("uri", "options"),
    [
        ("leased://:secret@127.0.0.1:1?db=0", {}),
        ("leased://:secret@127.0.0.1:1/0", {}),
        ("leased://:secret@127.0.0.1:1", {"socket_timeout": 1}),
    ],
)
def test_settings_of_redis_are_errors(uri, options):
    with pytest.raises(ConfigurationError) as raised:
        storage_from_string(uri, **options)
    assert "secret" not in str(raised.value)
