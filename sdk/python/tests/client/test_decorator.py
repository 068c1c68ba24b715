"""The decorator `limit`."""

import asyncio
import inspect
import json
from types import SimpleNamespace

import pytest
from client_support import assert_remaining, hourly

import leased

USAGE = {"usage": {"input_tokens": 3, "output_tokens": 4}}


def test_a_method_keeps_its_signature_and_is_charged_by_key(observer, name):
    budget = observer.budget(name, limits=hourly(tokens=5), concurrency=1, keyed=True)

    class Mailer:
        @budget.limit(key=lambda _, to, text: to, cost=lambda _, to, text: len(text), timeout=0)
        def send(self, to: str, text: str) -> str:
            return text

    assert str(inspect.signature(Mailer().send)) == "(to: str, text: str) -> str"
    assert Mailer().send("a", "abc") == Mailer().send("b", text="abc") == "abc"
    with pytest.raises(leased.Denied):
        Mailer().send("a", "abc")


@pytest.mark.parametrize("declared", [True, False])
def test_a_generator_holds_a_slot_until_it_ends(observer, name, declared):
    budget = observer.budget(name, concurrency=1)

    @(budget if declared else observer.budget(name)).limit
    def echo():
        try:
            yield (yield 1)
        except KeyError:
            yield 3

    items = echo()
    assert_remaining(budget, {"concurrency": 1})
    assert [next(items), items.send(2), items.throw(KeyError())] == [1, 2, 3]
    assert_remaining(budget, {"concurrency": 0})
    items.close()
    assert_remaining(budget, {"concurrency": 1})


@pytest.mark.parametrize(
    ("result", "settle", "used"),
    [(USAGE, True, 7), ("no usage", True, 51), ("abc", len, 3), (5, len, 51), (-1, int, 51)],
)
def test_the_result_settles_the_estimate(observer, name, result, settle, used):
    budget = observer.budget(name, limits=hourly(tokens=1000))

    @budget.limit(request=True, settle=settle)
    def complete(prompt, max_tokens=50):
        return result

    assert complete("abcd") is result
    assert_remaining(budget, {"tokens": 1000 - used})


def test_async_functions_and_generators(agent, observer, name):
    client = leased.AsyncClient(agent.url, timeout=60)
    budget = client.budget(name, limits=hourly(tokens=1000), concurrency=1)

    @budget.limit(request=True)
    async def complete(**_):
        return USAGE

    @budget.limit(cost=100, settle=True)
    async def stream():
        yield USAGE
        yield "end"

    async def main():
        async with client:
            assert await complete(prompt="a", max_tokens=50) is USAGE
            assert [item async for item in stream()] == [USAGE, "end"]
            abandoned = stream()
            await anext(abandoned)
            await abandoned.aclose()

    asyncio.run(main())
    assert_remaining(observer.budget(name), {"tokens": 1000 - 7 - 7 - 100, "concurrency": 1})
    with pytest.raises(leased.Invalid, match="is not async"):
        budget.limit(len)


def test_it_does_not_block_an_event_loop_silently(observer, name):
    budget = observer.budget(name, rpm=5)

    async def main():
        budget.limit(len)("a")

    with pytest.raises(leased.Invalid, match="AsyncClient"):
        budget.limit(main)
    with pytest.warns(RuntimeWarning, match="blocks the event loop"):
        asyncio.run(main())


def test_a_raw_response_settles_and_an_unread_one_warns_once(observer, name, caplog):
    class Unread:
        @property
        def content(self):
            raise RuntimeError("the stream was not read")

    budget = observer.budget(name, limits=hourly(tokens=1000))
    create = budget.limit(lambda raw: SimpleNamespace(http_response=raw), cost=100, settle=True)
    for raw in SimpleNamespace(content=json.dumps(USAGE).encode()), Unread(), Unread():
        create(raw)
    assert_remaining(budget, {"tokens": 1000 - 7 - 200})
    assert caplog.text.count("has no usage") == 1
