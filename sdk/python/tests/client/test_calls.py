"""Decisions, declarations, slots and callbacks, against a real agent."""

import asyncio
import pickle
import re
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from decimal import Decimal
from fractions import Fraction

import pytest
from client_support import HOUR, assert_remaining, eventually, hourly, response

import leased
from leased import Limit


def test_decide_returns_a_denial_and_wait_raises_it(client, name):
    api = client.budget(name, limits=hourly(requests=3), keyed=True)
    d = api.decide(2, key="añn 😀")
    assert d and (d.budget, d.metric, d.limit, d.remaining) == (name, "requests", 3, 1)
    eventually(lambda: api.peek(key="añn 😀").allowed, True)
    assert api.wait(key="añn 😀").remaining == 0

    d = api.decide(key="añn 😀")
    assert not d and d.code == "denied" and 0 < d.retry_after <= HOUR
    assert set(d.headers) == {"RateLimit", "RateLimit-Policy", "Retry-After"}
    for timeout in (0, 0.001):
        with pytest.raises(leased.Denied) as denied:
            api.wait(key="añn 😀", timeout=timeout)
        assert pickle.loads(pickle.dumps(denied.value)).decision.remaining == 0
    assert api.decide(key="bob")

    api.reset(key="añn 😀")
    eventually(lambda: api.decide(key="añn 😀").allowed, True)


def test_errors_have_their_own_classes(client, name):
    with pytest.raises(leased.UnknownBudget):
        client.budget(name + "-missing", fail_open=True).decide()
    api = client.budget(name, limits=hourly(requests=3))
    assert api.decide(4).code == "too_large"
    with pytest.raises(leased.TooLarge):
        api.wait(4)
    with pytest.raises(leased.Invalid, match="reqests"):
        api.decide({"reqests": 1})
    with pytest.raises(leased.Blocked):
        client.budget(name + "-blocked", rpm=0).wait(timeout=0)


def test_inline_limits_labels_and_parents(client, name):
    login = client.budget(name, inline=Limit(amount=1, per=timedelta(hours=1)))
    assert login.decide(key="ann") and not login.decide(key="ann")
    assert_remaining(login, {"requests": 0}, key="ann")

    org = client.budget(name + "-org", limits=hourly(tokens=10), keyed="{org}")
    org.status(labels={"org": "acme"})
    team = client.budget(name, limits=hourly(requests=9), keyed="{org}/{team}", parent=org.name)
    assert team.decide({"tokens": 10}, labels={"org": "acme", "team": "a"})
    assert team.decide({"tokens": 1}, labels={"org": "acme", "team": "a"}).budget == org.name


def test_shorthands_declare_sliding_windows(client, name):
    llm = client.budget(name, rpm=600, burst=5, tpm=1e6, itpm=800, otpm=200, concurrency=2)
    got = {(x.metric, x.kind, x.limit) for x in llm.status().limits}
    assert got >= {
        ("requests", "sliding", 600),
        ("tokens", "sliding", 1_000_000),
        ("input_tokens", "sliding", 800),
        ("output_tokens", "sliding", 200),
        ("concurrency", "slots", 2),
    }
    with pytest.raises(leased.TooLarge):
        llm.reserve({"requests": 6}).acquire()


def test_a_limit_of_one_request_admits_it(client, name):
    assert client.budget(name, rpm=1, tpm=40_000).wait(100)
    assert client.budget(name + "-smooth", rpm=600, burst=2).wait()


def test_update_changes_one_period_and_keeps_usage(client, observer, name):
    api = client.budget(name, limits=[Limit("requests", 2, HOUR), Limit("requests", 9, 24 * HOUR)])
    assert api.decide(2) and not api.decide()
    api.update(limits=[Limit("requests", 3, per=timedelta(hours=1))])
    assert {x.per: x.limit for x in observer.budget(name).status().limits} == {3600: 3, 86400: 9}
    eventually(lambda: api.decide().allowed, True)
    assert not api.decide()


def test_a_start_applies_edits_and_keeps_updates(connect, agent, name):
    events = []

    def start(**amounts):
        return connect(agent.url, on_event=events.append).budget(name, limits=hourly(**amounts))

    def limits(budget):
        return {x.metric: x.limit for x in budget.status().limits}

    for amount in (5, 7, 5):
        assert limits(start(requests=amount)) == {"requests": amount}
    start(requests=5).update(limits=hourly(tokens=9))
    assert not events
    start(requests=5).update(limits=hourly(requests=6))
    assert limits(start(requests=5)) == {"requests": 6, "tokens": 9}
    assert limits(start(requests=8)) == {"requests": 8, "tokens": 9}
    assert [e.kind for e in events] == ["mismatch"] * 3


def test_slots_are_released_when_the_block_raises(client, name):
    jobs = client.budget(name, concurrency=2)
    with pytest.raises(KeyError), jobs.slot(2) as slot:
        slot.check()
        with pytest.raises(leased.Denied):
            jobs.slot(timeout=0).acquire()
        raise KeyError
    with pytest.raises(leased.SlotLost):
        slot.check()
    slot = jobs.slot(2, timeout=60).acquire()
    with pytest.raises(leased.Invalid):
        slot.acquire()
    slot.release()
    slot.release()
    assert jobs.wait(timeout=60)


def test_threads_wait_in_order_of_arrival(observer, name):
    jobs, order = observer.budget(name, concurrency=1), []

    def work(i):
        with jobs.slot():
            order.append(i)

    with ThreadPoolExecutor(4) as pool, jobs.slot():
        for i in range(4):
            pool.submit(work, i)
            eventually(lambda: jobs.status().waiting, i + 1)
    assert order == [0, 1, 2, 3]


