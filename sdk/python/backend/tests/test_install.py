"""Installs the packages as a user without Go does, and runs the manual's first programs."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time
import venv
from pathlib import Path

import pytest

from leased_version import PROJECT

ROOT = PROJECT.parents[1]
BINARY = os.environ["LEASED_BIN"]
FIRST_DECISION_SECONDS = 3
COLD_STARTS = 5  # the fastest one counts, because a busy machine only ever adds time
FIND_BINARY = "from leased._binary import find_binary; print(find_binary())"


class Sandbox:
    """An empty project, home directory and virtual environment, which is not activated."""

    def __init__(self, root):
        self.root, self.path, self.python = root, root / "path", root / "venv/bin/python"
        self.path.mkdir()
        for tool in ("sh", "git", "sed", "basename", "uname", "node", "npm", "npx"):
            (self.path / tool).symlink_to(shutil.which(tool))
        venv.create(root / "venv", symlinks=True)
        (root / "package.json").write_text("{}")
        self.env = {"PATH": str(self.path), "HOME": tempfile.mkdtemp(dir=root)}
        self.env |= {f"npm_config_{name}": "false" for name in ("audit", "update_notifier")}

    def run(self, *command, status=0, **variables):
        env = self.env | variables
        done = subprocess.run(
            command, cwd=self.root, env=env, capture_output=True, text=True, timeout=300
        )
        assert done.returncode == status, done.stdout + done.stderr
        return (done.stderr if status else done.stdout).strip()

    def pip_install(self, *args, **variables):
        pip = [sys.executable, "-m", "pip", "--python", self.python]
        self.run(*pip, "install", "--no-index", *args, **variables)

    def pip_install_source(self, *args):
        """Build with the hatchling of this environment, which pip would otherwise download."""
        self.pip_install("--no-build-isolation", *args, PYTHONPATH=sysconfig.get_path("purelib"))

    def npm_install(self, file):
        self.run("npm", "install", "--offline", "--ignore-scripts", file)

    def program(self, language):
        """Return the command that runs the first program of the client's README."""
        client = "python" if language == "python" else "typescript"
        page = (ROOT / "sdk" / client / "README.md").read_text()
        code = re.search(rf"^```{language}\n(.*?)^```", page, re.M | re.S)[1]
        assert len(code.splitlines()) <= 5
        interpreter, name = (
            (self.python, "hello.py") if client == "python" else ("node", "hello.mjs")
        )
        (self.root / name).write_text(code)
        return interpreter, name

    def cold_start(self, language):
        """Run the first program as a new user, and return the seconds that it took."""
        command, began = self.program(language), time.monotonic()
        assert self.run(*command, HOME=tempfile.mkdtemp(dir=self.root)).lower() == "true 59"
        seconds = time.monotonic() - began
        print(f"{language}: first decision in {seconds:.2f} s")
        return seconds

    def check_pure_client(self, language):
        assert "cannot find the leased binary" in self.run(*self.program(language), status=1)
        (self.path / "leased").symlink_to(BINARY)
        self.cold_start(language)

    def check_platform_package(self, language):
        (self.path / "leased").symlink_to(shutil.which("false"))  # the package's binary must win
        assert any(self.cold_start(language) < FIRST_DECISION_SECONDS for _ in range(COLD_STARTS))
        error = self.run(*self.program(language), status=1, LEASED_BIN="/no/such/file")
        assert re.search("LEASED_BIN: is ./no/such/file., must be", error)


@pytest.fixture
def sandbox():
    # A local agent exits when its state directory is deleted.
    with tempfile.TemporaryDirectory(prefix="leased-", ignore_cleanup_errors=True) as directory:
        yield Sandbox(Path(directory).resolve())


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """Return the pure package and that of this platform, by file extension."""
    out = tmp_path_factory.mktemp("release")
    target = "/".join(subprocess.check_output(["go", "env", "GOOS", "GOARCH"], text=True).split())
    program = PROJECT / "backend/leased_release.py"
    subprocess.run([sys.executable, program, "0123abc", out, f"{target}={BINARY}"], check=True)
    return {
        ("pure" if p.stem.endswith("-any") else "platform") + p.suffix: p for p in out.iterdir()
    }


@pytest.fixture
def repository(sandbox):
    """Commit the working tree's clients, since the checkout may have no history."""
    path = sandbox.root / "repository"
    ignore = shutil.ignore_patterns("node_modules", "dist", "*cache*")
    shutil.copytree(ROOT / "sdk", path / "sdk", ignore=ignore)
    for name in ("package.json", ".gitignore"):
        shutil.copy(ROOT / name, path)
    sandbox.run("git", "init", path)
    commit(sandbox, path)
    return path


def commit(sandbox, path):
    git = ["git", "-C", path, "-c", "user.name=test", "-c", "user.email=test@example.com"]
    sandbox.run(*git, "add", ".")
    sandbox.run(*git, "commit", "--message", "change")


def test_platform_wheel(sandbox, release):
    sandbox.pip_install(release["platform.whl"])
    sandbox.check_platform_package("python")
    assert sandbox.run("venv/bin/leased", "version").startswith("leased ")


def test_platform_wheel_in_a_target_directory(sandbox, release):
    sandbox.pip_install("--no-compile", "--target", "site", release["platform.whl"])
    found = sandbox.run(sandbox.python, "-c", FIND_BINARY, PYTHONPATH="site")
    assert found == str(sandbox.root / "site/bin/leased")


def test_platform_npm_package(sandbox, release):
    sandbox.npm_install(release["platform.tgz"])
    sandbox.check_platform_package("js")
    # A wrapper would have to forward signals.
    assert (sandbox.root / "node_modules/.bin/leased").stat().st_size == os.stat(BINARY).st_size
    assert "unknown" in sandbox.run("npx", "--no", "--offline", "leased", "mistake", status=2)


def test_pure_wheel(sandbox, release):
    sandbox.pip_install(release["pure.whl"])
    sandbox.check_pure_client("python")


def test_pure_npm_package(sandbox, release):
    sandbox.npm_install(release["pure.tgz"])
    sandbox.check_pure_client("js")


def test_pip_installs_and_upgrades_from_a_git_url(sandbox, repository):
    url = f"git+{repository.as_uri()}#subdirectory=sdk/python"
    sandbox.pip_install_source("--no-compile", url)
    (repository / "sdk/python/src/leased/added.py").touch()
    commit(sandbox, repository)
    sandbox.pip_install_source(url)
    sandbox.run(sandbox.python, "-c", "import leased.added")
    sandbox.check_pure_client("python")


def test_npm_installs_from_a_git_url(sandbox, repository):
    # The compiler comes from this user's npm cache or registry.
    env = {k: v for k, v in os.environ.items() if k != "PATH" and not k.startswith("GIT_")}
    sandbox.run("npm", "install", "--prefer-offline", f"git+{repository.as_uri()}", **env)
    assert (sandbox.root / "node_modules/leased/dist/index.d.ts").exists()
    sandbox.check_pure_client("js")


def test_editable_install_of_the_source_distribution(sandbox):
    build = [sys.executable, "-m", "hatchling", "build", "--target=sdist"]
    subprocess.run([*build, f"--directory={sandbox.root}"], cwd=PROJECT, check=True)
    (archive,) = sandbox.root.glob("leased-*.tar.gz")
    shutil.unpack_archive(archive, sandbox.root)
    source = sandbox.root / archive.name.removesuffix(".tar.gz")
    sandbox.pip_install_source("--editable", source)
    found = sandbox.run(sandbox.python, "-c", "import leased; print(leased.__file__)")
    assert found == str(source / "src/leased/__init__.py")
