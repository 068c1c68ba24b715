// The outage policy, against scripted agents.
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { describe, test } from "node:test";
import { clearInterval, setInterval } from "node:timers";

import { BlockedError, OverloadedError, UnavailableError } from "leased";

import {
  connect,
  deadEndpoint,
  eventually,
  fakeAgent,
  faultProxy,
  HOUR_MS,
  hourly,
  leased,
  LONG_MS,
  reply,
  run,
  startAgent,
  tempDir,
} from "./support.mjs";

const isProbe = ({ path, body }) => path === "/v1/peek" && body.budget === undefined;
const isOutage = (error) => error instanceof UnavailableError && error.code === "unavailable";
const denial = { code: "denied", retry_after_ms: HOUR_MS };
const limits = [{ metric: "requests", amount: 1, per_ms: HOUR_MS }];

const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** Makes every timer seem late until the test ends, as in a process that is starved of CPU. */
function starve(t) {
  let now = performance.now();
  t.mock.method(performance, "now", () => now);
  const timer = setInterval(() => (now += 1_000), 1);
  t.after(() => clearInterval(timer));
}

/** Starts an agent that can be stopped and restarted, and a client of it. */
async function setUp(t, handle, options) {
  const socket = join(tempDir(), "agent.sock");
  const agent = { handle, hung: false };
  const serve = (request, response) => {
    if (agent.hung) return undefined;
    if (isProbe(request)) return reply(response, 400, { code: "invalid" });
    return agent.handle ? agent.handle(request, response) : reply(response);
  };
  const { server, requests, url } = await fakeAgent(t, serve, socket);
  const client = connect(t, url, { retries: 0, ...options });
  return Object.assign(agent, {
    url,
    server,
    client,
    api: client.budget("api"),
    calls: () => requests.filter((request) => !isProbe(request)),
    stop: () => server.close().closeAllConnections(),
    start: () => once(server.listen(socket), "listening"),
  });
}

/** Returns how each of a series of decisions ends. */
async function outcomes(budget, ...keys) {
  const result = [];
  for (const key of keys) {
    const d = await budget.decide(1, { key }).catch((error) => error);
    result.push(d.code ?? (d.failedOpen ? "open" : d.shadowed ? "shadow" : "allowed"));
  }
  return result;
}

/** Returns the output of a program that may open 64 files. */
async function runWithFewDescriptors(code) {
  const script = 'ulimit -n 64; exec "$0" -e "$1"';
  const env = { ...process.env, FORCE_COLOR: "0" };
  // Otherwise a background thread reads the CA files, and frees a descriptor at any time.
  const program = `require("node:tls").getCACertificates(); ${code}`;
  return (await run("sh", ["-c", script, process.execPath, program], { env })).stdout;
}

// These block the event loop or depend on it, so they do not run beside the others.
describe("overload", () => {
  test("calls that time out in the client's queue do not fail open", async (t) => {
    const slow = (_, response) => setImmediate(() => reply(response, 429, denial));
    const { api } = await setUp(t, slow, { failOpen: true, timeoutMs: 20 });
    const calls = Array.from({ length: 130 }, () => api.decide().catch((error) => error));
    block(130);
    const results = await Promise.all(calls);
    assert.ok(results.every((r) => r instanceof OverloadedError || r.allowed === false));
    assert.ok(results.some((r) => r instanceof OverloadedError));
  });

  test("a starved process detects a refused connection", async (t) => {
    const client = connect(t, deadEndpoint(), { failOpen: true, timeoutMs: 10 });
    starve(t);
    assert.deepEqual(await outcomes(client.budget("api"), "a"), ["open"]);
  });

  test("a starved process detects an agent that hangs", async (t) => {
    const agent = await setUp(t, undefined, { failOpen: true, timeoutMs: 10 });
    agent.hung = true;
    starve(t);
    assert.deepEqual(await outcomes(agent.api, "a"), ["open"]);
  });

  test("a lack of descriptors does not fail open", async (t) => {
    const { url } = await setUp(t);
    const code = `const api = new (require("leased").Client)({ endpoints: "${url}", retries: 0 })
        .budget("api", { failOpen: true });
      const { log } = console, files = (process.stdout, []);
      try { for (;;) files.push(fs.openSync("/dev/null")); } catch {}
      api.decide().catch(async (error) => {
        const waiter = api.wait();
        setTimeout(() => files.forEach((file) => fs.closeSync(file)), 10);
        log(error.code, (await waiter).failedOpen);
      });`;
    assert.equal(await runWithFewDescriptors(code), "overloaded false\n");
  });

  test("a timeout while the agent responds to other calls does not fail open", async (t) => {
    const handle = ({ body }, response) => body.key !== "stuck" && reply(response);
    const { api } = await setUp(t, handle, { failOpen: true, timeoutMs: 20 });
    let error;
    api.decide(1, { key: "stuck" }).then(assert.fail, (reason) => (error = reason));
    while (!error) await api.peek().catch(() => undefined);
    assert.ok(error instanceof OverloadedError);
  });
});

