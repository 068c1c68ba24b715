"""What a reservation charges, and how it reads the responses of LLM providers."""

import re
from pathlib import Path

import pytest
from anthropic.types import Message, RawMessageDeltaEvent
from client_support import assert_remaining, eventually, hourly
from openai.types import CreateEmbeddingResponse
from openai.types.chat import ChatCompletion, ChatCompletionChunk
from openai.types.responses import Response, ResponseCompletedEvent

import leased

ESTIMATE = {"input_tokens": 100, "output_tokens": 50}
CHAT = {
    "prompt_tokens": 30,
    "completion_tokens": 7,
    "total_tokens": 37,
    "prompt_tokens_details": {"cached_tokens": 20},
}
RESPONSES = {
    "input_tokens": 30,
    "output_tokens": 7,
    "total_tokens": 37,
    "input_tokens_details": {"cached_tokens": 20},
}
MESSAGES = {
    "input_tokens": 10,
    "output_tokens": 7,
    "cache_creation_input_tokens": 20,
    "cache_read_input_tokens": 900,
}


def counts(inputs, outputs, read=0, written=0):
    return {
        "input_tokens": inputs,
        "output_tokens": outputs,
        "cache_read_tokens": read,
        "cache_write_tokens": written,
    }


@pytest.mark.parametrize(
    ("model", "fields", "want"),
    [
        (ChatCompletion, {"usage": CHAT}, counts(30, 7, read=20)),
        (ChatCompletionChunk, {"usage": CHAT}, counts(30, 7, read=20)),
        (Response, {"usage": RESPONSES}, counts(30, 7, read=20)),
        (ResponseCompletedEvent, {"response": {"usage": RESPONSES}}, counts(30, 7, read=20)),
        (CreateEmbeddingResponse, {"usage": {"prompt_tokens": 8, "total_tokens": 8}}, counts(8, 0)),
        (Message, {"usage": MESSAGES}, counts(30, 7, read=900, written=20)),
        (RawMessageDeltaEvent, {"usage": {"output_tokens": 7}}, {"output_tokens": 7}),
    ],
)
def test_usage_of_objects_and_dicts(model, fields, want):
    response = model.construct(**fields)  # as the SDKs build a response
    usage = getattr(response, "response", response).usage
    assert not isinstance(usage, dict)
    for form in (response, fields, response.model_dump(), usage, usage.model_dump()):
        assert leased.usage_of(form) == want


def test_model_families_are_those_of_the_gateway():
    source = Path(__file__).parents[4] / "client/llm/dialect/route_test.go"
    table = source.read_text().partition("func TestModelsShareTheLimitsOfTheirFamily")[2]
    cases = re.findall(r'"(.*)": +"(.*)",', table.partition("\t} {")[0])
    assert len(cases) > 10
    assert [(model, leased.model_family(model)) for model, _ in cases] == cases


@pytest.mark.parametrize("durable", [False, True])
@pytest.mark.parametrize(
    ("cost", "used", "want"),  # want has input, output and weighted total
    [
        (ESTIMATE, ChatCompletion.construct(usage=CHAT), (30, 7, 48)),
        (ESTIMATE, {"usage": MESSAGES}, (30, 7, 48)),
        (ESTIMATE, CHAT, (30, 7, 48)),
        (ESTIMATE, {"output_tokens": 10}, (100, 10, 125)),
        (ESTIMATE, None, (100, 50, 225)),
        (500, 40, (0, 0, 40)),
        (500, {"output_tokens": 0}, (0, 0, 500)),
    ],
)
def test_settle_charges_the_usage(observer, name, cost, used, want, durable):
    limits = hourly(requests=1000, input_tokens=1000, output_tokens=1000, tokens=1000)
    llm = observer.budget(name, limits=limits, output_weight=2.5)
    with llm.reserve(cost, durable=durable) as r:
        assert r.settle(used) is True
    left = {limit.metric: 1000 - n for limit, n in zip(limits, (1, *want), strict=True)}
    assert_remaining(llm, left)


