"""Locates the `leased` binary."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

from ._errors import LeasedError

_NAME = "leased.exe" if os.name == "nt" else "leased"


def find_binary() -> str:
    """Return the absolute path of `LEASED_BIN`, the wheel's binary, or `leased` on `PATH`.

    Raises LeasedError with the code "binary_not_found". It is not Unavailable, because a broken
    installation must not fail open.
    """
    if override := os.environ.get("LEASED_BIN"):
        candidates = [override]
        problem = f"LEASED_BIN: is {override!r}, must be an executable file"
    else:
        candidates = [*map(str, _packaged_paths()), _NAME]
        problem = (
            "cannot find the leased binary: add it to PATH, set LEASED_BIN, or install the "
            "wheel for this platform with pip install --force-reinstall FILE"
        )
    for candidate in candidates:
        if found := shutil.which(candidate):
            return str(Path(found).absolute())
    raise LeasedError(problem, "binary_not_found")


def _packaged_paths() -> Iterator[Path]:
    """Yield where the installer of this copy of the package may have put the binary.

    The wheel's RECORD names the path under every installation scheme, whereas sysconfig only
    describes the running interpreter.
    """
    from importlib.metadata import distributions  # slow to import, and rarely needed

    site = Path(__file__).parent.parent
    for distribution in distributions(name="leased", path=[str(site)]):
        # Distribution.files would omit the entry whose file pip has moved.
        for line in (distribution.read_text("RECORD") or "").splitlines():
            path = Path(line.rsplit(",", 2)[0].strip('"'))
            if path.name == _NAME:
                # pip install --target moves the scripts directory after it has written RECORD.
                yield site / path.parent.name / _NAME
                yield (site / path).resolve()
