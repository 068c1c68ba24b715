"""Overload, interruptions and outages, against fake agents. See docs/operations/outages.md."""

import asyncio
import contextlib
import errno
import itertools
import os
import pickle
import re
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from client_support import Proxy, cli, cluster_of, eventually, hourly, response, shut

import leased
from leased import Check, keys, wsgi
from leased._http import Endpoint
from leased._io import AsyncIO

OK, PROBED = response(), response(400, code="invalid")
NO_CLUSTER, OVERLOADED = response(503, code="unavailable"), response(503, code="overloaded")
BAD_GATEWAY = b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n"
OPEN, SHADOW = {"policy": "open"}, {"policy": "shadow"}


def share(amount, **fields):
    limit = {"metric": "requests", "amount": amount, "per_ms": 3_600_000, **fields}
    return {"policy": "share", "share": 1, "limits": [limit]}


def denied(retry_after_ms=3_600_000, **fields):
    return response(429, code="denied", metric="requests", retry_after_ms=retry_after_ms, **fields)


@pytest.fixture(autouse=True)
def _short_intervals(monkeypatch):
    monkeypatch.setattr("leased._waiter.RETRY_INTERVAL", 0.002)
    monkeypatch.setattr("leased._outage.PROBE_INTERVAL", 0)
    monkeypatch.setattr("leased._outage.PROBE_WAIT", 60)


def test_an_overloaded_agent_never_fails_open(connect, serve):
    server = serve(response(on_outage=OPEN), OVERLOADED)
    client = connect(server.url, fail_open=True)
    api = client.budget("b")
    assert api.decide()
    for call in (api.decide, api.wait, api.reserve().acquire, api.slot().acquire):
        with pytest.raises(leased.Overloaded) as raised:
            call()
        assert isinstance(raised.value, leased.Unavailable) and raised.value.code == "overloaded"
    server.responses = [OK]
    assert not api.decide().failed_open and "/v1/peek" not in server.paths()


@pytest.mark.parametrize(("status", "code"), [(403, "forbidden"), (503, "overloaded")])
def test_a_rejection_before_the_operation_is_no_outage(connect, serve, status, code):
    problem = response(status, code=code).replace(b'"allowed"', b'"ignored"')
    with pytest.raises(leased.LeasedError) as raised:
        connect(serve(problem).url, fail_open=True).budget("b").decide()
    assert raised.value.code == code


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_lack_of_descriptors_is_overload(connect, serve, monkeypatch, host):
    def fail(*_):
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    api = connect(serve(OK).url.replace("127.0.0.1", host), fail_open=True).budget("b")
    with monkeypatch.context() as patch, pytest.raises(leased.Overloaded):
        patch.setattr("leased._http.socket.socket", fail)
        api.decide()
    assert not api.decide().failed_open


def test_a_waiting_call_outlasts_a_lack_of_descriptors(connect, serve, monkeypatch):
    api = connect(serve(OK).url, fail_open=True, retries=0).budget("b")
    failures, real = [OSError(errno.EMFILE, "")] * 3, leased._http.Connection

    def connection(sock, io):
        if failures:
            sock.close()
            raise failures.pop()
        return real(sock, io)

    monkeypatch.setattr("leased._http.Connection", connection)
    assert not api.wait().failed_open and not failures


def test_a_declaration_that_times_out_in_an_election_ends_no_waiting_call(connect, serve):
    assert connect(serve(OVERLOADED, OK).url, retries=0).budget("b", rpm=1).wait()


def test_a_timeout_in_the_local_queue_is_overload(serve, monkeypatch):
    monkeypatch.setattr("leased._io.MAX_IN_FLIGHT", 0)
    api = leased.AsyncClient(serve(OK).url, fail_open=True, timeout=0.01).budget("b")
    with pytest.raises(leased.Overloaded):
        asyncio.run(api.decide())


def test_a_response_that_a_busy_loop_reads_late_counts(serve, monkeypatch):
    async def busy(_, sock, write, timeout):
        leased._io.is_ready(sock, write, 60)
        time.sleep(timeout)

    monkeypatch.setattr(AsyncIO, "ready", busy)
    api = leased.AsyncClient(serve(denied()).url, fail_open=True, timeout=0.01).budget("b")
    assert not asyncio.run(api.decide())


def test_a_timeout_while_other_calls_get_responses_is_overload(connect, serve):
    client = connect(serve(None).url, fail_open=True, timeout=0.01)
    client._transport.outage.responded(time.monotonic() + 3600)  # at any time during the call
    with pytest.raises(leased.Overloaded):
        client.budget("b").decide()
    assert client._transport.outage.error is None