@pytest.mark.parametrize("cost", [500, {"tokens": 500}])
def test_an_existing_budget_settles_from_a_response(client, name, cost):
    client.budget(name, limits=hourly(tokens=1000)).status()
    llm = client.budget(name)
    with llm.reserve(cost) as r:
        r.settle({"usage": CHAT})
    assert_remaining(llm, {"tokens": 963})


def test_token_counts_without_a_limit_are_ignored(client, name):
    llm = client.budget(name, limits=hourly(requests=5))
    with llm.reserve(ESTIMATE) as r:
        assert r.settle({"usage": CHAT})
    assert_remaining(llm, {"requests": 4})


def test_weights_of_the_budget_apply_once(client, name):
    weights = {"tokens": {"input_tokens": 1, "output_tokens": 5}}
    llm = client.budget(name, limits=hourly(tokens=1000), weights=weights, unlimited=["images"])
    with llm.reserve({**ESTIMATE, "images": 1}) as r:
        r.settle({"usage": CHAT})
    assert_remaining(llm, {"tokens": 935})


def test_an_overrun_is_a_debt(client, name):
    llm = client.budget(name, limits=hourly(tokens=100))
    with llm.reserve(0) as r:
        r.settle(90)
    assert not llm.decide(11) and llm.decide(10)


@pytest.mark.parametrize("durable", [False, True])
def test_leaving_counts_as_used_and_cancel_refunds(client, name, durable):
    llm = client.budget(name, limits=hourly(tokens=100))
    with pytest.raises(KeyError), llm.reserve(10, durable=durable):
        raise KeyError
    r = llm.reserve(20, durable=durable).acquire()
    assert r.id and r.decision.allowed and r.cancel()
    with pytest.raises(leased.Invalid, match="already ended"):
        r.settle(5)
    assert_remaining(llm, {"tokens": 90})


def test_invalid_usage_leaves_the_reservation_open(client, name):
    llm = client.budget(name, limits=hourly(tokens=100), concurrency=1)
    with llm.reserve(50) as r:
        for used in ({"tokns": 1}, -1, "12", ChatCompletionChunk.construct(), {"usage": None}):
            with pytest.raises(leased.Invalid):
                r.settle(used)
        r.check()
        assert_remaining(llm, {"tokens": 50, "concurrency": 0})
        r.settle(5)
    assert_remaining(llm, {"tokens": 95, "concurrency": 1})


@pytest.mark.parametrize(
    ("stored", "declared", "want"),
    [
        ({"requests": 9}, {"requests": 9, "tokens": 900}, {"requests": 7}),
        ({"tokens": 900}, {"input_tokens": 900, "images": 9}, {"tokens": 840}),
        ({"output_tokens": 900}, {"tokens": 900}, {"output_tokens": 880}),
    ],
)
def test_costs_follow_a_stored_definition_that_differs(client, name, stored, declared, want):
    llm = client.budget(name, limits=hourly(**declared), concurrency=1)
    llm.status()
    client.budget(name, limits=hourly(**stored)).status()
    for _ in range(2):
        with llm.reserve({"input_tokens": 90, "output_tokens": 50}) as r:
            assert r.settle({"usage": {"input_tokens": 20, "output_tokens": 10}})
    assert_remaining(llm, want)
    with pytest.raises(leased.Invalid, match="typo"):
        llm.decide({"typo": 1})


def test_a_metric_is_charged_once_it_is_stored(client, observer, name):
    limits = hourly(requests=9, tokens=100)
    llm = client.budget(name, limits=limits)
    llm.status()
    observer.budget(name, limits=hourly(requests=9)).status()
    with llm.reserve(40) as r:
        assert r.settle(30)
    observer.budget(name, limits=limits, overwrite=True).status()
    eventually(lambda: llm.peek(101).code, "too_large")
