"""Two releases of a program that declare one budget differently."""

import functools
import itertools
import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from client_support import assert_remaining, eventually, hourly, replace, response

import leased
from leased.wsgi import RateLimitMiddleware

RELEASES = json.loads((Path(__file__).parents[3] / "releases.json").read_text())
TRANSLATIONS = json.loads((Path(__file__).parents[3] / "translations.json").read_text())
PAIRS = list(itertools.permutations(RELEASES, 2))[:: 1 if os.getenv("LEASED_ALL_PAIRS") else 7]


def middleware_status(budget, cost, key=None, labels=None):
    statuses = []
    middleware = RateLimitMiddleware(
        lambda _, start_response: start_response("200 OK", []) or [],
        budget,
        cost=lambda _: cost,
        key=key and (lambda _: key),
        labels={name: lambda _, value=value: value for name, value in (labels or {}).items()},
    )
    body = middleware({"REQUEST_METHOD": "GET"}, lambda status, _: statuses.append(status))
    if hasattr(body, "close"):
        body.close()
    return statuses[0]


def exercise(client, budget, release):
    cost, account = release["cost"], release["account"]
    if "concurrency" in release["budget"]:
        with budget.slot(**account, timeout=20) as slot:
            slot.check()
    assert budget.wait(cost, **account, timeout=20)
    assert budget.decide(cost, **account)
    assert client.decide_all([leased.Check(budget, cost, **account)])
    assert all(client.decide_many([leased.Check(budget, cost, **account)] * 2))
    with budget.reserve(cost, **account, timeout=20, durable=True) as r:
        assert r.settle(cost)
    with budget.reserve(cost, **account, timeout=20) as r:
        assert r.settle(cost)
    request = {"model": "gpt-4o", "messages": [{"role": "user", "content": "hi"}], "max_tokens": 5}
    with budget.reserve(request=request, **account, timeout=20) as r:
        assert r.settle({"usage": {"input_tokens": 2, "output_tokens": 1}})
    assert middleware_status(budget, cost, **account) == "200 OK"
    assert budget.limit(len, cost=cost, **account, timeout=20)("a") == 1
    assert budget.peek(cost, **account).code in (None, "denied")  # leased slots count as used
    budget.status(**account)
    with pytest.raises(leased.Invalid, match="typo"):
        budget.reserve({"typo": 1}, **account).acquire()


@pytest.mark.parametrize(("first", "second"), PAIRS)
def test_both_releases_get_decisions(observer, name, first, second):
    observer.budget("releases", limits=hourly(cents=10**9)).status()
    a, b = RELEASES[first], RELEASES[second]
    old = observer.budget(name, **a["budget"])
    with old.reserve(a["cost"], **a["account"]) as open_reservation:
        exercise(observer, observer.budget(name, **b["budget"]), b)
        assert open_reservation.settle(a["cost"])
    exercise(observer, old, a)
    exercise(observer, observer.budget(name, **a["budget"], overwrite=True), a)
    exercise(observer, observer.budget(name, **b["budget"]), b)


@pytest.mark.parametrize("second", RELEASES)
def test_a_waiting_call_survives_an_overwrite(observer, name, second):
    observer.budget("releases", limits=hourly(cents=10**9)).status()
    old, new = observer.budget(name, limits=hourly(jobs=1)), RELEASES[second]
    assert old.decide(1)
    with ThreadPoolExecutor() as pool:
        calls = [
            pool.submit(old.wait, 1, timeout=20),
            pool.submit(lambda: old.reserve(1, timeout=20).acquire().settle(1)),
        ]
        eventually(lambda: old.status().waiting, 2)
        observer.budget(name, **new["budget"], overwrite=True).status(**new["account"])
        assert all(call.result() for call in calls)


@pytest.mark.parametrize("account", [{}, {"key": "ann"}])
def test_a_running_release_charges_an_added_limit(client, observer, name, account):
    old = client.budget(name, limits=hourly(tokens=99), keyed=bool(account))
    assert old.decide(1, **account)
    limits = hourly(tokens=99, requests=2)
    observer.budget(name, limits=limits, keyed=bool(account), overwrite=True).status(**account)
    assert [old.decide(1, **account).allowed for _ in range(3)] == [True, True, False]


def test_a_durable_reservation_charges_an_added_limit(client, observer, name):
    old = client.budget(name, limits=hourly(tokens=99))
    old.status()
    observer.budget(name, limits=hourly(tokens=99, requests=2), overwrite=True).status()
    with old.reserve(1, durable=True):
        assert_remaining(old, {"tokens": 98, "requests": 1})


def test_only_wrapped_functions_take_slots_without_a_declaration(client, observer, name):
    observer.budget(name, rpm=9, concurrency=1).status()
    plain, wrapped = client.budget(name), observer.budget(name).limit(timeout=0)
    assert wrapped(plain.decide)()
    with pytest.raises(leased.Denied):
        wrapped(wrapped(len))("")


