"""pytest fixtures that run a local agent in a temporary directory, and on free loopback ports."""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
import tempfile
import threading
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from ._binary import find_binary
from ._errors import LeasedError
from ._local import redirect_clients

Budgets = str | Path | Sequence[Mapping[str, Any]] | None
"""A budget file's text, its path, or its list of budgets."""

_READY = re.compile(r"agent is ready: http (.+?), (?:http|grpc|metrics|cluster) ")
_START_TIMEOUT = 60.0  # seconds; generous, because CI machines stall
_OUTPUT_LINES = 200


class Agent:
    """A running agent, which a `with` block stops. `url` is its endpoint.

    The binary is that of `Client.local()`. `args` are further flags. The agent
    ignores the `LEASED_*` variables, so a test cannot reach a real cluster by accident.
    """

    def __init__(self, budgets: Budgets = None, *args: str) -> None:
        try:
            binary = find_binary()
        except LeasedError as error:
            raise RuntimeError(f"set LEASED_BIN to the leased binary: {error}") from None
        self.url = ""
        self._scheme = "https" if any(a.startswith("--tls-cert") for a in args) else "http"
        self._directory = tempfile.TemporaryDirectory(prefix="leased-")
        self.state_dir = Path(self._directory.name)
        """The value of `LEASED_STATE_DIR` with which `Client.local()` joins this agent."""
        flags = ["--http-listen", "127.0.0.1:0", "--listen", "127.0.0.1:0"]
        flags += ["--node-listen", "127.0.0.1:0", *_file_flag(budgets, self.state_dir), *args]
        self._start([binary, "agent", "--local-state-dir", str(self.state_dir), *flags])
        if not self.url:
            self.stop()
            raise RuntimeError(f"leased agent did not start:\n{self.output}")

    @property
    def output(self) -> str:
        """The last lines that the agent has written."""
        return "".join(self._output.copy())

    def stop(self) -> None:
        """Kill the agent and delete its data. A test can call this to simulate an outage."""
        self._kill()
        self._directory.cleanup()

    def __enter__(self) -> Agent:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _start(self, command: list[str]) -> None:
        self._output: deque[str] = deque(maxlen=_OUTPUT_LINES)
        self._started = threading.Event()
        self.process = subprocess.Popen(
            command,
            env={k: v for k, v in os.environ.items() if not k.startswith("LEASED_")},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
        )
        self._reader = threading.Thread(target=self._read_output, daemon=True)
        self._reader.start()
        try:
            self._started.wait(_START_TIMEOUT)
        finally:
            if not self.url:
                self._kill()

    def _kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self._reader.join()

    def _read_output(self) -> None:
        assert self.process.stdout is not None
        with self.process.stdout as lines:
            for line in lines:
                self._output.append(line)
                if not self.url and (ready := _READY.search(line)):
                    if re.fullmatch(r"[^/]+:\d+", ready[1]):
                        self.url = f"{self._scheme}://{ready[1]}"
                    else:
                        self.url = f"unix://{Path(ready[1]).absolute()}"
                    self._started.set()
        self._started.set()


def _file_flag(budgets: Budgets, directory: Path) -> list[str]:
    if not budgets:
        return []
    if isinstance(budgets, Path):
        return ["--file", str(budgets)]
    file = directory / "budgets.yaml"
    text = budgets if isinstance(budgets, str) else json.dumps({"budgets": list(budgets)})
    file.write_text(text, encoding="utf-8")
    return ["--file", str(file)]


@pytest.fixture
def leased_budgets() -> Budgets:
    """The budgets of `leased_agent`: none, unless a test module or conftest.py overrides this."""
    return None


@pytest.fixture
def leased_agent(leased_budgets: Budgets, monkeypatch: pytest.MonkeyPatch) -> Iterator[Agent]:
    """A new agent for one test, which `leased.Client()` and `leased.Client.local()` use."""
    with Agent(leased_budgets) as agent, redirect_clients(str(agent.state_dir)):
        monkeypatch.setenv("LEASED_URL", agent.url)
        monkeypatch.setenv("LEASED_STATE_DIR", str(agent.state_dir))
        monkeypatch.delenv("LEASED_TOKEN", raising=False)
        yield agent


@pytest.fixture(scope="session")
def start_leased_agent() -> Iterator[Callable[..., Agent]]:
    """A function with the arguments of `Agent`. Its agents run until the session ends."""
    with contextlib.ExitStack() as agents:
        # Client.local() must not use the user's state. Its agent exits when this is deleted.
        state = tempfile.TemporaryDirectory(prefix="leased-", ignore_cleanup_errors=True)
        environment = agents.enter_context(pytest.MonkeyPatch.context())
        environment.setenv("LEASED_STATE_DIR", agents.enter_context(state))
        agents.enter_context(redirect_clients(state.name))
        yield lambda budgets=None, *args: agents.enter_context(Agent(budgets, *args))