describe("an agent that has recovered while the client was idle", () => {
  for (const timeoutMs of [LONG_MS, 1_000]) {
    test(`a burst of calls does not fail open (timeoutMs: ${timeoutMs})`, async (t) => {
      const agent = await setUp(t, (_, r) => reply(r, 429, denial), { failOpen: true, timeoutMs });
      agent.stop();
      assert.deepEqual(await outcomes(agent.api, "a"), ["open"]);
      await agent.start();
      // Each call seems to take a second, and the event loop has no turn between the calls.
      let now = performance.now();
      t.mock.method(performance, "now", () => (now += 1_000));
      const calls = [..."abc"].map((key) => outcomes(agent.api, key));
      assert.ok(!(await Promise.all(calls)).flat().includes("open"));
    });
  }

  test("a lack of descriptors does not prolong the outage", async () => {
    const code = `const options = { endpoints: "${deadEndpoint()}", retries: 0 };
      const api = new (require("leased").Client)(options).budget("api", { failOpen: true });
      api.decide().then(async ({ failedOpen }) => {
        console.log(failedOpen);
        try { for (;;) fs.openSync("/dev/null"); } catch {}
        console.log((await api.decide().catch((error) => error)).code);
      });`;
    assert.equal(await runWithFewDescriptors(code), "true\noverloaded\n");
  });
});

describe("an agent that responds", { concurrency: true }, () => {
  test("its overload is admitted only in shadow mode", async (t) => {
    const agent = await setUp(t, (_, r) => reply(r, 200, { on_outage: { policy: "shadow" } }));
    await agent.api.decide();
    agent.handle = (_, response) => reply(response, 503, { code: "overloaded" });
    assert.deepEqual(await outcomes(agent.api, "a"), ["shadow"]);
    const open = agent.client.budget("open", { failOpen: true });
    await assert.rejects(open.decide(), OverloadedError);
    await assert.rejects(open.wait(), UnavailableError);
  });

  test("its rejection before the operation is no outage", async (t) => {
    for (const [status, code] of [
      [403, "forbidden"],
      [404, "invalid"],
      [503, "overloaded"],
    ]) {
      const handle = (_, response) => reply(response, status, { allowed: undefined, code });
      const { api } = await setUp(t, handle, { failOpen: true });
      assert.deepEqual(await outcomes(api, "a"), [code]);
    }
  });

  test("its 503 for one key makes no other skip it", async (t) => {
    const handle = ({ body }, r) =>
      body.key === "hot" ? reply(r, 429, denial) : reply(r, 503, { code: "unavailable" });
    const { client } = await setUp(t, handle, { failOpen: true });
    const api = client.budget("api", { rpm: 5 }); // the declaration gets 503 too
    assert.deepEqual(await outcomes(api, "new", "hot", "new"), ["open", "denied", "open"]);
  });

  test("its 503 is an outage, although the deadline ends the retries", async (t) => {
    const handle = (_, response) => reply(response, 503, { code: "unavailable" });
    const { api } = await setUp(t, handle, { failOpen: true, timeoutMs: 20, retries: 100 });
    await eventually(() => outcomes(api, "a"), ["open"]);
  });

  test("a declaration that times out in an election ends no waiting call", async (t) => {
    const handle = ({ path }, r) =>
      path === "/v1/declare" ? reply(r, 503, { code: "overloaded" }) : reply(r);
    const { client } = await setUp(t, handle);
    assert.equal((await client.budget("api", { rpm: 5 }).wait()).allowed, true);
  });

  test("a lost response neither fails open nor is repeated", async (t) => {
    const agent = await setUp(t, (_, response) => response.destroy(), { failOpen: true });
    await assert.rejects(agent.api.wait(), isOutage);
    assert.equal(agent.calls().length, 1);
  });

  test("only a waiting call that fails open ends with the cluster", async (t) => {
    const agent = await setUp(t, (_, r) => reply(r, 503, { code: "unavailable" }));
    const open = agent.client.budget("open", { failOpen: true });
    const closed = agent.api.wait();
    assert.equal((await open.reserve()).decision.failedOpen, true);
    agent.handle = undefined;
    assert.equal((await closed).failedOpen, false);
    for (const { body, headers } of agent.calls()) {
      assert.equal(headers["x-leased-on-outage"], body.budget === "open" ? "fail" : undefined);
    }
  });
});

