"""The package installs without a network, and the documented examples run."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

PROJECT = Path(__file__).parents[2]


def run(*command, cwd, **variables):
    env = {k: v for k, v in os.environ.items() if not k.startswith(("GIT_", "LEASED_", "PYTHON"))}
    result = subprocess.run(command, cwd=cwd, env=env | variables, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def examples(page):
    found = re.findall(r"^```python\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)
    assert found
    return found


def wheel(directory):
    run(sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", directory, cwd=PROJECT)
    (file,) = directory.glob("*.whl")
    return file


def git_url(directory):
    """Commit the working tree's package, since the checkout may have no history."""
    target = directory / "sdk/python"
    shutil.copytree(PROJECT / "src", target / "src")
    for name in ("pyproject.toml", "README.md", "LICENSE", ".gitignore"):
        shutil.copy(PROJECT / name, target)
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com"]
    for command in (["init"], ["add", "."], ["commit", "--message", "package"]):
        run(*git, *command, cwd=directory, GIT_CONFIG_GLOBAL=os.devnull)
    return f"git+{directory.as_uri()}#subdirectory=sdk/python"


@pytest.mark.parametrize("source", [wheel, git_url])
def test_the_installed_package_runs_the_examples(source, tmp_path, leased_agent):
    site = tmp_path / "site"
    pip = [sys.executable, "-m", "pip", "install", "--no-index", "--no-build-isolation"]
    pip += ["--no-cache-dir", "--no-compile", "--disable-pip-version-check", "--target", site]
    run(*pip, source(tmp_path / "source"), cwd=tmp_path)
    assert (site / "leased/py.typed").exists()

    scripts = examples(PROJECT / "README.md") + examples(PROJECT / "../../docs/python.md")
    scripts += examples(PROJECT / "../../docs/batch-jobs.md")
    # -S leaves only the standard library beside the package.
    python = [sys.executable, "-S", "-W", "error", "-c"]
    program = f"for script in {scripts!r}: exec(script, {{}})"
    output = run(*python, program, cwd=tmp_path, PYTHONPATH=str(site), LEASED_URL=leased_agent.url)
    assert output.startswith("allowed\nallowed\n") and "step 2" in output
