"""Tells the agent which declarations this process runs with, so that a rollout converges."""

import os
import threading
import weakref
from collections.abc import Callable
from time import monotonic
from typing import Any

from ._io import ForkSafeLock

CLAIM_INTERVAL = 3.0
"""The seconds between two claims. The agent forgets one after 7."""
MAX_CLAIMS = 16_384
CLAIMS_PER_REQUEST = 1024
"""So many of the longest names fit into a request."""

Body = dict[str, Any]


class Claims:
    """Claims the latest declaration of each budget from a daemon thread."""

    def __init__(self, notify: Callable[[str, Body, str], Body | None]) -> None:
        """`notify` takes a path, a body and headers, blocks, and returns a successful response."""
        self.paused = False
        """A close or fork has ended the thread, and the next call must `resume` it."""
        self._notify = notify
        self._lock = ForkSafeLock()
        self._declared: dict[str, tuple[str, Body]] = {}
        self._stop: threading.Event | None = None
        _instances.add(self)

    def add(self, version: str, budget: Body, replace: bool = True) -> None:
        """Claim a version of a budget, if `replace` is set or no other version is claimed."""
        name, declared = budget["name"], self._declared
        with self._lock.held:
            if replace if name in declared else len(declared) < MAX_CLAIMS:
                declared[name] = version, budget
        if not self._stop:
            self.resume()

    def resume(self) -> None:
        """Start the thread, unless it is running or has nothing to claim."""
        with self._lock.held:
            self.paused = False
            if self._declared and not self._stop:
                self._stop = threading.Event()
                args = weakref.ref(self), self._stop
                try:
                    threading.Thread(None, _run, "leased-claims", args, daemon=True).start()
                except RuntimeError:  # calls work without claims
                    self._stop = None

    def pause(self) -> None:
        """End the thread."""
        with self._lock.held:
            if self._stop:
                self._stop.set()
                self._stop, self.paused = None, True

    def clear(self) -> None:
        """Forget all declarations."""
        with self._lock.held:
            self._declared.clear()

    def send(self) -> None:
        """Send the claims, and declare again where the stored version's processes have stopped."""
        with self._lock.held:
            declared = dict(self._declared)
        names, renew, deadline = list(declared), [], monotonic() + CLAIM_INTERVAL / 2
        for i in range(0, len(names), CLAIMS_PER_REQUEST):
            versions = {name: declared[name][0] for name in names[i : i + CLAIMS_PER_REQUEST]}
            renew += (self._notify("/v1/claim", {"versions": versions}, "") or {}).get("renew", ())
        for name in renew:
            body = {"budget": declared[name][1]}
            response = self._notify("/v1/declare", body, "X-Leased-Declare: renew\r\n")
            with self._lock.held:
                refused = response and "version" not in response
                if refused and self._declared.get(name) == declared[name]:
                    del self._declared[name]
            if monotonic() >= deadline:  # the next claims must not be late
                break


def _run(reference: "weakref.ref[Claims]", stop: threading.Event) -> None:
    while not stop.wait(CLAIM_INTERVAL) and (claims := reference()):
        claims.send()
        del claims  # the thread ends with a client that nobody has closed


_instances: "weakref.WeakSet[Claims]" = weakref.WeakSet()


def _forget_threads() -> None:
    for claims in list(_instances):
        claims._stop, claims.paused = None, True


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_threads)
