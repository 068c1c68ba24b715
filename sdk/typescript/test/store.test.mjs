// The store, with Express, express-rate-limit and a real agent.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { writeFileSync } from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { test } from "node:test";

import express from "express";
import { MemoryStore, rateLimit } from "express-rate-limit";
import { rateLimit as rateLimit7 } from "express-rate-limit-7";
import { LeasedStore } from "leased";

import {
  connect,
  deadEndpoint,
  deferred,
  eventually,
  fakeAgent,
  faultProxy,
  HOUR_MS,
  hourly,
  leased,
  listen,
  reply,
  startAgent,
  tempDir,
  uniqueName,
} from "./support.mjs";

const agent = await startAgent();

function newStore(t, options) {
  const client = connect(t, agent.url);
  return new LeasedStore({ client, name: uniqueName(), ...options });
}

/** Serves `/STATUS?key=KEY` behind rate limiters, whose logged errors are collected. */
async function serve(t, configurations, handler = () => undefined) {
  const errors = [];
  const logger = { error: (error) => errors.push(error), warn: (error) => errors.push(error) };
  const keyGenerator = (request) => request.query.key ?? "ann";
  const limiters = [configurations]
    .flat()
    .map(({ middleware = rateLimit, ...options }) =>
      middleware({ windowMs: HOUR_MS, limit: 2, keyGenerator, logger, ...options }),
    );
  const app = express().set("env", "test").use(limiters);
  app.get("/:status", async (request, response) => {
    await handler(request);
    response.sendStatus(Number(request.params.status));
  });
  const url = await listen(t, http.createServer(app));
  const get = async (path = "200") => {
    const response = await fetch(`${url}/${path}`);
    await response.text();
    return response;
  };
  const statuses = async (...paths) => {
    const result = [];
    for (const path of paths) result.push((await get(path)).status);
    return result;
  };
  const hits = (n) => eventually(async () => (await limiters[0].getKey("ann")).totalHits, n);
  return { get, statuses, hits, errors, limiter: limiters[0] };
}

test("two servers share a limit, with headers, getKey and resetKey", async (t) => {
  const name = uniqueName();
  const a = await serve(t, { store: newStore(t, { name }), standardHeaders: "draft-8" });
  const b = await serve(t, { store: newStore(t, { name }), standardHeaders: "draft-7" });
  const responses = [await a.get(), await b.get(), await a.get()];
  const seen = responses.map((r) => [r.status, r.headers.get("x-ratelimit-remaining")]);
  assert.deepEqual(seen, [
    [200, "1"],
    [200, "0"],
    [429, "0"],
  ]);
  assert.ok(responses[2].headers.get("retry-after") > 0);
  assert.deepEqual(await b.statuses("200?key=bob"), [200]);
  await a.hits(3);
  await b.limiter.resetKey("ann");
  await eventually(() => a.statuses(200), [200]);
  assert.deepEqual([...a.errors, ...b.errors], []);
});

test("a window starts at a key's first hit, and resetAll ends it, as in MemoryStore", async (t) => {
  for (const limit of [1, () => 1]) {
    for (const store of [new MemoryStore(), newStore(t)]) {
      store.init({ windowMs: 60_000, limit });
      for (let round = 0; round < 2; round++) {
        const before = Date.now();
        const hits = [await store.increment("ann"), await store.increment("ann")];
        for (const [i, { totalHits, resetTime }] of hits.entries()) {
          assert.equal(totalHits, i + 1);
          assert.ok(resetTime >= before + 59_990 && resetTime < Date.now() + 80_000, resetTime);
        }
        await store.resetAll();
      }
    }
  }
});

test("a denied request still counts after another is refunded, as in MemoryStore", async (t) => {
  for (const store of [undefined, newStore(t)]) {
    const [entered, proceed] = [deferred(), deferred()];
    const handler = () => (entered.resolve(), proceed.promise);
    const options = { store, limit: 1, skipSuccessfulRequests: true };
    const { get, statuses } = await serve(t, options, handler);
    const slow = get();
    await entered.promise;
    assert.deepEqual(await statuses(200), [429]);
    proceed.resolve();
    await slow;
    assert.deepEqual(await statuses(200, 200, 200), [429, 429, 429]);
  }
});