def test_a_hung_agent_delays_only_the_first_call(connect, serve):
    server = serve(None)
    client = connect(server.url, timeout=0.01)
    assert client.budget("a", fail_open=True).decide().failed_open
    client._transport.timeout = 60  # so that the probe outlasts the test
    client._transport.outage._timed_out_at = float("inf")
    for name in "abc":
        assert client.budget(name, fail_open=True).decide().failed_open
        with pytest.raises(leased.Unavailable):
            client.budget(name).decide()
    eventually(lambda: sorted(server.paths()), ["/v1/check", "/v1/peek"])
    server.responses = [OK]
    server.connections[-1].sendall(PROBED)
    eventually(lambda: client.budget("a", fail_open=True).decide().failed_open, False)


def test_the_first_call_after_a_recovery_reaches_the_agent(connect, serve):
    server = serve(BAD_GATEWAY)
    api = connect(server.url, fail_open=True).budget("b")
    assert api.decide().failed_open and api.decide().failed_open
    server.responses = [PROBED, denied()]
    assert not api.decide()
    assert server.paths() == ["/v1/check", *["/v1/peek"] * 3, "/v1/check"]


def test_a_call_waits_for_a_slow_probe_unless_the_agent_hangs(connect, serve, monkeypatch):
    monkeypatch.setattr("leased._outage.PROBE_WAIT_AFTER_TIMEOUT", 0)
    client = connect(serve(PROBED, denied()).url, fail_open=True)
    outage = client._transport.outage
    outage.failed(client._transport._endpoints[0], 0, "hung", timed_out=True)
    outage._timed_out_at -= 3600  # the client has been idle since
    assert not client.budget("b").decide()


@pytest.mark.parametrize("fault", [BAD_GATEWAY, b""], ids=["down", "crash"])
def test_an_outage_needs_every_endpoint_to_fail(connect, serve, fault):
    good = serve(OK)
    api = connect([serve(fault).url, good.url], fail_open=True).budget("b")
    with pytest.raises(leased.Unavailable):
        api.decide()
    assert not api.decide().failed_open and good.paths() == ["/v1/peek", "/v1/check"]


@pytest.mark.parametrize("timeout", [0, 0.001])
def test_one_hung_agent_of_two_is_no_outage(connect, serve, timeout):
    client = connect([serve(None).url, serve(denied()).url], fail_open=True, timeout=0.01)
    outage = client._transport.outage
    outage._probe = lambda: outage.responded(time.monotonic(), probe=True)  # without that timeout
    with pytest.raises((leased.Unavailable, leased.Denied)):
        client.budget("b").wait(timeout=timeout)


def test_an_agent_without_its_cluster_is_asked_for_every_decision(connect, serve):
    server = serve(NO_CLUSTER, NO_CLUSTER, NO_CLUSTER, denied(), NO_CLUSTER)
    client = connect(server.url, fail_open=True)
    assert client.budget("a").decide().failed_open
    assert not client.budget("b").decide()
    assert client.budget("a").decide().failed_open
    assert server.paths() == ["/v1/check"] * 5  # the last has no retries


def test_a_declaration_that_needs_the_cluster_does_not_prevent_a_decision(connect, serve):
    server = serve(NO_CLUSTER, denied())
    api = connect(server.url, fail_open=True, retries=0).budget("b", rpm=1)
    assert not api.decide() and not api.decide()
    assert server.paths() == ["/v1/declare", "/v1/check", "/v1/check"]


@pytest.mark.parametrize("method", ["wait", "reserve", "slot"])
@pytest.mark.parametrize("stop", [NO_CLUSTER, b""], ids=["shutdown", "crash"])
def test_a_waiting_call_survives_a_restart(connect, serve, method, stop):
    server = serve(stop, *[BAD_GATEWAY] * 8, response(remaining=7))
    api = connect(server.url, fail_open=True, retries=0, outage_after=3600).budget("b")
    call = getattr(api, method)()
    decision = call if method == "wait" else call.acquire().decision
    assert (decision.remaining, decision.failed_open) == (7, False)
    assert "X-Leased-On-Outage: fail" in server.requests[0][2]


def test_the_attempts_of_a_wait_share_an_id(connect, serve):
    server = serve(NO_CLUSTER, OK)
    assert connect(server.url).budget("b").wait()
    first, second = (request[2] for request in server.requests)
    assert re.findall("X-Leased-Call: .+", first) == re.findall("X-Leased-Call: .+", second) != []
    assert ("X-Leased-Retry" in first, "X-Leased-Retry: true" in second) == (False, True)


def refuse_connections(monkeypatch, *attempts):
    """Refuse the connection attempts with the given numbers, which start at 1."""
    connect, count = Endpoint.connect, itertools.count(1)

    async def refusing(*args):
        if next(count) in attempts:
            raise ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused")
        return await connect(*args)

    monkeypatch.setattr(Endpoint, "connect", refusing)


