"""Independent decisions in batches."""

import pytest
from client_support import hourly, refusing_url, response

import leased


def check(budget, *args, **account):
    driven = type(budget).__name__ == "Driven"
    return leased.Check(budget._inner if driven else budget, *args, **account)


@pytest.mark.parametrize(("key", "requests"), [("a", 2), ("é" * 128, 3)], ids=["count", "size"])
def test_checks_are_decided_in_order(connect, proxy, name, key, requests):
    events = []
    client = connect(proxy.url, on_event=events.append)
    budget = client.budget(name, limits=hourly(requests=490), keyed=True)
    decisions = client.decide_many(check(budget, key=key) for _ in range(500))
    assert [d.code for d in decisions] == [None] * 490 + ["denied"] * 10
    assert [event.decision for event in events] == decisions
    assert client.decide_many([]) == []
    assert proxy.paths() == ["/v1/declare"] + ["/v1/batch"] * requests


def test_a_bad_check_affects_no_other(client, name):
    budget = client.budget(name, limits=hourly(requests=4), keyed=True)
    good, unknown = check(budget, key="a"), check(client.budget("none"))
    with pytest.raises(leased.Invalid, match=r"checks\[1\]\.cost"):
        client.decide_many([good, check(budget, -1)])
    malformed = check(budget, key="a", labels={"key": "a"})
    for bad, code in ((unknown, "unknown_budget"), (malformed, "invalid")):
        assert [d.code for d in client.decide_many([good, bad, good])] == [None, code, None]
    with pytest.raises(leased.UnknownBudget):
        client.decide_many([unknown])


def test_a_lost_response_keeps_earlier_decisions_and_is_not_repeated(connect, serve):
    server = serve(response(results=[{"allowed": True}] * 256), b"", response(400, code="invalid"))
    client = connect(server.url, fail_open=True)
    decisions = client.decide_many([check(client.budget("api"))] * 600)
    assert [d.code for d in decisions] == [None] * 256 + ["unavailable"] * 344
    assert server.paths() == ["/v1/batch", "/v1/batch", "/v1/peek"]


def test_each_check_has_its_own_outage_policy(connect):
    with refusing_url() as url:
        client = connect(url)
        closed = check(client.budget("closed"))
        share = check(client.budget("share", rpm=2, degraded={"share": 2}))
        decisions = client.decide_many([closed, share, share])
        assert [d.code for d in decisions] == ["unavailable", None, "unavailable"]
        with pytest.raises(leased.Unavailable):
            client.decide_many([closed])
