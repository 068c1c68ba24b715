// Validation, and the costs and usage that the client computes.
import assert from "node:assert/strict";
import { test } from "node:test";

import { Client, LeasedStore, modelFamily, usageOf } from "leased";

import { connect, fakeAgent, hourly, reply } from "./support.mjs";

test("bad input names its field, and sends nothing", async (t) => {
  const { url, requests } = await fakeAgent(t);
  const client = connect(t, url, { failOpen: true });
  const api = client.budget("api");
  const cases = [
    [/^endpoints: is "localhost:1"/, () => new Client({ endpoints: "localhost:1" })],
    [/^endpoints: is "unix:\/\/a.sock"/, () => new Client({ endpoints: "unix://a.sock" })],
    [/^endpoints: is "http:\/\/\*\*\*@h"/, () => new Client({ endpoints: "http://u:secret@h" })],
    [/^endpoints: is ""/, () => new Client({ endpoints: [] })],
    [/^endpoints: .* https/, () => new Client({ endpoints: url, tls: {} })],
    [/^options: .* an object/, () => new Client(url)],
    [/^failOpen: is "false"/, () => new Client({ failOpen: "false" })],
    [/^timeoutMs: is 0/, () => new Client({ timeoutMs: 0 })],
    [/^option: is "rpn"/, () => client.budget("a", { rpn: 5 })],
    [/^rpm: is NaN/, () => client.budget("a", { rpm: NaN })],
    [/^burst: is 5/, () => client.budget("a", { tpm: 9, burst: 5 })],
    [/^limits: /, () => client.budget("a", { keyed: true })],
    [/^limits\[0\].perMs: /, () => client.budget("a", { limits: [{ amount: 1 }] })],
    [/^inline: /, () => client.budget("a", { rpm: 1, inline: hourly(1) })],
    [/^cost: is NaN/, () => api.decide(NaN)],
    [/^cost: is null/, () => api.decide(null)],
    [/^cost: is \[object Promise/, () => api.decide(Promise.resolve(5))],
    [/^cost.tokens: is -0.5/, () => api.reserve({ tokens: -0.5 })],
    [/^cost.key: is "ann"/, () => api.decide({ key: "ann" })],
    [/^cost: .* split/, () => client.budget("a", { itpm: 9 }).decide({ tokens: 5 })],
    [/^cost: is 5/, () => client.budget("a", { itpm: 9, otpm: 9 }).decide(5)],
    [/^option: is "timeout"/, () => api.wait(1, { timeout: 5 })],
    [/^timeoutMs: is NaN/, () => api.slot({ timeoutMs: NaN })],
    [/^timeoutMs: is -Infinity/, () => api.wait(1, { timeoutMs: -Infinity })],
    [/^tag: is 17/, () => api.wait(1, { tag: 17 })],
    [/^tag: is undefined/, () => api.queuePosition()],
    [/^name: /, () => new LeasedStore({})],
  ];
  for (const [message, call] of cases) {
    await assert.rejects(async () => call(), { name: "InvalidError", message });
  }
  assert.equal(requests.length, 0);
});

test("a declared budget completes costs and usage", async (t) => {
  const { url, requests } = await fakeAgent(t, (_, r) => reply(r, 200, { id: "local:a" }));
  const split = { input_tokens: 10, output_tokens: 100 };
  const weights = { tokens: { input_tokens: 1, output_tokens: 5 } };
  // The definition, the estimate and the usage, and then the last two as they are sent.
  const cases = [
    [{ rpm: 9 }, 3, 2, { requests: 3 }, { requests: 2 }],
    [{ rpm: 9, tpm: 9 }, 3, 2, { requests: 1, tokens: 3 }, { tokens: 2 }],
    [{ rpm: 9 }, split, split, { requests: 1 }, undefined],
    [{ tpm: 9, outputWeight: 1.1 }, split, { output_tokens: 1 }, { tokens: 120 }, { tokens: 12 }],
    [{ tpm: 9 }, 50, { output_tokens: 1 }, { tokens: 50 }, undefined],
    [{ tpm: 9 }, undefined, split, { tokens: 0 }, { tokens: 110 }],
    [{ tpm: 9, weights }, split, split, split, split],
    [
      { otpm: 9, concurrency: 1 },
      split,
      7,
      { output_tokens: 100, concurrency: 1 },
      { output_tokens: 7 },
    ],
  ];
  for (const [definition, estimate, actual, cost, used] of cases) {
    await connect(t, url)
      .budget("llm", definition)
      .reserve(estimate, (r) => r.settle(actual));
    assert.deepEqual([requests.at(-2).body.cost, requests.at(-1).body.used], [cost, used]);
  }
});

test("a client declares a definition once", async (t) => {
  const { url, requests } = await fakeAgent(t);
  const client = connect(t, url);
  await Promise.all([1, 2, 3].map(() => client.budget("llm", { rpm: 5 }).decide()));
  assert.equal(requests.filter(({ path }) => path === "/v1/declare").length, 1);
});

test("usageOf reads the providers' formats", () => {
  const counts = (input_tokens, output_tokens, cache_read_tokens = 0, cache_write_tokens = 0) => ({
    input_tokens,
    output_tokens,
    cache_read_tokens,
    cache_write_tokens,
  });
  const cached = { cached_tokens: 4 };
  const chat = { prompt_tokens: 9, completion_tokens: 2, total_tokens: 11 };
  const usage = { input_tokens: 9, output_tokens: 2 };
  const anthropic = { ...usage, cache_creation_input_tokens: 3, cache_read_input_tokens: 50 };
  const responses = { ...usage, total_tokens: 11, input_tokens_details: cached };
  const cases = [
    [{ usage: { ...chat, prompt_tokens_details: cached } }, counts(9, 2, 4)],
    [chat, counts(9, 2)],
    [{ usage: { prompt_tokens: 9, total_tokens: 9 } }, counts(9, 0)],
    [{ type: "response.completed", response: { usage: responses } }, counts(9, 2, 4)],
    [{ usage: anthropic }, counts(12, 2, 50, 3)],
    [{ usage: { ...usage, cache_creation_input_tokens: null } }, counts(9, 2)],
    [
      { type: "message_delta", usage: { input_tokens: null, output_tokens: 2 } },
      { output_tokens: 2 },
    ],
  ];
  for (const [response, expected] of cases) assert.deepEqual(usageOf(response), expected);
  assert.throws(() => usageOf({ usage: null }), { name: "InvalidError" });
});

test("modelFamily drops publisher, region and date", () => {
  const cases = {
    "gpt-4o-2024-08-06": "gpt-4o",
    "ft:gpt-4o-mini-2024-07-18:acme::id": "gpt-4o-mini",
    "openai/GPT-4o": "gpt-4o",
    "us.anthropic.claude-sonnet-4-20250514-v1:0": "claude-sonnet-4",
    "claude-sonnet-4@20250514": "claude-sonnet-4",
    "llama3:8b": "llama3:8b",
  };
  for (const [model, family] of Object.entries(cases)) assert.equal(modelFamily(model), family);
});
