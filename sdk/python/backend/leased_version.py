"""Converts a build's version to package versions that sort as the commits do."""

import hashlib
import re
import time
from collections.abc import Iterable
from typing import NamedTuple

# Builds without a version tag are development versions of this release.
NEXT_RELEASE = "0.6.0"
# What deploy/version.sh prints for such a build.
_DEVELOPMENT = re.compile(rf"v?{re.escape(NEXT_RELEASE)}-dev(?:\.\d+\.g(.+))?")
_TAGGED = re.compile(r"v?(\d+)\.(\d+)(?:\.(\d+))?(.*)")
_SUFFIX = re.compile(r"(?:-?(alpha|beta|rc)\.?(\d*))?(?:-(\d+)-(g[0-9a-f]+))?(?:-dirty)?")
_COMMIT = re.compile(r"[0-9a-f]{7,64}(-dirty)?")
_PHASES = {"alpha": "a", "beta": "b", "rc": "rc"}


class Versions(NamedTuple):
    """One version, in the notations of pip and npm."""

    pep440: str
    semver: str


def versions(described: str, epoch: int, contents: Iterable[bytes]) -> Versions:
    """Return the versions of a build whose commit has the Unix time `epoch`.

    pip skips a wheel whose version is already installed. If `described` does not identify the
    source, the versions therefore end with a hash of `contents`.
    """
    if development := _DEVELOPMENT.fullmatch(described):
        described = development[1] or "dev"
    timestamp = time.strftime("%Y%m%d%H%M%S", time.gmtime(epoch))
    digest = _digest(contents) if described == "dev" or described.endswith("-dirty") else ""
    tagged = _TAGGED.fullmatch(described)
    if not tagged:
        label = _label("g" + described if _COMMIT.fullmatch(described) else described, digest)
        return Versions(
            f"{NEXT_RELEASE}.dev{timestamp}+{label}", f"{NEXT_RELEASE}-dev.{timestamp}.{label}"
        )
    major, minor, patch = (int(n or 0) for n in tagged.group(1, 2, 3))
    release = f"{major}.{minor}.{patch}"
    # SemVer has no post-releases, so it gets the lowest pre-releases of the next patch version.
    successor = f"{major}.{minor}.{patch + 1}-0"
    suffix = _SUFFIX.fullmatch(tagged[4])
    if not suffix:  # a kind of pre-release that PEP 440 lacks
        label = _label(tagged[4], digest)
        return Versions(f"{release}.dev{timestamp}+{label}", f"{release}-0.{timestamp}.{label}")

    phase, number, distance, commit = suffix.groups("")
    tag = Versions(release, release)
    if phase:
        successor = f"{release}-{phase}.{int(number or 0)}"
        tag = Versions(f"{release}{_PHASES[phase]}{int(number or 0)}", successor)
    if not commit and not digest:
        return tag
    post, label = int(distance or 0), _label(commit, digest and f"dirty.{digest}")
    return Versions(f"{tag.pep440}.post{post}+{label}", f"{successor}.{post}.{label}")


def _digest(contents: Iterable[bytes]) -> str:
    hashes = b"".join(hashlib.sha256(content).digest() for content in contents)
    return "h" + hashlib.sha256(hashes).hexdigest()[:8]


def _label(*parts: str) -> str:
    """Return dot-separated identifiers. Neither notation has numbers with leading zeros."""
    words = re.findall(r"[a-z0-9]+", ".".join(parts).lower())
    return ".".join(str(int(word)) if word.isdigit() else word for word in words) or "unknown"