describe("a restart", { concurrency: true }, () => {
  const stopping = { code: "unavailable", subcode: "shutting_down" };
  for (const graceful of [true, false]) {
    test(`ends no waiting call (graceful: ${graceful})`, async (t) => {
      const parked = [];
      const options = { failOpen: true, outageAfterMs: LONG_MS };
      const agent = await setUp(t, (_, response) => parked.push(response), options);
      const { api, client } = agent;
      const calls = [api.wait(), api.reserve(), api.reserve(1, { durable: true }), api.slot()];
      await eventually(() => parked.length, 4);
      if (graceful) for (const response of parked) reply(response, 503, stopping);
      agent.stop();
      calls.push(client.budget("new", { rpm: 1 }).wait());
      await eventually(() => outcomes(api, "a"), ["open"]);
      await assert.rejects(client.budget("brief", { failOpen: false }).wait(1, { timeoutMs: 150 }));
      agent.handle = undefined;
      await agent.start();
      for (const r of await Promise.all(calls)) assert.equal((r.decision ?? r).failedOpen, false);
      const ids = agent.calls().flatMap(({ body }) => body.id ?? []);
      assert.equal(new Set(ids).size, 2);
      assert.equal(agent.calls().length, 4 + 4 + 2);
    });
  }

  test("is detected from another call's refused connection", async (t) => {
    const parked = [];
    const agent = await setUp(t, (_, r) => parked.push(r), { outageAfterMs: LONG_MS });
    const calls = [agent.api.wait(), agent.api.reserve(), agent.api.slot()];
    await eventually(() => parked.length, 3);
    agent.server.close();
    await assert.rejects(agent.api.decide(), isOutage);
    agent.handle = undefined;
    await agent.start();
    for (const response of parked) response.destroy(); // the probes reach the new agent
    await Promise.all(calls);
    agent.handle = (_, response) => response.destroy();
    await assert.rejects(agent.api.wait(), isOutage); // the restart does not explain a later loss
  });
});

describe("an unreachable agent", { concurrency: true }, () => {
  test("one that hangs is remembered, and probed", async (t) => {
    const agent = await setUp(t, undefined, { failOpen: true, timeoutMs: 20 });
    agent.hung = true;
    await eventually(() => outcomes(agent.api, "a"), ["open"]);
    const sent = agent.calls().length;
    // A call is shed if the event loop stalls beyond its timeout while it waits for a probe.
    const unlessShed = async (budget, key) => {
      let got;
      await eventually(async () => (got = (await outcomes(budget, key))[0]) !== "overloaded", true);
      return got;
    };
    for (const key of "abc") assert.equal(await unlessShed(agent.api, key), "open");
    assert.equal(await unlessShed(agent.client.budget("b", { failOpen: false })), "unavailable");
    assert.ok(agent.calls().length <= Math.max(1, sent));
    agent.hung = false;
    await eventually(() => outcomes(agent.api, "a"), ["allowed"]);
  });

  test("a call that waits at an agent that hangs follows the policy", async (t) => {
    const options = { failOpen: true, timeoutMs: 20, outageAfterMs: 1 };
    const agent = await setUp(t, undefined, options);
    agent.hung = true;
    const waiter = agent.api.wait();
    await outcomes(agent.api, "a");
    assert.equal((await waiter).failedOpen, true);
  });

  test("shadow mode does not wait for a restart", async (t) => {
    const client = connect(t, deadEndpoint(), { outageAfterMs: LONG_MS, retries: 0 });
    assert.equal((await client.budget("a", { rpm: 1, mode: "shadow" }).wait()).shadowed, true);
  });

  test("a wrong address ends a waiting call", async (t) => {
    const client = connect(t, deadEndpoint(), { outageAfterMs: 1, retries: 0 });
    await assert.rejects(client.budget("a").wait(), isOutage);
    await assert.rejects(client.budget("a", { rpm: 1 }).slot(), isOutage);
  });
});

