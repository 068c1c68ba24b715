"""Client.local() with real agents, each in a temporary state directory."""

import asyncio
import json
import os
import pickle
import signal
import struct
import subprocess
import sys
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from client_support import eventually, hourly

import leased
from leased._binary import find_binary


def cli(*args):
    return subprocess.check_output([find_binary(), "local", *args], text=True)


def pid(command="status"):
    return json.loads(cli(command, "-o", "json"))["pid"]


@pytest.fixture
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("LEASED_STATE_DIR", str(tmp_path))
    for name in ("LEASED_URL", "LEASED_ENDPOINTS", "LEASED_TLS_DIR", "LEASED_TOKEN"):
        monkeypatch.setenv(name, "must be ignored")
    yield tmp_path / "local"
    cli("stop")


def test_racing_starts_share_one_detached_agent(state):
    with ThreadPoolExecutor(8) as pool:
        (agent,) = set(pool.map(pid, ["start"] * 8))
    assert os.getsid(agent) == agent
    if Path("/proc/net/unix").exists():
        unix = Path("/proc/net/unix").read_text().split()
        links = [fd.resolve().name for fd in Path(f"/proc/{agent}/fd").iterdir()]
        tcp = Path("/proc/net/tcp").read_text().split()
        sockets = {link[8:-1] for link in links if link.startswith("socket:")}
        assert sockets.intersection(unix)
        assert sockets.isdisjoint(tcp)


def test_counts_survive_a_restart_and_windows_move_while_it_is_down(state):
    client = leased.Client.local(timeout=60, retries=0, fail_open=True)
    api = client.budget("api", limits=hourly(requests=1000))
    assert api.decide(10)
    cli("stop")
    copy = pickle.loads(pickle.dumps(api))
    assert copy.peek().remaining == 990
    assert api.decide(990)
    assert not api.decide()

    cli("stop")
    # The node's clock checkpoint now says that its last entry is two hours older.
    path, layout = state / "data" / "clock", struct.Struct(">48sq?")
    head, at, partial = layout.unpack_from(path.read_bytes())
    checkpoint = layout.pack(head, at - 7200 * 10**9, partial)
    path.write_bytes(checkpoint + zlib.crc32(checkpoint).to_bytes(4, "big"))
    assert api.peek().remaining == 1000
    assert api.decide(1000).remaining == 0


def test_a_reservation_is_settled_after_its_agent_is_killed(state):
    api = leased.Client.local(timeout=60).budget("api", limits=hourly(tokens=1000))
    with api.reserve(800) as reservation:
        os.kill(pid(), signal.SIGKILL)
        api.peek()  # it restarts the agent
        assert reservation.settle(100)
    assert api.decide(850)


def test_a_killed_agent_neither_fails_open_nor_ends_a_wait(state, monkeypatch):
    client = leased.AsyncClient.local(timeout=60, retries=0, fail_open=True)
    api = client.budget("api", limits=hourly(requests=1))
    observer = leased.Client(json.loads(cli("status", "-o", "json"))["url"], token="", timeout=60)

    async def queued():
        await asyncio.to_thread(eventually, lambda: observer.budget("api").status().waiting, 1)

    async def main():
        assert await api.decide()
        waiter = asyncio.create_task(api.wait(timeout=7200))
        await queued()
        os.kill(pid(), signal.SIGKILL)
        await api.peek()
        assert not any(await asyncio.gather(*(api.decide() for _ in range(20))))
        await queued()
        # Exits that are far apart counted as a crash loop, which ended a long wait.
        for elapsed in (10, 20, 30):
            monkeypatch.setattr("leased._local.monotonic", lambda s=elapsed: time.monotonic() + s)
            os.kill(pid(), signal.SIGKILL)
            await api.peek()
            assert not waiter.done()
            await queued()
        assert not waiter.done()

    asyncio.run(main())


def test_a_failed_start_has_the_reason(state):
    cli("stop")
    (state / "version").write_text("999")
    with pytest.raises(leased.LeasedError, match=r"cluster version 999.*upgrade") as raised:
        leased.Client.local(fail_open=True)
    assert raised.value.code == "local_agent"
    assert not (state / "data").exists()


def test_the_fixture_is_the_local_agent(leased_agent, monkeypatch):
    api = leased.Client.local(timeout=60, retries=0).budget("api", limits=hourly(requests=1))
    assert api.decide()
    assert not leased.Client(timeout=60).budget("api").decide()
    leased_agent.stop()
    with pytest.raises(leased.Unavailable):
        api.peek()

    pickled = pickle.dumps(api)
    monkeypatch.setattr("socket.gethostname", lambda: "another-host")
    with pytest.raises(leased.LeasedError, match="several hosts need a cluster"):
        pickle.loads(pickled)


APPLICATION_TESTS = """
import leased
import pytest

api = leased.Client.local(timeout=60).budget("api", limits=[leased.Limit(amount=9, per=3600)])

def test_outage(leased_agent):
    assert api.decide(9)
    leased_agent.stop()
    with pytest.raises(leased.Unavailable):
        api.peek()

def test_new_agent(leased_agent):
    assert api.decide(9)
    assert not leased.Client(timeout=60).budget("api").decide()

def test_no_fixture():
    assert api.decide().remaining == 8

def test_session(start_leased_agent):
    assert api.decide(9)
"""


def test_the_fixtures_redirect_a_client_created_at_import_time(state, tmp_path):
    """Such a client spent the user's real quota, and kept its counts between tests."""
    (tmp_path / "test_app.py").write_text(APPLICATION_TESTS)
    source = str(Path(leased.__file__).parents[1])
    env = os.environ | {"PYTHONPATH": source, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-p", "leased.pytest_plugin", tmp_path]
    subprocess.run(command, env=env, check=True)