/** Returns stores that allow `limit` requests an hour, without being a named fixed window. */
function otherStores(t, limit) {
  const limits = [hourly(limit)];
  const budget = connect(t, agent.url).budget(uniqueName(), { keyed: true, limits });
  const named = ["sliding", "bucket"].map((kind) => newStore(t, { kind }));
  return [...named, new LeasedStore({ budget })];
}

// With custom callbacks, the store assumed that any refund might be for a denied request.
test("denials absorb no refunds of successful requests outside a named fixed window", async (t) => {
  const custom = {
    handler: (_, response) => response.sendStatus(429),
    requestWasSuccessful: (_, response) => response.statusCode === 200,
  };
  for (const middleware of [rateLimit, rateLimit7]) {
    for (const callbacks of [{}, custom]) {
      for (const store of otherStores(t, 5)) {
        const open = [];
        const options = { middleware, store, limit: 5, skipSuccessfulRequests: true, ...callbacks };
        const hold = ({ res }) => new Promise(() => open.push(res));
        const { get } = await serve(t, options, hold);
        for (let round = 0; round < 3; round++) {
          let denied = 0;
          const calls = Array.from({ length: 10 }, async () => (await get()).ok || denied++);
          await eventually(() => open.length + denied, 10);
          assert.equal(open.length, 5, `${store.prefix} round ${round}`);
          for (const response of open.splice(0)) response.end(); // in another async context
          await Promise.all(calls);
        }
      }
    }
  }
});

test("a successful request right after a denial is refunded", async (t) => {
  const name = uniqueName();
  const [store, other] = [0, 1].map(() => newStore(t, { name, kind: "sliding" }));
  const { statuses } = await serve(t, { store, skipSuccessfulRequests: true });
  other.init({ windowMs: HOUR_MS, limit: 2, skipFailedRequests: true });
  await other.increment("ann");
  assert.deepEqual(await statuses(401, 200), [401, 429]);
  await other.decrement("ann");
  assert.deepEqual(await statuses(200, 200, 401, 200), [200, 200, 401, 429]);
});

test("a denied request that counts as successful refunds no failed request", async (t) => {
  for (const options of [
    { requestWasSuccessful: (_, response) => response.statusCode !== 401 },
    { handler: (_, response) => response.sendStatus(204) },
    { message: (_, response) => response.sendStatus(204) },
    { statusCode: 204 },
  ]) {
    for (const store of otherStores(t, 2)) {
      const { statuses } = await serve(t, { store, skipSuccessfulRequests: true, ...options });
      const denied = options.requestWasSuccessful ? 429 : 204;
      assert.deepEqual(await statuses(401, 401, 401, 401), [401, 401, denied, denied]);
    }
  }
});

test("a blocked request that counts as successful refunds no failed request", async (t) => {
  const name = uniqueName();
  const store = newStore(t, { name });
  store.init({ windowMs: HOUR_MS, limit: 2, skipSuccessfulRequests: true });
  const operate = (verb) =>
    leased("key", verb, `${name}/window-per-1h:inline`, "ann", "--endpoints", agent.node);
  await store.increment("ann");
  await operate("block");
  assert.ok((await store.increment("ann")).totalHits > 2);
  await store.decrement("ann");
  await operate("unblock");
  await eventually(async () => (await store.get("ann")).totalHits, 1);
});

test("a request does not overtake the refund of the previous one", async (t) => {
  const options = { store: newStore(t), limit: 1, skipSuccessfulRequests: true };
  const { statuses } = await serve(t, options);
  assert.deepEqual(await statuses(200, 200, 200, 401, 200), [200, 200, 200, 401, 429]);
});

test("any key is limited by itself", async (t) => {
  const { statuses } = await serve(t, { store: newStore(t), limit: 1 });
  const keys = ["", "x".repeat(300), "x".repeat(301), "a\nb", "%a", "2001:db8::/56"];
  const paths = keys.map((key) => `200?key=${encodeURIComponent(key)}`);
  assert.deepEqual(
    await statuses(...paths),
    keys.map(() => 200),
  );
  assert.deepEqual(
    await statuses(...paths),
    keys.map(() => 429),
  );
});

