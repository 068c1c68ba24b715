import contextlib
import http.client
import os
import signal
import socket
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import leased

LIMIT = 30
TIMEOUT = 120
UVICORN = "uvicorn.workers.UvicornWorker"


@contextlib.contextmanager
def gunicorn(app, worker, **env):
    """Run two workers. Yield their address, and the socket that controls /block."""
    control, theirs = socket.socketpair()
    with control, theirs, socket.create_server(("127.0.0.1", 0)) as listener:
        control.settimeout(TIMEOUT)
        paths = [str(Path(__file__).parent), str(Path(leased.__file__).parents[1])]
        env |= {"CONTROL_FD": str(theirs.fileno()), "PYTHONPATH": os.pathsep.join(paths)}
        flags = f"--preload --workers 2 --timeout 0 --no-control-socket --worker-class {worker}"
        flags += f" --bind fd://{listener.fileno()} gunicorn_apps:{app}()"
        with subprocess.Popen(
            [sys.executable, "-m", "gunicorn", *flags.split()],
            env=os.environ | env,
            pass_fds=[listener.fileno(), theirs.fileno()],
            start_new_session=True,
        ) as process:
            address = listener.getsockname()
            listener.close()  # if gunicorn fails, so do the requests
            theirs.close()
            try:
                yield address, control
            finally:
                os.killpg(process.pid, signal.SIGKILL)


def get(address, path="/pid"):
    with contextlib.closing(http.client.HTTPConnection(*address, timeout=TIMEOUT)) as connection:
        connection.request("GET", path, headers={"Api-Key": "ann"})
        response = connection.getresponse()
        assert response.headers["RateLimit-Policy"].endswith(f";q={LIMIT};w=3600")
        return response.status, response.read()


@pytest.mark.parametrize(
    ("app", "worker"),
    [("flask", "sync"), ("django_wsgi", "sync"), ("django_asgi", UVICORN), ("fastapi", UVICORN)],
)
def test_preloaded_workers_share_one_limit(app, worker, url, unique):
    server = gunicorn(app, worker, LEASED_URL=url, BUDGET=unique, LIMIT=str(LIMIT))
    with ThreadPoolExecutor(8) as pool, server as (address, control):
        blocked = pool.submit(get, address, "/block")
        assert control.recv(1)
        second = get(address)
        control.sendall(b".")
        first = blocked.result()
        assert first[0] == second[0] == 200
        assert first[1] != second[1], "one worker served both requests"

        statuses = Counter(status for status, _ in pool.map(get, [address] * LIMIT * 2))
    left = LIMIT - 3  # the two requests above, and the decision before the fork
    assert statuses == {200: left, 429: LIMIT * 2 - left}