describe("what an agent has said before an outage", { concurrency: true }, () => {
  test("known blocks and denials hold", async (t) => {
    const bodies = { bad: { code: "blocked" }, brief: { ...denial, retry_after_ms: 1 } };
    const handle = ({ body }, r) => reply(r, 429, bodies[body.key] ?? denial);
    const agent = await setUp(t, handle, { failOpen: true, outageAfterMs: 1 });
    const { api } = agent;
    await outcomes(api, "bad", "brief", "over", "freed");
    await api.decide(10, { key: "large" });
    agent.handle = undefined;
    await outcomes(api, "freed");
    agent.stop();
    const keys = ["bad", "over", "freed", "large"];
    assert.deepEqual(await outcomes(api, ...keys), ["blocked", "denied", "open", "open"]);
    await assert.rejects(api.slot({ key: "bad" }), BlockedError);
    await assert.rejects(api.wait(1, { key: "over", timeoutMs: 1 }), { code: "denied" });
    assert.equal((await api.wait(1, { key: "brief" })).failedOpen, true);
  });

  test("only the block of a key holds for every cost", async (t) => {
    const handle = ({ body }, r) =>
      reply(r, 429, { code: "blocked", metric: "gpu", key_blocked: body.key === "eve" });
    const { api, stop } = await setUp(t, handle, { failOpen: true });
    const first = { eve: { gpu: 1 }, basic: { gpu: 1 }, unlisted: { gpu: 0 } };
    for (const [key, cost] of Object.entries(first)) await api.decide(cost, { key });
    stop();
    for (const cost of [0, { requests: 1 }]) {
      const codes = [];
      for (const key of Object.keys(first)) codes.push((await api.decide(cost, { key })).code);
      assert.deepEqual(codes, ["blocked", undefined, "blocked"]);
    }
  });

  test("a narrower block replaces that of a key", async (t) => {
    const handle = ({ body: { cost } }, r) =>
      reply(r, 429, { code: "blocked", metric: Object.keys(cost)[0], key_blocked: !cost.gpu });
    const { api, stop } = await setUp(t, handle, { failOpen: true });
    await api.decide({ tokens: 1 });
    await api.decide({ gpu: 1 });
    stop();
    assert.equal((await api.decide({ tokens: 1 })).failedOpen, true);
  });

  // It was remembered like the block of a key, which holds in every mode.
  test("shadow mode lifts a known amount of 0", async (t) => {
    const agent = await setUp(t, (_, r) => reply(r, 429, { code: "blocked", zero_amount: true }));
    await outcomes(agent.api, "basic");
    agent.handle = (_, r) => reply(r, 200, { on_outage: { policy: "shadow" } });
    await outcomes(agent.api, "other");
    agent.stop();
    assert.equal((await agent.api.decide(1, { key: "basic" })).shadowed, true);
  });

  test("shadow mode keeps a known block, but no denial", async (t) => {
    const agent = await setUp(t, (_, r) => reply(r, 429, { code: "blocked" }));
    await outcomes(agent.api, "bad");
    agent.handle = (_, r) => reply(r, 429, denial);
    await outcomes(agent.api, "busy");
    agent.handle = (_, r) => reply(r, 200, { on_outage: { policy: "shadow" } });
    await outcomes(agent.api, "other");
    agent.stop();
    assert.deepEqual(await outcomes(agent.api, "bad", "busy"), ["blocked", "shadow"]);
    const open = agent.client.budget("open", { failOpen: true });
    const all = await agent.client.decideAll([{ budget: open }, { budget: agent.api }]);
    assert.deepEqual([all.failedOpen, all.shadowed], [true, true]);
  });
});