test("a limit of 0 denies every request", async (t) => {
  assert.deepEqual(await (await serve(t, { store: newStore(t), limit: 0 })).statuses(200), [429]);
});

test("a blocked key is told to retry when its block ends, or else after a window", async (t) => {
  for (const retry_after_ms of [undefined, 2 * HOUR_MS]) {
    const blocked = { code: "blocked", limit: 0, remaining: 0, reset_ms: 0, retry_after_ms };
    const client = connect(t, (await fakeAgent(t, (_, r) => reply(r, 429, blocked))).url);
    for (const limit of [2, () => 2]) {
      const { get } = await serve(t, { store: newStore(t, { client }), limit });
      const hours = Math.round((await get()).headers.get("retry-after") / 3_600);
      assert.equal(hours, retry_after_ms ? 2 : 1);
    }
  }
});

test("skipSuccessfulRequests counts only failures, in each of two limiters", async (t) => {
  const options = (limit) => ({ store: newStore(t), limit, skipSuccessfulRequests: true });
  const { statuses, hits, errors } = await serve(t, [options(2), options(3)]);
  for (let i = 0; i < 4; i++) {
    await eventually(() => statuses(200), [200]);
    await hits(0);
  }
  await eventually(() => statuses(401), [401]);
  await eventually(() => statuses(401), [401]);
  assert.deepEqual(await statuses(200), [429]);
  assert.deepEqual(errors, []);
});

test("under skipFailedRequests, a denied request refunds no other request", async (t) => {
  const [entered, proceed] = [deferred(), deferred()];
  const handler = ({ query }) => query.slow && (entered.resolve(), proceed.promise);
  const store = newStore(t);
  const { get, statuses, hits } = await serve(t, { store, skipFailedRequests: true }, handler);
  const slow = get("500?slow=1");
  await entered.promise;
  assert.deepEqual(await statuses(200, 200, 200, 200), [200, 429, 429, 429]);
  await hits(2);
  proceed.resolve();
  await slow;
  await hits(1);
});

test("the store bounds its open reservations", async (t) => {
  const { url, requests } = await fakeAgent(t, ({ body }, r) => reply(r, 200, { id: body.id }));
  const store = newStore(t, { client: connect(t, url) });
  store.init({ windowMs: HOUR_MS, limit: 5000, skipFailedRequests: true });
  await Promise.all(Array.from({ length: 1003 }, () => store.increment("ann")));
  await eventually(() => requests.filter(({ path }) => path === "/v1/settle").length, 3);
});

test("a request is refunded after 1,000 later ones, and after 15 minutes", async (t) => {
  const store = newStore(t, { kind: "sliding" });
  store.init({ windowMs: HOUR_MS, limit: 5_000, skipFailedRequests: true });
  const refunded = async (key) => {
    await store.decrement(key);
    assert.equal((await store.get(key)).totalHits, 0, key);
  };
  await store.increment("evicted");
  for (let i = 0; i < 20; i++) {
    await Promise.all(Array.from({ length: 50 }, () => store.increment("other")));
  }
  await refunded("evicted");
  await store.increment("expired");
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + HOUR_MS / 2);
  await refunded("expired");
});

test("decrement works without the skip options, and stops at 0", async (t) => {
  for (const [kind, limit] of [
    ["window", 2],
    ["window", () => 2],
    ["sliding", 2],
    ["bucket", 2],
  ]) {
    const name = uniqueName();
    const [a, b] = [newStore(t, { name, kind }), newStore(t, { name, kind })];
    for (const store of [a, b]) store.init({ windowMs: HOUR_MS, limit });
    for (let i = 0; i < 3; i++) await a.increment("ann");
    for (const expected of [2, 1, 0, 0]) {
      await b.decrement("ann");
      await eventually(async () => (await b.get("ann")).totalHits, expected);
    }
    for (const expected of [1, 2, 3]) assert.equal((await b.increment("ann")).totalHits, expected);
  }
});

