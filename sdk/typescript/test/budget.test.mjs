// The calls of a budget, against a real agent.
import assert from "node:assert/strict";
import { test } from "node:test";

import { BlockedError, DeniedError, InvalidError, SlotLostError, TooLargeError } from "leased";

import {
  connect,
  eventually,
  hourly,
  leased,
  queueDepth,
  remaining,
  replace,
  startAgent,
  uniqueName,
} from "./support.mjs";

const limit = (metric, amount) => ({ metric, amount, per: "1h", kind: "sliding" });
const agent = await startAgent([
  { name: "api", keyed: true, limits: [limit("requests", 2)] },
  { name: "total", keyed: true, limits: [limit("tokens", 1000)] },
  { name: "shadow", mode: "shadow", limits: [limit("tokens", 10)] },
  {
    name: "weighted",
    limits: [limit("tokens", 1000)],
    weights: { tokens: { input_tokens: 1, output_tokens: 5 } },
  },
]);
const declare = (t, options) => connect(t, agent.url).budget(uniqueName(), options);
const chat = { usage: { prompt_tokens: 30, completion_tokens: 12, total_tokens: 42 } };

test("decide, peek, status and reset", async (t) => {
  const api = connect(t, agent.url).budget("api");
  const ann = { key: "ann" };
  assert.equal((await api.peek(1, ann)).remaining, 2);
  assert.equal((await api.decide(2, ann)).allowed, true);
  const denied = await api.decide(1, ann);
  assert.deepEqual([denied.allowed, denied.code, denied.limit], [false, "denied", 2]);
  assert.ok(denied.retryAfterMs > 0 && denied.headers["retry-after"] > 0);
  assert.equal((await api.decide(1, { key: "bøb 🙂" })).allowed, true);
  const [{ kind, perMs }] = (await api.status(ann)).limits;
  assert.deepEqual([kind, perMs], ["sliding", 3_600_000]);
  await api.reset(ann);
  await api.wait(1, ann);
});

test("each kind of rejection has its error", async (t) => {
  const budget = declare(t, { limits: [hourly(1)] });
  await assert.rejects(budget.wait(2), TooLargeError);
  await budget.wait();
  for (const timeoutMs of [0, 1]) {
    await assert.rejects(budget.wait(1, { timeoutMs }), DeniedError);
    await assert.rejects(budget.reserve(1, { timeoutMs }, assert.fail), DeniedError);
  }
  await assert.rejects(declare(t, { rpm: 0 }).wait(1, { timeoutMs: 0 }), BlockedError);
  await assert.rejects(budget.decide({ bytes: 1 }), InvalidError);
  const missing = connect(t, agent.url, { failOpen: true }).budget("missing");
  await assert.rejects(missing.decide(), { name: "InvalidError", code: "unknown_budget" });
});

test("concurrent calls are admitted exactly up to the limit", async (t) => {
  const budget = declare(t, { limits: [hourly(200)] });
  const decisions = await Promise.all(Array.from({ length: 300 }, () => budget.decide()));
  assert.equal(decisions.filter((decision) => decision.allowed).length, 200);
});

test("an inline limit and a key template count by key", async (t) => {
  const inline = declare(t, { inline: hourly(1) });
  const teams = declare(t, { keyed: "{org}/{team}", limits: [hourly(1)] });
  const allowed = [];
  for (const key of ["a", "a", "b"]) {
    allowed.push((await inline.decide(1, { key })).allowed);
    allowed.push((await teams.decide(1, { labels: { org: "o", team: key } })).allowed);
  }
  assert.deepEqual(allowed, [true, true, false, false, true, true]);
});

