// The scheduler, the backlog reports and long timers, on a mock clock.
import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { test } from "node:test";

import { BacklogReporter } from "../dist/backlog.js";
import { Scheduler } from "../dist/scheduler.js";
import { setLongTimeout } from "../dist/timer.js";

const range = (n) => [...Array(n).keys()];
const count = (tasks, turn) => tasks.filter((task) => task.turn === turn).length;

/** Returns the function that advances the clock. */
function mockClock(t) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
  performance.now = () => Date.now(); // mock.method would record every call
  t.after(() => delete performance.now);
  return (ms) => t.mock.timers.tick(ms);
}

function setUp(t, paused = () => false) {
  const scheduler = new Scheduler(paused);
  const add = (accountId) => {
    const task = { accountId, start: (maxWaitMs) => (task.turn = maxWaitMs) };
    task.position = scheduler.add(task);
    return task;
  };
  const deny = (task, retryAfterMs) => {
    task.turn = undefined;
    scheduler.requeue(task, retryAfterMs);
  };
  const fill = () => range(96).map((i) => add(`exhausted-${i}`));
  return { scheduler, add, deny, fill, tick: mockClock(t) };
}

test("a busy account leaves connections and polls for the others", (t) => {
  const { scheduler, add } = setUp(t);
  const accounts = range(40).map((i) => range(100).map(() => add(`key-${i}`)));
  const connections = accounts.slice(0, 6).map((tasks) => count(tasks, Infinity));
  assert.deepEqual(connections, [64, 4, 4, 4, 4, 0]);
  assert.deepEqual([count(accounts.flat(), 10_000), count(accounts.flat(), 0)], [16, 16]);
  const backlogs = [0, 5, 21].map((i) => scheduler.backlog(`key-${i}`));
  assert.deepEqual(backlogs, [36, 99, 100]);
  assert.equal(accounts[0][99].position, 100);
});

test("an account polls at its retry time, at the interval, or when it is woken", (t) => {
  const { scheduler, add, deny, fill, tick } = setUp(t);
  fill();
  const task = add("a");
  const pollsAfter = (retryAfterMs, wantMs) => {
    deny(task, retryAfterMs);
    tick(wantMs - 1);
    assert.equal(task.turn, undefined);
    tick(1);
    assert.equal(task.turn, 0);
  };
  pollsAfter(100, 100);
  pollsAfter(0, 10);
  pollsAfter(undefined, 250);
  deny(task);
  scheduler.wake("a");
  assert.equal(task.turn, 0);
  scheduler.wake("a"); // during the poll, whose denial is then stale
  deny(task);
  assert.equal(task.turn, 0);
});

test("many accounts poll less often", (t) => {
  const { add, deny, fill, tick } = setUp(t);
  fill();
  const tasks = range(400).map((i) => add(`key-${i}`));
  for (const task of tasks) deny(task, 60_000);
  tick(1_999);
  assert.equal(count(tasks, 0), 0);
  tick(1);
  assert.equal(count(tasks, 0), 16);
});

test("a loan goes to the account that has had no connection for longest, and grows", (t) => {
  const { add, deny, fill, tick } = setUp(t);
  const borrower = fill().at(-1);
  const [older, newer] = [add("older"), add("newer")];
  tick(30_000);
  for (const task of [newer, older, borrower]) deny(task);
  assert.deepEqual([older.turn, newer.turn, borrower.turn], [30_000, undefined, undefined]);
});

test("no task overtakes one that polls or has a loan", (t) => {
  const { scheduler, add, deny, fill } = setUp(t);
  const others = fill();
  const firsts = [others.pop(), add("polls")];
  const seconds = firsts.map((task) => add(task.accountId));
  for (const task of others) scheduler.remove(task);
  assert.equal(count(seconds, undefined), 2);
  for (const task of firsts) deny(task);
  assert.equal(count([...firsts, ...seconds], Infinity), 4);
});

