// Several checks in one call.
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  connect,
  deadEndpoint,
  fakeAgent,
  faultProxy,
  hourly,
  reply,
  startAgent,
  uniqueName,
} from "./support.mjs";

const agent = await startAgent();
const codes = (decisions) => decisions.map(({ code = "ok" }) => code);

test("decideAll charges every limit or none", async (t) => {
  const client = connect(t, agent.url);
  const addresses = client.budget(uniqueName(), { limits: [hourly(2)], keyed: true });
  const keys = client.budget(uniqueName(), { limits: [hourly(1)], keyed: true });
  const seen = [];
  for (const key of "aabc") {
    const checks = [
      { budget: addresses, key: "192.0.2.1" },
      { budget: keys, key },
    ];
    const { allowed, results } = await client.decideAll(checks);
    seen.push([allowed, ...results.map((result) => result.allowed)]);
  }
  assert.deepEqual(seen, [
    [true, true, true],
    [false, true, false],
    [true, true, true],
    [false, false, true],
  ]);
});

test("decideAll rejects bad checks, and an agent that lacks it", async (t) => {
  const { url } = await fakeAgent(t, (_, response) => reply(response, 404, { code: "invalid" }));
  const client = connect(t, url, { failOpen: true });
  const budget = client.budget("api");
  for (const [checks, message] of [
    [[], /^checks: /],
    [Array(17).fill({ budget }), /^checks: /],
    [[{ budget: "api" }], /^checks\[0\]\.budget: /],
    [[{ budget: connect(t, url).budget("api") }], /^checks\[0\]\.budget: /],
    [[{ budget, kye: "a" }], /^option: is "kye"/],
    [[{ budget }], /needs a newer agent/],
  ]) {
    await assert.rejects(client.decideAll(checks), { name: "InvalidError", message });
  }
});

test("decideMany decides in order, and keeps its results after a lost response", async (t) => {
  let [batches, events] = [0, 0];
  const response = ({ path }) => path === "/v1/batch" && ++batches === 2 && "drop";
  const { url } = await faultProxy(t, agent.url, { response });
  const client = connect(t, url, { failOpen: true, onEvent: () => events++ });
  const budget = client.budget(uniqueName(), { limits: [hourly(250)] });
  const checks = Array(600).fill({ budget });
  checks.fill({ budget: client.budget(uniqueName(), { rpm: 999 }) }, 256);
  assert.deepEqual(codes(await client.decideMany(checks)), [
    ...Array(250).fill("ok"),
    ...Array(6).fill("denied"),
    ...Array(344).fill("unavailable"),
  ]);
  assert.deepEqual([batches, events, await client.decideMany([])], [2, 600, []]);
});

test("in decideMany, a bad check affects no other", async (t) => {
  const client = connect(t, agent.url);
  const budget = client.budget(uniqueName(), { limits: [hourly(4)], keyed: true });
  const [good, unknown] = [{ budget, key: "a" }, { budget: client.budget("none") }];
  await assert.rejects(client.decideMany([good, { budget, cost: -1 }]), /checks\[1\]\.cost/);
  for (const [bad, code] of [
    [unknown, "unknown_budget"],
    [{ ...good, labels: { key: "a" } }, "invalid"],
  ]) {
    assert.deepEqual(codes(await client.decideMany([good, bad, good])), ["ok", code, "ok"]);
  }
  await assert.rejects(client.decideMany([unknown]), { code: "unknown_budget" });
});

test("in decideMany, each check has its own outage policy", async (t) => {
  const client = connect(t, deadEndpoint(), { retries: 0 });
  const closed = { budget: client.budget("closed") };
  const share = { budget: client.budget("share", { rpm: 2, degraded: { share: 2 } }) };
  const decisions = await client.decideMany([closed, share, share]);
  assert.deepEqual(codes(decisions), ["unavailable", "ok", "unavailable"]);
  await assert.rejects(client.decideMany([closed]), { name: "UnavailableError" });
});
