"""Model names of LLM providers."""

import re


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
