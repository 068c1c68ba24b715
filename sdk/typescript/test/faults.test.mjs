// Aborts and lost messages at each point of a call. A real agent shows what was charged.
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";

import { Client, UnavailableError } from "leased";

import {
  connect,
  deferred,
  eventually,
  fakeAgent,
  faultProxy,
  firstTime,
  hourly,
  LONG_MS,
  queueDepth,
  remaining,
  reply,
  startAgent,
  uniqueName,
} from "./support.mjs";

const agent = await startAgent();
const reason = new Error("aborted by the test");
const tokens = { limits: [hourly(100, "tokens")] };
const drop = () => "drop";

/** Returns a budget behind a faulty proxy, and the same budget without one. */
async function setUp(t, definition, faults = {}, options = {}) {
  const name = uniqueName();
  const direct = connect(t, agent.url).budget(name, definition);
  await direct.status();
  const client = new Client({
    endpoints: [(await faultProxy(t, agent.url, faults)).url, agent.url],
    timeoutMs: LONG_MS,
    ...options,
  });
  return { client, direct, budget: client.budget(name, definition) };
}

const holders = {
  "a local reservation": [tokens, "/v1/reserve", (b, o, work) => b.reserve(100, o, work)],
  "a reservation with a slot": [
    { ...tokens, concurrency: 1 },
    "/v1/reserve",
    (b, o, work) => b.reserve(100, o, work),
  ],
  "a durable reservation": [
    tokens,
    "/v1/reserve",
    (b, o, work) => b.reserve(100, { ...o, durable: true }, work),
  ],
  "a slot": [{ concurrency: 1 }, "/v1/acquire", (b, o, work) => b.slot(o, work)],
};

for (const [name, [definition, path, take]] of Object.entries(holders)) {
  const points = {
    "before the call": (abort) => abort(),
    "during the declaration": (abort) => ({ faults: { request: firstTime("/v1/declare", abort) } }),
    "while the response is in flight": (abort) => ({
      faults: { response: firstTime(path, abort) },
    }),
    "just after the response": (abort) => ({
      options: { onEvent: ({ type }) => type === "allowed" && abort() },
    }),
  };
  for (const [point, arrange] of Object.entries(points)) {
    test(`${name} is refunded after an abort ${point}`, async (t) => {
      const controller = new AbortController();
      const { faults, options } = arrange(() => controller.abort(reason)) ?? {};
      const { client, budget, direct } = await setUp(t, definition, faults, options);
      const before = await remaining(direct);
      await assert.rejects(take(budget, { signal: controller.signal }, assert.fail), reason);
      await eventually(() => remaining(direct), before);
      await client.close();
      await take(direct, {}, () => undefined);
    });
  }

  if (name === "a durable reservation") continue; // it polls, and has no place in a queue
  test(`${name} leaves the queue after an abort`, async (t) => {
    const { budget, direct } = await setUp(t, definition);
    const holder = await take(direct, {});
    const controller = new AbortController();
    const waiter = take(budget, { signal: controller.signal }, assert.fail);
    await queueDepth(direct, 1);
    controller.abort(reason);
    await assert.rejects(waiter, reason);
    await queueDepth(direct, 0);
    await (holder.cancel ?? holder.release).call(holder);
    await take(direct, {}, () => undefined);
  });
}

test("an abort after any number of event loop turns leaks nothing", async (t) => {
  const client = connect(t, agent.url);
  const definition = { limits: [hourly(1e6, "tokens")], concurrency: 1 };
  const budget = client.budget(uniqueName(), definition);
  await budget.status();
  for (let turns = 0; turns < 40; turns++) {
    const controller = new AbortController();
    const call = budget.reserve(10, { signal: controller.signal }, (r) => r.cancel());
    for (let i = 0; i < turns; i++) await new Promise(setImmediate);
    controller.abort(reason);
    await call.catch((error) => assert.equal(error, reason));
  }
  await eventually(() => remaining(budget), { tokens: 1e6, concurrency: 1 });
});

test("a reservation that arrives after its refund charges nothing", async (t) => {
  const controller = new AbortController();
  const [refunded, late] = [deferred(), deferred()];
  const { budget, direct } = await setUp(t, tokens, {
    request: firstTime("/v1/reserve", () => (controller.abort(reason), refunded.promise)),
    async response({ path }, { statusCode }) {
      if (path === "/v1/reserve") late.resolve(statusCode);
      if (path !== "/v1/release") return;
      refunded.resolve();
      await late.promise;
    },
  });
  await assert.rejects(budget.reserve(100, { signal: controller.signal }), reason);
  assert.equal(await late.promise, 409);
  assert.deepEqual(await remaining(direct), { tokens: 100 });
});

