import { invalid } from "./errors.js";

/** Credits by metric, such as `{ input_tokens: 900, output_tokens: 500 }`. */
export type Metrics = Readonly<Record<string, number>>;

/** Credits of the budget's main metric, or credits by metric. */
export type Cost = number | Metrics;

const SPLIT_TOKENS = ["input_tokens", "output_tokens"];
/** The metrics that a caller may name although the budget limits only some of them. */
export const TOKEN_METRICS = ["tokens", ...SPLIT_TOKENS];

/** Validates a cost, and copies it. JSON would turn NaN into null, which means the default. */
export function checkCost(field: string, cost: unknown): Cost {
  if (typeof cost !== "object" || cost === null) return roundUp(field, cost);
  if (Symbol.toStringTag in cost) {
    return roundUp(field, cost); // a Map or a Promise, which has no entries
  }
  const entries = Object.entries(cost);
  return Object.fromEntries(
    entries.map(([name, n]) => [name, roundUp(`${field}.${name}`, n)]),
  );
}

/** Validates credits, and rounds a fraction up. */
export function roundUp(field: string, n: unknown): number {
  if (typeof n === "number" && n >= 0 && n <= Number.MAX_SAFE_INTEGER) return Math.ceil(n);
  throw invalid(field, n, "a number in 0..2^53-1");
}

/** Adds `tokens` to a cost that has only input and output tokens. */
export function withTotal(cost: Metrics, outputWeight: number): Metrics {
  const { input_tokens: input, output_tokens: output } = cost;
  if ((input ?? output) === undefined) return cost;
  // Without the rounding, 100 tokens at a weight of 1.1 would be 111.
  const weighted = Math.ceil(Number((outputWeight * (output ?? 0)).toFixed(6)));
  return { tokens: (input ?? 0) + weighted, ...cost };
}

/**
 * Is `withTotal` for actual usage. An estimate that was split supplies a missing half. Otherwise
 * the total is unknown and omitted, so that it stays as reserved.
 */
export function totalUsed(used: Metrics, estimate: Metrics, outputWeight: number): Metrics {
  const halves = (cost: Metrics): number => SPLIT_TOKENS.filter((name) => name in cost).length;
  if (halves(used) === 2 || "tokens" in used) return withTotal(used, outputWeight);
  if (halves(used) === 0 || halves(estimate) === 0 || "tokens" in estimate) return used;
  return { ...used, tokens: withTotal({ ...estimate, ...used }, outputWeight).tokens ?? 0 };
}