/** Counts a request, which `refund` subtracts in the request's async context. */
async function begin(store) {
  const { totalHits } = await store.increment("ann");
  return { totalHits, refund: AsyncLocalStorage.bind(() => store.decrement("ann")) };
}

test("a denied request refunds nothing at an agent that has not counted it", async (t) => {
  for (const skip of ["skipFailedRequests", "skipSuccessfulRequests"]) {
    const { url } = await faultProxy(t, agent.url, {}); // it drops X-Leased-Denials
    const store = newStore(t, { client: connect(t, url) });
    store.init({ windowMs: HOUR_MS, limit: 1, [skip]: true });
    const hits = [await begin(store), await begin(store), await begin(store)];
    assert.deepEqual(hits.map((hit) => hit.totalHits), [1, 2, 2]);
    await Promise.all([hits[1].refund(), hits[2].refund()]);
    assert.equal((await store.get("ann")).totalHits, 1);
  }
});

test("the late refund of a denied request does not refund a later admission", async (t) => {
  const name = uniqueName();
  const [store, other] = [newStore(t, { name }), newStore(t, { name })];
  store.init({ windowMs: HOUR_MS, limit: 2, skipSuccessfulRequests: true });
  // This store's refunds bypass the agent's count of denials, like those at another agent.
  other.init({ windowMs: HOUR_MS, limit: 2, skipFailedRequests: true });
  const hits = [await begin(store), await begin(other), await begin(store)];
  assert.deepEqual(hits.map((hit) => hit.totalHits), [1, 2, 3]);
  await hits[1].refund();
  assert.equal((await begin(store)).totalHits, 2);
  await hits[2].refund();
  assert.equal((await begin(store)).totalHits, 3);
});

test("an agent without /v1/refund refunds reservations", async (t) => {
  const { url, requests } = await fakeAgent(t, ({ path, body: { id } }, r) =>
    path === "/v1/refund" ? reply(r, 404, { code: "invalid" }) : reply(r, 200, { id }),
  );
  const store = newStore(t, { client: connect(t, url) });
  store.init({ windowMs: HOUR_MS, limit: 2, skipSuccessfulRequests: true });
  await store.increment("ann");
  for (let i = 0; i < 2; i++) await store.decrement("ann");
  const released = requests.filter(({ path }) => path === "/v1/release").map(({ body }) => body.id);
  assert.deepEqual(released, [requests[0].body.id]);
});

test("an operator's reset, override, block and shadow mode apply", async (t) => {
  for (const [kind, limit] of [
    ["sliding", 2],
    ["window", 2],
    ["window", () => 2],
  ]) {
    const name = uniqueName();
    const options = { store: newStore(t, { name, kind }), limit, skipSuccessfulRequests: true };
    const { get, statuses, hits } = await serve(t, options);
    const budget = `${name}/${kind}-per-1h:inline`;
    const operate = (group, verb, ...args) =>
      leased(group, verb, budget, ...args, "--endpoints", agent.node);
    assert.deepEqual(await statuses(401, 401, 401, 401), [401, 401, 429, 429]);
    await operate("key", "reset", "ann");
    await hits(0);
    await eventually(() => statuses(200), [200]);
    assert.deepEqual(await statuses(200, 200, 200), [200, 200, 200]);
    await hits(0);
    await operate("key", "set", "bob", "--limit", "requests=1");
    assert.deepEqual(await statuses("401?key=bob", "401?key=bob"), [401, 429]);
    assert.equal((await get("200?key=bob")).headers.get("x-ratelimit-limit"), "1");
    await operate("key", "block", "eve");
    assert.deepEqual(await statuses("200?key=eve"), [429]);
    const file = join(tempDir(), "budget.json");
    const limits = [{ metric: "requests", kind, amount: 2 ** 52, per: "1h" }];
    const shadow = { name: budget, keyed: true, mode: "shadow", limits };
    writeFileSync(file, JSON.stringify({ budgets: [shadow] }));
    await leased("budget", "apply", "--file", file, "--yes", "--endpoints", agent.node);
    await eventually(() => statuses(401, 401, 401, "200?key=eve"), [401, 401, 401, 429]);
  }
});

