"""Runs the examples of docs/integrations/python-migration.md and docs/integrations/python.md."""

import ast
import asyncio
import inspect
import re
from pathlib import Path

import httpx
from flask import Flask
from gunicorn_apps import configure_django
from werkzeug.test import Client

DOCS = Path(__file__).parents[4] / "docs/integrations"
PYTHON_BLOCK = re.compile(r"^```python\n(.*?)^```", re.MULTILINE | re.DOTALL)
OTHER_LIBRARIES = ("# token-throttle\n", "# LLMRateLimiter\n")


def examples(page, start=""):
    """Compile the examples after `start` that use leased, with the line numbers of the page."""
    text = (DOCS / page).read_text(encoding="utf-8")
    for block in PYTHON_BLOCK.finditer(text, text.index(start)):
        source = "\n" * text.count("\n", 0, block.start(1)) + block[1]
        code = compile(source, str(DOCS / page), "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        if not block[1].startswith(OTHER_LIBRARIES):
            yield code


async def call_model(fail=False, **_):
    if fail:
        raise ConnectionError
    return {"usage": {"prompt_tokens": 850, "completion_tokens": 120, "total_tokens": 970}}


def test_migration_guide(url, dead_url, monkeypatch):
    monkeypatch.setenv("LEASED_URL", url)
    names = {"call_model": call_model, "unreachable_url": dead_url}

    async def run():
        for code in examples("python-migration.md"):
            if inspect.isawaitable(result := eval(code, names)):
                await result
        # A status lags while a lease is on its way between the agent and the cluster.
        while (await names["hourly"].status()).limits[0].remaining != 7_000:
            await asyncio.sleep(0.001)
        await names["client"].close()

    asyncio.run(asyncio.wait_for(run(), 120))
    assert names["decision"].failed_open, "the last example did not run"


def test_frameworks_guide(url, monkeypatch):
    monkeypatch.setenv("LEASED_URL", url)
    configure_django()
    results = []
    # tests/client/test_package.py runs the examples before this heading.
    for code in examples("python.md", start="\n## Python frameworks\n"):
        results.append({"__name__": __name__})
        exec(code, results[-1])
    fastapi, flask, django, several, flask_limiter, _ = results

    headers = {"Api-Key": "ann", "X-Forwarded-For": "192.0.2.1"}
    transport = httpx.ASGITransport(fastapi["app"])
    request = httpx.Request("GET", "http://app/", headers=headers)
    for response in (
        asyncio.run(transport.handle_async_request(request)),
        Client(flask["app"]).get("/", headers=headers),
        Client(django["application"]).get("/", headers=headers),
    ):
        assert response.headers["RateLimit-Policy"] == '"users";q=100;w=60'
    flask_limiter["limiter"].init_app(Flask(__name__))
    assert flask_limiter["limiter"].storage.check()
    response = several["app"].test_client().get("/", headers={"X-Forwarded-For": "192.0.2.1"})
    assert response.headers["RateLimit"].startswith('"addresses";r=599')
