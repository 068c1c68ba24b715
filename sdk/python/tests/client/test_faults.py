"""Lost responses, failover, deadlines and peers that are not an agent."""

import contextlib
import signal
import socket
import threading
import uuid

import pytest
from client_support import (
    CONTINUE,
    assert_remaining,
    chunk,
    eventually,
    hourly,
    refusing_url,
    response,
)

import leased
from leased._http import MAX_RESPONSE

OK = response()
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n"
HELD = CHUNKED + b"Content-Type: application/x-ndjson\r\n\r\n"
HELD += chunk(b'{"allowed":true,"id":"local:x"}\n')


@pytest.mark.parametrize(("method", "path"), [("decide", "/v1/check"), ("wait", "/v1/wait")])
def test_a_lost_decision_is_not_repeated(connect, proxy, agent, name, method, path):
    api = connect([proxy.url, agent.url]).budget(name, limits=hourly(requests=10))
    proxy.lose = [path]
    with pytest.raises(leased.Unavailable):
        getattr(api, method)()
    assert_remaining(api, {"requests": 9})


@pytest.mark.parametrize("durable", [False, True])
def test_lost_responses_of_a_reservation_charge_once(connect, proxy, name, durable):
    llm = connect(proxy.url).budget(name, limits=hourly(tokens=100))
    proxy.lose = ["/v1/declare", "/v1/reserve", "/v1/settle", "/v1/release"]
    with llm.reserve(40, durable=durable) as r:
        assert_remaining(llm, {"tokens": 60})
        assert r.settle(10)
    with llm.reserve(40, durable=durable) as r:
        assert r.cancel()
    assert_remaining(llm, {"tokens": 90})
    assert not proxy.lose


def test_a_reservation_that_gives_up_is_refunded(connect, proxy, name):
    llm = connect(proxy.url, retries=0).budget(name, limits=hourly(tokens=100))
    proxy.lose = ["/v1/reserve"]
    with pytest.raises(leased.Unavailable):
        llm.reserve(40).acquire()
    assert_remaining(llm, {"tokens": 100})


@pytest.mark.parametrize(("method", "path"), [("slot", "/v1/acquire"), ("reserve", "/v1/reserve")])
def test_a_lost_response_leaks_no_slot(connect, proxy, name, method, path):
    jobs = connect(proxy.url).budget(name, concurrency=1)
    proxy.lose = [path]
    # A reservation survives only if its retry reaches the agent before the disconnect does.
    with contextlib.suppress(leased.Unavailable), getattr(jobs, method)() as held:
        assert method == "reserve"
        held.check()
    assert not proxy.lose
    assert_remaining(jobs, {"concurrency": 1})


def test_only_a_durable_reservation_moves_to_another_agent(connect, serve):
    first, second = serve(b""), serve(response(id="x"))
    with pytest.raises(leased.Unavailable):
        connect([first.url, second.url]).budget("b").reserve(timeout=0).acquire()
    assert not second.requests
    assert len({body["id"].removeprefix("local:") for _, body, _ in first.requests}) == 1
    with connect([first.url, second.url]).budget("b").reserve(durable=True):
        assert second.requests[0][1]["id"] == first.requests[-1][1]["id"]


def test_settle_goes_to_the_agent_that_reserved(connect, serve):
    first = serve(response(id="local:x"), response(503, code="unavailable"), OK)
    second = serve(OK)
    budget = connect([first.url, second.url]).budget("b")
    with budget.reserve() as r:
        assert budget.decide()
        assert r.settle(1)
    assert (first.paths()[-1], second.paths()) == ("/v1/settle", ["/v1/check"])


def test_failover_skips_agents_that_surely_charged_nothing(connect, serve, monkeypatch):
    overloaded, good = serve(response(503, code="overloaded")), serve(OK)
    with refusing_url() as refusing:
        monkeypatch.setenv("LEASED_URL", f"{refusing}, {overloaded.url}, {good.url}/prefix/")
        monkeypatch.setenv("http_proxy", refusing)
        api = connect().budget("b")
        assert api.decide() and api.decide()
    assert (overloaded.paths(), good.paths()) == (["/v1/check"], ["/prefix/v1/check"] * 2)


def test_retries_are_bounded_and_failing_open_is_explicit(connect, serve, caplog):
    server, events = serve(response(503, code="unavailable")), []
    client = connect(server.url, on_event=events.append)
    with pytest.raises(leased.Unavailable):
        client.budget("b").decide()
    assert len(server.requests) == 3

    llm = client.budget("b", tpm=10, fail_open=True)
    assert llm.decide().failed_open and llm.wait().failed_open
    with llm.slot() as slot, llm.reserve(5) as r:
        slot.check()
        assert r.decision.failed_open and r.settle({"output_tokens": 1}) is False
    with pytest.raises(leased.Unavailable):
        llm.peek()
    assert caplog.text.count("failing open") == 1
    assert [e.kind for e in events[:3]] == ["unavailable", "unavailable", "allowed"]


