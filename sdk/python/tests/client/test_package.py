"""The package installs without a network, and the documented examples run."""

import os
import re
import subprocess
import sys
from pathlib import Path

PROJECT = Path(__file__).parents[2]


def run(*command, cwd, **variables):
    env = {k: v for k, v in os.environ.items() if not k.startswith(("GIT_", "LEASED_", "PYTHON"))}
    result = subprocess.run(command, cwd=cwd, env=env | variables, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def examples(page):
    # The examples after this heading need frameworks or pytest: see make journey.
    text = page.read_text().partition("\n## Python frameworks\n")[0]
    found = re.findall(r"^```python\n(.*?)^```", text, re.MULTILINE | re.DOTALL)
    assert found
    # backend/tests runs Client.local(), in a temporary home directory.
    return [example.replace("Client.local()", "Client()") for example in found]


def test_the_installed_package_runs_the_examples(tmp_path, leased_agent):
    site = tmp_path / "site"
    pip = [sys.executable, "-m", "pip", "install", "--no-index", "--no-build-isolation"]
    pip += ["--no-cache-dir", "--no-compile", "--disable-pip-version-check", "--target", site]
    run(*pip, PROJECT, cwd=tmp_path)
    assert (site / "leased/py.typed").exists()

    scripts = examples(PROJECT / "README.md")
    # The manual's examples continue each other.
    scripts.append("".join(examples(PROJECT / "../../docs/integrations/python.md")))
    # -S leaves only the standard library beside the package.
    python = [sys.executable, "-S", "-W", "error", "-c"]
    program = f"for script in {scripts!r}: exec(script, {{}})"
    output = run(*python, program, cwd=tmp_path, PYTHONPATH=str(site), LEASED_URL=leased_agent.url)
    assert output.startswith("True 59\nallowed\nallowed\n") and "step 2\nTrue 59\n" in output
