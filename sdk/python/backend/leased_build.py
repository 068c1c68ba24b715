"""The build backend (PEP 517 and PEP 660), which also writes the wheels of a release.

It is in the source tree so that neither `pip install` nor `make release` needs a package index.
"""

import base64
import email
import gzip
import hashlib
import io
import itertools
import stat
import subprocess
import sys
import tarfile
import zipfile
from collections.abc import Sequence
from pathlib import Path

from leased_version import NEXT_RELEASE, versions

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

PROJECT = Path(__file__).resolve().parents[1]

Files = dict[str, bytes]
"""The contents of an archive, by path."""

# The core metadata field of each key of pyproject.toml's [project] table.
_FIELDS = {
    "name": "Name",
    "description": "Summary",
    "license": "License-Expression",
    "requires-python": "Requires-Python",
    "dependencies": "Requires-Dist",
    "classifiers": "Classifier",
}
_MTIME = 315_619_200  # 1980-01-02: files that are older cannot be added to a zip archive


def build_wheel(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    """Write the pure wheel, and return its file name."""
    return write_wheel(Path(wheel_directory), _source_version(), client_files()).name


def build_editable(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    """Write a wheel that adds the source directory to sys.path, and return its file name."""
    files = {"leased.pth": f"{PROJECT / 'src'}\n".encode()}
    return write_wheel(Path(wheel_directory), _source_version(), files).name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    """Write the source distribution, and return its file name."""
    version = _source_version()
    files = read_files(PROJECT, "pyproject.toml", "README.md", "LICENSE", "backend/*.py")
    files |= {f"src/{name}": data for name, data in client_files().items()}
    files["PKG-INFO"] = _metadata(version)["METADATA"]
    path = Path(sdist_directory, f"leased-{version}.tar.gz")
    return write_tarball(path, f"leased-{version}", files).name


def read_files(root: Path, *patterns: str) -> Files:
    """Return the files below `root` that match the glob patterns, in a fixed order."""
    paths = sorted(path for pattern in patterns for path in root.glob(pattern))
    return {path.relative_to(root).as_posix(): path.read_bytes() for path in paths}


def client_files() -> Files:
    """Return the files of the importable package."""
    return read_files(PROJECT / "src", "leased/**/*.py", "leased/**/*.pyi", "leased/py.typed")


def write_wheel(out: Path, version: str, files: Files, platforms: Sequence[str] = ("any",)) -> Path:
    """Write a reproducible wheel. Files below `bin/` are installed in the scripts directory."""
    info, scripts = f"leased-{version}.dist-info/", f"leased-{version}.data/scripts/"
    entries = {
        scripts + name.removeprefix("bin/") if name.startswith("bin/") else name: data
        for name, data in files.items()
    }
    entries |= {info + name: data for name, data in _metadata(version).items()}
    entries[info + "WHEEL"] = _lines(
        "Wheel-Version: 1.0",
        "Generator: leased_build",
        f"Root-Is-Purelib: {'true' if 'any' in platforms else 'false'}",
        *(f"Tag: py3-none-{platform}" for platform in platforms),
    )
    entries[info + "RECORD"] = _lines(
        *itertools.starmap(_record, entries.items()), f"{info}RECORD,,"
    )
    path = out / f"leased-{version}-py3-none-{'.'.join(sorted(platforms))}.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for name, data in entries.items():
            entry = zipfile.ZipInfo(name)
            entry.create_system = 3  # Unix, so that the mode applies
            mode = 0o755 if name.startswith(scripts) else 0o644
            entry.external_attr = (stat.S_IFREG | mode) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return path


def write_tarball(path: Path, root: str, files: Files) -> Path:
    """Write a reproducible .tar.gz of one directory. Files below `bin/` are executable."""
    with (
        path.open("wb") as file,
        gzip.GzipFile("", "wb", compresslevel=6, fileobj=file, mtime=0) as compressed,
        tarfile.open(fileobj=compressed, mode="w") as archive,
    ):
        for name, data in files.items():
            entry = tarfile.TarInfo(f"{root}/{name}")
            entry.size, entry.mtime = len(data), _MTIME
            entry.mode = 0o755 if name.startswith("bin/") else 0o644
            archive.addfile(entry, io.BytesIO(data))
    return path


def _metadata(version: str) -> Files:
    """Return the files of the .dist-info directory that are the same on every platform."""
    project = tomllib.loads((PROJECT / "pyproject.toml").read_text("utf-8"))["project"]
    supported = {*_FIELDS, "dynamic", "readme", "entry-points"}
    if unknown := project.keys() - supported:
        raise ValueError(f"[project] has the keys {sorted(unknown)}; allowed: {sorted(supported)}")
    headers = ["Metadata-Version: 2.4", f"Version: {version}"]
    for key, field in _FIELDS.items():
        values = project[key] if isinstance(project[key], list) else [project[key]]
        headers += [f"{field}: {value}" for value in values]
    headers += ["License-File: LICENSE", "Description-Content-Type: text/markdown"]
    entry_points = []
    for group, members in project["entry-points"].items():
        entry_points += [f"[{group}]", *(f"{name} = {value}" for name, value in members.items())]
    return {
        "METADATA": _lines(*headers, "") + (PROJECT / project["readme"]).read_bytes(),
        "entry_points.txt": _lines(*entry_points),
        "licenses/LICENSE": (PROJECT / "LICENSE").read_bytes(),
    }


def _source_version() -> str:
    """Return the version of this source distribution, checkout or plain directory."""
    if (PROJECT / "PKG-INFO").exists():
        return str(email.message_from_bytes((PROJECT / "PKG-INFO").read_bytes())["Version"])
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
    return versions(described or "dev", int(epoch or 0), client_files().values()).pep440


def _git(*args: str) -> str:
    """Return the output of a git command, or "" without git or a repository."""
    try:
        output = subprocess.check_output(["git", *args], cwd=PROJECT, stderr=subprocess.DEVNULL)
    except (OSError, subprocess.CalledProcessError):
        return ""
    return output.decode().strip()


def _record(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}"


def _lines(*lines: str) -> bytes:
    return "".join(f"{line}\n" for line in lines).encode()
