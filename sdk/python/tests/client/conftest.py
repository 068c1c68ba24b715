"""Fixtures of the client's tests, most of which run with both the blocking and asyncio client."""

import asyncio
import contextlib
import inspect
import itertools

import pytest
from client_support import Proxy, Server

import leased

_names = itertools.count()


class Driven:
    """Calls an object of the asyncio API as if it were the blocking one."""

    def __init__(self, inner, loop):
        self._inner, self._loop = inner, loop

    def __getattr__(self, name):
        value = getattr(self._inner, name)
        if not callable(value):
            return value
        return lambda *args, **kwargs: self._finish(value(*args, **kwargs))

    def __enter__(self):
        return self._finish(self._inner.__aenter__())

    def __exit__(self, *error):
        return self._finish(self._inner.__aexit__(*error))

    def _finish(self, value):
        if inspect.iscoroutine(value):
            value = self._loop.run_until_complete(value)
        return Driven(value, self._loop) if type(value).__name__.startswith("Async") else value


@pytest.fixture(scope="session")
def agent(start_leased_agent):
    return start_leased_agent()


@pytest.fixture
def name():
    """The name of a budget that no other test uses."""
    return f"test-{next(_names)}"


@pytest.fixture(params=["blocking", "asyncio"])
def connect(request, monkeypatch):
    """A function with the arguments of Client. Its default timeout outlasts a stalled machine."""
    monkeypatch.delenv("LEASED_TOKEN", raising=False)
    with contextlib.ExitStack() as stack:
        loop = stack.enter_context(contextlib.closing(asyncio.new_event_loop()))

        def connect(*args, timeout=60, **options):
            if request.param == "blocking":
                return stack.enter_context(leased.Client(*args, timeout=timeout, **options))
            client = leased.AsyncClient(*args, timeout=timeout, **options)
            return stack.enter_context(Driven(client, loop))

        yield connect


@pytest.fixture
def client(connect, agent):
    return connect(agent.url)


@pytest.fixture
def observer(agent):
    """A second client, which no fault affects."""
    with leased.Client(agent.url, timeout=60) as client:
        yield client


@pytest.fixture
def proxy(agent):
    with contextlib.closing(Proxy(agent.url)) as proxy:
        yield proxy


@pytest.fixture
def serve():
    """A function that starts a fake agent with the given responses."""
    with contextlib.ExitStack() as stack:
        yield lambda *responses: stack.enter_context(contextlib.closing(Server(*responses)))


@pytest.fixture(autouse=True)
def _short_backoff(monkeypatch):
    monkeypatch.setattr("leased._transport.FIRST_BACKOFF", 0.001)


@pytest.fixture(autouse=True)
def _no_claims(monkeypatch):
    """Tests count requests, which must not depend on how long they take."""
    monkeypatch.setattr("leased._claims.CLAIM_INTERVAL", 3600)
