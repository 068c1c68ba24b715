// Several limits in one decision.
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect, fakeAgent, hourly, reply, startAgent, uniqueName } from "./support.mjs";

test("decideAll charges every limit or none", async (t) => {
  const client = connect(t, (await startAgent()).url);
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