test("the budget's last known policy applies in an outage", async (t) => {
  const policies = {
    closed: [{}, ["unavailable", "unavailable", "unavailable"]],
    open: [{ on_outage: { policy: "open" } }, ["open", "open", "open"]],
    shadow: [{ on_outage: { policy: "shadow" } }, ["shadow", "shadow", "shadow"]],
    share: [{ on_outage: { policy: "share", limits } }, ["open", "unavailable", "open"]],
  };
  const agent = await setUp(t, ({ body }, r) => reply(r, 200, policies[body.budget][0]));
  for (const name of Object.keys(policies)) await agent.client.budget(name).decide();
  agent.stop();
  for (const [name, [, expected]] of Object.entries(policies)) {
    assert.deepEqual(await outcomes(agent.client.budget(name), ..."aab"), expected, name);
  }
});

test("blocks and denials outlast a change of an inline amount", async (t) => {
  const handle = ({ body }, r) => reply(r, 429, body.key === "ann" ? denial : { code: "blocked" });
  const { client, stop } = await setUp(t, handle, { failOpen: true });
  const api = (amount) => client.budget("api", { inline: hourly(amount) });
  await outcomes(api(5), "eve", "ann");
  await outcomes(api(0), "zero");
  stop();
  assert.deepEqual(await outcomes(api(4), "eve", "zero", "ann"), ["blocked", "open", "denied"]);
  assert.deepEqual(await outcomes(api(6), "eve", "zero", "ann"), ["blocked", "open", "open"]);
});

test("all amounts of an inline limit have one policy", async (t) => {
  const agent = await setUp(t, (_, r) => reply(r, 200, { on_outage: { policy: "open" } }));
  const api = (amount) => agent.client.budget("api", { inline: hourly(amount) });
  await api(5).decide();
  agent.stop();
  assert.deepEqual(await outcomes(api(6), "a"), ["open"]);
});

test("known denials keep their RateLimit headers", async (t) => {
  let now = Math.ceil(performance.now());
  t.mock.method(performance, "now", () => now);
  const results = [
    { allowed: false, ...denial, budget: "a", metric: "requests", limit: 5, remaining: 0 },
    { allowed: false, ...denial, budget: "b", metric: "tokens", limit: 9, remaining: 2 },
  ];
  results[0]["violated-policies"] = ["a:requests/1h/window"];
  const { client, stop } = await setUp(t, (_, response) => {
    response.setHeader("ratelimit-policy", '"a:requests/1h/window";q=5;w=3600');
    reply(response, 429, { ...results[0], results });
  });
  const [a, b] = [client.budget("a"), client.budget("b")];
  await client.decideAll([{ budget: a }, { budget: b, cost: 3 }]);
  stop();
  now += 600_000;
  assert.deepEqual((await a.decide()).headers, {
    ratelimit: '"a:requests/1h/window";r=0;t=3000',
    "ratelimit-policy": '"a:requests/1h/window";q=5;w=3600',
    "retry-after": "3000",
  });
  assert.deepEqual((await b.decide(3)).headers, {
    ratelimit: '"b:tokens";r=2;t=3000',
    "ratelimit-policy": '"b:tokens";q=9;leased-metric="tokens"',
    "retry-after": "3000",
  });
});

test("a durable reservation does not erase the policy", async (t) => {
  const agent = await setUp(t, (_, r) => reply(r, 200, { on_outage: { policy: "shadow" } }));
  await agent.api.decide();
  agent.handle = undefined;
  await agent.api.reserve(1, { durable: true });
  agent.stop();
  assert.deepEqual(await outcomes(agent.api, "a"), ["shadow"]);
});

