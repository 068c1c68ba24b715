// More waiting calls than connections. test/e2e/sdkclients has the same at full size.
import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { test } from "node:test";

import { DeniedError, TooLargeError } from "leased";

import {
  connect,
  eventually,
  fakeAgent,
  HOUR_MS,
  hourly,
  LONG_MS,
  reply,
  startAgent,
  uniqueName,
} from "./support.mjs";

const range = (n) => [...Array(n).keys()];
const denial = { code: "denied", retry_after_ms: HOUR_MS };
const outcome = (call) => call.catch((error) => error);

/** Starts calls that take all connections, and beyond 96 the polls, if they are not admitted. */
const occupy = (budget, n = 96) =>
  range(n).map((i) => outcome(budget.wait(1, { key: `stuck-${i}` })));

/** Starts an agent that never responds to the calls of `occupy`. */
async function setUp(t, handle, options) {
  const calls = [];
  const agent = await fakeAgent(t, (request, response) => {
    if (request.path === "/v1/backlog") reply(response);
    else if (!request.body.key?.startsWith("stuck")) handle(request, response, calls.push(request));
  });
  const client = connect(t, agent.url, options);
  return { ...agent, calls, client, api: client.budget("api") };
}

test("exhausted keys delay no other key, whose calls are charged once and in order", async (t) => {
  const client = connect(t, (await startAgent()).url);
  const api = client.budget(uniqueName(), { limits: [hourly(4)], keyed: true });
  await Promise.all(range(120).map((i) => api.wait(4, { key: `stuck-${i}` })));
  const stuck = occupy(api, 120);
  const key = "fresh";
  await assert.rejects(api.wait(5, { key }), TooLargeError);
  const first = await api.reserve(4, { key });
  const calls = range(4).map((i) => api[i % 2 ? "wait" : "reserve"](1, { key, tag: `job-${i}` }));
  assert.equal(await api.queuePosition("job-2", { key }), 3);
  await eventually(async () => (await api.status({ key })).waiting, 4);
  await first.cancel();
  const order = [];
  await Promise.all(calls.map((call, i) => call.then(() => order.push(i))));
  assert.deepEqual(order, range(4));
  assert.equal((await calls[3]).queuePosition, 4);
  assert.equal(await api.queuePosition("job-2", { key }), undefined);
  await assert.rejects(api.wait(1, { key, timeoutMs: 20 }), DeniedError);
  stuck.push(...occupy(api, 120));
  await client.close();
  for (const error of await Promise.all(stuck)) assert.equal(error.code, "closed");
});

test("a long wait is repeated within the API's maximum", async (t) => {
  let now = Math.ceil(performance.now());
  t.mock.method(performance, "now", () => now);
  const { api, calls } = await setUp(t, ({ body }, response) => {
    now += body.timeout_ms;
    return reply(response, 429, denial);
  });
  await assert.rejects(api.wait(1, { timeoutMs: 50 * HOUR_MS }), DeniedError);
  const timeouts = calls.map(({ body }) => body.timeout_ms);
  assert.deepEqual(timeouts, [24 * HOUR_MS, 24 * HOUR_MS, 2 * HOUR_MS]);
});

test("an immediate denial ends a wait without a timeout", async (t) => {
  const { api, calls } = await setUp(t, (_, r) => reply(r, 429, { code: "blocked" }));
  await assert.rejects(api.wait(1, { timeoutMs: null }), { code: "blocked" });
  assert.equal(calls[0].body.timeout_ms, 24 * HOUR_MS);
});

test("a full queue at the agent neither ends a wait nor fails open", async (t) => {
  const full = { code: "overloaded", subcode: "queue_full" };
  const handle = (_, response, n) => (n === 2 ? reply(response) : reply(response, 503, full));
  const { api, calls } = await setUp(t, handle, { failOpen: true, retries: 0 });
  assert.equal((await api.wait()).failedOpen, false);
  assert.equal(calls[1].path, "/v1/check");
  assert.ok(calls[1].socket !== calls[0].socket, "the idle connection was closed");
  await assert.rejects(api.wait(1, { timeoutMs: 5 }), { code: "overloaded" });
});