test("a budget's limit applies, whatever the middleware's is", async (t) => {
  for (const limit of [100, () => 100]) {
    const budget = connect(t, agent.url).budget(uniqueName(), { keyed: true, limits: [hourly(2)] });
    const { statuses } = await serve(t, { store: new LeasedStore({ budget }), limit });
    assert.deepEqual(await statuses(200, 200, 200), [200, 200, 429]);
  }
});

/** Starts an agent whose budget "api" allows 3 requests, and other amounts for some keys. */
async function planAgent() {
  const plan = (amount) => [{ metric: "requests", amount }];
  const limits = [{ metric: "requests", amount: 3, per: "1h", kind: "sliding" }];
  const keys = { small: { plan: "small" }, large: { plan: "large" } };
  const plans = { small: plan(2), large: plan(5) };
  const started = await startAgent([{ name: "api", keyed: true, limits, plans, keys }]);
  const operate = (...args) => leased("key", ...args, "--endpoints", started.node);
  await operate("set", "api", "override", "--limit", "requests=4");
  await operate("block", "api", "blocked");
  return started;
}

const headerFormats = {
  "draft-6": (limit, left) => [`^${limit};`, "ratelimit-remaining", `^${left}$`],
  "draft-7": (limit, left) => [`^${limit};`, "ratelimit", `remaining=${left},`],
  "draft-8": (limit, left) => [`; q=${limit};`, "ratelimit", `; r=${left};`],
};

// The headers had the middleware's limit, and a limit function denied requests that were charged.
test("a key's plan, override or block decides, and is reported", async (t) => {
  const budget = connect(t, (await planAgent()).url).budget("api");
  const amounts = { plain: 3, small: 2, large: 5, override: 4, blocked: 0 };
  for (const [middleware, limit, standardHeaders, skipFailedRequests] of [
    [rateLimit, 3, "draft-8", false],
    [rateLimit, () => 3, "draft-6", true],
    [rateLimit7, async () => 3, "draft-7", false],
    [rateLimit7, 100, "draft-8", true],
  ]) {
    const infos = {};
    const store = new LeasedStore({ budget });
    const options = { middleware, store, limit, standardHeaders, skipFailedRequests };
    const { get, errors } = await serve(t, options, (r) => (infos[r.query.key] = r.rateLimit));
    const exhaust = async ([key, amount]) => {
      await budget.reset({ key });
      for (let used = 1; used <= amount + 1; used++) {
        const [{ ok, headers }, left] = [await get(`200?key=${key}`), Math.max(0, amount - used)];
        assert.equal(ok, used <= amount, `${key}: request ${used}`);
        assert.equal(headers.get("x-ratelimit-limit"), String(amount));
        assert.equal(headers.get("x-ratelimit-remaining"), String(left));
        const [policy, state, remaining] = headerFormats[standardHeaders](amount, left);
        assert.match(headers.get("ratelimit-policy"), new RegExp(policy));
        assert.match(headers.get(state), new RegExp(remaining));
        if (ok) assert.partialDeepStrictEqual(infos[key], { limit: amount, used, remaining: left });
      }
    };
    await Promise.all(Object.entries(amounts).map(exhaust));
    assert.deepEqual(errors, []);
  }
});

test("stacked limiters report their own limits", async (t) => {
  const budget = connect(t, agent.url).budget(uniqueName(), { keyed: true, limits: [hourly(7)] });
  const stores = [undefined, new LeasedStore({ budget }), undefined];
  const { get } = await serve(t, stores.map((store) => ({ store, standardHeaders: "draft-8" })));
  const policies = (await get()).headers.get("ratelimit-policy");
  assert.deepEqual(policies.match(/q=\d+/g), ["q=2", "q=7", "q=2"]);
});

