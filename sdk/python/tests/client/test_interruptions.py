"""Cancellation, exceptions and forks at every point of a call."""

import asyncio
import contextlib
import itertools
import os
import signal
import subprocess
import sys

import pytest
from client_support import assert_remaining, eventually, hourly

import leased
from leased._io import AsyncIO, BlockingIO

ESTIMATE, USED = 40, 10


class Interrupter:
    """Calls `interrupt` just before or just after the nth wait for a socket."""

    def __init__(self, monkeypatch, io):
        self.countdown, self.interrupt, ready = -1, None, io.ready

        async def instrumented(*args):
            await self._point()
            await ready(*args)
            await self._point()

        monkeypatch.setattr(io, "ready", instrumented)
        monkeypatch.setattr("leased._holds.CLEANUP_TIMEOUT", 60)

    async def _point(self):
        self.countdown -= 1
        if self.countdown == -1:
            await self.interrupt()

    def points(self):
        """Yield once for each point, until a call completes without reaching it."""
        for n in itertools.count():
            self.countdown = n
            yield n
            if self.countdown >= 0:
                assert n >= 4
                return

    @contextlib.contextmanager
    def paused(self):
        countdown, self.countdown = self.countdown, -1
        yield
        self.countdown = countdown


def options(kind):
    slots = {"concurrency": 1} if kind in ("slot", "held") else {}
    return {"limits": [] if kind == "slot" else hourly(tokens=100), **slots}


def hold(budget, kind):
    return budget.slot() if kind == "slot" else budget.reserve(ESTIMATE)


def assert_nothing_leaked(budget, kind, entered):
    want = {"concurrency": 1} if kind in ("slot", "held") else {}
    if kind != "slot":
        want["tokens"] = 100 - entered * (ESTIMATE if kind == "unsettled" else USED)
    assert_remaining(budget, want)
    eventually(lambda: budget.status().waiting, 0)


KINDS = ["slot", "settled", "unsettled", "held"]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("repeatedly", [False, True])  # anyio cancels at every await
def test_cancellation_at_every_await(agent, observer, name, monkeypatch, kind, repeatedly):
    interrupter = Interrupter(monkeypatch, AsyncIO)

    async def interrupt():
        task, loop = asyncio.current_task(), asyncio.get_running_loop()

        def cancel():
            if task.cancel() and repeatedly:
                loop.call_soon(cancel)

        cancel()
        await asyncio.sleep(0)

    async def work(budget, entered):
        async with hold(budget, kind) as held:
            entered.append(1)
            if kind in ("settled", "held"):
                await held.settle(USED)

    async def main(name, entered):
        async with leased.AsyncClient(agent.url, timeout=60) as client:
            task = asyncio.create_task(work(client.budget(name, **options(kind)), entered))
            await asyncio.wait([task])
        assert task.cancelled() == (interrupter.countdown < 0)
        assert task.cancelled() or task.result() is None
        assert asyncio.all_tasks() == {asyncio.current_task()}
        assert not (client._transport.io._queues or client._transport.wait_queue.schedulers)

    interrupter.interrupt = interrupt
    for n in interrupter.points():
        entered = []
        asyncio.run(main(f"{name}-{n}", entered))
        assert_nothing_leaked(observer.budget(f"{name}-{n}", **options(kind)), kind, len(entered))


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("error", [KeyboardInterrupt, RuntimeError])
def test_an_exception_at_every_wait(agent, observer, name, monkeypatch, kind, error):
    interrupter = Interrupter(monkeypatch, BlockingIO)

    async def interrupt():
        raise error

    interrupter.interrupt = interrupt
    for n in interrupter.points():
        client, entered, raised = leased.Client(agent.url, timeout=60), 0, None
        try:
            with client, hold(client.budget(f"{name}-{n}", **options(kind)), kind) as held:
                entered = 1
                if kind in ("settled", "held"):
                    held.settle(USED)
        except error as caught:
            raised = caught  # its traceback keeps the garbage collector from closing anything
        assert (raised is not None) == (interrupter.countdown < 0)
        with interrupter.paused():
            assert_nothing_leaked(observer.budget(f"{name}-{n}", **options(kind)), kind, entered)


@pytest.mark.parametrize("method", ["wait", "reserve", "slot"])
def test_a_cancelled_waiter_leaves_the_queue(agent, name, method):
    limit = {"concurrency": 1} if method == "slot" else {"limits": hourly(requests=1)}
    budget = leased.AsyncClient(agent.url, timeout=60).budget(name, **limit)

    async def main():
        async with budget.reserve() as first:
            call = getattr(budget, method)()
            task = asyncio.create_task(call if method == "wait" else call.acquire())
            while (await budget.status()).waiting != 1:
                pass
            task.cancel()
            while (await budget.status()).waiting != 0:
                pass
            await first.cancel()
        async with budget.reserve():
            pass

    asyncio.run(asyncio.wait_for(main(), 60))


def run_script(source, agent, name):
    """Fork in a new interpreter, since pytest's has threads."""
    prelude = "import asyncio, os, sys, leased\nurl, name = sys.argv[1:]\n"
    return subprocess.Popen(
        [sys.executable, "-c", prelude + source, agent.url, name],
        env={**os.environ, "PYTHONPATH": os.path.dirname(leased.__path__[0])},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )


def test_children_do_not_share_connections_or_end_what_the_parent_holds(agent, name):
    source = """
client = leased.Client(url, timeout=60)
api = client.budget(name, limits=[leased.Limit("requests", 150, per=3600)], keyed=True)
tasks = leased.AsyncClient(url, timeout=60).budget(name)
jobs = client.budget(name + "-jobs", limits=[leased.Limit("tokens", 9, per=3600)], concurrency=2)
with jobs.slot() as slot, jobs.reserve(5) as reservation:
    assert api.decide(key="parent") and asyncio.run(tasks.decide(key="parent"))
    for _ in range(4):
        if os.fork() == 0:
            try:
                slot.check()
                os._exit(0)
            except leased.SlotLost:
                pass
            allowed = sum(api.decide(key="k").allowed for _ in range(25))
            allowed += sum(asyncio.run(tasks.decide(key="k")).allowed for _ in range(25))
            sys.exit(allowed + 1)  # through both context managers
    print(sum(os.waitstatus_to_exitcode(os.wait()[1]) - 1 for _ in range(4)))
    slot.check()
    print(jobs.peek().allowed, reservation.settle(1), api.decide(key="parent").remaining)
"""
    with run_script(source, agent, name) as process:
        assert process.communicate(timeout=60)[0] == "150\nFalse True 147\n"


def test_a_child_does_not_keep_the_slot_of_a_killed_parent(agent, observer, name):
    source = """
with leased.Client(url, timeout=60).budget(name, concurrency=1).slot():
    if os.fork() == 0:
        print("forked", flush=True)
    sys.stdin.read()
"""
    with run_script(source, agent, name) as process:
        assert process.stdout.readline() == "forked\n"
        assert_remaining(observer.budget(name), {"concurrency": 0})
        process.send_signal(signal.SIGKILL)
        assert_remaining(observer.budget(name), {"concurrency": 1})
