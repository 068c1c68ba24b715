"""Writes the wheels and npm packages of a release: a pure pair, and a pair for each binary.

deploy/release.sh runs this program. SOURCE_DATE_EPOCH is the time of the commit.
"""

import argparse
import gzip
import io
import itertools
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import NamedTuple

from leased_version import PROJECT, client_sources, versions

TYPESCRIPT = PROJECT.parent / "typescript"
_MTIME = 315_619_200  # 1980-01-02: files that are older cannot be added to a zip archive

Files = dict[str, bytes]
"""The contents of an archive, by path."""


class Platform(NamedTuple):
    """The names of a platform in Node.js and in wheels."""

    os: str
    cpu: str
    wheel_tags: list[str]

    @property
    def binary(self) -> str:
        """The path of the binary in a package."""
        return "bin/leased.exe" if self.os == "win32" else "bin/leased"


def _linux(cpu: str, machine: str) -> Platform:
    # The binary is static, so one wheel serves glibc and musl.
    policies = ("manylinux2014", "manylinux_2_17", "musllinux_1_1")
    return Platform("linux", cpu, [f"{policy}_{machine}" for policy in policies])


# Go 1.27 needs macOS 13, and cross-compiles GOARCH=arm for ARMv7.
PLATFORMS = {
    "linux/amd64": _linux("x64", "x86_64"),
    "linux/arm64": _linux("arm64", "aarch64"),
    "linux/386": _linux("ia32", "i686"),
    "linux/arm": _linux("arm", "armv7l"),
    "darwin/amd64": Platform("darwin", "x64", ["macosx_13_0_x86_64"]),
    "darwin/arm64": Platform("darwin", "arm64", ["macosx_13_0_arm64"]),
    "windows/amd64": Platform("win32", "x64", ["win_amd64"]),
    "windows/arm64": Platform("win32", "arm64", ["win_arm64"]),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("version", help="the output of deploy/version.sh")
    parser.add_argument("out", type=Path, help="an existing directory")
    parser.add_argument("binaries", nargs="*", metavar="GOOS/GOARCH=BINARY")
    parser.add_argument("--clients", choices=["all", "python"], default="all")
    args = parser.parse_args()
    binaries = {}
    for argument in args.binaries:
        target, _, path = argument.partition("=")
        if target in PLATFORMS:
            binaries[target] = Path(path)
        else:
            print(f"release: no wheel or npm package is defined for {target}", file=sys.stderr)
    javascript = compile_typescript() if args.clients == "all" else {}
    write_packages(args.out, args.version, javascript, binaries)


def compile_typescript() -> Files:
    """Compile into a new directory, because dist/ keeps the output of deleted source files."""
    if not (TYPESCRIPT / "node_modules/.bin/tsc").exists():
        flags = ["--include=dev", "--ignore-scripts", "--no-audit", "--no-fund"]
        subprocess.run(["npm", "ci", *flags], cwd=TYPESCRIPT, check=True)
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["node", "build.mjs", Path(directory, "dist")], cwd=TYPESCRIPT, check=True)
        return _read_files(Path(directory), "dist/**/*.*")


def write_packages(out: Path, described: str, javascript: Files, binaries: dict[str, Path]) -> None:
    """Write the wheels to the directory `out`, and the npm packages unless `javascript` is empty.

    The keys of `binaries` are those of PLATFORMS.
    """
    contents = itertools.chain(
        client_sources(), javascript.values(), map(Path.read_bytes, binaries.values())
    )
    version = versions(described, int(os.environ.get("SOURCE_DATE_EPOCH") or 0), contents)
    _write_wheel(out, version.pep440)
    if javascript:
        _write_npm(out, version.semver, javascript, None)
    for target, path in binaries.items():
        platform = PLATFORMS[target]
        _write_platform_wheel(out, version.pep440, platform, path)
        if javascript:
            files = javascript | {platform.binary: path.read_bytes()}
            _write_npm(out, version.semver, files, platform)


def _write_wheel(out: Path, version: str, **variables: str) -> None:
    variables |= {"LEASED_WHEEL_VERSION": version, "SOURCE_DATE_EPOCH": str(_MTIME)}
    command = [sys.executable, "-B", "-m", "hatchling", "build", "--target=wheel"]
    command.append(f"--directory={out.resolve()}")
    subprocess.run(command, cwd=PROJECT, env=os.environ | variables, check=True)


def _write_platform_wheel(out: Path, version: str, platform: Platform, binary: Path) -> None:
    tag = "py3-none-" + ".".join(sorted(platform.wheel_tags))
    with tempfile.TemporaryDirectory() as directory:
        # The wheel takes the script's name and mode from the file.
        script = Path(directory, Path(platform.binary).name)
        shutil.copyfile(binary, script)
        script.chmod(0o755)
        _write_wheel(out, version, LEASED_WHEEL_BINARY=str(script), LEASED_WHEEL_TAG=tag)


def _write_npm(out: Path, version: str, files: Files, platform: Platform | None) -> None:
    manifest = json.loads((TYPESCRIPT / "package.json").read_bytes()) | {"version": version}
    del manifest["scripts"], manifest["devDependencies"]
    suffix = "any"
    if platform:
        # "bin" is the binary itself, so no wrapper has to forward signals and exit codes.
        manifest |= {"os": [platform.os], "cpu": [platform.cpu], "bin": {"leased": platform.binary}}
        manifest["files"].append("bin")
        manifest["preferUnplugged"] = True  # Yarn cannot run a binary inside its zip cache
        suffix = f"{platform.os}-{platform.cpu}"
    metadata = {"package.json": f"{json.dumps(manifest, indent=2)}\n".encode()}
    metadata |= _read_files(TYPESCRIPT, "README.md", "LICENSE")
    _write_tarball(out / f"leased-{version}-{suffix}.tgz", metadata | files)


def _write_tarball(path: Path, files: Files) -> None:
    """Write a reproducible npm package. Files below `bin/` are executable."""
    with (
        path.open("wb") as file,
        gzip.GzipFile("", "wb", compresslevel=6, fileobj=file, mtime=0) as compressed,
        tarfile.open(fileobj=compressed, mode="w") as archive,
    ):
        for name, data in files.items():
            entry = tarfile.TarInfo(f"package/{name}")
            entry.size, entry.mtime = len(data), _MTIME
            entry.mode = 0o755 if name.startswith("bin/") else 0o644
            archive.addfile(entry, io.BytesIO(data))


def _read_files(root: Path, *patterns: str) -> Files:
    """Return the files below `root` that match the glob patterns, in a fixed order."""
    paths = sorted(path for pattern in patterns for path in root.glob(pattern))
    return {path.relative_to(root).as_posix(): path.read_bytes() for path in paths}


if __name__ == "__main__":
    main()