test("a limit may be a function or a string, with the headers of MemoryStore", async (t) => {
  const byPlan = ({ query }) => (query.key === "paying" ? 3 : 1);
  const paths = ["paying", "free", "paying", "free", "paying", "paying"].map((k) => `200?key=${k}`);
  for (const limit of [byPlan, async (request) => String(byPlan(request)), "2"]) {
    const seen = [];
    for (const store of [undefined, newStore(t)]) {
      const { get, errors } = await serve(t, { store, limit });
      const responses = [];
      for (const path of paths) responses.push(await get(path));
      const header = (r, name) => r.headers.get(`x-ratelimit-${name}`);
      seen.push(responses.map((r) => [r.status, header(r, "limit"), header(r, "remaining")]));
      assert.deepEqual(errors, []);
    }
    assert.deepEqual(seen[1], seen[0]);
  }
});

test("a limit function keeps the count when its value changes", async (t) => {
  const limit = ({ query }) => query.limit;
  const options = { store: newStore(t), limit, skipSuccessfulRequests: true };
  const { statuses, hits, limiter } = await serve(t, options);
  assert.deepEqual(await statuses("401?limit=5", "401?limit=2", "200?limit=3"), [401, 401, 200]);
  await hits(2);
  assert.deepEqual(await statuses("200?limit=2"), [429]);
  await limiter.resetKey("ann");
  await hits(0);
});

test("each request of a burst gets its own count", async (t) => {
  for (const [limit, skipFailedRequests, processes] of [
    [3, false, 3],
    [3, true, 1],
    [0, true, 3],
    [() => 3, false, 3],
    [() => 3, true, 3],
  ]) {
    const name = uniqueName();
    const stores = Array.from({ length: processes }, () => newStore(t, { name }));
    for (const store of stores) store.init({ windowMs: HOUR_MS, limit, skipFailedRequests });
    const calls = Array.from({ length: 9 }, (_, i) => stores[i % processes].increment("ann"));
    const hits = (await Promise.all(calls)).map(({ totalHits }) => totalHits);
    assert.deepEqual(hits.sort(), [1, 2, 3, 4, 5, 6, 7, 8, 9], `${limit}, ${skipFailedRequests}`);
  }
});

test("a limit function uses a fixed window, which ends although a client retries", async (t) => {
  const warnings = t.mock.method(process, "emitWarning", () => undefined);
  const options = { store: newStore(t, { kind: "sliding" }), windowMs: 1_000, limit: () => 1 };
  const { statuses } = await serve(t, options);
  for (const status of [429, 200]) await eventually(() => statuses(200), [status]);
  assert.match(warnings.mock.calls[0].arguments[0], /uses a fixed window/);
});

/** Starts an agent that counts requests, either for all amounts together or for each. */
function countingAgent(t, counts, counterOf) {
  return fakeAgent(t, ({ path, body: { limit: { amount } = {} } }, response) => {
    const used = counts[counterOf(amount)] ?? 0;
    if (used >= amount) return reply(response, 429, { code: "denied", limit: amount });
    const count = (counts[counterOf(amount)] = used + Number(path === "/v1/check"));
    reply(response, 200, { limit: amount, remaining: amount - count });
  });
}

test("a limit function counts exactly beyond the store's ceilings", async (t) => {
  const counts = { all: 70_140 };
  const { url, requests } = await countingAgent(t, counts, () => "all");
  const store = newStore(t, { client: connect(t, url) });
  store.init({ windowMs: HOUR_MS, limit: () => 1 });
  for (let n = 70_141; n < 70_150; n++) assert.equal((await store.increment("a")).totalHits, n);
  assert.equal(requests.length, 9 + 2 * 2);
});

test("a denial that the count does not explain is final", async (t) => {
  const { url } = await countingAgent(t, { 256: 255 }, (amount) => amount);
  const store = newStore(t, { client: connect(t, url) });
  store.init({ windowMs: HOUR_MS, limit: () => 300 });
  assert.equal((await store.increment("a")).totalHits, 256);
  for (let i = 0; i < 2; i++) assert.ok((await store.increment("a")).totalHits > 300);
});

test("a limit that cannot be enforced is an error", async (t) => {
  for (const [limit, kind, message] of [
    ["many", "window", /^limit: is "many"/],
    [() => 5, "bucket", /^kind: is "bucket"/],
  ]) {
    const { statuses, errors } = await serve(t, { store: newStore(t, { kind }), limit });
    assert.deepEqual(await statuses(200), [500]);
    assert.match(errors[0].message, message);
  }
});