def test_a_number_keeps_its_metric_when_others_add_tokens(client, observer, name):
    old = client.budget(name, limits=hourly(requests=99))
    assert old.decide(5)
    observer.budget(name, limits=hourly(requests=99, tokens=99), overwrite=True).status()
    assert old.decide(5)
    assert_remaining(old, {"requests": 89, "tokens": 99})


def test_plain_calls_need_a_free_slot_of_a_declared_concurrency_limit(client, name):
    budget = client.budget(name, rpm=9, concurrency=1)
    assert budget.decide() and budget.wait()
    with budget.slot():
        assert not budget.decide()


def test_an_undeclared_concurrency_limit_is_enforced(client, observer, name):
    new, old = observer.budget(name, concurrency=1), client.budget(name, rpm=9)
    observer.budget(name, rpm=9).status()
    replace(old, new)
    with new.slot():
        assert not old.decide()
    assert old.wait() and old.wait()
    assert not observer.budget(name, rpm=9).limit()(observer.budget(name, rpm=9).decide)()


@pytest.mark.parametrize(
    ("stored", "weights", "own", "left"),
    [
        ("input_tokens", None, "tpm", 60),
        ("tokens", None, "weights", 83),
        ("tokens", {"tokens": {"text": 2, "image": 5}}, "tpm", 60),
        ("calls", None, "rpm", 99),
    ],
)
def test_costs_are_converted(observer, name, stored, weights, own, left):
    budget = observer.budget(name, **RELEASES[own]["budget"])
    replace(budget, observer.budget(name, limits=hourly(**{stored: 100}), weights=weights))
    with budget.reserve() as r:
        r.settle(RELEASES[own]["cost"])
    assert_remaining(budget, {stored: left})


@pytest.mark.parametrize("case", TRANSLATIONS.values(), ids=list(TRANSLATIONS))
def test_translation(agent, observer, name, case):
    observer.budget("releases", limits=hourly(cents=10**9)).status()
    events = []
    with leased.Client(agent.url, timeout=60, on_event=events.append) as client:
        budget = client.budget(name, **case["own"])
        replace(budget, observer.budget(name, **case["stored"]))
        with budget.reserve(case.get("cost"), request=case.get("request"), timeout=20) as r:
            assert events[-1].cost == case["reserved"]
            assert r.settle(case.get("used"))
            assert events[-1].used == case.get("settled")


@pytest.mark.parametrize("stored", [True, "{org}"])
def test_a_forgotten_key_is_an_error(observer, name, stored):
    own = observer.budget(name, rpm=9, keyed=True)
    own.status(key="a")
    observer.budget(name, rpm=7, keyed=stored).update(rpm=8)
    with pytest.raises(leased.Invalid, match="key"):
        own.decide()


@pytest.mark.parametrize("overwrite", [False, True])
def test_a_refused_edit_keeps_the_stored_budget(client, observer, name, caplog, overwrite):
    observer.budget(name, limits=hourly(requests=1)).status()
    new = client.budget(name, rpm=9, parent="missing", overwrite=overwrite)
    assert new.decide() and not new.decide()
    assert "refused" in caplog.text


def test_the_mismatch_warning_names_the_difference(observer, name, caplog):
    keyed = observer.budget(name, tpm=2, keyed=True)
    keyed.status(key="a")
    replace(observer.budget(name, rpm=100), observer.budget(name, rpm=2))
    assert "an amount" in caplog.text and '"amount": 100' in caplog.text
    assert "another version" in caplog.text
    keyed.status(key="a")
    assert "[requests], not [tokens]; stored key labels are [], not [key]" in caplog.text


def test_an_open_client_claims_and_renews_its_latest_declaration(connect, serve, monkeypatch):
    monkeypatch.setattr("leased._claims.CLAIM_INTERVAL", 0.01)
    server = serve(response(version="v", renew=["b"]))
    client = connect(server.url)

    def renews(amount):
        sent = [body["budget"] for _, body, head in server.requests if "Declare: renew" in head]
        return bool(sent) and sent[-1]["limits"][0]["amount"] == amount

    for amount in (1, 2, 1):
        budget = client.budget("b", rpm=amount)
        budget.decide()
        eventually(functools.partial(renews, amount), True)
    assert ("/v1/claim", {"versions": {"b": "v"}}) in [request[:2] for request in server.requests]
    threads = [t for t in threading.enumerate() if t.name == "leased-claims"]
    client.close()
    eventually(lambda: all(t.is_alive() for t in threads), False)
    server.requests.clear()
    budget.decide()
    eventually(functools.partial(renews, 1), True)
