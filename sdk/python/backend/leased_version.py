"""Converts a build's version to package versions that sort as the commits do."""

import hashlib
import os
import re
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

PROJECT = Path(__file__).resolve().parents[1]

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


def source_version() -> str:
    """Return the version of this checkout or plain directory, unless a release has set one.

    hatchling calls it, except in a source distribution, which records its version.
    """
    if version := os.environ.get("LEASED_WHEEL_VERSION"):
        return version
    described, epoch = "", ""
    if _git("rev-parse", "--show-prefix") == "sdk/python/":  # not vendored in another repository
        # The rules of deploy/version.sh, which needs bash.
        describe, tag = ("describe", "--tags", "--dirty"), f"v{NEXT_RELEASE}"
        described = (
            _git(*describe, "--exact-match", "--match=v[0-9]*")
            or _git(*describe, f"--match={tag}", f"--match={tag}-*")
            or _git(*describe, "--always", "--abbrev=8", "--exclude=*")
        )
        epoch = _git("log", "-1", "--no-show-signature", "--format=%ct")
    return versions(described or "dev", int(epoch or 0), client_sources()).pep440


def client_sources() -> list[bytes]:
    """Return the contents of the client's modules, in a fixed order."""
    return [path.read_bytes() for path in sorted(PROJECT.glob("src/leased/**/*.py"))]


def _git(*args: str) -> str:
    """Return the output of a git command, or "" without git or a repository."""
    try:
        output = subprocess.check_output(["git", *args], cwd=PROJECT, stderr=subprocess.DEVNULL)
    except (OSError, subprocess.CalledProcessError):
        return ""
    return output.decode().strip()


def _digest(contents: Iterable[bytes]) -> str:
    hashes = b"".join(hashlib.sha256(content).digest() for content in contents)
    return "h" + hashlib.sha256(hashes).hexdigest()[:8]


def _label(*parts: str) -> str:
    """Return dot-separated identifiers. Neither notation has numbers with leading zeros."""
    words = re.findall(r"[a-z0-9]+", ".".join(parts).lower())
    return ".".join(str(int(word)) if word.isdigit() else word for word in words) or "unknown"