def test_a_reservation_survives_a_restart_that_ends_before_its_probe(connect, serve, monkeypatch):
    server = serve(b"", PROBED, OK)
    refuse_connections(monkeypatch, 2, 3)
    assert connect(server.url).budget("b").reserve().acquire().decision
    assert server.paths() == ["/v1/reserve", "/v1/peek", "/v1/reserve"]
    assert server.requests[0][1]["id"] == server.requests[2][1]["id"]


def test_the_refused_connection_of_another_call_shows_a_restart(serve, monkeypatch):
    server = serve(None, PROBED, OK, b"", PROBED)
    refuse_connections(monkeypatch, 2)
    with leased.Client(server.url, timeout=60, retries=0) as client, ThreadPoolExecutor() as pool:
        api = client.budget("b")
        waiting = pool.submit(api.wait)
        eventually(server.paths, ["/v1/wait"])
        with pytest.raises(leased.Unavailable, match="refused"):
            api.decide()
        shut(server.connections[0])
        assert waiting.result()
        with pytest.raises(leased.Unavailable):  # the restart does not explain a later loss
            api.wait()


def test_a_waiting_call_survives_a_rolling_restart_behind_one_address(connect, serve):
    stopping = response(503, code="unavailable", subcode="shutting_down")
    api = connect(serve(*[stopping] * 6, OK).url, fail_open=True).budget("b")
    assert not api.wait().failed_open


def test_the_wait_before_a_crash_does_not_count_as_an_outage(connect, serve, monkeypatch):
    server = serve(b"", BAD_GATEWAY, BAD_GATEWAY, BAD_GATEWAY, OK)

    def clock():  # the first request waits for two minutes
        return time.monotonic() - (0 if server.requests else 120)

    monkeypatch.setattr("leased._transport.monotonic", clock)
    api = connect(server.url, fail_open=True, timeout=600, outage_after=100).budget("b")
    assert not api.reserve().acquire().decision.failed_open


@pytest.mark.parametrize("fault", [BAD_GATEWAY, b""], ids=["502", "closed"])
def test_a_repeatable_request_probes_before_it_reports_an_outage(connect, serve, fault):
    api = connect(serve(fault, PROBED, fault).url, retries=0).budget("b")
    for reason in ("lost", "unreachable"):
        with pytest.raises(leased.Unavailable) as raised:
            api.peek()
        assert raised.value.reason == reason


@pytest.mark.parametrize("fault", [BAD_GATEWAY, b""], ids=["502", "closed"])
def test_a_lost_response_of_a_live_agent_is_no_outage(connect, serve, fault):
    server = serve(fault, PROBED, fault, PROBED)
    api = connect(server.url, fail_open=True).budget("b")
    for call in (api.decide, api.wait):
        with pytest.raises(leased.Unavailable) as raised:
            call()
        assert raised.value.reason == "lost"
    assert server.paths() == ["/v1/check", "/v1/peek", "/v1/wait", "/v1/peek"]


@pytest.mark.parametrize("fault", [None, BAD_GATEWAY, NO_CLUSTER], ids=["hung", "down", "cluster"])
def test_a_waiting_call_fails_open_once_the_outage_is_established(connect, serve, fault):
    server = serve(OK, fault)
    api = connect(server.url, fail_open=True, outage_after=0.02).budget("b")
    assert not api.decide().failed_open
    assert api.wait().failed_open
    with api.reserve() as r:
        assert r.decision.failed_open


def test_a_waiting_call_that_fails_closed_outlasts_an_outage(connect, serve):
    server = serve(OK, BAD_GATEWAY)
    api = connect(server.url, outage_after=0.005).budget("b")
    assert api.decide()
    started = time.monotonic()
    with pytest.raises(leased.Unavailable):
        api.wait(timeout=0.05)
    assert time.monotonic() - started >= 0.05
    assert "X-Leased-On-Outage" not in server.requests[1][2]
    server.responses = [OK]
    assert api.wait()


def test_a_wrong_address_does_not_block_a_waiting_call(connect, serve):
    with pytest.raises(leased.Unavailable):
        connect(serve(BAD_GATEWAY).url, outage_after=0.01).budget("b").wait()


def test_a_timeout_during_a_restart_does_not_fail_open(connect, serve):
    server = serve(NO_CLUSTER, BAD_GATEWAY)
    api = connect(server.url, fail_open=True, outage_after=3600).budget("b")
    with pytest.raises(leased.Unavailable):
        api.wait(timeout=0.02)