test("a durable reservation with a quota replaces the policy", async (t) => {
  const agent = await setUp(t, (_, r) => reply(r, 200, { on_outage: { policy: "shadow" } }));
  await agent.api.decide();
  agent.handle = (_, r) => reply(r, 200, { limit: 5 });
  await agent.api.reserve(1, { durable: true });
  agent.stop();
  assert.deepEqual(await outcomes(agent.api, "a"), ["unavailable"]);
});

describe("a declared policy", { concurrency: true }, () => {
  const offline = (t) => connect(t, deadEndpoint(), { retries: 0, outageAfterMs: 1 });

  test("applies from a cold start", async (t) => {
    const client = offline(t);
    for (const [definition, expected] of [
      [{ rpm: 1, degraded: "open" }, ["open", "open"]],
      [{ rpm: 0, mode: "shadow" }, ["shadow", "shadow"]],
      [{ rpm: 0, failOpen: true }, ["blocked", "blocked"]],
      [{ limits: [hourly(3)], degraded: { share: 3 } }, ["open", "unavailable"]],
    ]) {
      assert.deepEqual(await outcomes(client.budget("a", definition), ..."aa"), expected);
    }
  });

  test("a share of slots is freed by its holder", async (t) => {
    const jobs = offline(t).budget("jobs", { concurrency: 2, degraded: { share: 2 } });
    const slot = await jobs.slot();
    await assert.rejects(jobs.slot({ timeoutMs: 0 }), isOutage);
    const next = jobs.slot();
    await slot.release();
    assert.equal((await next).decision.failedOpen, true);
  });

  test("a durable reservation holds a slot of a share", async (t) => {
    const jobs = offline(t).budget("jobs", { rpm: 9, concurrency: 1, degraded: { share: 1 } });
    const decide = () => outcomes(jobs, undefined);
    assert.deepEqual(await jobs.reserve(1, { durable: true }, decide), ["unavailable"]);
    assert.deepEqual(await decide(), ["open"]);
  });

  test("decideAll charges all shares or none", async (t) => {
    const client = offline(t);
    const budget = client.budget("a", { limits: [hourly(1)], degraded: { share: 1 } });
    const decide = (...keys) => client.decideAll(keys.map((key) => ({ budget, key })));
    await assert.rejects(client.decideAll([{ budget, key: "a" }, { budget: client.budget("b") }]));
    assert.equal((await decide("a", "b")).failedOpen, true);
    await assert.rejects(decide("c", "a"), isOutage);
    assert.equal((await decide("c")).allowed, true);
  });
});

/** Returns how many of 12 decisions fail open. */
async function admittedInOutage(budget, cost, key) {
  let n = 0;
  for (let i = 0; i < 12; i++) {
    if ((await budget.decide(cost, { key }).catch((error) => error)).failedOpen) n++;
  }
  return n;
}

test("the shares that a real agent reports", async (t) => {
  const limitsOf = (amounts) =>
    Object.entries(amounts).map(([metric, amount]) => ({ metric, amount, per: "1h" }));
  const halved = (name, amounts, fields) => ({
    name,
    limits: limitsOf(amounts),
    degraded: { share: 2 },
    ...fields,
  });
  const metrics = halved("metrics", { requests: 6, tokens: 1000, images: 2 });
  metrics.limits.push({ metric: "concurrency", amount: 1, per: "30s", kind: "slots" });
  const { url, node } = await startAgent([
    { ...metrics, default_metric: "tokens" },
    halved("weights", { cents: 40 }, { weights: { cents: { pages: 5 } } }),
    halved("org", { requests: 10 }),
    { name: "dry", parent: "org", limits: limitsOf({ tokens: 9 }), mode: "shadow" },
    halved("plans", { requests: 4 }, { keyed: true }),
  ]);
  const throughProxy = async (t, name) => {
    const proxy = await faultProxy(t, url, {});
    const stop = () => proxy.server.close().closeAllConnections();
    return [connect(t, proxy.url, { retries: 0 }).budget(name), stop];
  };

  await t.test("a number draws on a share as at the agent", async (t) => {
    for (const [name, cost, want] of [
      ["metrics", 100, 3],
      ["metrics", 200, 2],
      ["weights", 2, 2],
    ]) {
      const [budget, stop] = await throughProxy(t, name);
      await budget.decide();
      stop();
      assert.equal(await admittedInOutage(budget, cost), want, `${name}, ${cost}`);
    }
  });

  await t.test("a cost may name only a shadow limit", async (t) => {
    const [budget, stop] = await throughProxy(t, "dry");
    await budget.decide({ tokens: 100 });
    stop();
    assert.equal(await admittedInOutage(budget, { tokens: 100 }), 12);
  });

  await t.test("a share follows the last known amount of its key", async (t) => {
    const edit = (verb, ...args) => leased("key", verb, "plans", ...args, "--endpoints", node);
    for (const [key, amount] of Object.entries({ large: 20, small: 2, cleared: 20 })) {
      await edit("set", key, "--limit", `requests=${amount}`);
    }
    const [budget, stop] = await throughProxy(t, "plans");
    assert.equal((await budget.decide(1, { key: "cleared" })).limit, 20);
    await edit("clear", "cleared");
    await eventually(async () => (await budget.decide(0, { key: "cleared" })).limit, 4);
    for (const key of ["plain", "small", "large"]) await budget.decide(1, { key });
    stop();
    const want = { large: 10, small: 1, cleared: 2, plain: 2, unseen: 2 };
    for (const [key, n] of Object.entries(want)) {
      assert.equal(await admittedInOutage(budget, 1, key), n, key);
    }
  });
});

