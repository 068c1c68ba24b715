import type { WireLimit } from "./definition.js";
import { checkInteger, invalid } from "./errors.js";

/** Credits by metric, such as `{ input_tokens: 900, output_tokens: 500 }`. */
export type Metrics = Readonly<Record<string, number>>;

/** Credits of the budget's only metric, or credits by metric. */
export type Cost = number | Metrics;

/** An OpenAI or Anthropic response, or the last chunk of an OpenAI stream. */
export interface LLMResponse {
  readonly usage?: object | null;
}

const TOKEN_METRICS = ["tokens", "input_tokens", "output_tokens"];

/** Validates a cost, and copies it. JSON would turn NaN into null, which means the default. */
export function checkCost(field: string, cost: unknown): Cost {
  if (typeof cost !== "object" || cost === null) return checkInteger(field, cost, 0);
  const entries = Object.entries(cost);
  return Object.fromEntries(
    entries.map(([name, n]) => [name, checkInteger(`${field}.${name}`, n, 0)]),
  );
}

/**
 * Returns the cost to send for a declared budget. Each request costs one request and one slot,
 * unless it says otherwise, and a number is the cost in the one other metric.
 */
export function expandCost(
  cost: Cost | undefined,
  limits: readonly WireLimit[],
  outputWeight: number,
): Cost {
  const metrics = [...new Set(limits.map((limit) => limit.metric))];
  const implied = limits.filter((l) => l.metric === "requests" || l.kind === "slots");
  const defaults = Object.fromEntries(implied.map((limit) => [limit.metric, 1]));
  if (typeof cost === "object") {
    return { ...defaults, ...countTokens(cost, metrics, outputWeight) };
  }
  if (cost === undefined && implied.length > 0) return defaults;
  const [metric, ...others] = metrics.length > 1 ? metrics.filter((m) => !defaults[m]) : metrics;
  if (others.length > 0) throw invalid("cost", cost, `an object with ${metrics.join(", ")}`);
  return { ...defaults, [metric ?? "requests"]: cost ?? 1 };
}

/**
 * Derives `tokens` from input and output tokens, and drops the token metrics that have no limit.
 */
export function countTokens(
  cost: Metrics,
  metrics: readonly string[],
  outputWeight: number,
): Metrics {
  const { input_tokens: input, output_tokens: output } = cost;
  if (input === undefined && output === undefined) return cost;
  const all = { tokens: (input ?? 0) + Math.ceil(outputWeight * (output ?? 0)), ...cost };
  return Object.fromEntries(
    Object.entries(all).filter(([name]) => metrics.includes(name) || !TOKEN_METRICS.includes(name)),
  );
}

/** Returns the input and output tokens of a response, or undefined if the value is a cost. */
export function tokensOf(value: Cost | LLMResponse): Metrics | undefined {
  if (typeof value !== "object" || (value as unknown) === null) return undefined;
  const isResponse = "usage" in value || "id" in value || "model" in value;
  const usage = (isResponse ? (value.usage ?? {}) : value) as Record<string, unknown>;
  const providerFields = ["prompt_tokens", "total_tokens", "cache_creation_input_tokens"];
  if (!isResponse && !providerFields.some((name) => name in usage)) return undefined;
  const count = (name: string): number | undefined => {
    const n = usage[name] ?? undefined;
    return n === undefined ? undefined : checkInteger(`usage.${name}`, n, 0);
  };
  const input = count("prompt_tokens") ?? count("input_tokens");
  if (input === undefined) {
    throw invalid("usage", JSON.stringify(usage), "an object with prompt_tokens or input_tokens");
  }
  // Anthropic reports cached input separately, and its rate limits count only the cache writes.
  return {
    input_tokens: input + (count("cache_creation_input_tokens") ?? 0),
    output_tokens: count("completion_tokens") ?? count("output_tokens") ?? 0,
  };
}
