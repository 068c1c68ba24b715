import asyncio
import json
import socket
from collections import namedtuple

import pytest

import leased
from leased import asgi, keys, wsgi

Response = namedtuple("Response", "status headers body")
API_KEY = keys.header("Api-Key")


class WSGI:
    """Calls the middleware as a server does. `handler` runs while the body is streamed."""

    client, middleware = leased.Client, wsgi.RateLimitMiddleware

    def __init__(self, url, name, budget=(), handler=lambda: None, **options):
        self.handler, self.connections = handler, self.client(url, retries=0, timeout=60)
        self.limited = self.middleware(
            self.app, self.connections.budget(name, **dict(budget)), **options
        )

    def app(self, environ, start_response):
        start_response("200 OK", [("X-App", "yes")])
        self.handler()
        yield b"ok"

    def get(self, path="/", method="GET", **headers):
        environ = {"REQUEST_METHOD": method, "PATH_INFO": path, "REMOTE_ADDR": "192.0.2.1"}
        environ |= {f"HTTP_{name.upper()}": value for name, value in headers.items()}
        started = []
        body = self.limited(environ, lambda *args: started.extend(args))
        try:
            data = b"".join(body)
        finally:
            getattr(body, "close", lambda: None)()
            self.connections.close()
        return Response(int(started[0][:3]), {k.lower(): v for k, v in started[1]}, data)


class ASGI(WSGI):
    client, middleware = leased.AsyncClient, asgi.RateLimitMiddleware

    async def app(self, scope, receive, send):
        if scope["type"] != "http":
            return await send({"type": f"{scope['type']}.accept"})
        await send({"type": "http.response.start", "status": 200, "headers": [(b"x-app", b"yes")]})
        await asyncio.to_thread(self.handler)
        await send({"type": "http.response.body", "body": b"ok"})

    def call(self, **scope):
        sent = []

        async def receive():
            return {"type": "websocket.connect"}

        async def send(message):
            sent.append(message)

        async def serve():
            async with self.connections:
                await self.limited(scope, receive, send)

        asyncio.run(serve())
        return sent

    def get(self, path="/", method="GET", **headers):
        fields = [(k.replace("_", "-").encode(), v.encode("latin-1")) for k, v in headers.items()]
        start, body = self.call(
            type="http", method=method, path=path, headers=fields, client=("192.0.2.1", 1)
        )
        fields = {k.decode(): v.decode() for k, v in start["headers"]}
        return Response(start["status"], fields, body["body"])


@pytest.fixture(params=[WSGI, ASGI])
def server(request):
    return request.param


def test_headers_and_denial(server, url, unique):
    s = server(url, "two", key=API_KEY)
    first, _, denied = (s.get(api_key=unique) for _ in range(3))
    assert (first.status, first.body, first.headers["x-app"]) == (200, b"ok", "yes")
    assert first.headers["ratelimit-policy"] == '"two";q=2;w=3600'
    assert first.headers["ratelimit"].startswith('"two";r=1;t=')
    assert "retry-after" not in first.headers
    assert denied.headers["ratelimit"].startswith('"two";r=0;t=')
    assert int(denied.headers["retry-after"]) > 0
    assert denied.headers["content-type"] == "application/problem+json"
    assert json.loads(denied.body) == {
        "type": "https://iana.org/assignments/http-problem-types#quota-exceeded",
        "title": "Quota exceeded",
        "status": 429,
        "code": "denied",
        "violated-policies": ["two"],
    }
    assert s.get(api_key=unique + "-other").status == 200


def test_a_request_without_a_valid_key(server, url):
    missing = server(url, "two", key=API_KEY).get()
    assert (missing.status, json.loads(missing.body)["code"]) == (401, "no_key")
    invalid = server(url, "two", key=keys.client_ip(1)).get(x_forwarded_for="<b>\xff")
    assert (invalid.status, json.loads(invalid.body)["code"]) == (400, "invalid")


def test_every_header_value_has_its_own_account(server, url, unique):
    limited = server(url, unique, {"rpm": 1, "keyed": True}, key=API_KEY)
    for value in ("caf\xe9", "caf\xe8", "a\x00", "\x7f", "x" * 5000, "x" * 5001):
        assert [limited.get(api_key=value).status for _ in range(2)] == [200, 429]


def test_shadow_mode_admits_a_request_without_a_key(server, url, unique):
    trial = {"rpm": 1, "keyed": True, "mode": "shadow"}
    limited = server(url, unique, trial, key=API_KEY)
    for headers in ({}, {"api_key": "ann"}, {"api_key": "ann"}, {}):
        response = limited.get(**headers)
        assert (response.status, response.headers.get("ratelimit")) == (200, None)


