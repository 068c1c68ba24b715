"""Several limits in one decision."""

import pytest
from client_support import assert_remaining, hourly, response

import leased


def check(budget, *args, **kwargs):
    return leased.Check(getattr(budget, "_inner", budget), *args, **kwargs)


def test_all_checks_are_charged_or_none(client, name):
    wide = client.budget(f"{name}-wide", limits=hourly(requests=10))
    narrow = client.budget(f"{name}-narrow", limits=hourly(tokens=5), keyed=True)
    checks = [check(wide), check(narrow, 3, key="ann")]
    first, second = client.decide_all(checks), client.decide_all(checks)
    assert (first.allowed, first.budget, first.remaining) == (True, narrow.name, 2)
    assert (second.code, second.budget) == ("denied", narrow.name)
    assert [result.allowed for result in second.results] == [True, False]
    assert "Retry-After" in second.headers
    assert_remaining(wide, {"requests": 9})


def test_a_denial_of_one_check_holds_in_an_outage(connect, serve):
    results = [{"allowed": True}, {"allowed": False, "code": "blocked"}]
    server = serve(response(429, code="blocked", results=results), b"")
    client = connect(server.url, fail_open=True)
    a, b = client.budget("a"), client.budget("b")
    assert not client.decide_all([check(a), check(b)])
    assert client.decide_all([check(a), check(b)]).code == "blocked"
    assert client.decide_all([check(a)]).failed_open and not b.decide()


def test_an_agent_without_the_operation_is_reported(connect, serve):
    client = connect(serve(response(404, code="invalid")).url, fail_open=True)
    with pytest.raises(leased.Invalid, match="has no /v1/check-all: upgrade it"):
        client.decide_all([check(client.budget("b"))])


def test_invalid_checks():
    client = leased.Client()
    own, foreign = check(client.budget("b")), check(leased.Client().budget("b"))
    for checks, message in [
        ([], "has 0 elements"),
        ([own] * 17, "must have 1..16"),
        ([own, "b"], r"checks\[1\]: is 'b'"),
        ([foreign], "must be of this client"),
    ]:
        with pytest.raises(leased.Invalid, match=message):
            client.decide_all(checks)
