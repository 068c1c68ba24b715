"""The build hook of hatchling that adds the `leased` binary to a wheel.

leased_release.py sets the variables. Without them the wheel is pure.
"""

import os
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class BinaryHook(BuildHookInterface[Any]):
    """Installs the executable file LEASED_WHEEL_BINARY as a script, under LEASED_WHEEL_TAG."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if binary := os.environ.get("LEASED_WHEEL_BINARY"):
            build_data["shared_scripts"][binary] = Path(binary).name
            build_data["tag"] = os.environ["LEASED_WHEEL_TAG"]
            build_data["pure_python"] = False
