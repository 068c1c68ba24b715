"""Copies of clients and budgets."""

import asyncio
import copy
import multiprocessing
import pickle
import ssl
from concurrent.futures import ProcessPoolExecutor
from operator import methodcaller

import pytest
from client_support import eventually, hourly, response

import leased


def clone(value):
    return pickle.loads(pickle.dumps(value))


@pytest.mark.parametrize("updates", [False, True])
def test_a_worker_repeats_no_overwrite(observer, name, updates):
    budget = observer.budget(name, limits=hourly(requests=5), overwrite=True)
    budget.status()
    if updates:
        budget.update(limits=hourly(requests=7))
    observer.budget(name, limits=hourly(requests=1), overwrite=True).status()
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        assert pool.submit(methodcaller("decide"), budget).result().limit == 1
        assert pool.submit(methodcaller("wait", timeout=0), budget).exception().decision.limit == 1


def test_copies_share_a_connection_and_a_declaration(serve, tmp_path):
    server, file = serve(response()), tmp_path / "token"
    file.write_text("secret")
    client = leased.Client(server.url, token_file=file, timeout=60)
    budget = client.budget("b", rpm=1, overwrite=True)
    copies = [clone(budget) for _ in range(50)]
    assert all(each.decide() for each in copies)
    assert clone(client).decide_all([leased.Check(copies[0])])
    assert (len(server.connections), server.paths().count("/v1/declare")) == (1, 1)
    assert "secret" in server.requests[-1][2] and b"secret" not in pickle.dumps(budget)


def test_with_a_call_in_flight(serve):
    server = serve(None, response())

    async def main():
        budget = leased.AsyncClient(server.url, timeout=60).budget("b", rpm=1)
        call = asyncio.create_task(budget.wait())
        await asyncio.to_thread(eventually, lambda: len(server.responses), 1)
        assert await clone(budget).decide()
        call.cancel()

    asyncio.run(main())


def test_tls(serve):
    url = serve().url.replace("http", "https")
    assert clone(leased.Client(url).budget("b")).name == "b"
    custom = leased.Client(url, ssl=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)).budget("b")
    assert copy.deepcopy(custom).name == "b"
    with pytest.raises(TypeError, match="create the client in the worker"):
        pickle.dumps(custom)


def test_an_open_slot_cannot_be_pickled(observer, name):
    with (
        observer.budget(name, concurrency=1).slot() as slot,
        pytest.raises(TypeError, match="open"),
    ):
        pickle.dumps(slot)


def double(n):
    return 2 * n


def test_a_limited_function(observer, name, monkeypatch):
    budget = observer.budget(name, limits=hourly(requests=3))
    limited = budget.limit(budget.limit(double, cost=2), timeout=0)
    assert clone(limited)(4) == 8
    with pytest.raises(leased.Denied):
        clone(limited)(4)
    monkeypatch.setitem(globals(), "double", limited)
    assert clone(limited) is limited
