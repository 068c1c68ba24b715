"""Calls that wait: their connections, their length, and their positions."""

import asyncio
import math
from concurrent.futures import ThreadPoolExecutor

import pytest
from client_support import HOUR, eventually, hourly, response

import leased
from leased._scheduler import Scheduler

DENIED = response(429, code="denied", retry_after_ms=1)
METHODS = ["wait", "reserve", "slot"]


def limit_connections(monkeypatch, n):
    monkeypatch.setattr("leased._scheduler.MAX_CONNECTIONS", n)


def advance_only_expired(scheduler, queue, now, advance=Scheduler.advance):
    """Give no turn to a waiting call, as if other calls had all connections and polls."""
    if scheduler.poll_only_until == math.inf:
        advance(scheduler, queue, now)


def is_idle(client):
    queue = client._transport.wait_queue
    return not (client._transport.io._queues or queue.schedulers or queue.expired)


def admit(budget, method, **options):
    result = getattr(budget, method)(**options)
    return result if method == "wait" else result.acquire().decision


@pytest.fixture(autouse=True)
def _short_pauses(monkeypatch):
    monkeypatch.setattr("leased._waiter.RETRY_INTERVAL", 0.001)
    monkeypatch.setattr("leased._scheduler.POLL_INTERVAL", 0.001)


@pytest.fixture
def no_reports(monkeypatch):
    """A report would take one of a fake agent's responses."""
    monkeypatch.setattr("leased._backlog.BacklogReporter.start", lambda _: None)


def test_many_tasks_share_few_connections(proxy, name, monkeypatch, no_reports):
    monkeypatch.setattr("leased._io.MAX_IN_FLIGHT", 4)
    limit_connections(monkeypatch, 4)
    client = leased.AsyncClient(proxy.url, timeout=60)
    llm = client.budget(name, limits=hourly(requests=100))

    async def call():
        async with llm.reserve():
            pass

    async def main():
        await asyncio.gather(*(call() for _ in range(50)), *(llm.decide() for _ in range(50)))
        return await llm.decide()

    assert not asyncio.run(main())
    assert len(proxy.connections) <= 8 and is_idle(client)


def test_tasks_behind_the_bound_are_counted_time_out_and_cancel(agent, name, monkeypatch):
    limit_connections(monkeypatch, 1)
    client = leased.AsyncClient(agent.url, timeout=60)
    jobs, order = client.budget(name, concurrency=1), []

    async def work(i):
        async with jobs.slot():
            order.append(i)

    async def main():
        async with jobs.slot():
            tasks = [asyncio.create_task(work(i)) for i in range(5)]
            while (await jobs.status()).waiting != 5:
                pass
            with pytest.raises(leased.Denied):
                await jobs.slot(timeout=0.001).acquire()
            tasks[0].cancel()  # its turn passes to a task that is cancelled at the same time
            tasks[1].cancel()
            tasks[3].cancel()
        await asyncio.wait(tasks)

    asyncio.run(asyncio.wait_for(main(), 60))
    assert order == [2, 4] and is_idle(client)


@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize("timeout", [None, math.inf, 10**9])
def test_a_long_wait_is_repeated_at_the_agent(connect, serve, method, timeout):
    server = serve(DENIED, DENIED, response())
    assert admit(connect(server.url).budget("api"), method, timeout=timeout)
    assert len(server.requests) == 3
    assert HOUR * 1000 < server.requests[-1][1]["timeout_ms"] <= 24 * HOUR * 1000


@pytest.mark.parametrize("connections", [0, 1])
def test_an_unlimited_wait_outlasts_a_block_but_not_too_large(
    connect, serve, monkeypatch, no_reports, connections
):
    limit_connections(monkeypatch, connections)
    server = serve(response(429, code="blocked"), response(429, code="too_large"))
    with pytest.raises(leased.TooLarge):
        connect(server.url).budget("api").wait(timeout=None)


def test_a_poll_outlasts_a_slow_cluster(connect, serve, monkeypatch, no_reports):
    limit_connections(monkeypatch, 0)
    server = serve(response(503, code="overloaded"), response())
    assert connect(server.url, retries=0).budget("api").wait()


@pytest.mark.parametrize("method", METHODS)
def test_a_wait_outlasts_a_slow_cluster(connect, serve, method):
    """The agent reports it at the end of a time slice, and while its queue is full."""
    server = serve(response(503, code="overloaded", subcode="cluster_slow"), response())
    assert admit(connect(server.url, retries=0).budget("api"), method)


@pytest.mark.parametrize("method", METHODS)
def test_a_call_polls_while_the_agents_queue_is_full(
    connect, serve, monkeypatch, no_reports, method
):
    monkeypatch.setattr("leased._wait_queue.POLL_ONLY_FOR", HOUR)
    full = response(503, code="overloaded", subcode="queue_full")
    server = serve(full, DENIED, response())
    decision = admit(connect(server.url, retries=0, fail_open=True).budget("api"), method)
    assert decision and not decision.failed_open
    assert ["timeout_ms" in body for _, body, _ in server.requests] == [True, False, False]
    assert len(server.connections) == 2  # the rejected request's connection was closed


