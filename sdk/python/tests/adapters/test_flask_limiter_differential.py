"""Flask-Limiter responds as it does with the memory storage."""

import os
import random
import re
import subprocess
import time

import limits
import pytest
from flask import Flask, request
from flask_limiter import Limiter

import leased.limits_storage  # noqa: F401 - registers the URL scheme

PATHS = ["/default", "/two-limits", "/cost", "/login?ok=1", "/login", "/shared-a", "/shared-b"]


def create_app(uri, name, **options):
    app = Flask(__name__)
    limiter = Limiter(
        lambda: request.headers["User"],
        app=app,
        storage_uri=uri.replace("http://", "leased://"),
        storage_options={"name": name, "timeout": 60},
        default_limits=["3/day"],
        headers_enabled=True,
        **options,
    )
    shared = limiter.shared_limit("4/day", scope="shared")
    for path, decorate in {
        "default": lambda view: view,
        "two-limits": limiter.limit("4/day;5/month"),
        "cost": limiter.limit("7/day", cost=3),
        "login": limiter.limit("2/day", deduct_when=lambda response: response.status_code == 401),
        "shared-a": shared,
        "shared-b": shared,
    }.items():

        def view():
            return "", 401 if request.full_path == "/login?" else 200

        view.__name__ = view.__qualname__ = path
        app.get(f"/{path}")(decorate(view))
    return app, limiter


@pytest.mark.parametrize("strategy", limits.strategies.STRATEGIES)
def test_random_requests(strategy, url, unique, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 20_025.5 * 86400)  # no weighted period ends

    def history(uri):
        app, limiter = create_app(uri, unique, strategy=strategy, application_limits=["25/day"])
        client, rng, seen = app.test_client(), random.Random(strategy), []
        for step in range(80):
            path, user = rng.choice(PATHS), rng.choice(["ann", "ann", "2001:db8::1"])
            response = client.get(path, headers={"User": user})
            quota = [response.headers.get(f"X-RateLimit-{x}") for x in ("Limit", "Remaining")]
            seen.append((path, user, response.status_code, *quota))
            if step == 60:
                limiter.reset()
        return seen

    want = history("memory://")
    assert {200, 401, 429} == {status for _, _, status, *_ in want}
    assert history(url) == want


def test_one_command_finds_or_blocks_a_caller_on_every_route(start_leased_agent):
    agent = start_leased_agent()
    app, _limiter = create_app(agent.url, "limits", application_limits=["1000/hour"])
    cluster = re.search(r"cluster (\S+:\d+)", agent.output)[1]

    def statuses(user):
        return {app.test_client().get(x, headers={"User": user}).status_code for x in PATHS[:4]}

    def key(*args):
        command = [os.environ.get("LEASED_BIN") or "leased", "key", *args, "--endpoints", cluster]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    assert statuses("ann") == {200}
    key("block", "limits/window-per-1h:inline", "LIMITER/bob/global/1000/1/hour")
    assert (statuses("ann"), statuses("bob")) == ({200}, {429})
    found = key("list", "limits/window-per-1d:inline", "--prefix", "LIMITER/ann/")
    assert "LIMITER/ann/default/3/1/day" in found and "LIMITER/ann/cost/7/1/day" in found
