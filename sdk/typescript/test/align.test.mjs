// Limits that follow the calendar.
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect, HOUR_MS, startAgent, uniqueName } from "./support.mjs";

const agent = await startAgent();
const daily = (amount, zone) => ({ amount, align: "day", zone });
const isMidnightIn = (ms, hours) =>
  (Date.now() + ms + hours * HOUR_MS + 300_000) % (24 * HOUR_MS) < 600_000;

test("a window ends at midnight in its zone", async (t) => {
  const [client, name] = [connect(t, agent.url), uniqueName()];
  for (const [hours, zone] of [[0], [9, "Asia/Tokyo"], [-5, "Etc/GMT+5"]]) {
    const declared = client.budget(uniqueName(), { limits: [daily(5, zone)] });
    for (const budget of [declared, client.budget(name, { inline: daily(5, zone) })]) {
      const { remaining, resetMs } = await budget.decide();
      assert.equal(remaining, 4);
      assert.ok(isMidnightIn(resetMs, hours));
    }
  }
});

test("update finds an aligned limit", async (t) => {
  const limits = [daily(5, "Asia/Tokyo"), { amount: 50, align: "month" }];
  const budget = connect(t, agent.url).budget(uniqueName(), { limits });
  const amounts = async () => new Set((await budget.status()).limits.map(({ limit }) => limit));
  await budget.update({ limits: [daily(6), { amount: 60, align: "month" }] });
  assert.deepEqual(await amounts(), new Set([6, 60]));
  assert.ok(isMidnightIn((await budget.decide()).resetMs, 9));
  await budget.update({ limits: [daily(7, "UTC")] });
  assert.ok(isMidnightIn((await budget.decide()).resetMs, 0));
});

test("an invalid alignment is named", async (t) => {
  const client = connect(t, agent.url);
  for (const [fields, message] of [
    [{ align: "year" }, /inline.align: is "year", must be one of minute, hour, day, week, month/],
    [{ align: "day", perMs: 60_000 }, /inline.perMs: is 60000, must be omitted/],
    [{ align: "day", kind: "sliding" }, /inline.kind: is "sliding", must be window/],
    [{ align: "day", zone: "" }, /inline.zone: is "", must be a time zone/],
    [{ perMs: 60_000, zone: "UTC" }, /inline.zone: is "UTC", must be omitted without align/],
    [{}, /inline.perMs: is undefined/],
  ]) {
    assert.throws(() => client.budget("b", { inline: { amount: 1, ...fields } }), message);
  }
  const inline = daily(1, "Mars/Olympus");
  await assert.rejects(client.budget(uniqueName(), { inline }).decide(), /Mars\/Olympus/);
});
