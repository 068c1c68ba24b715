"""Fake servers and conditions for the client's tests."""

import contextlib
import json
import os
import re
import socket
import subprocess
import threading
import time

import pytest

from leased import Invalid, Limit

HOUR = 3600
EXPECT, CONTINUE = b"Expect: 100-continue\r\n", b"HTTP/1.1 100 Continue\r\n\r\n"


def cli(*args):
    command = [os.environ.get("LEASED_BIN") or "leased", *map(str, args)]
    env = {k: v for k, v in os.environ.items() if not k.startswith("LEASED_")}
    return subprocess.run(command, env=env, check=True, stdout=subprocess.PIPE, text=True).stdout


def cluster_of(agent):
    return re.search(r"cluster (\S+:\d+)", agent.output)[1]


def hourly(**amounts):
    """Limits whose windows do not end during a test."""
    return [Limit(metric, amount, per=HOUR) for metric, amount in amounts.items()]


def assert_remaining(budget, want, **account):
    """A status lags while a lease or a release is on its way between the agent and the cluster."""
    eventually(lambda: {x.metric: x.remaining for x in budget.status(**account).limits}, want)


def replace(old, new):
    """Start two releases in order. A rejected call makes the old one read the stored schema."""
    old.status()
    new.status()
    with pytest.raises(Invalid):
        old.peek({"typo": 1})


def eventually(get, want):
    deadline = time.monotonic() + 60
    while (got := get()) != want:
        assert time.monotonic() < deadline, f"got {got}, want {want}"
        time.sleep(0.001)


def response(status=200, headers="", **fields):
    problem = {} if status == 200 else {"status": status}
    body = json.dumps({"allowed": status == 200, **problem, **fields})
    return f"HTTP/1.1 {status} X\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def chunk(data):
    return b"%x\r\n%s\r\n" % (len(data), data)


def shut(sock):
    with contextlib.suppress(OSError):
        sock.shutdown(socket.SHUT_RDWR)


class Server:
    """Sends its responses in order, and repeats the last. None is silence, and b"" closes."""

    def __init__(self, *responses):
        self.responses = list(responses)
        self.requests = []  # (path, body, head)
        self.interim = CONTINUE  # the response to EXPECT
        self.connections = []
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=512)
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def paths(self):
        return [path for path, *_ in self.requests]

    def drop_connections(self):
        for sock in self.connections:
            shut(sock)

    def close(self):
        shut(self._listener)
        self._listener.close()
        self.drop_connections()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                sock, _ = self._listener.accept()
                self.connections.append(sock)
                threading.Thread(target=self._run, args=[sock], daemon=True).start()

    def _run(self, sock):
        with sock, contextlib.suppress(OSError):
            self._serve(sock)

    def _read_requests(self, sock):
        with sock.makefile("rb") as file:
            while head := file.readline():
                while (line := file.readline()).strip():
                    head += line
                if EXPECT in head:
                    head = head.replace(EXPECT, b"")
                    if self.interim == b"":
                        return
                    sock.sendall(self.interim or b"")
                body = file.read(int(head.rpartition(b"Content-Length:")[2]))
                path = head.split()[1].decode()
                self.requests.append((path, json.loads(body), head.decode()))
                yield path, head + b"\r\n" + body

    def _serve(self, sock):
        for _ in self._read_requests(sock):
            data = self.responses.pop(0) if len(self.responses) > 1 else self.responses[0]
            if data == b"":
                return
            if data:
                sock.sendall(data)


class Proxy(Server):
    """Forwards to an agent. For each path in `lose`, it closes instead of relaying one response."""

    def __init__(self, url):
        host, port = url.removeprefix("http://").split(":")
        self._upstream, self.lose = (host, int(port)), []
        super().__init__()

    def _serve(self, sock):
        losing = threading.Event()

        def relay():
            with contextlib.suppress(OSError):
                while (data := upstream.recv(65536)) and not losing.is_set():
                    sock.sendall(data)
            shut(sock)

        with socket.create_connection(self._upstream) as upstream:
            thread = threading.Thread(target=relay, daemon=True)
            thread.start()
            try:
                for path, data in self._read_requests(sock):
                    if path in self.lose:
                        self.lose.remove(path)
                        losing.set()
                    upstream.sendall(data)
            finally:
                shut(upstream)
                thread.join()


@contextlib.contextmanager
def refusing_url():
    """Yield the URL of a port that is bound, so that it stays reserved, but not listening."""
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{sock.getsockname()[1]}"
