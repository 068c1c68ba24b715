import { type Metrics, TOKEN_METRICS, withTotal } from "./cost.js";
import type { Declaration } from "./declaration.js";

/** The requests that a stored budget accepts: the `schema` of `/v1/declare`. */
export interface Schema {
  costs: string[];
  slots?: string[];
  labels?: string[];
  weights?: Record<string, Metrics>;
  ignored?: string[];
}

/** The fields of a request that select an account. */
export interface Account {
  key?: string;
  labels?: Readonly<Record<string, string>>;
}

/** The value of a stored label for which a call has none. */
const DEFAULT_LABEL = "default";

/** Returns an account with the labels of the stored key template. */
export function fitAccount(schema: Schema, own: Declaration, { key, labels }: Account): Account {
  const stored = schema.labels ?? [];
  const given = key === undefined ? (labels ?? {}) : { key };
  const valid =
    (key === undefined || !labels) && own.labels.every((name) => typeof given[name] === "string");
  if (!valid || stored.join() === own.labels.join()) return { key, labels };
  const surplus = own.labels.filter((name) => !stored.includes(name));
  const fitted = Object.fromEntries(Object.entries(given).filter(([n]) => !surplus.includes(n)));
  let value = surplus.map((name) => given[name]).join("/");
  for (const name of stored) {
    if (!(name in fitted)) [fitted[name], value] = [value || DEFAULT_LABEL, ""];
  }
  return { key: undefined, labels: fitted };
}

/** Returns a cost with every stored name. An unknown name stays, for the agent to reject. */
export function fitCost(
  schema: Schema,
  own: Declaration,
  given: Metrics,
  outputWeight: number,
): Metrics {
  const { costs, slots = [], weights = {}, ignored = [] } = schema;
  const cost = convert(schema, own, given, withTotal(given, outputWeight), costs);
  // Without any metric in common, a call would be free.
  const metrics = [...costs, ...Object.keys(weights)];
  const disjoint = !metrics.some((name) => own.has(name) || name in own.weights || name in cost);
  const implied = (name: string): boolean =>
    name === "requests" || slots.includes(name) || (disjoint && !TOKEN_METRICS.includes(name));
  const optional = (name: string): boolean =>
    own.has(name) || TOKEN_METRICS.includes(name) || ignored.includes(name);
  return Object.fromEntries([
    ...costs.map((name) => [name, Number(implied(name))] as const),
    ...Object.entries(cost).filter(([name]) => costs.includes(name) || !optional(name)),
  ]);
}

/**
 * Adds those of `names` that follow from a cost by either definition's weights. `withTokens` is the
 * cost with its total of input and output tokens. For usage, the `estimate` supplies the omitted
 * inputs of a weighted total.
 */
export function convert(
  schema: Schema,
  own: Declaration,
  cost: Metrics,
  withTokens: Metrics,
  names: readonly string[],
  estimate: Metrics = {},
): Metrics {
  const totals = { ...withTokens };
  for (const [metric, weights] of Object.entries(own.weights)) {
    const inputs = Object.entries(weights);
    if (metric in cost || own.has(metric) || !inputs.some(([n]) => n in cost)) continue;
    totals[metric] = inputs.reduce((sum, [n, w]) => sum + w * (cost[n] ?? estimate[n] ?? 0), 0);
  }
  const result = Object.fromEntries(
    Object.entries(totals).filter(([name]) => name in cost || names.includes(name)),
  );
  // A total may be too large for an output limit, which gets it only as a last resort.
  const split = { input_tokens: 1, output_tokens: Number(!names.includes("tokens")) };
  for (const [metric, weights] of Object.entries<Metrics>({ tokens: split, ...schema.weights })) {
    const [total, inputs] = [totals[metric], Object.entries(weights)];
    if (total === undefined) continue;
    if (inputs.some(([name]) => name in cost || own.has(name))) continue;
    // The split is unknown, so the input with the least weight takes it all.
    const [input] = inputs.filter(([n, w]) => w && names.includes(n)).sort((a, b) => a[1] - b[1]);
    if (input) result[input[0]] = Math.ceil(total / input[1]);
  }
  return result;
}

/** Names the differences that a schema shows. It has neither amounts nor periods. */
export function describeMismatch(own: Declaration, stored: Schema | undefined): string {
  const parts: string[] = [];
  const list = (names: string[]): string => `[${[...names].sort().join(", ")}]`;
  const compare = (what: string, theirs: string, ours: string): void => {
    if (theirs !== ours) parts.push(`stored ${what} are ${theirs}, not ${ours}`);
  };
  // A schema includes the parents.
  if (stored && !own.definition.parent) {
    compare("metrics", list(stored.costs), list(own.costNames));
    compare("key labels", list(stored.labels ?? []), list(own.labels));
    if (parts.length === 0) parts.push("an amount, period or option differs");
  }
  parts.push(`declared ${JSON.stringify(own.limits)}`, "status() shows the stored limits");
  return parts.join("; ");
}