@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize("outage", [response(failed_open=True), response(503, code="unavailable")])
def test_a_poll_fails_open_only_if_the_outage_lasts(
    connect, serve, monkeypatch, no_reports, method, outage
):
    limit_connections(monkeypatch, 0)
    monkeypatch.setattr("leased._waiter.POLL_OUTAGE_DELAY", 0.001)
    for server, lasts in (serve(outage, DENIED, outage, response()), False), (serve(outage), True):
        budget = connect(server.url, retries=0, fail_open=True).budget("api")
        assert admit(budget, method).failed_open == lasts


def test_a_polling_call_times_out_with_a_retry_time(client, name, monkeypatch):
    limit_connections(monkeypatch, 0)
    api = client.budget(name, limits=hourly(requests=1))
    assert api.wait().queue_position == 0
    with pytest.raises(leased.Denied) as raised:
        api.wait(timeout=0.01)
    assert raised.value.retry_after > HOUR / 2


@pytest.mark.parametrize("method", ["wait", "reserve"])
def test_a_call_that_times_out_in_the_client_gets_the_agents_decision(
    client, name, monkeypatch, method
):
    """It was denied although its key had credits, and a denial had no retry time."""
    monkeypatch.setattr("leased._scheduler.Scheduler.advance", advance_only_expired)
    api = client.budget(name, limits=hourly(requests=1))
    assert admit(api, method, timeout=0.001)
    with pytest.raises(leased.Denied) as raised:
        admit(api, method, timeout=0.001)
    assert raised.value.retry_after > HOUR / 2


def test_calls_that_time_out_together_share_a_denial(serve, monkeypatch, no_reports):
    monkeypatch.setattr("leased._scheduler.Scheduler.advance", advance_only_expired)
    server = serve(DENIED)
    client = leased.AsyncClient(server.url, timeout=60)

    async def main():
        calls = (client.budget("api").wait(timeout=1e-6) for _ in range(200))
        return await asyncio.gather(*calls, return_exceptions=True)

    assert {error.retry_after for error in asyncio.run(main())} == {0.001}
    assert len(server.requests) == 1 and is_idle(client)


def test_exhausted_keys_do_not_delay_another_key(proxy, observer, name, monkeypatch, no_reports):
    limit_connections(monkeypatch, 2)
    monkeypatch.setattr("leased._scheduler.MAX_POLLS", 2)
    keys = [str(i) for i in range(10)]
    with leased.Client(proxy.url, timeout=60) as client, ThreadPoolExecutor(len(keys)) as pool:
        hosts = client.budget(name, limits=hourly(requests=1), keyed=True)
        assert all(hosts.decide(key=key) for key in keys)
        calls = [pool.submit(hosts.wait, key=key, timeout=60) for key in keys]
        eventually(lambda: [hosts.status(key=key).waiting for key in keys], [1] * len(keys))
        assert hosts.wait(key="fresh", timeout=60)
        for key, call in reversed(list(zip(keys, calls, strict=True))):
            assert not call.done()
            observer.budget(name).reset(key=key)
            assert call.result()
    assert len(proxy.connections) <= 5


def test_a_release_ends_the_pause_of_a_polling_call(agent, name, monkeypatch):
    limit_connections(monkeypatch, 0)
    monkeypatch.setattr("leased._scheduler.POLL_INTERVAL", HOUR)
    jobs, order = leased.AsyncClient(agent.url, timeout=60).budget(name, concurrency=1), []

    async def work(i):
        async with jobs.slot(timeout=None):
            order.append(i)

    async def main():
        await asyncio.gather(*map(work, range(20)))

    asyncio.run(asyncio.wait_for(main(), 60))
    assert order == list(range(20))


def test_a_slot_waits_while_descriptors_are_short(connect, serve, monkeypatch):
    monkeypatch.setattr("leased._http.MANY_CONNECTIONS", 0)
    limits = iter([1] * 5 + [2**20])
    monkeypatch.setattr("resource.getrlimit", lambda _: (next(limits), 0))
    server = serve(response())
    assert not admit(connect(server.url, fail_open=True).budget("jobs"), "slot").failed_open
    assert len(server.requests) == 1 and not list(limits)


def test_admissions_do_not_outpace_settlements(serve, monkeypatch, no_reports):
    limit_connections(monkeypatch, 8)
    monkeypatch.setattr("leased._io.MAX_IN_FLIGHT", 1)
    llm = leased.AsyncClient(serve(response(id="r")).url, timeout=60).budget("llm")
    unsettled = set()

    async def work(i):
        async with llm.reserve():
            unsettled.add(i)
            assert len(unsettled) <= 20
        unsettled.remove(i)

    async def main():
        await asyncio.gather(*map(work, range(200)))

    asyncio.run(main())


def test_positions_and_depth_include_the_backlog(agent, observer, name, monkeypatch):
    limit_connections(monkeypatch, 2)
    monkeypatch.setattr("leased._backlog.REPORT_INTERVAL", 0.01)
    with leased.Client(agent.url, timeout=60) as client, ThreadPoolExecutor(4) as pool:
        api, calls = client.budget(name, limits=hourly(requests=1)), []
        api.wait()
        for tag in "abcd":
            calls.append(pool.submit(api.wait, tag=tag, timeout=60))
            eventually(lambda: observer.budget(name).status().fleet_waiting, len(calls))
        assert api.status().fleet_waiting == 4
        assert [api.queue_position(tag) for tag in "abcde"] == [1, 2, 3, 4, None]
        api.update(limits=hourly(requests=5))
        assert [call.result().queue_position for call in calls] == [1, 2, 3, 4]
    eventually(lambda: observer.budget(name).status().fleet_waiting, 0)