def test_known_blocks_and_denials_hold(connect, serve, monkeypatch):
    blocked = response(429, code="blocked", metric="requests")
    server = serve(blocked, blocked, OK, denied(), denied(), BAD_GATEWAY)
    api = connect(server.url, fail_open=True).budget("b")
    for key, cost in [("eve", 1), ("pardoned", 1), ("pardoned", 1), ("ann", 1), ("bob", 5)]:
        api.decide(cost, key=key)
    codes = [api.decide(key=key).code for key in ("eve", "pardoned", "ann", "bob", "new")]
    assert codes == ["blocked", None, "denied", None, None]
    assert 3000 < int(api.decide(5, key="bob").headers["Retry-After"]) <= 3600
    with pytest.raises(leased.Blocked):
        api.wait(key="eve", timeout=0.001)
    with pytest.raises(leased.Denied):
        api.wait(key="ann", timeout=0.001)
    monkeypatch.setattr("leased._fallback.monotonic", lambda: time.monotonic() + 3600)
    assert api.decide(key="ann").failed_open and not api.decide(key="eve")


def test_only_the_block_of_a_key_holds_for_every_cost(connect, serve):
    whole = response(429, code="blocked", metric="gpu", key_blocked=True)
    one_limit = response(429, code="blocked", metric="gpu", key_blocked=False)
    server = serve(whole, one_limit, one_limit, OK, BAD_GATEWAY)
    api = connect(server.url, fail_open=True).budget("b")
    first = {"eve": {"gpu": 1}, "basic": {"gpu": 1}, "unlisted": {"gpu": 0}}
    assert not any(api.decide(cost, key=key) for key, cost in first.items())
    assert api.decide({"requests": 1}, key="basic")
    for cost in 0, {"requests": 1}:
        assert [api.decide(cost, key=key).code for key in first] == ["blocked", None, "blocked"]
    assert api.decide({"gpu": 1}, key="basic").code == "blocked"


@pytest.mark.parametrize("first", [{"gpu": 1}, 1])
@pytest.mark.parametrize("second", [{"tokens": 1}, 1])
def test_each_blocked_metric_is_remembered(connect, serve, first, second):
    blocks = [response(429, code="blocked", metric=m, key_blocked=False) for m in ("gpu", "tokens")]
    api = connect(serve(*blocks, OK, BAD_GATEWAY).url, fail_open=True).budget("b")
    assert not api.decide(first) and not api.decide(second) and api.decide({"jobs": 1})
    codes = [api.decide({m: 1}).code for m in ("gpu", "tokens", "jobs")]
    assert codes == ["blocked", "blocked", None]


def test_a_narrower_block_replaces_that_of_a_key(connect, serve):
    blocks = [response(429, code="blocked", metric="gpu", key_blocked=k) for k in (True, False)]
    api = connect(serve(*blocks, BAD_GATEWAY).url, fail_open=True).budget("b")
    assert not api.decide({"gpu": 1}) and not api.decide({"gpu": 1})
    assert [api.decide({m: 1}).code for m in ("gpu", "tokens")] == ["blocked", None]


@pytest.mark.parametrize("cost", [{"gpu": 1}, 1])
def test_a_grant_ends_the_block_of_its_metric(connect, serve, cost):
    block = response(429, code="blocked", metric="gpu", key_blocked=False)
    api = connect(serve(block, OK, BAD_GATEWAY).url, fail_open=True).budget("b")
    assert not api.decide({"gpu": 1}) and api.decide(cost)
    assert api.decide({"gpu": 1}).failed_open


def test_known_denials_keep_their_ratelimit_headers(connect, serve, monkeypatch):
    denial = {"allowed": False, "code": "denied", "retry_after_ms": 3_600_000}
    results = [
        {**denial, "budget": "a", "metric": "requests", "limit": 5, "remaining": 0},
        {**denial, "budget": "b", "metric": "tokens", "limit": 9, "remaining": 2},
    ]
    results[0]["violated-policies"] = ["a:requests/1h/window"]
    header = 'RateLimit-Policy: "a:requests/1h/window";q=5;w=3600\r\n'
    both = response(429, header, **results[0], results=results)
    client = connect(serve(both, BAD_GATEWAY).url)
    a, b = client.budget("a"), client.budget("b")
    monkeypatch.setattr("leased._fallback.monotonic", lambda: 0)
    assert not client.decide_all([Check(getattr(x, "_inner", x), cost=3) for x in (a, b)])
    monkeypatch.setattr("leased._fallback.monotonic", lambda: 600)
    assert a.decide(3).headers == {
        "RateLimit": '"a:requests/1h/window";r=0;t=3000',
        "RateLimit-Policy": '"a:requests/1h/window";q=5;w=3600',
        "Retry-After": "3000",
    }
    assert b.decide(3).headers == {
        "RateLimit": '"b:tokens";r=2;t=3000',
        "RateLimit-Policy": '"b:tokens";q=9;leased-metric="tokens"',
        "Retry-After": "3000",
    }