test("a rejected token admits nothing with passOnStoreError", async (t) => {
  const warn = t.mock.method(process, "emitWarning", () => undefined);
  const { url } = await fakeAgent(t, (_, r) => reply(r, 401, { code: "unauthenticated" }));
  const store = newStore(t, { client: connect(t, url) });
  const { get } = await serve(t, { store, limit: 2, passOnStoreError: true });
  assert.deepEqual([(await get()).status, (await get()).status], [429, 429]);
  assert.equal(warn.mock.callCount(), 1);
});

test("overload admits nothing, whatever fails open", async (t) => {
  const { url } = await fakeAgent(t, (_, r) => reply(r, 503, { code: "overloaded" }));
  const client = connect(t, url, { failOpen: true, retries: 0 });
  for (const limit of [2, () => 2]) {
    for (const passOnStoreError of [false, true]) {
      const { get } = await serve(t, { store: newStore(t, { client }), limit, passOnStoreError });
      const { status, headers } = await get();
      assert.deepEqual([status, headers.has("retry-after")], [passOnStoreError ? 429 : 503, true]);
    }
  }
});

test("a key that is over its limit stays denied during an outage", async (t) => {
  for (const limit of [1, () => 1]) {
    for (const options of [{}, { skipFailedRequests: true }, { passOnStoreError: true }]) {
      await t.test(`limit: ${limit}, ${JSON.stringify(options)}`, async (t) => {
        const { url, server } = await faultProxy(t, agent.url, {});
        const client = connect(t, url, { failOpen: !options.passOnStoreError, retries: 0 });
        const store = newStore(t, { client });
        const { statuses, hits } = await serve(t, { store, limit, ...options });
        assert.deepEqual(await statuses(200, 200), [200, 429]);
        if (options.skipFailedRequests) await hits(1);
        server.close().closeAllConnections();
        assert.deepEqual(await statuses(200, 200, 200), [429, 429, 429]);
        assert.deepEqual(await statuses("200?key=bob", "200?key=bob"), [200, 200]);
      });
    }
  }
});

test("a late response does not lower the count for an outage", async (t) => {
  const pending = [];
  const { url, server } = await fakeAgent(t, (_, response) => void pending.push(response));
  const store = newStore(t, { client: connect(t, url, { failOpen: true, retries: 0 }) });
  store.init({ windowMs: HOUR_MS, limit: () => 1 });
  const calls = [store.increment("ann"), store.increment("ann")];
  await eventually(() => pending.length, 2);
  reply(pending[1], 200, { limit: 256, remaining: 254 });
  await Promise.race(calls);
  reply(pending[0], 200, { limit: 256, remaining: 255 });
  await Promise.all(calls);
  server.close().closeAllConnections();
  assert.equal((await store.increment("ann")).totalHits, 2);
});

test("an outage fails closed, unless the client or the middleware fails open", async (t) => {
  const cases = [
    [false, false, 503],
    [true, false, 200],
    [false, true, 200],
  ];
  for (const [failOpen, passOnStoreError, status] of cases) {
    const client = connect(t, deadEndpoint(), { failOpen, retries: 0 });
    const { get } = await serve(t, { store: newStore(t, { client }), passOnStoreError });
    const response = await get();
    assert.equal(response.status, status);
    assert.equal(response.headers.get("retry-after"), status === 503 ? "1" : null);
  }
});

test("an outage repeats no denial from before resetAll", async (t) => {
  const { server, url } = await faultProxy(t, agent.url, {});
  const client = connect(t, url, { failOpen: true, retries: 0 });
  const stores = [0, 1].map(() => new LeasedStore({ client, name: uniqueName() }));
  for (const store of stores) {
    store.init({ windowMs: HOUR_MS, limit: 1 });
    for (let i = 0; i < 2; i++) await store.increment("ann");
  }
  await stores[0].resetAll();
  server.close().closeAllConnections();
  assert.equal((await stores[0].increment("ann")).totalHits, 1);
  assert.ok((await stores[1].increment("ann")).totalHits > 1);
});
