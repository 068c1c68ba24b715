// Two releases of a program that declare one budget differently.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mock, test } from "node:test";

import * as support from "./support.mjs";

const { connect, eventually, hourly, uniqueName } = support;
const releases = JSON.parse(readFileSync(new URL("../../releases.json", import.meta.url)));
const translations = JSON.parse(readFileSync(new URL("../../translations.json", import.meta.url)));
const names = Object.keys(releases);
const pairs = names
  .flatMap((a) => names.filter((b) => a !== b).map((b) => [a, b]))
  .filter((_, i) => process.env.LEASED_ALL_PAIRS || i % 7 === 3);
const { url } = await support.startAgent();
mock.method(process, "emitWarning", () => undefined);

async function exercise(client, budget, { budget: definition, cost, account }) {
  const wait = { ...account, timeoutMs: 20_000 };
  if (definition.concurrency) await budget.slot(wait, (slot) => slot.check());
  await budget.wait(cost, wait);
  assert.ok((await budget.decide(cost, account)).allowed);
  assert.ok((await client.decideAll([{ budget, cost, ...account }])).allowed);
  assert.ok((await client.decideMany([{ budget, cost, ...account }]))[0].allowed);
  assert.ok(await budget.reserve(cost, { ...wait, durable: true }, (r) => r.settle(cost)));
  assert.ok(await budget.reserve(cost, wait, (r) => r.settle(cost)));
  const request = { model: "gpt-4o", messages: [{ role: "user", content: "hi" }], max_tokens: 5 };
  assert.ok(await budget.reserve({ request }, wait, (r) => r.settle()));
  assert.equal(await budget.limit(() => 1, { cost, ...wait })(), 1);
  await budget.peek(cost, account);
  await budget.status(account);
  await assert.rejects(budget.reserve({ typo: 1 }, account), /typo/);
}

for (const [first, second] of pairs) {
  test(`${first} and ${second} both get decisions`, async (t) => {
    const [client, name, a, b] = [connect(t, url), uniqueName(), releases[first], releases[second]];
    await client.budget("releases", { limits: [hourly(1e9, "cents")] }).status();
    const old = client.budget(name, a.budget);
    const open = await old.reserve(a.cost, a.account);
    await exercise(client, client.budget(name, b.budget), b);
    assert.ok(await open.settle(a.cost));
    await exercise(client, old, a);
    await exercise(client, client.budget(name, { ...a.budget, overwrite: true }), a);
    await exercise(client, client.budget(name, b.budget), b);
  });
}

for (const [title, { stored, own, request, cost, used, ...want }] of Object.entries(translations)) {
  test(title, async (t) => {
    const [events, name] = [[], uniqueName()];
    const client = connect(t, url, { onEvent: (event) => events.push(event) });
    await client.budget("releases", { limits: [hourly(1e9, "cents")] }).status();
    await support.replace(client.budget(name, own), client.budget(name, stored));
    const reservation = await client.budget(name, own).reserve(request ? { request, cost } : cost);
    assert.deepEqual(events.at(-1).cost, want.reserved);
    assert.ok(await reservation.settle(used));
    assert.deepEqual(events.at(-1).used, want.settled);
  });
}

test("a forgotten key is an error", async (t) => {
  for (const keyed of [true, "{org}"]) {
    const [client, name] = [connect(t, url), uniqueName()];
    await client.budget(name, { rpm: 9, keyed: true }).status({ key: "a" });
    await client.budget(name, { rpm: 7, keyed }).update({ rpm: 8 });
    const decision = client.budget(name, { rpm: 9, keyed: true }).decide();
    await assert.rejects(decision, { name: "InvalidError", message: /key/ });
  }
});

test("running calls read an added limit once, and charge it", async (t) => {
  const proxy = await support.fakeAgent(t, async ({ path, body }, response) => {
    const headers = { "x-leased-cost": response.req.headers["x-leased-cost"] };
    const result = await fetch(url + path, { method: "POST", headers, body: JSON.stringify(body) });
    support.reply(response, result.status, await result.json());
  });
  const [client, name, limits] = [connect(t, proxy.url), uniqueName(), [hourly(99, "tokens")]];
  const decide = () => client.budget(name, { limits }).decide(0.5);
  await decide();
  const edited = connect(t, url).budget(name, { limits });
  await edited.update({ limits: [hourly(2)] });
  const decisions = await Promise.all(Array.from({ length: 9 }, decide));
  assert.equal(decisions.filter((d) => d.allowed).length, 2);
  assert.equal(proxy.requests.filter(({ path }) => path === "/v1/declare").length, 2);
  await eventually(() => support.remaining(edited), { requests: 0, tokens: 96 });
});

test("a waiting call follows an overwrite, and a refused one changes nothing", async (t) => {
  const [client, name] = [connect(t, url), uniqueName()];
  const old = client.budget(name, { limits: [hourly(1, "jobs")] });
  await old.wait(1);
  const refused = client.budget(name, { rpm: 9, parent: "missing", overwrite: true });
  assert.equal((await refused.decide()).allowed, false);
  const waiting = old.wait(1);
  await support.queueDepth(old, 1);
  await client.budget(name, { concurrency: 1, keyed: true, overwrite: true }).status({ key: "a" });
  await waiting;
  assert.equal((await old.limit(() => old.decide())()).allowed, false);
});

test("plain calls need a free slot of a declared concurrency limit", async (t) => {
  const budget = connect(t, url).budget(uniqueName(), { rpm: 9, concurrency: 1 });
  for (const call of ["decide", "wait"]) assert.ok((await budget[call]()).allowed, call);
  assert.equal((await budget.slot(() => budget.decide())).allowed, false);
});

test("only wrapped functions take slots without a declaration", async (t) => {
  const [client, name] = [connect(t, url), uniqueName()];
  await client.budget(name, { rpm: 9, concurrency: 1 }).status();
  const plain = connect(t, url).budget(name);
  const wrap = (work) => plain.limit(work, { timeoutMs: 0 });
  assert.equal((await wrap(() => plain.decide())()).allowed, true);
  await assert.rejects(wrap(wrap(() => {}))(), { code: "denied" });
});

test("an open client claims and renews its latest declaration", async (t) => {
  const agent = await support.fakeAgent(t, (_, response) =>
    support.reply(response, 200, { allowed: true, version: "v", renew: ["b"] }),
  );
  const client = connect(t, agent.url);
  for (const rpm of [1, 2, 1]) await client.budget("b", { rpm }).decide();
  const last = () => agent.requests.at(-1);
  await eventually(() => last().headers["x-leased-declare"], "renew");
  assert.equal(last().body.budget.limits[0].amount, 1);
  assert.deepEqual(agent.requests.at(-2).body, { versions: { b: "v" } });
});
