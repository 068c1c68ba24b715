"""SlowAPI responds as it does with the memory storage. `make sdk-python-frameworks` runs it."""

import random
import time

import limits
import pytest
from fastapi import FastAPI, Request, Response
from fastapi.testclient import TestClient
from slowapi import Limiter, _rate_limit_exceeded_handler
from slowapi.errors import RateLimitExceeded
from slowapi.middleware import SlowAPIMiddleware

import leased.limits_storage  # noqa: F401 - registers the URL scheme


def create_app(uri, strategy):
    app = FastAPI()
    app.state.limiter = limiter = Limiter(
        lambda request: request.headers["User"],
        storage_uri=uri.replace("http://", "leased://"),
        storage_options={"timeout": 60},
        strategy=strategy,
        default_limits=["3/day"],
        application_limits=["25/day"],
        headers_enabled=True,
    )
    app.add_exception_handler(RateLimitExceeded, _rate_limit_exceeded_handler)
    app.add_middleware(SlowAPIMiddleware)

    @app.get("/default")
    def default(request: Request):
        return Response()

    @app.get("/two-limits")
    @limiter.limit("4/day;5/month")
    async def two_limits(request: Request):
        return Response()

    @app.get("/cost")
    @limiter.limit("7/day", cost=3)
    def cost(request: Request):
        return Response()

    return app


@pytest.mark.parametrize("strategy", limits.strategies.STRATEGIES)
def test_random_requests(strategy, leased_agent, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 20_025.5 * 86400)  # no weighted period ends

    def history(uri):
        app, rng, seen = create_app(uri, strategy), random.Random(strategy), []
        with TestClient(app) as client:
            for step in range(60):
                path, user = rng.choice(["/default", "/two-limits", "/cost"]), rng.choice("ab")
                response = client.get(path, headers={"User": user})
                quota = [response.headers.get(f"X-RateLimit-{x}") for x in ("Limit", "Remaining")]
                seen.append((path, user, response.status_code, *quota))
                if step == 40:
                    app.state.limiter.reset()
        return seen

    want = history("memory://")
    assert {200, 429} == {status for _, _, status, *_ in want}
    assert history(leased_agent.url) == want