def test_a_utf8_header_is_the_same_key_as_in_the_client(server, url, unique):
    key = unique + "é"
    assert server(url, "two", key=API_KEY).get(api_key=key.encode().decode("latin-1")).status == 200
    with leased.Client(url) as client:
        assert client.budget("two").decide(key=key).remaining == 0


def test_labels_cost_and_exemption(server, url, unique):
    s = server(
        url,
        "teams",
        labels={"org": keys.constant(unique), "team": keys.header("Team")},
        cost=lambda request: len(request.path),
        exempt=lambda request: request.path == "/health",
    )
    assert [s.get(path, team="a").status for path in ("/x", "/", "/health")] == [200, 429, 200]
    too_large = s.get("/large", team="b")
    assert json.loads(too_large.body)["code"] == "too_large"
    assert "retry-after" not in too_large.headers


def hourly(s, name, amount, **options):
    limits = [leased.Limit("requests", amount, 3600, "sliding")]  # a fixed window may end
    return s.connections.budget(name, limits=limits, keyed=True, **options)


def test_several_limits_are_all_or_nothing(server, url, unique):
    s = server(url, "two")
    limits = [
        wsgi.Rule(hourly(s, f"{unique}-address", 3), key=keys.client_ip()),
        wsgi.Rule(hourly(s, f"{unique}-user", 1), key=keys.bearer(), optional=True),
    ]
    exempt = keys.Exempt(methods=["OPTIONS"], paths=["/health"])
    s.limited = s.middleware(s.app, limits=limits, exempt=exempt)
    first, *denied = (s.get(authorization=f"{b} t") for b in ("Bearer", "bearer", "BEARER"))
    assert first.headers["ratelimit"].startswith(f'"{unique}-user";r=0')
    assert [json.loads(r.body)["violated-policies"] for r in denied] == [[f"{unique}-user"]] * 2
    assert s.get(authorization="Bearer a b").status == 400
    assert [s.get().status for _ in range(3)] == [200, 200, 429]
    for exempted in (s.get(method="OPTIONS"), s.get("/health")):
        assert exempted.status == 200 and "ratelimit" not in exempted.headers
    assert s.get("/api/../health").status == 429


@pytest.mark.parametrize(("outer", "inner"), [(2, 100), (100, 2)])
def test_stacked_middleware_shows_the_tightest_limit(server, url, unique, outer, inner):
    s = server(url, "two")
    s.limited = s.app
    for amount in (inner, outer):
        s.limited = s.middleware(s.limited, hourly(s, f"{unique}-{amount}", amount), key=API_KEY)
    for status, left in ((200, 1), (200, 0), (429, 0)):
        response = s.get(api_key="ann")
        assert response.status == status
        assert response.headers["ratelimit"].startswith(f'"{unique}-2";r={left}')
        assert response.headers["ratelimit-policy"] == f'"{unique}-2";q=2;w=3600'


def test_a_waiting_request_is_rejected_during_an_outage(server, url, unique):
    s = server(url, "two", key=API_KEY, max_wait=600)
    assert s.get(api_key=unique).status == 200
    transport = s.connections._transport
    transport.outage.failed(transport._endpoints[0], 0, "down", timed_out=False)
    transport.outage.outage_after, transport.outage._next_probe = 1e-9, float("inf")
    assert s.get(api_key=unique).status == 503


@pytest.mark.parametrize("name", ["two", "slot"])
@pytest.mark.parametrize("variable", ["gunicorn.socket", "werkzeug.socket"])
def test_a_wsgi_request_stops_waiting_when_its_client_leaves(url, unique, name, variable):
    """It kept its thread and its place in the queue, and was charged when its turn came."""
    s, started = WSGI(url, name, key=API_KEY, max_wait=600), []
    ours, theirs = socket.socketpair()
    environ = {"REQUEST_METHOD": "POST", "HTTP_API_KEY": unique, variable: ours}
    with ours, theirs, s.connections as client:
        budget = client.budget(name)
        with budget.slot(key=unique) if name == "slot" else budget.reserve(2, key=unique):
            theirs.sendall(b"an unread body")
            theirs.shutdown(socket.SHUT_WR)
            s.limited(environ, lambda status, _: started.append(status[:3]))
    assert started == ["429"]


@pytest.mark.parametrize("leaves", [False, True])
def test_an_asgi_request_stops_waiting_when_its_client_leaves(url, unique, leaves):
    s, seen = ASGI(url, "two", key=keys.constant(unique), max_wait=600), []
    body = {"type": "http.request", "body": b"text"}
    messages = [body, {"type": "http.disconnect"}] if leaves else [body]

    async def app(scope, receive, send):
        seen.append(await receive())

    async def send(message):
        seen.append(message.get("status"))

    async def serve():
        async def receive():
            if messages:
                return messages.pop(0)
            await reservation.cancel()  # this admits the request, which has read ahead
            await asyncio.Future()

        async with s.connections as client:
            reservation = await client.budget("two").reserve(2, key=unique).acquire()
            await s.limited({"type": "http", "path": "/", "headers": []}, receive, send)

    s.limited.app = app
    asyncio.run(serve())
    assert seen == ([429, None] if leaves else [body])