const share = (fields, n = 1) => ({
  policy: "share",
  share: n,
  limits: [{ ...limits[0], ...fields }],
});
const slotLimit = { metric: "concurrency", amount: 1, per_ms: 30_000, slots: true };

/** Returns a budget whose agent has sent these policies, for the keys "0", "1"..., and stopped. */
async function afterPolicies(t, ...policies) {
  const handle = ({ body }, r) => reply(r, 200, { on_outage: policies[body.key] });
  const { api, stop } = await setUp(t, handle, { outageAfterMs: 1 });
  await outcomes(api, ...Object.keys(policies));
  stop();
  return api;
}

test("the share of an idle key follows an edit", async (t) => {
  for (const [key_amount, edited, want] of [
    [59, share({}, 20), 2],
    [4, share({ amount: Number.MAX_SAFE_INTEGER, shadow: true }), 12],
  ]) {
    const api = await afterPolicies(t, share({ amount: 10, key_amount }, 2), edited);
    assert.equal(await admittedInOutage(api, 1, "0"), want);
  }
});

test("the usage of a share follows reordered limits", async (t) => {
  const requests = { ...limits[0], amount: 3 };
  const agent = await setUp(t, undefined, { outageAfterMs: 1 });
  for (const order of [
    [requests, slotLimit],
    [slotLimit, requests],
  ]) {
    agent.handle = (_, r) => reply(r, 200, { on_outage: { policy: "share", limits: order } });
    await eventually(async () => (await agent.api.decide(0)).failedOpen, false);
    agent.stop();
    if (order[0] === requests) assert.deepEqual(await outcomes(agent.api, "a"), ["open"]);
    else assert.equal(await admittedInOutage(agent.api, 1, "a"), 2);
    await agent.start();
  }
});

test("limits with one metric and period count a call once", async (t) => {
  const both = [6, 4].map((amount) => ({ ...limits[0], amount }));
  const api = await afterPolicies(t, { policy: "share", limits: both });
  assert.equal(await admittedInOutage(api), 4);
});

test("a wrapped function takes the slots of a policy from another call", async (t) => {
  const api = await afterPolicies(t, share(slotLimit));
  assert.deepEqual(await api.limit(() => outcomes(api, undefined))(), ["unavailable"]);
  assert.deepEqual(await outcomes(api, undefined), ["open"]);
});

test("a response that may not know the plan keeps it", async (t) => {
  const bodies = [
    { on_outage: share({ key_amount: 3 }) },
    { on_outage: share(), failed_open: true },
    { on_outage: share(), id: "x" },
  ];
  const { api, stop } = await setUp(t, (_, r) => reply(r, 200, bodies.shift()));
  await outcomes(api, undefined, undefined);
  await api.reserve(1, { durable: true });
  stop();
  assert.equal(await admittedInOutage(api), 3);
});