// The agent reports it at the end of a loan, and while its queue is full.
test("a wait outlasts a slow cluster", async (t) => {
  const slow = { code: "overloaded", subcode: "cluster_slow" };
  const handle = (_, response, n) => (n === 1 ? reply(response, 503, slow) : reply(response));
  const { api } = await setUp(t, handle, { retries: 0 });
  assert.ok((await api.wait()).allowed);
});

test("a poll does not fail open during an election", async (t) => {
  const handle = ({ path }, r) =>
    path === "/v1/wait" ? reply(r) : reply(r, 503, { code: "unavailable" });
  const { api } = await setUp(t, handle, { failOpen: true });
  occupy(api);
  assert.equal((await api.wait()).failedOpen, false);
});

test("calls that time out together share a denial", async (t) => {
  const { api, calls } = await setUp(t, (_, response) => reply(response, 429, denial));
  occupy(api, 112);
  const timeOut = () => assert.rejects(api.wait(1, { timeoutMs: 1 }), DeniedError);
  await Promise.all(range(500).map(timeOut));
  assert.ok(calls.length < 50, `${calls.length} requests`);
});

// Their deadlines had passed before their last requests were sent, so they were "overloaded".
test("calls that time out during a blocked event loop get a decision", async (t) => {
  const { api } = await setUp(t, (_, response) => reply(response, 429, denial));
  occupy(api, 112);
  const calls = range(200).map((i) => api.wait(1, { key: `key-${i}`, timeoutMs: 1 }));
  const later = performance.now() + 2 * LONG_MS;
  t.mock.method(performance, "now", () => later);
  await Promise.all(calls.map((call) => assert.rejects(call, DeniedError)));
});

test("the outage policy reaches calls behind requests that hang", async (t) => {
  let hung = false;
  const options = { timeoutMs: 50, outageAfterMs: 1 };
  const { api, client } = await setUp(t, (_, response) => hung || reply(response), options);
  await eventually(async () => (await api.decide()).allowed, true);
  hung = true;
  occupy(api, 112);
  const open = client.budget("open", { failOpen: true });
  const waits = Promise.all(range(200).map(() => open.wait()));
  await outcome(api.decide());
  assert.ok((await waits).every((decision) => decision.failedOpen));
});

test("admissions pause while settlements are queued", async (t) => {
  let parked = [];
  const { api } = await setUp(t, ({ path }, response) => {
    if (path === "/v1/settle" && parked) parked.push(response);
    else reply(response, 200, { id: "local:a" });
  });
  const reservations = await Promise.all(range(33).map(() => api.reserve()));
  const calls = [...reservations.map((reservation) => reservation.settle()), api.wait()];
  await eventually(() => parked.length, 32);
  assert.equal((await api.status()).waiting, 1);
  for (const response of parked) reply(response);
  parked = undefined;
  await Promise.all(calls);
});

test("the attempts of a wait share an id", async (t) => {
  const headers = [];
  const { api } = await setUp(t, (request, response, n) => {
    if (request.path === "/v1/wait") headers.push(response.req.headers);
    if (n === 1) reply(response, 503, { code: "unavailable", subcode: "shutting_down" });
    else reply(response);
  });
  await api.wait();
  const [first, second] = headers;
  assert.match(first["x-leased-call"], /^[0-9a-f-]{36}$/);
  assert.equal(second["x-leased-call"], first["x-leased-call"]);
  assert.deepEqual([first["x-leased-retry"], second["x-leased-retry"]], [undefined, "true"]);
});

test("a restart that is faster than the probe ends no waiting call", async (t) => {
  const stopping = { code: "unavailable", subcode: "shutting_down" };
  let first;
  const { api } = await setUp(t, (_, response, n) => {
    if (n === 1) first = response;
    else if (n === 2) reply(response, 503, stopping);
    else {
      first.destroy();
      reply(response);
    }
  });
  await Promise.all([api.wait(), api.wait()]);
});