@pytest.mark.parametrize("kind", ["concurrency", "slots"])
def test_both_names_of_a_concurrency_limit_hold_a_slot(observer, name, kind):
    jobs = observer.budget(name, limits=[Limit("jobs", 1, per=30, kind=kind)])
    with jobs.slot():
        assert not jobs.decide()


def test_threads_share_a_client(observer, name):
    api = observer.budget(name, limits=hourly(requests=200))
    with ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(lambda _: api.decide().allowed, range(300))) == 200


def test_event_loops_share_a_client_and_its_connection(proxy, name):
    class LoopWithoutReaders(asyncio.SelectorEventLoop):  # as on Windows
        def add_reader(self, *_):
            raise NotImplementedError

        add_writer = remove_reader = remove_writer = add_reader

    api = leased.AsyncClient(proxy.url, timeout=60).budget(name, limits=hourly(requests=9))
    loop = LoopWithoutReaders()
    assert loop.run_until_complete(api.decide())
    loop.close()
    assert asyncio.run(api.decide()) and asyncio.run(api.decide())
    assert len(proxy.connections) == 1


def test_callbacks_see_each_step_and_cannot_break_a_call(connect, agent, name, caplog):
    events = []

    def on_event(event):
        events.append(event)
        raise RuntimeError("a bug in the callback")

    llm = connect(agent.url, on_event=on_event).budget(name, limits=hourly(tokens=100), keyed=True)
    with llm.reserve(80, key="k") as r:
        r.settle(30)
    with llm.reserve(10, key="k", timeout=0) as r:
        r.cancel()
    llm.decide(80, key="k")
    kinds = [e.kind for e in events]
    assert kinds == ["wait", "allowed", "settled", "allowed", "cancelled", "denied"]
    assert (events[2].key, events[2].cost, events[2].used) == ("k", {"tokens": 80}, {"tokens": 30})
    assert events[1].waited > 0 and "a bug in the callback" in caplog.text


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda c: leased.Client("localhost:8080"), "endpoint: is 'localhost:8080', must be"),
        (lambda c: leased.Client("http://a:b"), "endpoint: is 'http://a:b'"),
        (lambda c: leased.Client("http://u:secret@a"), "endpoint: has credentials"),
        (lambda c: leased.Client("http://a/b\r\nc"), "endpoint: is"),
        (lambda c: leased.Client([]), "endpoints: is empty"),
        (lambda c: leased.Client(token="a\r\nb"), "token: must have only"),
        (lambda c: leased.Client(token_file="/no/such/file"), "token_file:"),
        (lambda c: leased.Client(timeout=None), "timeout: is None"),
        (lambda c: leased.Client(retries=-1), "retries: is -1"),
        (lambda c: leased.Client(on_event=asyncio.sleep), "on_event: is a coroutine"),
        (lambda c: Limit("tokens"), "amount: is None"),
        (lambda c: Limit(5, 60), "metric: is 5"),
        (lambda c: Limit("tokens", 1, per="1m"), "per: is '1m'"),
        (lambda c: c.budget("b", rpm=1.5), "rpm: is 1.5"),
        (lambda c: c.budget("b", tpm=1, burst=1), "burst: must be omitted"),
        (lambda c: c.budget("b", keyed=True), "keyed: must be omitted"),
        (lambda c: c.budget("b", rpm=1, inline=Limit(amount=1)), "inline: must be omitted"),
        (lambda c: c.budget("b", output_weight=float("nan")), "output_weight: is nan"),
        (lambda c: c.budget("b").update(rpm=1), "must be declared in code"),
        (lambda c: c.budget("b").decide(-1), "cost: is -1"),
        (lambda c: c.budget("b").decide("ann"), "cost: is 'ann'"),
        (lambda c: c.budget("b").decide({"tokens": True}), "cost['tokens']: is True"),
        (lambda c: c.budget("b").decide(key=7), "key: is 7"),
        (lambda c: c.budget("b").decide(labels={"org": 7}), "labels: is"),
        (lambda c: c.budget("b").decide(labels="org"), "labels: is"),
        (lambda c: c.budget("b").wait(timeout=-1), "timeout: is -1"),
        (lambda c: c.budget("b").wait(timeout=float("nan")), "timeout: is nan"),
        (lambda c: c.budget("b").reserve(ttl=0), "ttl: is 0"),
        (lambda c: c.budget("b").reserve().settle(1), "is not acquired"),
        (lambda c: c.budget("b", itpm=1, otpm=1).reserve(5), "must name metrics"),
        (lambda c: c.budget("b", itpm=1, otpm=1).reserve({"tokens": 5}), "must name input_tokens"),
    ],
)
def test_bad_arguments_are_rejected_before_any_request(call, message, serve):
    server = serve(b"")
    with pytest.raises(leased.Invalid, match=re.escape(message)):
        call(leased.Client(server.url))
    assert not server.requests


@pytest.mark.parametrize("number", [float, Decimal, Fraction])
def test_fractions_round_up(serve, number):
    server = serve(response(id="local:a"))
    budget = leased.Client(server.url, timeout=60).budget("b")
    budget.reserve(number("2.1")).acquire().settle(number("0.1"))
    assert (server.requests[0][1]["cost"], server.requests[1][1]["used"]) == (3, 1)
    for bad in (number("-0.1"), float("nan"), float("inf"), Decimal("NaN"), True, "1"):
        with pytest.raises(leased.Invalid, match="cost: is"):
            budget.decide(bad)
