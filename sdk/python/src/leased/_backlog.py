"""Tells the agent how many calls wait inside this process, for the fleet's queue depth."""

import heapq
import os
import threading
import time
from collections.abc import Callable, Hashable, Mapping
from typing import Any, NamedTuple

REPORT_INTERVAL = 1.0
"""The seconds between two reports of changes."""
REFRESH_AFTER = 5.0
"""The seconds between two complete reports. The agent forgets an entry after 15."""
MAX_ACCOUNTS = 4096
"""The accounts that are reported: those with the most calls."""
ACCOUNTS_PER_REQUEST = 128
"""So many of the longest keys fit into a request."""


class Backlog(NamedTuple):
    """The calls of an account that are not in the agent's queue."""

    body: Mapping[str, Any]
    calls: int


class BacklogReporter:
    """Sends reports from a daemon thread, which runs only while there is a backlog."""

    def __init__(
        self,
        read: Callable[[], dict[Hashable, Backlog]],
        send: Callable[[dict[str, Any]], bool],
    ) -> None:
        """`send` blocks, and returns whether the agent has accepted the report."""
        self.client_id = os.urandom(12).hex()
        self._read, self._send = read, send
        self._running = threading.Lock()
        self._reported: dict[Hashable, Backlog] = {}
        self._refresh_at = 0.0

    def start(self) -> None:
        """Start the thread, unless it is running."""
        if self._running.acquire(blocking=False):
            try:
                threading.Thread(target=self._run, name="leased-backlog", daemon=True).start()
            except RuntimeError:  # waiting works without reports
                self._running.release()

    def report(self, now: float) -> bool:
        """Send what is due, and return whether there is a backlog."""
        backlog, before = self._read(), self._reported
        if len(backlog) > MAX_ACCOUNTS:
            backlog = dict(heapq.nlargest(MAX_ACCOUNTS, backlog.items(), key=lambda x: x[1].calls))
        if refresh := now >= self._refresh_at:
            self._refresh_at = now + REFRESH_AFTER
        due = [old._replace(calls=0) for account, old in before.items() if account not in backlog]
        due += [new for account, new in backlog.items() if refresh or before.get(account) != new]
        self._reported = backlog
        for i in range(0, len(due), ACCOUNTS_PER_REQUEST):
            queues = [_entry(each) for each in due[i : i + ACCOUNTS_PER_REQUEST]]
            if not self._send({"client": self.client_id, "queues": queues}):
                break  # a refresh or the expiry corrects the agent's entries
        return bool(backlog)

    def _run(self) -> None:
        try:
            time.sleep(REPORT_INTERVAL / 4)  # most backlogs are gone by then
            while self.report(time.monotonic()):
                time.sleep(REPORT_INTERVAL)
        finally:
            self._running.release()
        if self._read():  # a call has arrived since the last report
            self.start()


def _entry(backlog: Backlog) -> dict[str, Any]:
    fields = {name: backlog.body.get(name) for name in ("budget", "key", "labels", "limit")}
    return {name: v for name, v in fields.items() if v is not None} | {"waiting": backlog.calls}