def test_blocks_and_denials_outlast_a_change_of_an_inline_amount(connect, serve):
    blocked = response(429, code="blocked", metric="requests")
    client = connect(serve(blocked, blocked, denied(), BAD_GATEWAY).url, fail_open=True)

    def decide(key, amount):
        return client.budget("b", inline=hourly(requests=amount)[0]).decide(key=key).code

    assert decide("eve", 5) and decide("zero", 0) and decide("ann", 5)
    got = [decide(key, amount) for key in ("eve", "zero", "ann") for amount in (4, 6)]
    assert got == ["blocked", "blocked", None, None, "denied", None]


def test_a_late_response_does_not_erase_a_block(serve):
    server = serve(None, response(429, code="blocked"), BAD_GATEWAY)
    api = leased.Client(server.url, fail_open=True, timeout=60).budget("b")
    earlier = threading.Thread(target=api.decide)
    earlier.start()
    eventually(lambda: len(server.responses), 2)
    assert api.decide().code == "blocked"
    server.connections[0].sendall(OK)
    earlier.join()
    assert api.decide().code == "blocked"


def test_a_cost_that_is_too_large_stays_denied(connect, serve):
    server = serve(response(429, code="too_large", metric="requests"), OK, BAD_GATEWAY)
    api = connect(server.url, fail_open=True, outage_after=0.001).budget("b")
    assert not api.decide(10) and api.decide(1)
    assert [api.decide(cost).code for cost in (9, 10, 11)] == [None, "too_large", "too_large"]
    with pytest.raises(leased.TooLarge):
        api.wait(10)


def test_a_waiting_call_outlasts_a_block_that_ends(connect, serve):
    server = serve(response(429, code="blocked", retry_after_ms=20), BAD_GATEWAY)
    api = connect(server.url, fail_open=True, outage_after=0.001).budget("b")
    assert not api.decide() and api.wait().failed_open


def test_denials_are_bounded_and_do_not_displace_blocks(connect, serve, monkeypatch):
    monkeypatch.setattr("leased._fallback.MAX_ENTRIES", 2)
    server = serve(response(429, code="blocked"), denied(), denied(), denied(), BAD_GATEWAY)
    api = connect(server.url, fail_open=True).budget("b")
    assert not any(api.decide(key=key) for key in "eabc")
    assert [api.decide(key=key).allowed for key in "eabc"] == [False, True, False, False]


def outcomes(api, n, **account):
    def outcome():
        try:
            d = api.decide(**account)
        except leased.Unavailable as error:
            return error.code
        return "shadowed" if d.shadowed else "failed open" if d.failed_open else d.code

    return [outcome() for _ in range(n)]


@pytest.mark.parametrize(
    ("policy", "declared", "want"),
    [
        (None, {}, ["unavailable"] * 3),
        (OPEN, {"degraded": "open"}, ["failed open"] * 3),
        (SHADOW, {"mode": "shadow"}, ["shadowed"] * 3),
        (share(2), {"degraded": {"share": 5}}, ["failed open", "failed open", "unavailable"]),
    ],
)
def test_the_policy_of_the_budget_applies(connect, serve, policy, declared, want):
    server = serve(response(on_outage=policy), BAD_GATEWAY)
    client = connect(server.url)
    assert client.budget("told").decide(key="other")
    for api in (client.budget("told"), client.budget("b", limits=hourly(requests=10), **declared)):
        assert outcomes(api, 3, key="ann") == outcomes(api, 3, key="bob") == want


def test_the_latest_policy_of_the_agent_replaces_the_declared_one(connect, serve):
    server = serve(OK, response(on_outage=OPEN), OK, BAD_GATEWAY)
    api = connect(server.url).budget("b", rpm=1, degraded="open")
    assert api.decide() and api.decide()
    assert outcomes(api, 1) == ["unavailable"]


def test_a_durable_reservation_does_not_erase_the_policy(connect, serve):
    api = connect(serve(response(on_outage=SHADOW), OK, BAD_GATEWAY).url).budget("b")
    assert api.decide() and api.reserve(durable=True).acquire()
    assert outcomes(api, 1) == ["shadowed"]


def test_a_durable_reservation_with_a_quota_replaces_the_policy(connect, serve):
    api = connect(serve(response(on_outage=SHADOW), response(limit=5), BAD_GATEWAY).url).budget("b")
    assert api.decide() and api.reserve(durable=True).acquire()
    assert outcomes(api, 1) == ["unavailable"]