for (const durable of [false, true]) {
  test(`a ${durable ? "durable" : "local"} reservation ends in every way`, async (t) => {
    const budget = declare(t, { limits: [hourly(1000, "tokens")] });
    const reserve = (work) => budget.reserve(100, { durable }, work);
    const boom = new Error("boom");
    assert.equal(await reserve((r) => r.settle(chat)), true);
    assert.equal(await reserve((r) => r.cancel()), true);
    assert.equal(await reserve(() => "result"), "result");
    await assert.rejects(
      reserve(() => Promise.reject(boom)),
      boom,
    );
    await reserve((r) => void r.settle(8)); // not awaited
    await reserve(async (r) => {
      await assert.rejects(r.settle({ bytes: 1 }), InvalidError);
      await assert.rejects(r.settle({ model: "m", usage: null }), InvalidError);
      await r.settle(50);
      await assert.rejects(r.settle(50), { code: "settled" });
      assert.equal(await r.cancel(), false);
    });
    await eventually(() => remaining(budget), { tokens: 1000 - 42 - 100 - 100 - 8 - 50 });
  });
}

test("a response settles declared metrics, with the output weight", async (t) => {
  const limits = ["requests", "tokens", "output_tokens"].map((metric) => hourly(1000, metric));
  const budget = declare(t, { limits, outputWeight: 5, concurrency: 1 });
  await budget.reserve({ input_tokens: 100, output_tokens: 100 }, (r) => r.settle(chat));
  const expected = { requests: 999, tokens: 910, output_tokens: 988, concurrency: 1 };
  await eventually(() => remaining(budget), expected);
});

test("a response settles the metrics of an existing budget", async (t) => {
  const client = connect(t, agent.url);
  const [total, weighted] = [client.budget("total"), client.budget("weighted")];
  await total.reserve(500, { key: "a" }, (r) => r.settle(chat));
  await weighted.reserve({ input_tokens: 100, output_tokens: 100 }, (r) => r.settle(chat));
  await client.budget("api").reserve(1, { key: "llm" }, (r) => r.settle(chat));
  await eventually(() => remaining(total, { key: "a" }), { tokens: 958 });
  await eventually(() => remaining(weighted), { tokens: 910 });
  await eventually(() => remaining(client.budget("api"), { key: "llm" }), { requests: 1 });
});

test("shadow mode allows a reservation beyond the limit", async (t) => {
  const budget = connect(t, agent.url).budget("shadow");
  await budget.decide(10);
  for (const durable of [false, true]) {
    const reservation = await budget.reserve(5, { durable, timeoutMs: 0 });
    assert.equal(reservation.decision.shadowed, true);
    assert.equal(await reservation.settle(chat), true);
  }
});

test("both names of a concurrency limit hold a slot", async (t) => {
  for (const kind of ["concurrency", "slots"]) {
    const jobs = declare(t, { limits: [{ metric: "jobs", amount: 1, perMs: 30_000, kind }] });
    await jobs.slot(() => assert.rejects(jobs.slot({ timeoutMs: 0 }), DeniedError));
  }
});

test("slots are granted in order, and freed after an exception", async (t) => {
  const jobs = declare(t, { concurrency: 1 });
  const first = await jobs.slot();
  await assert.rejects(jobs.slot({ timeoutMs: 0 }), DeniedError);
  const order = [];
  const waiters = [];
  for (const i of [1, 2, 3]) {
    waiters.push(assert.rejects(jobs.slot(() => assert.fail(`${order.push(i)}`))));
    await queueDepth(jobs, i);
  }
  await Promise.all([first.release(), first.release(), ...waiters]);
  assert.deepEqual(order, [1, 2, 3]);
  assert.equal(first.signal.aborted, false);
  await jobs.slot((slot) => slot.check());
});

test("a slot that is released elsewhere is lost", async (t) => {
  const slot = await declare(t, { concurrency: 1 }).slot();
  const body = JSON.stringify({ id: slot.id });
  await (await fetch(`${agent.url}/v1/release`, { method: "POST", body })).text();
  await eventually(() => slot.signal.aborted, true);
  assert.throws(() => slot.check(), SlotLostError);
  await slot.release();
});

