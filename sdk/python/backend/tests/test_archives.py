"""The versions and formats of the packages, for all platforms. The binaries are placeholders."""

import base64
import csv
import hashlib
import json
import re
import subprocess
import sys
import tarfile
import time
import zipfile

import pytest
from packaging import tags
from packaging.metadata import Metadata
from packaging.utils import parse_wheel_filename
from packaging.version import Version

from leased_release import PLATFORMS, TYPESCRIPT, write_packages
from leased_version import NEXT_RELEASE, PROJECT, versions

ROOT = PROJECT.parents[1]
HISTORY = """dev fffffff 0123456 0123456-dirty 1234e56 my_Build/007 v0.99 v1.0.0-snapshot.01
    v1.0.0-alpha v1.0.0-beta.2 v1.0.0-rc.9 v1.0.0-rc.9-3-gabc1234 v1.0.0-rc10 v1.0.0 v1.0.0-dirty
    v1.0.0-9-gfffffff v1.0.0-10-g0000000 v1.0.0-10-g0000000-dirty v1.0.1-rc.1 1.0.1 2027.01.05"""


def test_versions_are_canonical_and_sort_as_the_commits_do():
    built = [versions(name, epoch, []) for epoch, name in enumerate(HISTORY.split())]
    python, npm = map(list, zip(("0.1.0", "0.1.0"), *built, strict=True))
    assert [str(v) for v in sorted(set(map(Version, python)))] == python
    semver = TYPESCRIPT / "node_modules/.bin/semver"  # prints the valid versions in order
    assert subprocess.check_output([semver, *set(npm)], text=True).split() == npm


@pytest.mark.parametrize("described", ["dev", "abc1234-dirty", "v1.0.0-dirty", "v1.0.0-x-dirty"])
def test_an_uncommitted_change_gives_another_version(described):
    assert not {*versions(described, 0, [b"old"])} & {*versions(described, 0, [b"new"])}


def test_an_untagged_build_is_a_development_version_of_the_next_release():
    name = f"{NEXT_RELEASE}-dev.19700101000000.g0123abcd"
    want = (f"{NEXT_RELEASE}.dev19700101000000+g0123abcd", name)
    assert versions(f"v{name}", 0, []) == versions("0123abcd", 0, []) == want
    assert versions(f"v{NEXT_RELEASE}-dev", 0, [b"x"]) == versions("dev", 0, [b"x"])


def test_every_release_platform_has_packages():
    targets = (ROOT / "deploy/targets.mk").read_text()
    listed = re.search(r"^PLATFORMS := (.*?)\n\n", targets, re.M | re.S)
    assert re.findall(r"\w+/\w+", listed[1]) == list(PLATFORMS)


def test_the_manifest_for_git_urls_agrees_with_the_clients():
    root, client = (json.loads((d / "package.json").read_text()) for d in (ROOT, TYPESCRIPT))
    assert root["devDependencies"].items() <= client["devDependencies"].items()
    for key in ("name", "version", "license", "engines", "main", "types", "dependencies"):
        assert root.get(key) == client.get(key)


def build(directory):
    """Build packages whose binaries contain the name of their platform."""
    out = directory / "release"
    out.mkdir(parents=True)
    binaries = {target: directory / target.replace("/", "-") for target in PLATFORMS}
    for target, path in binaries.items():
        path.write_text(target)
    write_packages(out, "v1.2.3", {"dist/index.js": b""}, binaries)
    return out


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    return build(tmp_path_factory.mktemp("archives"))


def test_a_later_build_has_the_same_bytes(release, tmp_path, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 4e9)
    first, second = (
        {p.name: p.read_bytes() for p in d.iterdir()} for d in (release, build(tmp_path))
    )
    assert len(first) == 2 * (len(PLATFORMS) + 1)
    assert first == second


def test_wheels_can_be_built_without_npm(tmp_path):
    program = PROJECT / "backend/leased_release.py"
    arguments = ["v1.2.3", tmp_path, f"linux/amd64={program}", "--clients=python"]
    subprocess.run([sys.executable, program, *arguments], env={"PATH": str(tmp_path)}, check=True)
    assert [path.suffix for path in tmp_path.iterdir()] == [".whl", ".whl"]


def test_wheel_metadata_matches_the_contents(release):
    info = "leased-1.2.3.dist-info/"
    for path in release.glob("*.whl"):
        with zipfile.ZipFile(path) as wheel:
            files = {name: wheel.read(name) for name in wheel.namelist()}
        _, version, _, named_tags = parse_wheel_filename(path.name)
        assert Metadata.from_email(files[info + "METADATA"], validate=True).version == version
        assert {*re.findall("Tag: (.*)", files[info + "WHEEL"].decode())} == {*map(str, named_tags)}
        assert b"[pytest11]" in files[info + "entry_points.txt"]
        *rows, last = csv.reader(files.pop(info + "RECORD").decode().splitlines())
        assert last == [info + "RECORD", "", ""]
        for name, digest, size in rows:
            data = files.pop(name)
            encoded = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode()
            assert (digest + "=", int(size)) == ("sha256=" + encoded, len(data))
        assert not files


@pytest.mark.parametrize(
    ("target", "pip", "npm"),
    [
        ("linux/amd64", ["manylinux_2_17_x86_64"], "linux-x64"),
        ("linux/arm64", ["musllinux_1_1_aarch64"], "linux-arm64"),
        ("linux/386", ["manylinux2014_i686"], "linux-ia32"),
        ("linux/arm", ["manylinux_2_17_armv7l"], "linux-arm"),
        ("darwin/amd64", [*tags.mac_platforms((13, 0), "x86_64")], "darwin-x64"),
        ("darwin/arm64", [*tags.mac_platforms((15, 1), "arm64")], "darwin-arm64"),
        ("windows/amd64", ["win_amd64"], "win32-x64"),
        ("windows/arm64", ["win_arm64"], "win32-arm64"),
    ],
)
def test_each_platform_gets_its_binary(release, target, pip, npm):
    name = "leased.exe" if target.startswith("windows") else "leased"
    supported = {tags.Tag("py3", "none", platform) for platform in pip}
    (path,) = (p for p in release.glob("*.whl") if parse_wheel_filename(p.name)[3] & supported)
    with zipfile.ZipFile(path) as wheel:
        entry = wheel.getinfo(f"leased-1.2.3.data/scripts/{name}")
        assert (wheel.read(entry).decode(), entry.external_attr >> 16) == (target, 0o100755)
    with tarfile.open(release / f"leased-1.2.3-{npm}.tgz") as package:
        entry = package.getmember(f"package/bin/{name}")
        assert (package.extractfile(entry).read().decode(), entry.mode) == (target, 0o755)
        manifest = json.load(package.extractfile("package/package.json"))
    assert manifest["os"] + manifest["cpu"] == npm.split("-")
    assert manifest["bin"] == {"leased": f"bin/{name}"}
