"""Token usage and model names of LLM providers."""

import re
from collections.abc import Mapping
from typing import Any

from ._errors import Invalid
from ._limits import credits


def _get(value: Any, name: str) -> Any:
    return value.get(name) if isinstance(value, Mapping) else getattr(value, name, None)


def _count(value: Any, *names: str) -> int | None:
    for name in names:
        if (n := _get(value, name)) is not None:
            return credits(f"usage.{name}", n)
    return None


def usage_of(response: object) -> dict[str, int]:
    """Return the token counts of an OpenAI or Anthropic response, by metric.

    It accepts an object or a dict: a response, the stream event that has the usage, or the usage
    itself. `input_tokens` is what the provider's rate limits count, which for Anthropic excludes
    cache reads. A count that the response lacks is omitted.
    """
    usage = _get(_get(response, "response"), "usage") or _get(response, "usage") or response
    inputs = _count(usage, "prompt_tokens", "input_tokens")
    outputs = _count(usage, "completion_tokens", "output_tokens")
    total = _count(usage, "total_tokens")
    if inputs is None and outputs is None:
        if total is None:
            raise Invalid(
                f"used: is a {type(response).__name__} without usage, must be credits, or an OpenAI"
                " or Anthropic response with usage"
            )
        return {"tokens": total}
    if inputs is not None and total is not None:
        # Embeddings have no output, and some servers count reasoning only in the total.
        outputs = max(outputs or 0, total - inputs)
    written = _count(usage, "cache_creation_input_tokens")
    details = _get(usage, "prompt_tokens_details") or _get(usage, "input_tokens_details")
    read = _count(usage, "cache_read_input_tokens") or _count(details, "cached_tokens")
    if inputs is not None and total is None:  # a total marks OpenAI's format, which includes them
        inputs += written or 0
    counts = {"input_tokens": inputs, "output_tokens": outputs}
    if inputs is not None:
        counts |= {"cache_read_tokens": read or 0, "cache_write_tokens": written or 0}
    return {name: n for name, n in counts.items() if n is not None}


def model_family(model: str) -> str:
    """Return a model's name without publisher, region and snapshot date, as the gateway does."""
    name = model.lower()
    if name.startswith("ft:"):  # ft:BASE:ORG:SUFFIX:ID
        name = name.split(":")[1]
    name = re.sub(r".*(/|anthropic\.|openai\.)", "", name).partition("@")[0]
    name = re.sub(r"^([^:]*):(latest|0)$", r"\1", name)
    name = re.sub(r"^([^:]+-v\d):\d(:.*)?$", r"\1", name)
    for suffix in ("-v1", "-latest", r"-\d{8}-v\d", r"-\d{8}", r"-\d{4}-\d\d-\d\d"):
        name = re.sub(f"(?<=.){suffix}$", "", name)
    return name or model.lower()
