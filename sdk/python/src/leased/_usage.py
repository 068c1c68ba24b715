"""Token usage in the responses of LLM providers. sdk/usage.json has the test vectors."""

import contextlib
import json
import re
from collections.abc import Mapping, Set
from typing import Any

from ._errors import Invalid
from ._limits import TOKENS, credits

CACHE_TOKENS = ("cache_read_tokens", "cache_write_tokens")

_USAGE_PATHS = [
    path.split(".") if path else []
    for path in (
        "amazon-bedrock-invocationMetrics",
        "response.usage",
        "usage",
        "usageMetadata",
        "usage_metadata",
        "metadata.usage",
        "message.usage",
        "interaction.usage",
        "",
    )
]
_ID_PATHS = [
    ["id"],
    ["responseId"],
    ["response_id"],
    ["response", "id"],
    ["message", "id"],
    ["ResponseMetadata", "RequestId"],
]
_PROVIDER_COUNT = re.compile(
    r"(prompt|total|cache_creation_input|cache_read_input)_tokens|prompt_token_count"
    r"|(prompt|input)TokenCount|inputTokens"
)
_BEDROCK_HEADERS = {
    "x-amzn-bedrock-input-token-count": "inputTokens",
    "x-amzn-bedrock-output-token-count": "outputTokens",
    "x-amzn-bedrock-cache-read-input-token-count": "cacheReadInputTokens",
    "x-amzn-bedrock-cache-write-input-token-count": "cacheWriteInputTokens",
}


def usage_of(response: object) -> dict[str, int]:
    """Return the token counts of an OpenAI, Anthropic, Gemini, Vertex or Bedrock response.

    It accepts an object or a dict: a response, the stream event that has the usage, a list of
    events, or the usage itself. It consumes no stream. `input_tokens` is what the provider's rate
    limits count, which for Anthropic and Bedrock excludes cache reads. A count that the response
    lacks is omitted.
    """
    if counts := UsageSum().add(response):
        return counts
    raise Invalid(
        f"used: is a {type(response).__name__} without usage, must be credits, or an OpenAI,"
        " Anthropic, Gemini, Vertex or Bedrock response with usage"
    )


class UsageSum:
    """Adds up responses. The events of one response have running totals, so the last counts."""

    def __init__(self) -> None:
        self._id: object = None
        self._earlier: dict[str, int] = {}
        self._total: dict[str, int] = {}

    def add(self, response: object) -> dict[str, int]:
        """Read what `usage_of` accepts. The result is the sum so far, and empty without usage."""
        for event in map(_unwrap, response if isinstance(response, list) else [response]):
            if counts := _event_usage(event):
                found = next(filter(None, (_get(event, *path) for path in _ID_PATHS)), self._id)
                if found != self._id or _get(event, "object") == "list":  # embeddings have no id
                    self._id, self._earlier = found, self._total
                added = {name: self._earlier.get(name, 0) + n for name, n in counts.items()}
                self._total = self._total | added
        return self._total


def is_response(used: object, metrics: Set[str | None]) -> bool:
    """Tell a provider's response from credits by metric."""
    return not isinstance(used, Mapping) or any(
        _PROVIDER_COUNT.fullmatch(str(name)) or not hasattr(value, "__float__")
        for name, value in used.items()
        if name not in metrics and name not in TOKENS
    )


def _unwrap(response: object) -> object:
    """Return the body of a result of `with_raw_response`, and anything else unchanged."""
    with contextlib.suppress(ValueError, RuntimeError):  # httpx raises for an unread stream
        if isinstance(content := _get(response, "http_response", "content"), bytes):
            return json.loads(content)
    return response


def _event_usage(event: object) -> dict[str, int]:
    if isinstance(chunk := _get(event, "chunk", "bytes"), bytes):
        with contextlib.suppress(ValueError):
            event = json.loads(chunk)
    for path in _USAGE_PATHS:
        usage = _get(event, *path)
        if usage is not None and (counts := _gemini(usage) or _bedrock(usage) or _openai(usage)):
            if _get(event, "type") == "message_start":  # the output is still to come
                counts.pop("output_tokens", None)
            return counts
    headers = _get(event, "ResponseMetadata", "HTTPHeaders") or _get(event, "headers")
    if not isinstance(headers, Mapping):
        return {}
    fields = ((_BEDROCK_HEADERS.get(str(name).lower()), str(n)) for name, n in headers.items())
    return _bedrock({name: int(n) for name, n in fields if name and n.isdecimal()})


def _openai(usage: object) -> dict[str, int]:
    """Read OpenAI's format, or Anthropic's, which has no total."""
    inputs = _count(usage, "prompt_tokens", "input_tokens")
    outputs = _count(usage, "completion_tokens", "output_tokens")
    total = _count(usage, "total_tokens")
    if inputs is None:
        if outputs is not None:
            return {"output_tokens": outputs}
        return {} if total is None else {"tokens": total}
    written = _count(usage, "cache_creation_input_tokens") or 0
    details = _get(usage, "prompt_tokens_details") or _get(usage, "input_tokens_details")
    read = _count(usage, "cache_read_input_tokens") or _count(details, "cached_tokens")
    if total is None:
        return _metrics(inputs + written, outputs, read, written)
    # Embeddings have no output, and some servers count reasoning only in the total.
    return _metrics(inputs, max(outputs or 0, total - inputs), read, written)


def _gemini(usage: object) -> dict[str, int]:
    def count(name: str, *aliases: str) -> int:
        camel_case = name[0] + name.title().replace("_", "")[1:]
        return _count(usage, f"{name}_token_count", f"{camel_case}TokenCount", *aliases) or 0

    # In Vertex's SDK, the chunks without usage have counts of 0.
    if not (inputs := count("prompt", "total_input_tokens")):
        return {}
    inputs += count("tool_use_prompt", "total_tool_use_tokens")
    # "generation" is from Llama on Bedrock, which names its input as Gemini does.
    outputs = count("candidates", "total_output_tokens") or count("response") or count("generation")
    outputs += count("thoughts", "total_thought_tokens")
    outputs = max(outputs, count("total", "total_tokens") - inputs)
    return _metrics(inputs, outputs, count("cached_content", "total_cached_tokens"), 0)


def _bedrock(usage: object) -> dict[str, int]:
    def count(name: str) -> int | None:
        return _count(usage, f"{name}Tokens", f"{name}TokenCount")

    if (inputs := count("inputText")) is not None:  # the body of a Titan model
        results = _get(usage, "results") or ()
        return _metrics(inputs, sum(_count(r, "tokenCount") or 0 for r in results), 0, 0)
    if (inputs := count("input")) is None:
        return {}
    written = count("cacheWriteInput") or 0
    return _metrics(inputs + written, count("output") or 0, count("cacheReadInput"), written)


def _metrics(inputs: int, outputs: int | None, read: int | None, written: int) -> dict[str, int]:
    counts = {"input_tokens": inputs, "cache_read_tokens": read or 0, "cache_write_tokens": written}
    return counts if outputs is None else {**counts, "output_tokens": outputs}


def _get(value: Any, *path: str) -> Any:
    for name in path:
        value = value.get(name) if isinstance(value, Mapping) else getattr(value, name, None)
    return value


def _count(value: Any, *names: str) -> int | None:
    for name in names:
        if (n := _get(value, name)) is not None:
            return credits(f"usage.{name}", n)
    return None
