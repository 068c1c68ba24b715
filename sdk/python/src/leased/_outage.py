"""Detects an outage of the agents, and probes for its end. See docs/operations/outages.md."""

import math
import os
import threading
from collections.abc import Callable, Hashable
from concurrent.futures import Future
from time import monotonic

from ._errors import Unavailable
from ._io import BlockingIO, ForkSafeLock

PROBE_INTERVAL = 0.1
"""The seconds from a probe's failure to the start of the next."""
PROBE_WAIT = 0.5
"""The seconds for which calls wait for a probe, so that the first after a recovery succeeds."""
PROBE_WAIT_AFTER_TIMEOUT = 0.1
"""The same within STALE_AFTER seconds of a timeout, when the probe will probably time out too."""
STALE_AFTER = 10.0
HUNG_FOR = 1.0
"""The seconds after a timeout in which calls do not wait for a probe, which would time out too."""


class Outage:
    """Whether any agent of a client responds. Threads and event loops can share it.

    The agents are down once each has failed since the last response. Any response ends that, an
    error included: an agent that has lost its cluster is asked for every decision. At most one
    probe runs, in a thread that ends with it. A forked child inherits the state but no probe.
    """

    def __init__(self, endpoints: int, outage_after: float, probe: Callable[[], None]) -> None:
        """`probe` blocks, and reports its results to the methods below."""
        self._endpoints, self.outage_after, self._probe = endpoints, outage_after, probe
        self.responded_at = -math.inf
        """The time of the last response to a call. A probe's says nothing about congestion."""
        self._probe_responded_at = -math.inf
        self.error: str | None = None
        """Why the agents are down, or None if they are not."""
        self._lock = ForkSafeLock()
        self._failed: set[Hashable] = set()
        self._since = 0.0
        self._timed_out_at = -math.inf
        self._running: tuple[int, float, Future[None]] | None = None  # process, start, end
        self._next_probe = 0.0

    @property
    def heard_at(self) -> float:
        """The time of the last response of any kind, or -inf if there was none."""
        return max(self.responded_at, self._probe_responded_at)

    @property
    def established(self) -> bool:
        """The agents have been down for so long that waiting calls treat it as an outage."""
        return self.error is not None and monotonic() - self._since >= self.outage_after

    def responded(self, now: float, probe: bool = False) -> None:
        """Record a response."""
        if probe:
            self._probe_responded_at = now
        else:
            self.responded_at = now
        if self._failed:
            self.forget()

    def forget(self) -> None:
        """Let calls try the agents again."""
        with self._lock.held:
            self.error = None
            self._failed.clear()
            self._next_probe = 0.0
            self._timed_out_at = -math.inf

    def failed(self, endpoint: Hashable, since: float, error: str, timed_out: bool) -> None:
        """Record that an agent has refused a request, or not responded, from the time `since`."""
        with self._lock.held:
            if not self._failed:
                self._since = max(since, self.heard_at)
            self._failed.add(endpoint)
            if timed_out:
                self._timed_out_at = monotonic()
            if len(self._failed) == self._endpoints:
                self.error = error

    async def recheck(self, io: BlockingIO) -> str | None:
        """Start a probe if one is due, and return `error`. It takes at most PROBE_WAIT."""
        age = monotonic() - self._timed_out_at
        wait = PROBE_WAIT_AFTER_TIMEOUT if age < STALE_AFTER else PROBE_WAIT
        await self._await_probe(io, wait if age > HUNG_FOR else 0)
        return self.error

    async def confirm(self, io: BlockingIO, error: Unavailable) -> None:
        """Change the reason "unreachable" to "lost" if an agent that the call skipped responds."""
        if error.reason == "unreachable" and self.error is None:
            started = monotonic()
            await self._await_probe(io, PROBE_WAIT)
            if self.heard_at >= started or not self._failed:
                error.reason = "lost"

    async def _await_probe(self, io: BlockingIO, seconds: float) -> None:
        if running := self._start_probe():
            _, started, end = running
            if not end.done() and (left := started + seconds - monotonic()) > 0:
                await io.done(end, left)

    def watch(self) -> None:
        """Probe agents that are silent. A waiting call cannot tell a hung agent from a queue."""
        if monotonic() - self.heard_at >= self.outage_after / 4:
            self._start_probe()

    def _start_probe(self) -> "tuple[int, float, Future[None]] | None":
        with self._lock.held:
            running = self._running
            if running and running[0] == os.getpid() and not running[2].done():
                return running
            if monotonic() < self._next_probe:
                return None
            end: Future[None] = Future()
            end.set_running_or_notify_cancel()
            running = self._running = os.getpid(), monotonic(), end
        try:
            threading.Thread(target=self._run, args=[end], name="leased-probe", daemon=True).start()
        except RuntimeError:  # without a thread, the calls themselves have to try the agents
            self.forget()
            end.set_result(None)
        except BaseException:
            self._running = None
            raise
        return running

    def _run(self, end: "Future[None]") -> None:
        try:
            self._probe()
        finally:
            self._next_probe = monotonic() + PROBE_INTERVAL if self.error else 0.0
            end.set_result(None)
