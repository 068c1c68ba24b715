"""Runs the examples of python-migration.md, and the pytest example of python.md."""

import ast
import asyncio
import inspect
import re
from pathlib import Path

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


def test_pytest_example(start_leased_agent, monkeypatch):
    names = {}
    (code,) = examples("python.md", start="\n## pytest fixtures\n")
    exec(code, names)
    agent = start_leased_agent(inspect.unwrap(names["leased_budgets"])())
    monkeypatch.setenv("LEASED_URL", agent.url)
    names["test_second_request_is_denied"](agent)
