"""Reservations from the arguments of an LLM call, and usage in the providers' responses."""

import asyncio
import io
import json
import re
from pathlib import Path
from types import SimpleNamespace

import anthropic
import openai
import pydantic
import pytest
from client_support import assert_remaining, hourly, refusing_url, response
from openai.types.chat import ChatCompletionMessage

import leased

VECTORS = json.loads((Path(__file__).parents[3] / "usage.json").read_text())
MESSAGES = [{"role": "user", "content": "x" * 385}]  # 100 tokens, with the names
CHAT = {"model": "gpt-4o", "messages": MESSAGES, "max_tokens": 50}
ESTIMATE = response(input_tokens=5, output_tokens=2, cost={"tokens": 7})
IMAGE = {"image_url": {"url": "data:image/png;base64," + "A" * 3_000_000}}


@pytest.mark.parametrize(
    ("arguments", "cost", "tokens"),
    [
        (CHAT, None, 150),
        ({**CHAT, "n": 3}, None, 250),
        ({**CHAT, "extra_body": {"max_tokens": 9}}, None, 109),
        ({**CHAT, "max_tokens": openai.NOT_GIVEN}, None, 100 + 4096),
        ({**CHAT, "model": "claude-opus-4", "max_tokens": 9000}, None, 100 + 4096),
        ({**CHAT, "messages": [{"content": [IMAGE]}]}, None, 1105 + 50),
        (CHAT, {"output_tokens": 5}, 105),
        ({"model": "o3", "input": "x" * 40, "max_output_tokens": 20}, None, 30),
        ({"model": "o3", "previous_response_id": "r", "max_output_tokens": 20}, None, 20),
        ({"model": "text-embedding-3-small", "input": ("x" * 40,)}, None, 10),
        ({"model": "davinci", "prompt": "x" * 10**6}, None, 20_000),
    ],
)
def test_the_agent_estimates(client, name, arguments, cost, tokens):
    budget = client.budget(name, limits=hourly(requests=9, tokens=20_000))
    with budget.reserve(cost, request=arguments, timeout=0):
        assert_remaining(budget, {"requests": 8, "tokens": 20_000 - tokens})


def test_a_budget_that_is_not_declared_is_charged_its_own_metrics(client, observer, name):
    labels = {"org": "a&b=é", "team": "x y"}
    limits = hourly(tokens=1000, images=5)
    observer.budget(name, limits=limits, concurrency=2, keyed="{org}/{team}").status(labels=labels)
    budget = client.budget(name, output_weight=1.1)
    with budget.reserve({"images": 2}, request=CHAT, labels=labels) as reservation:
        assert_remaining(budget, {"tokens": 845, "images": 3, "concurrency": 1}, labels=labels)
        reservation.settle({"output_tokens": 10})
    assert_remaining(budget, {"tokens": 889, "images": 3, "concurrency": 2}, labels=labels)


def test_only_the_prompt_is_sent_and_only_once(connect, serve):
    class Answer(pydantic.BaseModel):
        city: str

    restart = response(503, code="unavailable", subcode="shutting_down")
    server = serve(restart, ESTIMATE, restart, response())
    arguments = {
        "messages": [ChatCompletionMessage(role="assistant", content="a")],
        "tools": [{"type": "mcp", "authorization": "secret", "headers": {"a": "secret"}}],
        "response_format": Answer,
        "system": anthropic.NOT_GIVEN,
        "n": openai.Omit(),
        "api_key": "secret",
        "extra_headers": {"Authorization": "secret"},
        "extra_body": {"api_key": "secret"},
    }
    connect(server.url, retries=0).budget("llm").reserve(request=arguments).acquire()
    _, estimate, *reservations = (body for _, body, _ in server.requests)
    assert estimate == {
        "messages": [{"role": "assistant", "content": "a"}],
        "tools": [{"type": "mcp"}],
        "response_format": Answer.model_json_schema(),
    }
    assert [body["cost"] for body in reservations] == [{"tokens": 7}] * 2
    assert arguments["tools"][0]["authorization"] == "secret"


def test_errors_neither_quote_nor_consume_the_prompt(connect, serve):
    budget = connect(serve(response(404, code="invalid")).url, fail_open=True).budget("llm")
    generator, cycle = (m for m in MESSAGES), []
    cycle.append(cycle)
    for arguments, options, message in [
        ("xxxx", {}, "request: is a str"),
        ({"contents": "xxxx"}, {}, "has no messages"),
        ({"messages": generator}, {}, "has a generator"),
        ({"messages": cycle}, {}, "nested"),
        ({"input": ["x" * 2**20] * 65}, {}, "too large"),
        (CHAT, {"cost": 5}, "cost: is 5"),
        (CHAT, {"key": "k" * 10**5}, "key or labels"),
        (CHAT, {}, "has no /v1/estimate: upgrade"),
    ]:
        with pytest.raises(leased.Invalid, match=message) as caught:
            budget.reserve(request=arguments, **options).acquire()
        assert "xxxx" not in str(caught.value)
    assert list(generator) == MESSAGES


def test_a_share_counts_tokens_without_an_agent(connect):
    with refusing_url() as url:
        budget = connect(url).budget("llm", limits=hourly(tokens=400), degraded={"share": 2})
        assert budget.reserve(request=CHAT, timeout=0).acquire().decision.failed_open
        with pytest.raises(leased.Unavailable):
            budget.reserve(request=CHAT, timeout=0).acquire()


def test_more_tasks_than_connections(agent, name):
    async def call(budget):
        async with budget.reserve(request=CHAT) as reservation:
            return await reservation.settle(1)

    async def main():
        async with leased.AsyncClient(agent.url, timeout=60) as client:
            budget = client.budget(name, limits=hourly(tokens=10**6))
            return await asyncio.gather(*(call(budget) for _ in range(200)))

    assert all(asyncio.run(main()))


def snake_case_object(fields):
    return SimpleNamespace(**{re.sub("([A-Z])", r"_\1", k).lower(): v for k, v in fields.items()})


@pytest.mark.parametrize("vector", VECTORS, ids=lambda vector: vector["name"])
def test_usage_is_that_of_the_gateway(observer, name, vector):
    fields, want, stream = vector["response"], vector["want"], io.BytesIO(b"{}")
    forms = [fields]
    if vector["provider"] != "bedrock":
        forms.append(json.loads(json.dumps(fields), object_hook=snake_case_object))
    elif "headers" in fields:
        forms.append({"ResponseMetadata": {"HTTPHeaders": fields["headers"]}, "body": stream})
    elif "usage" in fields:
        forms += [{"metadata": fields}, fields["usage"]]
    else:
        forms.append({"chunk": {"bytes": json.dumps(fields).encode()}})
    budget = observer.budget(name, limits=hourly(tokens=1000))
    for form in forms:
        assert leased.usage_of(form) == want
        budget.reserve(200).acquire().settle(form)
    used = len(forms) * (want["input_tokens"] + want["output_tokens"])
    assert_remaining(budget, {"tokens": 1000 - used})
    assert stream.tell() == 0


def test_responses_add_up_and_their_events_do_not():
    def event(output, **fields):
        return {"usage": {"prompt_tokens": 10, "completion_tokens": output}, **fields}

    events = [
        event(1, id="a"),
        event(5, id="a"),
        event(1, id="b"),
        event(2),
        event(0, object="list"),
    ]
    usage = leased.usage_of(events)
    assert (usage["input_tokens"], usage["output_tokens"]) == (30, 7)
