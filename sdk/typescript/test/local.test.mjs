import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { test } from "node:test";

import { Client } from "leased";

import { HOUR_MS, hourly, leased, LONG_MS, queueDepth, tempDir } from "./support.mjs";

const state = (process.env.LEASED_STATE_DIR = tempDir());

test("a local client restarts its agent, and never fails open for that", async (t) => {
  const client = Client.local({ timeoutMs: LONG_MS, retries: 0, failOpen: true });
  t.after(() => client.close());
  const api = client.budget("api", { limits: [hourly(1)] });
  assert.equal((await api.decide()).allowed, true);

  const controller = new AbortController();
  const options = { timeoutMs: 2 * HOUR_MS, signal: controller.signal };
  const waiter = assert.rejects(api.wait(1, options), { name: "AbortError" });
  await queueDepth(api, 1);
  // Exits that are far apart counted as a crash loop, which ended a long wait.
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, "now", () => now() + skippedMs);
  for (let kills = 0; kills < 4; kills++) {
    skippedMs += 1_000;
    process.kill(JSON.parse((await leased("local", "status", "-o", "json")).stdout).pid, "SIGKILL");
    await Promise.race([queueDepth(api, 1), waiter]);
  }
  assert.equal((await api.decide()).allowed, false);
  controller.abort();
  await waiter;

  await leased("local", "stop");
  writeFileSync(join(state, "local", "version"), "999");
  const error = { code: "local_agent", message: /cluster version 999/ };
  await assert.rejects(api.decide(), error);
  assert.throws(() => Client.local(), error);
});

test("a local client takes no address", () => {
  assert.throws(() => Client.local({ endpoints: "unix:///none" }), { code: "invalid" });
});