test("a start applies edits, and keeps updates", async (t) => {
  const name = uniqueName();
  const events = [];
  const client = connect(t, agent.url, { onEvent: (event) => events.push(event.type) });
  const amounts = async (budget) => (await budget.status()).limits.map((l) => l.limit).sort();
  const warn = t.mock.method(process, "emitWarning", () => undefined);
  const keyed = client.budget(name, { tpm: 2, keyed: true });
  await keyed.status({ key: "a" });
  const budget = client.budget(name, { limits: [hourly(7)] });
  await replace(client.budget(name, { limits: [hourly(6)] }), budget);
  assert.deepEqual([events, warn.mock.callCount()], [["mismatch"], 1]);
  assert.match(warn.mock.calls[0].arguments[0], /an amount.*"amount":6.*another version/);
  await keyed.status({ key: "a" });
  assert.match(warn.mock.calls[1].arguments[0], /\[requests], not \[tokens].*\[], not \[key]/);
  assert.equal((await budget.decide(2)).limit, 7);
  await Promise.all([budget.update({ limits: [hourly(8)] }), budget.update({ tpm: 9 })]);
  await eventually(() => remaining(budget), { requests: 6, tokens: 9 });
  const restarted = connect(t, agent.url).budget(name, { limits: [hourly(7)], overwrite: true });
  assert.deepEqual(await amounts(restarted), [8, 9]);
  await assert.rejects(client.budget(name).update({ rpm: 1 }), InvalidError);
});

test("a deleted budget is declared again", async (t) => {
  const budget = declare(t, { rpm: 5 });
  await budget.status();
  await leased("budget", "delete", budget.name, "--endpoints", agent.node);
  await eventually(() => remaining(budget), { requests: 5 });
});

test("a failing event listener leaks nothing", async (t) => {
  const events = [];
  const warn = t.mock.method(process, "emitWarning", () => undefined);
  const onEvent = ({ type }) => {
    if (events.push(type) % 2) throw new Error("thrown");
    return Promise.reject(new Error("rejected"));
  };
  const budget = connect(t, agent.url, { onEvent }).budget(uniqueName(), { concurrency: 1 });
  await budget.reserve(1, (r) => r.settle());
  await budget.reserve(1, (r) => r.cancel());
  assert.deepEqual(events, ["wait", "allowed", "settled", "wait", "allowed", "cancelled"]);
  await eventually(() => warn.mock.callCount(), 6);
});

test("a release whose declaration is not the stored one gets decisions", async (t) => {
  t.mock.method(process, "emitWarning", () => undefined);
  const usage = { input_tokens: 90, output_tokens: 50 };
  const split = [hourly(1000, "input_tokens"), hourly(1000, "output_tokens")];
  const tokens = [hourly(1000, "tokens")];
  for (const [stored, declared, expected] of [
    [{ limits: [hourly(10)] }, { limits: [hourly(10), ...tokens] }, { requests: 9 }],
    [{ limits: tokens }, { limits: tokens, concurrency: 8 }, { tokens: 860 }],
    [{ limits: split }, { limits: tokens }, { input_tokens: 910, output_tokens: 950 }],
  ]) {
    const name = uniqueName();
    const first = connect(t, agent.url).budget(name, stored);
    const client = connect(t, agent.url);
    const second = client.budget(name, declared);
    await second.status();
    await first.status();
    assert.equal(await second.reserve(usage, (r) => r.settle({ usage })), true);
    await eventually(() => remaining(first), expected);
    if (declared.concurrency) continue;
    const checks = [{ budget: client.budget(name, declared), cost: usage }];
    assert.equal((await client.decideAll(checks)).allowed, true);
  }
});

test("withResponse() settles, and results without usage warn once", async (t) => {
  const warn = t.mock.method(process, "emitWarning", () => undefined);
  const budget = declare(t, { limits: [hourly(1000, "tokens")] });
  const create = (data) => ({ data, response: { headers: {} } });
  const limited = budget.limit(create, { cost: 100, settle: true });
  for (const usage of [{ input_tokens: 3, output_tokens: 4 }, null, null]) await limited({ usage });
  await eventually(() => remaining(budget), { tokens: 1000 - 7 - 200 });
  assert.equal(warn.mock.callCount(), 1);
});
