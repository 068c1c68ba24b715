// Estimates from a request, usage in responses, and the wrapper that combines them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { usageOf } from "leased";

import {
  connect,
  deadEndpoint,
  eventually,
  fakeAgent,
  faultProxy,
  firstTime,
  hourly,
  remaining,
  reply,
  startAgent,
  uniqueName,
} from "./support.mjs";

const { url } = await startAgent();
const vectors = JSON.parse(readFileSync(new URL("../../usage.json", import.meta.url)));
// The input is 100 tokens, with the names.
const messages = [{ role: "user", content: "x".repeat(385) }];
const chat = { model: "gpt-4o", messages, max_tokens: 50 };
const response = { usage: { input_tokens: 3, output_tokens: 4 } };
const declare = (client, options) =>
  client.budget(uniqueName(), { limits: [hourly(20_000, "tokens")], ...options });
const assertUsed = (budget, tokens, others, account) =>
  eventually(() => remaining(budget, account), { tokens: 20_000 - tokens, ...others });

test("the agent estimates the cost of a request", async (t) => {
  const client = connect(t, url);
  const image = { image_url: { url: `data:image/png;base64,${"A".repeat(3e6)}` } };
  for (const [request, tokens, cost] of [
    [{ ...chat, n: 3 }, 250],
    [{ ...chat, max_tokens: undefined }, 4196],
    [{ ...chat, model: "claude-opus-4", max_tokens: 9000 }, 4196],
    [{ ...chat, messages: [{ content: [image] }] }, 1155],
    [chat, 105, { output_tokens: 5 }],
    [{ model: "o3", input: "x".repeat(40), max_output_tokens: 20 }, 30],
    [{ model: "o3", previous_response_id: "r", max_output_tokens: 20 }, 20],
    [{ model: "text-embedding-3-small", input: ["x".repeat(40)] }, 10],
    [{ model: "davinci", prompt: "x".repeat(1e6) }, 20_000],
  ]) {
    const budget = declare(client);
    await budget.reserve({ request, cost, timeoutMs: 0 }, () => assertUsed(budget, tokens));
  }
});

test("a budget that is not declared is charged its own metrics", async (t) => {
  const client = connect(t, url);
  const account = { labels: { org: "a&b=é", team: "x y" } };
  const stored = declare(client, { concurrency: 2, keyed: "{org}/{team}" });
  await stored.status(account);
  const budget = client.budget(stored.name, { outputWeight: 1.1 });
  const reservation = await budget.reserve({ request: chat }, account);
  await assertUsed(budget, 155, { concurrency: 1 }, account);
  await reservation.settle({ output_tokens: 10 });
  await assertUsed(budget, 111, { concurrency: 2 }, account);
});

test("only the prompt is sent, and only once", async (t) => {
  const proxy = await faultProxy(t, url, { request: firstTime("/v1/reserve", () => "drop") });
  const tools = [{ type: "mcp", authorization: "secret", headers: { a: "secret" } }];
  const request = { ...chat, tools, apiKey: "secret" };
  await declare(connect(t, proxy.url)).reserve({ request });
  const sent = proxy.requests.map(({ body }) => body).filter((body) => body.messages);
  assert.deepEqual(sent, [{ ...chat, tools: [{ type: "mcp" }] }]);
});

test("errors do not quote the prompt", async (t) => {
  const old = await fakeAgent(t, (_, to) => reply(to, 404, { code: "invalid" }));
  const budget = connect(t, old.url, { failOpen: true }).budget("llm");
  const cycle = [];
  cycle.push(cycle);
  for (const [options, message] of [
    [{ request: "xxxx" }, /has type string/],
    [{ request: { contents: "xxxx" } }, /has no messages/],
    [{ request: { messages: messages.values() } }, /has an iterable/],
    [{ request: { messages: cycle } }, /nested/],
    [{ request: { input: Array(65).fill("x".repeat(2 ** 20)) } }, /too large/],
    [{ request: chat, cost: 5 }, /^cost: /],
    [{ request: chat, kye: "a" }, /^option: /],
    [{ request: chat }, /^\/v1\/estimate needs a newer agent/],
  ]) {
    const rejected = budget.reserve(options);
    await assert.rejects(rejected, { name: "InvalidError", message });
    await assert.rejects(rejected, (error) => !error.message.includes("xxxx"));
  }
});

test("a share counts tokens without an agent", async (t) => {
  const budget = declare(connect(t, deadEndpoint(), { retries: 0 }), { degraded: { share: 100 } });
  const reserve = () => budget.reserve({ request: chat, timeoutMs: 0 });
  assert.ok((await reserve()).decision.failedOpen);
  await assert.rejects(reserve, { name: "UnavailableError" });
});

test("usage is that of the gateway", async (t) => {
  const budget = declare(connect(t, url));
  let used = 0;
  for (const { name, provider, response, want } of vectors) {
    const bytes = new globalThis.TextEncoder().encode(JSON.stringify(response));
    const forms = [response];
    if (response.headers) forms.push({ headers: new globalThis.Headers(response.headers) });
    else if (provider === "bedrock") forms.push({ chunk: { bytes } }, { body: bytes });
    if (response.usage) forms.push({ metadata: response }, response.usage);
    if (response.usageMetadata) forms.push({ response }, response.usageMetadata);
    for (const form of forms) {
      assert.deepEqual(usageOf(form), want, name);
      await budget.reserve(200, (reservation) => reservation.settle(form));
      used += want.input_tokens + want.output_tokens;
    }
  }
  await assertUsed(budget, used);
});

test("limit charges each call of a method, and settles from its result", async (t) => {
  const budget = declare(connect(t, url), { keyed: true });
  function complete(request, user) {
    assert.deepEqual([request, user], [chat, "a"]);
    return this.response;
  }
  const limited = budget.limit(complete, { request: true, key: (_, user) => user });
  assert.deepEqual([limited.name, limited.length], ["complete", 2]);
  assert.equal(await limited.call({ response }, chat, "a"), response);
  assert.equal(await limited.call({ response: "no usage" }, chat, "a"), "no usage");
  await assert.rejects(limited(chat, "a"), TypeError);
  await assertUsed(budget, 7 + 150 + 150, {}, { key: "a" });
  const denied = budget.limit(assert.fail, { cost: 20_000, key: "a", timeoutMs: 0 });
  await assert.rejects(denied, { name: "DeniedError" });
});

test("limit holds a slot until a generator ends", async (t) => {
  const client = connect(t, url);
  const budget = declare(client, { concurrency: 1 });
  async function* stream() {
    yield response;
    yield "end";
  }
  for await (const item of budget.limit(stream, { cost: 100, settle: true })()) assert.ok(item);
  await assertUsed(budget, 7, { concurrency: 1 });
  const cost = { tokens: 10, concurrency: 1 };
  const abandoned = client.budget(budget.name).limit(stream.bind(null), { cost })();
  await abandoned.next();
  await assertUsed(budget, 17, { concurrency: 0 });
  await abandoned.return();
  await assertUsed(budget, 17, { concurrency: 1 });
});

test("responses add up, and their events do not", () => {
  const event = (n, fields) => ({ usage: { prompt_tokens: 10, completion_tokens: n }, ...fields });
  const [a, b, embedding] = [{ id: "a" }, { id: "b" }, { object: "list" }];
  const usage = usageOf([event(1, a), event(5, a), event(1, b), event(2), event(0, embedding)]);
  assert.deepEqual([usage.input_tokens, usage.output_tokens], [30, 7]);
});
