"""The arguments of an OpenAI or Anthropic call, as the JSON from which the agent estimates."""

import base64
import dataclasses
import enum
import os
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from ._errors import Invalid

MAX_SIZE = 64 << 20
"""The most characters of a request. The providers accept less."""
MAX_DEPTH = 100
"""The deepest nesting of a request, which also ends a cycle."""

_CAPS = ("max_tokens", "max_completion_tokens", "max_output_tokens", "max_tokens_to_sample")
_FIELDS = {
    *_CAPS,
    *("model", "n", "best_of", "dimensions", "encoding_format", "stop", "stop_sequences"),
    *("messages", "input", "prompt", "suffix", "system", "instructions", "prediction", "documents"),
    *("tools", "tool_choice", "functions", "function_call", "web_search_options", "toolConfig"),
    *("response_format", "text", "text_format", "output_format", "output_config"),
    *("thinking", "reasoning", "cache_control", "inferenceConfig"),
}
"""The arguments that affect the cost. Others are not sent, since any of them may be a secret."""
_TOOL_SECRETS = ("authorization", "headers")
_UNSET_TYPES = ("NotGiven", "Omit")
_UNREAD_FILE = "AAAA"
"""Base64 in place of a file that the provider's SDK will read. It counts as one image or page."""


class LLMRequest:
    """A snapshot of a call's arguments. It shares their strings. No error quotes them."""

    __slots__ = ("_size", "_text_size", "api", "body")

    def __init__(self, arguments: Mapping[str, Any]) -> None:
        self._size = self._text_size = 0
        fields = _dump(arguments)
        if not isinstance(fields, Mapping):
            kind = type(arguments).__name__
            raise Invalid(f"request: is a {kind}, must be a dict of the call's arguments")
        if isinstance(extra := fields.get("extra_body"), Mapping):
            fields = {**fields, **extra}
        self.body: dict[str, Any] = {
            name: self._copy(name, value, 0)
            for name, value in fields.items()
            if name in _FIELDS and value is not None and _is_set(value)
        }
        tools = self.body.get("tools")
        for tool in tools if isinstance(tools, list) else ():
            for name in _TOOL_SECRETS if isinstance(tool, dict) else ():
                tool.pop(name, None)
        continues = any(fields.get(name) for name in ("previous_response_id", "conversation"))
        self.api = _detect_api(self.body, continues)

    def rough_tokens(self) -> dict[str, int]:
        """Return the counts that the outage policy uses if no agent can estimate."""
        cap = next((n for n in map(self.body.get, _CAPS) if type(n) is int and n > 0), 1024)
        choices = n if type(n := self.body.get("n")) is int and n > 0 else 1
        output = 0 if self.api == "embeddings" else min(cap * choices, MAX_SIZE)
        return {"input_tokens": self._text_size // 4 + 1, "output_tokens": output}

    def _copy(self, field: str, value: Any, depth: int, name: object = None) -> Any:
        if not isinstance(value, (str, dict, list, int, float)):
            value = _dump(value)
        size = len(value) if isinstance(value, str) else 1
        self._size += size + 1
        if self._size > MAX_SIZE:
            raise Invalid(f"request: is too large, must have at most {MAX_SIZE} characters")
        if depth > MAX_DEPTH:
            raise Invalid(f"request[{field!r}]: must be nested at most {MAX_DEPTH} deep")
        if value is None or isinstance(value, (str, int, float)):
            media = name in ("url", "image_url", "data", "file_data", "bytes")
            self._text_size += min(size, 4096) if media else size
            return value
        if isinstance(value, Mapping):
            return {
                str(k): self._copy(field, v, depth + 1, k) for k, v in value.items() if _is_set(v)
            }
        if isinstance(value, Collection) and not isinstance(value, Iterator):
            return [self._copy(field, item, depth + 1) for item in value]
        raise Invalid(
            f"request[{field!r}]: has a {type(value).__name__}, must have only JSON values and"
            " pydantic models; pass a list instead of an iterator, which can be read only once"
        )


def _is_set(value: object) -> bool:
    return type(value).__name__ not in _UNSET_TYPES


def _dump(value: Any) -> Any:
    """Convert an object that the providers' SDKs accept, or else return it unchanged."""
    if isinstance(value, type):  # a structured output
        if hasattr(value, "model_json_schema"):
            return value.model_json_schema()
        return {name: str(kind) for name, kind in getattr(value, "__annotations__", {}).items()}
    if hasattr(value, "model_dump"):
        return value.model_dump(mode="json", exclude_unset=True, warnings=False)
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, bytes | bytearray):
        return base64.b64encode(value).decode()
    if isinstance(value, os.PathLike) or hasattr(value, "read"):
        return _UNREAD_FILE
    for method in ("tolist", "to_dict"):  # NumPy, and the function tools of Anthropic's SDK
        if hasattr(value, method):
            return getattr(value, method)()
    return value


def _detect_api(body: Mapping[str, Any], continues: bool) -> str:
    """Name the API. A call that `continues` a stored conversation needs no input."""
    model = str(body.get("model", "")).lower()
    if "messages" in body:
        return "messages" if "claude" in model or "system" in body else "chat"
    if "input" in body and ("embed" in model or body.keys() & {"dimensions", "encoding_format"}):
        return "embeddings"
    if continues or body.keys() & {"input", "instructions"} or isinstance(body.get("prompt"), dict):
        return "responses"
    if "prompt" in body:
        return "completions"
    raise Invalid(
        "request: has no messages, input or prompt, must be the arguments of an OpenAI or"
        " Anthropic call"
    )
