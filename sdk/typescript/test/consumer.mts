// What a TypeScript program can write. package.test.mjs checks the types; nothing runs this.
import { rateLimit } from "express-rate-limit";
import { Client, type Decision, DeniedError, LeasedStore } from "leased";

interface Message {
  id: string;
  usage: { input_tokens: number; output_tokens: number; service_tier: string | null };
}
declare const message: Message;

await using client = new Client({
  onEvent: (event) => event.type === "denied" && event.decision.retryAfterMs,
});
const llm = client.budget("llm", { rpm: 5, limits: [{ amount: 1, perMs: 1000, kind: "bucket" }] });
await using reservation = await llm.reserve({ input_tokens: 5 }, { durable: true });
export const settled: boolean = await reservation.settle(message);
export const fromUsage: boolean = await llm.reserve(1, (r) => r.settle(message.usage));
export const aborted: boolean = await llm.slot({ timeoutMs: 1 }, (slot) => slot.signal.aborted);
export const denial = (e: unknown): Decision | false => e instanceof DeniedError && e.decision;
export const all: readonly Decision[] = (await client.decideAll([{ budget: llm }])).results;
export const many: Decision[] = await client.decideMany([{ budget: llm }]);
await llm.reserve({ request: { input: "a" }, key: "a" }, (r) => r.settle({ usageMetadata: {} }));
const ask = llm.limit(async (user: string, n: number) => ({ ...message, user, n }), {
  key: (user) => user.trim(),
  settle: (result) => result.usage,
});
export const answer: Message = await ask("a", 1);
export const items: AsyncIterable<number> = llm.limit(async function* (n: number) {
  yield n;
})(1);
// @ts-expect-error The wrapper keeps the types of the parameters.
await ask(1, 1);
rateLimit({ store: new LeasedStore({ client, name: "web" }) });

// @ts-expect-error A cost is a number or credits by metric.
await llm.decide("1");
