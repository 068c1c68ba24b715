import { checkInteger, checkOptions, invalid } from "./errors.js";

/** One limit of a budget, as in a budget file. */
export interface Limit {
  /** `requests` by default. */
  metric?: string;
  amount: number;
  perMs: number;
  /** `window` by default. */
  kind?: "window" | "sliding" | "bucket" | "slots";
  /** The most credits that can be used at once, which smooths the traffic. */
  burst?: number;
}

/** A budget that is declared in code. */
export interface Definition {
  /** Requests per minute. This and the three token limits are sliding windows. */
  rpm?: number;
  /** Input and output tokens per minute. */
  tpm?: number;
  /** Input tokens per minute. */
  itpm?: number;
  /** Output tokens per minute. */
  otpm?: number;
  /** The most slots and reservations that can be open at once. */
  concurrency?: number;
  /** Limits with any metric, period and algorithm. */
  limits?: readonly Limit[];
  /** Gives each key its own account. */
  keyed?: boolean;
}

/** The fields of a `Definition`. */
export const DEFINITION_FIELDS = ["rpm", "tpm", "itpm", "otpm", "concurrency", "limits", "keyed"];

const PER_MINUTE = [
  ["rpm", "requests"],
  ["tpm", "tokens"],
  ["itpm", "input_tokens"],
  ["otpm", "output_tokens"],
] as const;

/** How soon the slots of a crashed agent become free. */
const SLOT_TTL_MS = 30_000;

/** A limit in the HTTP API. */
export interface WireLimit {
  metric: string;
  amount: number;
  per: string;
  kind?: string;
  burst?: number;
}

/** Validates a limit, and converts it for the HTTP API. */
export function wireLimit(field: string, limit: Limit): WireLimit {
  checkOptions(limit, ["metric", "amount", "perMs", "kind", "burst"]);
  return {
    metric: limit.metric ?? "requests",
    amount: checkInteger(`${field}.amount`, limit.amount, 0),
    per: `${checkInteger(`${field}.perMs`, limit.perMs, 10)}ms`,
    kind: limit.kind,
    burst: limit.burst === undefined ? undefined : checkInteger(`${field}.burst`, limit.burst, 1),
  };
}

/** Returns a definition's limits. The Python client declares the same ones, in the same order. */
export function limitsOf(definition: Definition): WireLimit[] {
  const limits: WireLimit[] = [];
  for (const [field, metric] of PER_MINUTE) {
    if (definition[field] === undefined) continue;
    const amount = checkInteger(field, definition[field], 0);
    limits.push(wireLimit(field, { metric, amount, perMs: 60_000, kind: "sliding" }));
  }
  limits.push(...(definition.limits ?? []).map((limit, i) => wireLimit(`limits[${i}]`, limit)));
  if (definition.concurrency !== undefined) {
    const amount = checkInteger("concurrency", definition.concurrency, 0);
    const metric = "concurrency";
    limits.push(wireLimit(metric, { metric, amount, perMs: SLOT_TTL_MS, kind: "slots" }));
  }
  if (limits.length === 0) {
    throw invalid("limits", "", "given, or else one of rpm, tpm, itpm, otpm and concurrency");
  }
  return limits;
}