test("tasks that a full agent rejects return to their places, and only the first polls", (t) => {
  const { scheduler, add, tick } = setUp(t);
  const tasks = range(70).map(() => add("a"));
  for (const task of range(64).map((i) => tasks[(i * 27) % 64])) {
    task.turn = undefined;
    scheduler.backOff(task);
  }
  assert.deepEqual([...scheduler.tasks("a")], tasks);
  assert.deepEqual([tasks[0].turn, count(tasks, undefined)], [0, 69]);
  tick(5_000);
  scheduler.remove(tasks[0]);
  assert.equal(count(tasks, Infinity), 64);
});

test("nothing starts during a pause", (t) => {
  let paused = true;
  const { scheduler, add } = setUp(t, () => paused);
  const task = add("a");
  assert.equal(task.turn, undefined);
  paused = false;
  scheduler.dispatch();
  assert.equal(task.turn, Infinity);
});

for (const keys of [1, 30, 300, 5_000]) {
  test(`random denials and aborts keep the order and the bounds (${keys} keys)`, (t) => {
    const { scheduler, tick } = setUp(t);
    let seed = keys;
    const random = (n) => (seed = (seed * 48_271) % 2_147_483_647) % n;
    const [active, latest] = [new Set(), new Map()];
    const tasks = range(5_000).map((i) => ({
      accountId: `key-${random(keys)}`,
      start(turn) {
        assert.ok(pending.has(this) && !active.has(this));
        assert.ok(i >= (latest.get(this.accountId) ?? 0), "tasks start in order");
        latest.set(this.accountId, i);
        this.turn = turn;
        const polls = count([...active.add(this)], 0);
        assert.ok(polls <= 16 && active.size - polls <= 96);
      },
    }));
    const pending = new Set(tasks);
    for (const task of tasks) scheduler.add(task);
    while (pending.size > 0) {
      assert.ok(active.size > 0, "a task has a turn");
      const aborted = random(5) === 0;
      const task = aborted ? tasks[random(tasks.length)] : [...active][random(active.size)];
      active.delete(task);
      if (!aborted && task.turn < Infinity && random(2)) scheduler.requeue(task, random(500));
      else {
        pending.delete(task);
        scheduler.remove(task);
      }
      tick(1);
    }
    assert.deepEqual([...scheduler.backlogs()], []);
  });
}

test("a timeout beyond 2^31 ms does not fire early", (t) => {
  const tick = mockClock(t);
  const fired = [];
  for (const ms of [2 ** 31 + 9, Infinity]) setLongTimeout(ms, () => fired.push(ms));
  for (const ms of [2 ** 31 - 1, 9]) tick(ms);
  assert.deepEqual(fired, []);
  tick(1);
  assert.deepEqual(fired, [2 ** 31 + 9]);
});

test("a backlog is reported when it changes, every five seconds, and when it ends", async (t) => {
  const tick = mockClock(t);
  const entries = range(300).map((i) => [{ accountId: `${i}`, body: { key: `${i}` } }, 1]);
  const sent = [];
  let accepts = true;
  const send = async ({ queues }) => (sent.push(queues.map((q) => q.waiting)), accepts);
  const reporter = new BacklogReporter(() => entries, send);
  const after = async (seconds) => {
    for (let i = 0; i < seconds; i++) {
      tick(1_000);
      await new Promise(setImmediate);
    }
    return sent.splice(0);
  };
  reporter.start();
  assert.deepEqual(await after(2), [Array(256).fill(1), Array(44).fill(1)]);
  entries[0][1] = 7;
  entries.pop();
  assert.deepEqual(await after(2), [[7, 0]]);
  assert.equal((await after(1)).flat().length, 299);
  accepts = false;
  entries[0][1] = 8;
  assert.deepEqual(await after(4), [[8]]);
  accepts = true;
  entries.length = 0;
  reporter.stop();
  assert.deepEqual((await after(10)).flat(), Array(299).fill(0));
});
