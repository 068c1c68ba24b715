"""The scheduler of waiting calls and its backlog reports, without I/O."""

import random

import pytest

from leased import _scheduler
from leased._backlog import ACCOUNTS_PER_REQUEST, REFRESH_AFTER, Backlog, BacklogReporter
from leased._scheduler import Scheduler, Turn

CONNECTIONS, POLLS = 6, 2


@pytest.fixture(autouse=True)
def _few_connections(monkeypatch):
    monkeypatch.setattr(_scheduler, "SHARED_CONNECTIONS", 3)
    monkeypatch.setattr(_scheduler, "LASTING_CONNECTIONS", 4)
    monkeypatch.setattr(_scheduler, "MAX_CONNECTIONS", CONNECTIONS)
    monkeypatch.setattr(_scheduler, "MAX_POLLS", POLLS)


def add(scheduler, account, now=0):
    ticket = scheduler.add(account, {}, None)
    scheduler.advance(ticket.queue, now)
    return ticket


def check_invariants(tickets, now):
    polls = sum(t.turn is Turn.POLL for t in tickets)
    connections = sum(t.turn is not None for t in tickets) - polls
    assert polls <= POLLS and connections <= CONNECTIONS, "bound"
    for account in {t.queue.account for t in tickets}:
        calls = [t for t in tickets if t.queue.account == account]
        has_turn = [t.turn is not None for t in calls]
        assert has_turn == sorted(has_turn, reverse=True), "order"
        if not has_turn[0]:
            assert connections == CONNECTIONS, "unused connection"
            assert polls == POLLS or calls[0].poll_at > now, "unused poll"


def run_randomly(seed):
    rng, scheduler, tickets = random.Random(seed), Scheduler(), []
    for now in range(300):
        for ticket in tickets:
            if ticket.poll_at == now:
                scheduler.advance(ticket.queue, now)
        yielding = [t for t in tickets if t.turn in (Turn.POLL, Turn.TIME_SLICE)]
        step = rng.random()
        if step < 0.4:
            tickets.append(add(scheduler, rng.randrange(12), now))
        elif step < 0.7 and tickets:
            scheduler.remove(tickets.pop(rng.randrange(len(tickets))), now)
        elif step < 0.95 and yielding:
            scheduler.requeue(rng.choice(yielding), now, now + rng.randrange(10))
        else:
            scheduler.poll_now(rng.randrange(12), now)
        check_invariants(tickets, now)
    for ticket in tickets:
        scheduler.remove(ticket, now)
    assert not (scheduler.queues or scheduler._need_connection or scheduler._need_poll)


@pytest.mark.parametrize("seed", range(10))
def test_random_calls_keep_the_invariants(seed):
    run_randomly(seed)


@pytest.mark.parametrize(
    ("target", "mutant", "invariant"),
    [
        ("Scheduler._connection", lambda *_: Turn.WAIT, "bound"),
        ("Scheduler._redistribute", Scheduler.advance, "unused"),
        ("reversed", lambda _: [], "order"),
    ],
)
def test_the_invariants_catch_mutants(monkeypatch, target, mutant, invariant):
    monkeypatch.setattr(f"leased._scheduler.{target}", mutant, raising=False)
    with pytest.raises(AssertionError, match=invariant):
        run_randomly(0)


def test_every_account_gets_a_connection_although_no_call_ends():
    scheduler, served = Scheduler(), set()
    tickets = [add(scheduler, i) for i in range(30)]
    for _ in tickets:
        served |= {t for t in tickets if t.turn in (Turn.WAIT, Turn.TIME_SLICE)}
        for ticket in [t for t in tickets if t.turn in (Turn.POLL, Turn.TIME_SLICE)]:
            scheduler.requeue(ticket, 0, 1)
    assert served == set(tickets)


def test_calls_that_the_agent_rejects_return_to_their_places():
    scheduler = Scheduler()
    tickets = [add(scheduler, "a") for _ in range(6)]
    scheduler.poll_only_until = 1
    for i in (1, 3, 0, 2):
        scheduler.requeue(tickets[i], 0, 0)
    assert list(tickets[0].queue.backlog) == tickets
    assert [t.turn for t in tickets] == [Turn.POLL] + [None] * 5


def test_reports_have_the_changes_and_periodically_everything():
    backlog, sent = {}, []
    reporter = BacklogReporter(backlog.copy, lambda report: sent.append(report["queues"]) or True)

    def report(now, **calls):
        backlog.clear()
        backlog.update({k: Backlog({"budget": "b", "key": k}, n) for k, n in calls.items()})
        sent.clear()
        assert reporter.report(now) == bool(calls)
        assert all(len(queues) <= ACCOUNTS_PER_REQUEST for queues in sent)
        return {queue["key"]: queue["waiting"] for queues in sent for queue in queues}

    assert report(0, a=1, b=2, c=3) == {"a": 1, "b": 2, "c": 3}
    assert report(1, a=1, b=5) == {"b": 5, "c": 0}
    assert report(REFRESH_AFTER, a=1, b=5) == {"a": 1, "b": 5}
    assert report(REFRESH_AFTER) == {"a": 0, "b": 0}
    many = {f"k{i}": 1 for i in range(300)}
    assert report(REFRESH_AFTER, **many) == many