def test_invalid_rules(server, dead_url):
    s = server(dead_url, "two")
    rule, slots = wsgi.Rule(hourly(s, "a", 1)), wsgi.Rule(hourly(s, "b", 1, concurrency=1))
    for options, message in [
        ({}, "budget: is None"),
        ({"limits": [rule], "key": API_KEY}, "must be in its rules"),
        ({"limits": [rule] * 17}, "at most 16"),
        ({"limits": [rule, rule], "max_wait": 1}, "neither wait nor hold slots"),
        ({"limits": [rule, slots]}, "neither wait nor hold slots"),
        ({"limits": [rule, wsgi.Rule(s.client().budget("c"))]}, "several clients"),
    ]:
        with pytest.raises(leased.Invalid, match=message):
            s.middleware(s.app, **options)


def test_an_outage_is_503_and_is_logged_once(server, dead_url, caplog):
    s = server(dead_url, "two")
    for response in (s.get(), s.get()):
        assert (response.status, response.headers["retry-after"]) == (503, "1")
        assert b"127.0.0.1" not in response.body
    assert caplog.text.count("cannot apply the rate limit") == 1
    assert server(dead_url, "two", {"fail_open": True}).get().status == 200


@pytest.mark.parametrize(("name", "code"), [("absent", "unknown_budget"), ("two", "invalid")])
def test_a_mistake_in_the_configuration_is_500(server, url, name, code, caplog):
    response = server(url, name).get()
    problem = json.loads(response.body)
    assert (response.status, problem["code"], problem.get("detail")) == (500, code, None)
    assert name in caplog.text


def test_a_request_holds_a_slot_until_its_response_ends(server, url, unique):
    other, during = server(url, "slot", key=API_KEY), []

    def handler():
        during.append(other.get(api_key=unique).status)
        raise RuntimeError("the handler failed")

    with pytest.raises(RuntimeError, match="the handler failed"):
        server(url, "slot", handler=handler, key=API_KEY).get(api_key=unique)
    assert during == [429]
    waiting = server(url, "slot", key=API_KEY, max_wait=60)
    for _ in range(2):
        response = waiting.get(api_key=unique)
        assert response.headers["ratelimit-policy"] == '"slot";q=1;qu="concurrent-requests"'
        assert response.status == 200


def test_a_declared_budget_with_a_rate_and_slots(server, url, unique):
    limits = {"concurrency": 1, "limits": [leased.Limit("requests", 2, 3600)]}
    s = server(url, unique, limits)
    assert [s.get().status for _ in range(3)] == [200, 200, 429]


def test_a_wsgi_application_that_raises_frees_its_slot(url, unique):
    s, kept = WSGI(url, "slot", key=API_KEY, max_wait=60), []
    s.limited.app = lambda *_: 1 / 0
    for _ in range(2):
        with pytest.raises(ZeroDivisionError) as raised:
            s.get(api_key=unique)
        kept.append(raised)  # the traceback keeps the slot from being collected


def test_websockets_and_lifespan(url, unique):
    s = ASGI(url, "two", key=keys.constant(unique), cost=lambda _: 2)
    assert s.call(type="lifespan") == [{"type": "lifespan.accept"}]
    scope = {"type": "websocket", "path": "/", "headers": []}
    assert b"ratelimit" in dict(s.call(**scope)[0]["headers"])
    assert s.call(**scope) == [{"type": "websocket.close"}]
    start, _ = s.call(**scope, extensions={"websocket.http.response": {}})
    assert (start["type"], start["status"]) == ("websocket.http.response.start", 429)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"key": "Api-Key"}, "key: is 'Api-Key', must be a function"),
        ({"labels": {"org": None}}, r"labels\['org'\]"),
        ({"key": API_KEY, "labels": {"org": API_KEY}}, "labels: must be omitted"),
        ({"max_wait": 601}, "max_wait: is 601"),
    ],
)
def test_invalid_options(server, dead_url, options, message):
    with pytest.raises(leased.Invalid, match=message):
        server(dead_url, "two", **options)


def test_a_blocking_budget_is_rejected_for_asgi(dead_url):
    with pytest.raises(leased.Invalid, match="AsyncClient"):
        asgi.RateLimitMiddleware(None, leased.Client(dead_url).budget("two"))