@pytest.mark.parametrize("failure", [b"", response(404, code="unknown_id")])
def test_a_failed_settle_does_not_discard_the_work(connect, serve, failure):
    server = serve(response(id="local:x"), failure)
    with connect(server.url).budget("b").reserve() as r:
        assert r.settle(3) is False
    assert all(body["used"] == 3 for _, body, _ in server.requests[1:])


def test_a_denial_needs_no_release(connect, serve):
    server = serve(response(429, code="denied"))
    with pytest.raises(leased.Denied):
        connect(server.url).budget("b").reserve().acquire()
    assert server.paths() == ["/v1/reserve"]


def test_a_deleted_budget_is_declared_again(connect, serve):
    server = serve(response(matches=True), response(404, code="unknown_budget"), OK)
    assert connect(server.url).budget("b", rpm=1).decide()
    assert server.paths() == ["/v1/declare", "/v1/check"] * 2


def test_a_stale_connection_causes_no_failure(connect, proxy, name):
    api = connect(proxy.url, retries=0).budget(name, limits=hourly(requests=10))
    for left in (9, 8, 7):
        assert api.decide()
        assert_remaining(api, {"requests": left})
        proxy.drop_connections()
        eventually(lambda: proxy.connections[-1].fileno(), -1)


@pytest.mark.parametrize(
    ("interim", "final", "connections"), [(b"", OK, 2), (CONTINUE, OK, 1), (None, CONTINUE + OK, 1)]
)
def test_a_waiting_call_outlasts_the_closing_of_an_idle_connection(
    connect, serve, monkeypatch, interim, final, connections
):
    """The agent closed the connection while the request was on its way, and the call failed."""
    monkeypatch.setattr("leased._transport.SAFE_REUSE", 0)
    monkeypatch.setattr("leased._http.CONTINUE_TIMEOUT", 0 if interim is None else 60)
    server = serve(OK, final)
    server.interim = interim
    api = connect(server.url, retries=0).budget("b")
    assert api.decide() and api.wait()
    assert (server.paths(), len(server.connections)) == (["/v1/check", "/v1/wait"], connections)


def test_the_agent_asks_for_the_body_on_an_idle_connection(client, name, monkeypatch):
    monkeypatch.setattr("leased._transport.SAFE_REUSE", 0)
    monkeypatch.setattr("leased._http.CONTINUE_TIMEOUT", 60)
    api = client.budget(name, limits=hourly(requests=3))
    assert [api.wait().remaining for _ in range(3)] == [2, 1, 0]


@pytest.mark.parametrize(
    ("error", "repeated"),
    [
        ({"subcode": "queue_full", "detail": "reworded"}, True),
        ({"subcode": "cluster_slow", "detail": "reworded"}, True),
        ({"subcode": "other", "detail": "too many requests are waiting"}, False),
        ({"detail": "too many requests are waiting"}, False),
    ],
)
def test_the_subcode_of_an_error_overrides_its_text(connect, serve, error, repeated):
    server = serve(response(503, code="overloaded", **error), OK)
    with contextlib.nullcontext() if repeated else pytest.raises(leased.Overloaded):
        connect(server.url, retries=0).budget("b").wait()
    assert len([x for x in server.paths() if x != "/v1/backlog"]) == 1 + repeated


@pytest.mark.parametrize(
    ("second", "error", "requests"),
    [
        (response(429, code="denied"), None, 2),
        (response(503, code="unavailable"), None, 3),
        (response(400, code="invalid"), leased.Invalid, 2),
        (b"", leased.Unavailable, 2),
        (b"HTTP/1.1 502 X\r\nContent-Length: 0\r\n\r\n", leased.Unavailable, 2),
        (CHUNKED + b"\r\n" + chunk(b'{"allowed":true}') + chunk(b""), None, 2),
    ],
)
def test_the_fast_path_equals_the_general_path(connect, serve, second, error, requests):
    """Only the blocking client's second call, which finds an idle connection, takes it."""
    server, events, key = serve(OK, second, OK), [], 'a"\u00e9\n'
    api = connect(server.url, on_event=events.append).budget("b", inline=leased.Limit(amount=5))
    assert api.decide(2, key=key)
    with pytest.raises(error) if error else contextlib.nullcontext():
        assert api.decide(2, key=key).allowed is (b"denied" not in second)
    assert server.requests[0][1]["key"] == key
    assert [x[:2] for x in server.requests] == [server.requests[0][:2]] * requests
    assert len(events) == (1 if error is leased.Invalid else 2)


def test_the_fast_path_has_a_deadline(serve):
    server = serve(OK, None)
    with leased.Client(server.url, timeout=60) as client:
        assert client.budget("b").decide()
        client._transport.timeout = 0.01
        with pytest.raises(leased.Unavailable, match="timed out"):
            client.budget("b").decide()
    eventually(server.paths, ["/v1/check"] * 2)


def test_old_and_closing_connections_are_not_reused(connect, serve, monkeypatch):
    server = serve(response(headers="Connection: close\r\n"), OK + OK, OK)
    api = connect(server.url).budget("b")
    assert all(api.decide() for _ in range(4)) and len(server.connections) == 3
    monkeypatch.setattr("leased._http.IDLE_TIMEOUT", 0)
    assert api.decide() and len(server.connections) == 4


