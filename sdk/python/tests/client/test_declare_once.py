"""Concurrent callers share one declaration."""

import asyncio
import contextlib
import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from client_support import eventually, response

import leased


async def decide(client, name="b", n=1):
    return all(await asyncio.gather(*(client.budget(name, rpm=9999).decide() for _ in range(n))))


async def first_request(server):
    await asyncio.to_thread(eventually, lambda: len(server.responses), 1)


def test_threads(serve):
    server = serve(response())
    with leased.Client(server.url, timeout=60) as client, ThreadPoolExecutor(16) as pool:
        assert all(pool.map(lambda _: client.budget("b", rpm=1).decide(), range(32)))
    assert server.paths().count("/v1/declare") == 1


def test_event_loops_and_a_changed_definition(proxy, observer, name):
    client = leased.AsyncClient(proxy.url, timeout=60)
    for declarations in (1, 2):
        with ThreadPoolExecutor() as pool:
            assert all(pool.map(lambda _: asyncio.run(decide(client, name, 10)), range(3)))
        assert proxy.paths().count("/v1/declare") == declarations
        observer.budget(name, tpm=5, overwrite=True).status()


def test_a_follower_replaces_a_cancelled_leader(serve):
    server = serve(None, response())

    async def main():
        async with leased.AsyncClient(server.url, timeout=60) as client:
            leader, others = (asyncio.create_task(decide(client, n=n)) for n in (1, 9))
            await first_request(server)
            leader.cancel()
            assert await others

    asyncio.run(main())
    assert server.paths().count("/v1/declare") == 2


def test_a_failure_is_not_remembered(serve):
    client = leased.AsyncClient(serve(response(403, code="forbidden"), response()).url, timeout=60)
    with pytest.raises(leased.Unauthorized):
        asyncio.run(decide(client, n=9))
    assert asyncio.run(decide(client))


def test_a_stopped_loop_strands_no_other(serve):
    server = serve(None, response())
    client = leased.AsyncClient(server.url, timeout=3600)
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        leader = loop.create_task(decide(client))
        loop.run_until_complete(first_request(server))
        assert asyncio.run(asyncio.wait_for(decide(client), 60))
        leader.cancel()
        loop.run_until_complete(asyncio.wait([leader]))


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_child_does_not_wait_for_its_parent(serve):
    server = serve(None, response())
    budget = leased.Client(server.url, timeout=3600).budget("b", rpm=1)
    with ThreadPoolExecutor() as pool:
        pool.submit(budget.decide)
        eventually(lambda: len(server.responses), 1)
        if not (pid := os.fork()):
            try:
                os._exit(not budget.decide())
            finally:
                os._exit(2)
        _, status = os.waitpid(pid, 0)
        server.drop_connections()
    assert status == 0


def test_eviction_repeats_no_overwrite(serve, monkeypatch):
    monkeypatch.setattr("leased._declare.MAX_DECLARATIONS", 2)
    server = serve(response())
    with leased.Client(server.url, timeout=60) as client:
        for budget in [client.budget(name, rpm=1, overwrite=True) for name in "abcd"] * 2:
            budget.decide()
    assert server.paths().count("/v1/declare") == 4


def test_a_deleted_budget(serve):
    server = serve(response())
    client = leased.AsyncClient(server.url, timeout=60)
    assert asyncio.run(decide(client))
    server.requests.clear()

    def respond(sock):
        for _ in server._read_requests(sock):
            exists = "/v1/declare" in server.paths()
            sock.sendall(response() if exists else response(404, code="unknown_budget"))

    asyncio.run(client.close())
    server._serve = respond
    assert asyncio.run(decide(client, n=20))
    assert server.paths().count("/v1/declare") == 1