def test_a_declared_block_holds_on_a_cold_start(connect, serve):
    api = connect(serve(BAD_GATEWAY).url, fail_open=True).budget("b", rpm=0)
    assert outcomes(api, 1) == ["blocked"]


def test_a_declared_block_applies_only_to_its_metric(connect, serve):
    api = connect(serve(BAD_GATEWAY).url, fail_open=True).budget("b", rpm=5, tpm=0)
    assert api.decide().failed_open and api.decide({"tokens": 1}).code == "blocked"


def test_a_share_follows_the_declared_weights(connect, serve):
    limits, weights = hourly(requests=100, cents=20), {"cents": {"images": 4}}
    client = connect(serve(BAD_GATEWAY).url)
    api = client.budget("b", limits=limits, weights=weights, degraded={"share": 2})
    assert outcomes(api, 3, cost={"images": 1}) == ["failed open"] * 2 + ["unavailable"]


def test_shadow_mode_keeps_a_known_block_but_no_denial(connect, serve):
    blocked = response(429, code="blocked", on_outage=SHADOW)
    api = connect(serve(denied(), blocked, BAD_GATEWAY).url).budget("b")
    assert not api.decide(key="busy") and not api.decide(key="bad")
    assert outcomes(api, 1, key="bad") + outcomes(api, 1, key="busy") == ["blocked", "shadowed"]


def test_shadow_mode_lifts_a_known_amount_of_zero(connect, serve):
    """It was remembered like the block of a key, which holds in every mode."""
    zero = response(429, code="blocked", key_blocked=True, zero_amount=True)
    api = connect(serve(zero, response(on_outage=SHADOW), BAD_GATEWAY).url).budget("b")
    assert not api.decide(key="basic") and api.decide(key="other")
    assert outcomes(api, 1, key="basic") == ["shadowed"]


@pytest.mark.parametrize("timeout", [0, 0.001])
def test_a_denied_reservation_that_is_still_charged_is_released(connect, serve, timeout):
    server = serve(denied(), response(429, code="denied", still_reserved=True), response())
    api = connect(server.url).budget("b")
    for _ in range(2):
        with pytest.raises(leased.Denied):
            api.reserve(5, durable=True, timeout=timeout).acquire()
    assert server.paths() == ["/v1/reserve", "/v1/reserve", "/v1/release"]
    assert server.requests[2][1] == {"id": server.requests[1][1]["id"]}


def test_requests_without_a_key_reuse_the_mode(serve, monkeypatch):
    server = serve(PROBED, response(shadowed=True))
    client = leased.Client(server.url, timeout=60)
    app = wsgi.RateLimitMiddleware(
        lambda _, start: start("200 OK", []) or [], client.budget("b"), key=keys.header("Api-Key")
    )
    statuses = []
    for now in (0, 1, 2, 10, 11):
        monkeypatch.setattr("leased._middleware.monotonic", lambda now=now: now)
        app({"REQUEST_METHOD": "GET"}, lambda status, *_: statuses.append(status[:3]))
    client.close()
    assert (statuses, len(server.requests)) == (["401"] * 3 + ["200"] * 2, 2)


def test_only_shadow_mode_admits_during_overload(connect, serve):
    api = connect(serve(response(on_outage=SHADOW), OVERLOADED).url).budget("b")
    assert api.decide() and api.decide().shadowed and api.wait().shadowed


def test_a_known_denial_holds_during_overload(connect, serve):
    api = connect(serve(denied(), OVERLOADED).url).budget("b")
    assert outcomes(api, 2) == ["denied", "denied"]


def test_shadow_mode_does_not_wait_for_a_restart(connect, serve):
    server = serve(response(on_outage=SHADOW), BAD_GATEWAY)
    api = connect(server.url, outage_after=3600).budget("b")
    assert api.decide() and api.wait().shadowed


def test_a_share_of_slots_is_released(connect, serve):
    api = connect(serve(response(on_outage=share(1, slots=True)), BAD_GATEWAY).url).budget("b")
    assert api.decide()
    for _ in range(2):
        with api.slot(timeout=0) as slot, pytest.raises(leased.Unavailable):
            assert slot.decision.failed_open
            api.slot(timeout=0).acquire()


def test_a_plain_call_needs_a_free_slot_of_a_share(connect, serve):
    api = connect(serve(BAD_GATEWAY).url).budget("b", rpm=9, concurrency=1, degraded={"share": 1})
    assert outcomes(api, 2) == ["failed open"] * 2
    with api.slot(timeout=0):
        assert outcomes(api, 1) == ["unavailable"]