test("many waiters share a signal, and all leave the queue", async (t) => {
  const budget = connect(t, agent.url).budget(uniqueName(), { limits: [hourly(1)] });
  const controller = new AbortController();
  const { signal } = controller;
  await budget.wait(1, { signal });
  assert.equal(getEventListeners(signal, "abort").length, 0);
  const waiters = Array.from({ length: 150 }, () => budget.wait(1, { signal }));
  await queueDepth(budget, 150);
  assert.equal(getEventListeners(signal, "abort").length, 1);
  // This one times out in the client's own queue.
  await assert.rejects(budget.wait(1, { timeoutMs: 1 }), { name: "DeniedError" });
  controller.abort(reason);
  await Promise.all(waiters.map((waiter) => assert.rejects(waiter, reason)));
  await queueDepth(budget, 0);
});

test("a decision whose response is lost is not repeated", async (t) => {
  const { budget, direct } = await setUp(t, tokens, { response: firstTime("/v1/check", drop) });
  await assert.rejects(budget.decide(10), UnavailableError);
  await eventually(() => remaining(direct), { tokens: 90 });
});

for (const durable of [false, true]) {
  for (const lost of ["request", "response"]) {
    for (const path of ["/v1/declare", "/v1/reserve", "/v1/settle", "/v1/release"]) {
      test(`a lost ${lost} of ${path} charges once (durable: ${durable})`, async (t) => {
        const { budget, direct } = await setUp(t, tokens, { [lost]: firstTime(path, drop) });
        assert.equal(await budget.reserve(60, { durable }, (r) => r.settle(10)), true);
        assert.equal(await budget.reserve(60, { durable }, (r) => r.cancel()), true);
        await eventually(() => remaining(direct), { tokens: 90 });
      });
    }
  }
}

test("a reservation whose responses are all lost is refunded", async (t) => {
  const response = ({ path }) => path === "/v1/reserve" && "drop";
  const { client, budget, direct } = await setUp(t, tokens, { response });
  await assert.rejects(budget.reserve(60), UnavailableError);
  await client.close();
  await eventually(() => remaining(direct), { tokens: 100 });
});

test("a reservation with a slot ends with a lost response, and is charged once", async (t) => {
  let attempts = 0;
  const { budget, direct } = await setUp(
    t,
    { ...tokens, concurrency: 1 },
    {
      response: firstTime("/v1/reserve", drop),
      // The retry arrives after the agent has noticed the first connection's end.
      async request({ path }) {
        if (path !== "/v1/reserve" || attempts++ === 0) return;
        await eventually(async () => (await remaining(direct)).concurrency, 1);
      },
    },
  );
  await assert.rejects(budget.reserve(40), UnavailableError);
  await eventually(() => remaining(direct), { tokens: 60, concurrency: 1 });
});

test("a slot is freed although its release is lost", async (t) => {
  const request = ({ path }) => path === "/v1/release" && "drop";
  const { budget, direct } = await setUp(t, { concurrency: 1 }, { request });
  assert.equal(await budget.slot(() => "result"), "result");
  await direct.slot(() => undefined);
});

test("close rejects waiters, finishes settlements and frees slots", async (t) => {
  const { client, budget, direct } = await setUp(t, { ...tokens, concurrency: 2 });
  const [held, settled] = [await budget.reserve(10), await budget.reserve(50)];
  const waiter = assert.rejects(budget.reserve(100), { code: "closed" });
  await queueDepth(direct, 1);
  const settlement = settled.settle(5);
  await client.close();
  await waiter;
  assert.equal(await settlement, true);
  await assert.rejects(budget.decide(), { code: "closed" });
  await eventually(() => remaining(direct), { tokens: 85, concurrency: 2 });
  await eventually(() => held.signal.aborted, true);
});

test("a denied reservation that is still charged is released", async (t) => {
  for (const timeoutMs of [0, 1]) {
    const { url, requests } = await fakeAgent(t, (_, response, n) =>
      n > 2 ? reply(response) : reply(response, 429, { code: "denied", still_reserved: n === 2 }),
    );
    const client = connect(t, url);
    const reserve = () => client.budget("b").reserve(5, { durable: true, timeoutMs });
    for (let i = 0; i < 2; i++) await assert.rejects(reserve(), { code: "denied" });
    await client.close();
    const released = requests.filter(({ path }) => path === "/v1/release");
    assert.deepEqual(released.map(({ body }) => body.id), [requests[1].body.id]);
  }
});