@pytest.mark.parametrize("partial", [None, OK[:10], OK[:-1], CHUNKED + b"\r\n5\r\n{"])
def test_every_call_has_a_deadline(connect, serve, partial):
    api = connect(serve(partial).url, timeout=0.01).budget("b")
    for call in (api.decide, api.status, api.reserve(timeout=0.001).acquire):
        with pytest.raises(leased.Unavailable, match="timed out"):
            call()


def test_name_resolution_and_tls_handshakes_have_a_deadline(connect, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        api = connect(f"https://127.0.0.1:{silent.getsockname()[1]}", timeout=0.01).budget("b")
        with pytest.raises(leased.Unavailable, match="timed out"):
            api.decide()

    # Background threads of other clients also resolve their hosts.
    finish, lookups, name = threading.Event(), [], f"{uuid.uuid4().hex}.invalid"

    def getaddrinfo(host, *_, flags, **__):
        if host == name and not flags:
            lookups.append(1)
            finish.wait()
        raise socket.gaierror("unknown")

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    api = connect(f"http://{name}", timeout=0.01).budget("b")
    for _ in range(2):
        with pytest.raises(leased.Unavailable, match="timed out"):
            api.decide()
    eventually(lambda: len(lookups), 1)
    finish.set()


@pytest.mark.parametrize(
    "data",
    [
        b"-ERR unknown command\r\n\r\n",
        b"HTTP/1.0 401 Unauthorized\r\n\r\n",
        b"HTTP/1.1 403 Forbidden\r\nContent-Length: 6\r\n\r\n<html>",
        b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n",
        b"HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n",
        b"HTTP/1.1 200 OK\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]",
        b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n\xff\xff",
        b"HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n" + b"[" * 99999,
        response(429, allowed=True),
        response(allowed="yes"),
    ],
    ids=lambda data: repr(data[:50]),
)
def test_a_foreign_refusal_does_not_fail_open(connect, serve, data):
    with pytest.raises(leased.Unauthorized):
        connect(serve(data).url, fail_open=True, retries=0).budget("b").decide()


@pytest.mark.parametrize(
    "data",
    [
        b"HTTP/1.1 503 Unavailable\r\nContent-Length: 6\r\n\r\n<html>",
        b"HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nX: " + b"x" * MAX_RESPONSE,
        b"HTTP/1.1 200 OK\r\nContent-Length: 999999999\r\n\r\n" + b"x" * MAX_RESPONSE,
        CHUNKED + b"\r\n" + chunk(b"x" * 1024) * 1024,
        CHUNKED + b"\r\n-1\r\n",
    ],
    ids=lambda data: repr(data[:50]),
)
def test_a_broken_response_is_unavailable_and_not_retried(connect, serve, data):
    server = serve(data)
    with pytest.raises(leased.Unavailable) as error:
        connect(server.url).budget("b").decide()
    assert len(server.requests) == 1 and "timed out" not in str(error.value)


def test_a_chunked_response_may_arrive_bytewise(connect, serve, monkeypatch):
    recv = socket.socket.recv
    monkeypatch.setattr(socket.socket, "recv", lambda sock, _: recv(sock, 1))
    server = serve(CHUNKED + b"\r\n" + chunk(b'{"allow') + chunk(b'ed":true}') + chunk(b""))
    api = connect(server.url).budget("b")
    assert api.decide() and api.decide() and len(server.connections) == 1


def is_lost(slot):
    try:
        slot.check()
    except leased.SlotLost:
        return True
    return False


@pytest.mark.parametrize("fault", ["ended", "closed", "silent"])
def test_check_reports_a_lost_slot(connect, serve, monkeypatch, fault):
    server, events = serve(HELD + chunk(b"\n"), response(410, code="expired")), []
    with connect(server.url, on_event=events.append).budget("b").slot() as slot:
        slot.check()
        if fault == "ended":
            server.connections[0].sendall(chunk(b'{"allowed":false,"code":"expired"}\n'))
        elif fault == "closed":
            server.drop_connections()
        else:
            monkeypatch.setattr("leased._holds.SILENCE_TIMEOUT", 0)
        eventually(lambda: is_lost(slot), True)
        assert is_lost(slot)
    assert [e.kind for e in events].count("slot_lost") == 1


def test_the_timeout_of_a_signal_handler_does_not_fail_open(serve, monkeypatch):
    def on_signal(*_):
        raise TimeoutError("the application's")

    monkeypatch.setattr("leased._io.is_ready", lambda *_: signal.raise_signal(signal.SIGUSR1))
    previous = signal.signal(signal.SIGUSR1, on_signal)
    try:
        with pytest.raises(TimeoutError, match="application"):
            leased.Client(serve(None).url, fail_open=True).budget("b").decide()
    finally:
        signal.signal(signal.SIGUSR1, previous)


def test_calls_work_after_select_poll_is_removed(client, name, monkeypatch):
    """eventlet.monkey_patch() removes it, possibly after this package was imported."""
    monkeypatch.delattr("select.poll")
    budget = client.budget(name, limits=hourly(requests=2))
    assert [budget.decide().allowed for _ in range(3)] == [True, True, False]