def test_a_waiting_call_waits_for_its_share(connect, serve):
    server = serve(response(on_outage=share(1, per_ms=20)), BAD_GATEWAY)
    api = connect(server.url, outage_after=0.005).budget("b")
    assert api.decide()
    started = time.monotonic()
    assert all(api.wait().failed_open for _ in range(3))
    assert time.monotonic() - started >= 0.04


def test_a_full_table_of_shares_fails_closed(connect, serve, monkeypatch):
    monkeypatch.setattr("leased._fallback.MAX_SHARES", 1)
    api = connect(serve(response(on_outage=share(1)), BAD_GATEWAY).url).budget("b")
    assert api.decide()
    got = [outcomes(api, 1, key=key)[0] for key in "aba"]
    assert got == ["failed open", "unavailable", "unavailable"]


def test_threads_do_not_exceed_a_share(serve):
    api = leased.Client(serve(response(on_outage=share(20)), BAD_GATEWAY).url, timeout=60).budget(
        "b"
    )
    got = []
    assert api.decide()
    threads = [threading.Thread(target=lambda: got.extend(outcomes(api, 10))) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert (got.count("failed open"), got.count("unavailable")) == (20, 20)


def test_several_limits_take_their_shares_together(connect, serve):
    server = serve(response(on_outage=share(1)), response(on_outage=share(2)), BAD_GATEWAY)
    client = connect(server.url)
    one, two, closed = (client.budget(name) for name in ("one", "two", "closed"))
    assert one.decide() and two.decide()
    checks = [Check(getattr(b, "_inner", b)) for b in (one, two, closed)]
    with pytest.raises(leased.Unavailable):
        client.decide_all(checks)
    assert client.decide_all(checks[:2]).failed_open
    with pytest.raises(leased.Unavailable):
        client.decide_all(checks[:2])
    assert outcomes(two, 2) == ["failed open", "unavailable"]


@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # the test is about a fork with threads
def test_a_forked_child_inherits_neither_a_lock_nor_a_probe(serve):
    server = serve(BAD_GATEWAY, BAD_GATEWAY, None, OK)
    client = leased.Client(server.url, fail_open=True, timeout=60, outage_after=60)
    api, outage = client.budget("b"), client._transport.outage
    assert api.decide().failed_open
    outage._start_probe()
    eventually(lambda: len(server.requests), 3)
    holder = threading.Thread(target=outage._lock.held.acquire)
    holder.start()
    holder.join()
    parent, child = socket.socketpair()
    with parent, child:
        if (pid := os.fork()) == 0:
            try:
                child.send(b"open" if api.decide().failed_open else b"decided")
            finally:
                os._exit(0)
        os.waitpid(pid, 0)
        outage._lock.held = threading.RLock()
        assert parent.recv(16, socket.MSG_DONTWAIT) == b"decided"


def test_a_pickled_budget_has_no_lock_connection_or_outage(serve):
    server = serve(denied())
    api = leased.Client(server.url, fail_open=True, timeout=60).budget("b")
    copies = [pickle.dumps(api)]
    assert not api.decide(key="ann")
    copies.append(pickle.dumps(api))
    server.responses = [BAD_GATEWAY]
    assert outcomes(api, 2) == ["failed open"] * 2
    copies.append(pickle.dumps(api))
    for copy in map(pickle.loads, copies):
        server.responses = [OK, BAD_GATEWAY, BAD_GATEWAY, PROBED, OK]
        assert outcomes(copy, 3) == [None, "failed open", None]


@pytest.mark.parametrize(
    "options", [{"mode": "dry"}, {"degraded": "share"}, {"degraded": {"share": 0}}]
)
def test_invalid_policies(options):
    with pytest.raises(leased.Invalid, match=next(iter(options))):
        leased.Client().budget("b", rpm=1, **options)
    with pytest.raises(leased.Invalid, match="outage_after: is 0"):
        leased.Client(outage_after=0)


@pytest.fixture(scope="module")
def shares_agent(start_leased_agent):
    def limits(**amounts):
        return [
            {"metric": metric, "amount": n, "per": "1h", "kind": "sliding"}
            for metric, n in amounts.items()
        ]

    half = {"degraded": {"share": 2}}
    slots = {"metric": "concurrency", "amount": 1, "per": "30s", "kind": "slots"}
    metrics = [*limits(requests=6, tokens=1000, images=2), slots]
    weights = {"cents": {"pages": 5}}
    return start_leased_agent(
        [
            {"name": "metrics", "limits": metrics, "default_metric": "tokens", **half},
            {"name": "weights", "limits": limits(cents=40), "weights": weights, **half},
            {"name": "org", "limits": limits(requests=10), **half},
            {"name": "team", "parent": "org", "limits": limits(requests=6), **half},
            {"name": "trial", "limits": limits(requests=2), "mode": "shadow"},
            {"name": "child", "parent": "trial", "limits": limits(requests=6), **half},
            {"name": "dry", "parent": "org", "limits": limits(tokens=9), "mode": "shadow"},
            {"name": "plans", "keyed": True, "limits": limits(requests=4), **half},
        ]
    )


def admitted_in_outage(budget, **options):
    return outcomes(budget, 12, **options).count("failed open")


@pytest.mark.parametrize(
    ("name", "cost", "want"),
    [("metrics", 100, 3), ("metrics", 200, 2), ("weights", 2, 2), ("team", 1, 3), ("child", 1, 3)],
)
def test_a_number_draws_on_a_share_as_at_the_agent(connect, shares_agent, name, cost, want):
    with contextlib.closing(Proxy(shares_agent.url)) as proxy:
        budget = connect(proxy.url, retries=0).budget(name)
        budget.decide()
    assert admitted_in_outage(budget, cost=cost) == want


def test_a_cost_may_name_only_a_shadow_limit(connect, shares_agent):
    with contextlib.closing(Proxy(shares_agent.url)) as proxy:
        budget = connect(proxy.url, retries=0).budget("dry")
        assert budget.decide({"tokens": 100})
    assert admitted_in_outage(budget, cost={"tokens": 100}) == 12


def test_a_share_follows_the_last_known_amount_of_its_key(connect, shares_agent, name):
    def key(verb, suffix, *flags):
        cli("key", verb, "plans", name + suffix, *flags, "--endpoints", cluster_of(shares_agent))

    for suffix, amount in {"large": 20, "small": 2, "cleared": 20}.items():
        key("set", suffix, "--limit", f"requests={amount}")
    with contextlib.closing(Proxy(shares_agent.url)) as proxy:
        budget = connect(proxy.url, retries=0).budget("plans")
        assert budget.decide(key=name + "cleared").limit == 20
        key("clear", "cleared")
        eventually(lambda: budget.decide(0, key=name + "cleared").limit, 4)
        assert all(budget.decide(key=name + suffix) for suffix in ("plain", "small", "large"))
    want = {"large": 10, "small": 1, "cleared": 2, "plain": 2, "unseen": 2}
    assert {suffix: admitted_in_outage(budget, key=name + suffix) for suffix in want} == want


def test_a_response_that_may_not_know_the_plan_keeps_it(connect, serve):
    unknown = response(on_outage=share(1), failed_open=True), response(on_outage=share(1), id="x")
    server = serve(response(on_outage=share(1, key_amount=3)), *unknown, BAD_GATEWAY)
    api = connect(server.url).budget("b")
    assert api.decide() and api.decide() and api.reserve(durable=True).acquire()
    assert admitted_in_outage(api) == 3


@pytest.mark.parametrize(
    ("amount", "edited", "want"),
    [(59, {**share(1), "share": 20}, 2), (4, share(2**53 - 1, shadow=True), 12)],
)
def test_the_share_of_an_idle_key_follows_an_edit(connect, serve, amount, edited, want):
    before = {**share(10, key_amount=amount), "share": 2}
    server = serve(response(on_outage=before), response(on_outage=edited), BAD_GATEWAY)
    api = connect(server.url).budget("b")
    assert api.decide(key="idle") and api.decide(key="busy")
    assert admitted_in_outage(api, key="idle") == want


def test_limits_with_one_metric_and_period_count_a_call_once(connect, serve):
    policy = {"policy": "share", "limits": share(6)["limits"] + share(4)["limits"]}
    api = connect(serve(response(on_outage=policy), BAD_GATEWAY).url).budget("b")
    assert api.decide() and admitted_in_outage(api) == 4


def test_wrappers_take_the_slots_of_a_policy_from_another_call(serve):
    policy = share(1, metric="concurrency", slots=True)
    server = serve(response(on_outage=policy), BAD_GATEWAY)
    client = leased.Client(server.url, timeout=60, outage_after=0.005)
    api = client.budget("b")
    assert api.decide()
    assert api.limit(lambda: outcomes(api, 1))() == ["unavailable"]
    app = wsgi.RateLimitMiddleware(lambda _, start: start("200 OK", []) or outcomes(api, 1), api)
    body = app({"REQUEST_METHOD": "GET"}, lambda *_: None)
    assert list(body) == ["unavailable"]
    body.close()
    assert outcomes(api, 1) == ["failed open"]
    client.close()


def test_a_durable_reservation_holds_a_slot_of_a_share(connect, serve):
    api = connect(serve(BAD_GATEWAY).url).budget("b", rpm=9, concurrency=1, degraded={"share": 1})
    with api.reserve(durable=True):
        assert outcomes(api, 1) == ["unavailable"]
    assert outcomes(api, 1) == ["failed open"]
