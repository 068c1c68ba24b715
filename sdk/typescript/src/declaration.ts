import { type Cost, type Metrics, TOKEN_METRICS, withTotal } from "./cost.js";
import { checkInteger, checkOptions, invalid } from "./errors.js";
import type { DeclaredPolicy } from "./fallback.js";

/** One limit of a budget, as in a budget file. */
export interface Limit {
  /** `requests` by default. */
  metric?: string;
  /** 0 blocks the limit. */
  amount: number;
  /** The period. It is required unless `align` is given. */
  perMs?: number;
  /** Aligns a fixed window to the calendar. */
  align?: "minute" | "hour" | "day" | "week" | "month";
  /** The time zone of `align`, such as `Europe/Berlin`. UTC by default. */
  zone?: string;
  /** `window` by default. `slots` is the older name of `concurrency`. */
  kind?: "window" | "sliding" | "bucket" | "concurrency" | "slots";
  /** The most credits that can be used at once, which smooths the traffic. */
  burst?: number;
}

/** The limits of a budget that is declared in code. */
export interface Limits {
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
  /** The most requests of `rpm` that start at once. */
  burst?: number;
  /** Limits with any metric, period and algorithm. */
  limits?: readonly Limit[];
}

/** A budget that is declared in code. The fields are those of a budget file. */
export interface Definition extends Limits {
  /** `true`, or a key template such as `{org}/{team}`, gives each key its own account. */
  keyed?: boolean | string;
  parent?: string;
  weights?: Readonly<Record<string, Metrics>>;
  unlimited?: readonly string[];
  /** `shadow` admits every request, and `strict` leases no credits ahead. */
  mode?: "leased" | "shadow" | "strict";
  /** What an outage does: fail closed, fail open, or enforce one of `share` parts of each limit. */
  degraded?: "closed" | "open" | { share: number };
}

/** The fields of `Limits`. */
export const LIMIT_FIELDS = ["rpm", "tpm", "itpm", "otpm", "concurrency", "burst", "limits"];
/** The fields of `Definition`. */
export const DEFINITION_FIELDS = [
  ...LIMIT_FIELDS,
  "keyed",
  "parent",
  "weights",
  "unlimited",
  "mode",
  "degraded",
];

/** The period of `concurrency` is how soon the slots of a crashed agent become free. */
const SHORTHANDS = [
  ["rpm", { metric: "requests", perMs: 60_000, kind: "sliding" }],
  ["tpm", { metric: "tokens", perMs: 60_000, kind: "sliding" }],
  ["itpm", { metric: "input_tokens", perMs: 60_000, kind: "sliding" }],
  ["otpm", { metric: "output_tokens", perMs: 60_000, kind: "sliding" }],
  ["concurrency", { metric: "concurrency", perMs: 30_000, kind: "slots" }],
] as const;

/** A limit in the HTTP API. */
export interface WireLimit {
  metric: string;
  amount: number;
  per: string;
  kind?: string;
  burst?: number;
  align?: string;
  zone?: string;
}

const DAY_MS = 86_400_000;
/** The nominal period of each calendar unit. */
const ALIGN_MS = new Map<unknown, number>([
  ["minute", 60_000],
  ["hour", 3_600_000],
  ["day", DAY_MS],
  ["week", 7 * DAY_MS],
  ["month", 30 * DAY_MS],
]);

/** Validates a limit, and converts it for the HTTP API. */
export function wireLimit(field: string, limit: Limit): WireLimit {
  checkOptions(limit, ["metric", "amount", "perMs", "kind", "burst", "align", "zone"]);
  return {
    metric: limit.metric ?? "requests",
    amount: checkInteger(`${field}.amount`, limit.amount, 0),
    per: `${checkInteger(`${field}.perMs`, periodOf(field, limit), 10)}ms`,
    kind: limit.kind === "concurrency" ? "slots" : limit.kind, // which every agent knows
    burst: limit.burst === undefined ? undefined : checkInteger(`${field}.burst`, limit.burst, 1),
    align: limit.align,
    zone: limit.zone,
  };
}

/** Validates a limit's alignment, and returns its period. Only the cluster knows the zones. */
function periodOf(field: string, { perMs, kind = "window", align, zone }: Limit): unknown {
  if (align === undefined) {
    if (zone !== undefined) throw invalid(`${field}.zone`, zone, "omitted without align");
    return perMs;
  }
  const nominalMs = ALIGN_MS.get(align);
  if (!nominalMs) {
    throw invalid(`${field}.align`, align, `one of ${[...ALIGN_MS.keys()].join(", ")}`);
  }
  if (kind !== "window") throw invalid(`${field}.kind`, kind, "window with align");
  if (perMs !== undefined && perMs !== nominalMs) {
    throw invalid(`${field}.perMs`, perMs, `omitted with align ${align}`);
  }
  if (zone !== undefined && (typeof zone !== "string" || !/^[\w+/-]{1,64}$/.test(zone))) {
    throw invalid(`${field}.zone`, zone, "a time zone's name, such as Europe/Berlin");
  }
  return nominalMs;
}

/** Returns the time zone of an aligned limit, and otherwise undefined. */
export function zoneOf({ align, zone }: Partial<WireLimit>): string | undefined {
  return align && (zone ?? "UTC");
}

/** Expands the shorthands. The Python client declares the same limits, in the same order. */
export function expandLimits(given: Limits): WireLimit[] {
  if (given.burst !== undefined && given.rpm === undefined) {
    throw invalid("burst", given.burst, "omitted without rpm");
  }
  const shorthands = SHORTHANDS.filter(([field]) => given[field] !== undefined);
  return [
    ...shorthands.map(([field, limit]) => {
      const amount = checkInteger(field, given[field], 0);
      const burst = field === "rpm" ? given.burst : undefined;
      return wireLimit(field, { ...limit, amount, burst });
    }),
    ...(given.limits ?? []).map((limit, i) => wireLimit(`limits[${i}]`, limit)),
  ];
}

/** Returns the outage policy that applies until an agent reports the stored one. */
function declaredPolicy(definition: Definition, limits: readonly WireLimit[]): DeclaredPolicy {
  const { mode, degraded = "closed", weights = {} } = definition;
  if (![undefined, "leased", "shadow", "strict"].includes(mode)) {
    throw invalid("mode", mode, "leased, shadow or strict");
  }
  const blocked = limits.filter(({ amount }) => amount === 0).map(({ metric }) => metric);
  const shadow = mode === "shadow" ? mode : undefined;
  if (typeof degraded !== "object") {
    if (!["closed", "open"].includes(degraded)) {
      throw invalid("degraded", degraded, "closed, open or { share }");
    }
    return { policy: shadow ?? degraded, blocked, weights };
  }
  checkOptions(degraded, ["share"]);
  const parts = checkInteger("degraded.share", degraded.share, 1);
  const shares = limits.map(({ metric, amount, per, kind }) => ({
    metric,
    amount: Math.floor(amount / parts),
    per_ms: Number.parseInt(per),
    slots: kind === "slots",
  }));
  return { policy: shadow ?? "share", limits: shares, blocked, weights };
}

function identity(limit: WireLimit): string {
  return `${limit.metric}/${limit.kind === "slots" ? "" : limit.per}`;
}

/** Returns the position of a limit with a change's metric and period, preferably in its zone. */
function indexOf(limits: readonly WireLimit[], change: WireLimit): number {
  const isSame = (old: WireLimit): boolean => identity(old) === identity(change);
  const exact = limits.findIndex((old) => isSame(old) && zoneOf(old) === zoneOf(change));
  return exact < 0 ? limits.findIndex(isSame) : exact;
}

/** The definition of a budget, and the costs that follow from it. It is immutable. */
export class Declaration {
  /** The budget in `/v1/declare`. */
  readonly body: object;
  readonly fingerprint: string;
  readonly policy: DeclaredPolicy;
  readonly weights: Readonly<Record<string, Metrics>>;
  /** The labels of the key template. */
  readonly labels: string[];
  /** A request costs one request and one slot. The zeros let it settle every metric later. */
  readonly #defaults: Record<string, number>;
  readonly #slots: string[];

  constructor(
    readonly name: string,
    readonly definition: Definition,
    readonly limits = expandLimits(definition),
    /** It results from `update`, so it is not the text of the code. */
    readonly updated = false,
  ) {
    const { keyed, parent, weights = {}, unlimited = [], mode, degraded } = definition;
    if (limits.length + unlimited.length === 0) {
      throw invalid("limits", "", "given, or else one of rpm, tpm, itpm, otpm and concurrency");
    }
    const keys = typeof keyed === "string" ? { key: keyed } : { keyed };
    this.body = { name, ...keys, parent, weights, unlimited, limits, mode, degraded };
    this.policy = declaredPolicy(definition, limits);
    this.weights = weights;
    const template = keyed === true ? "{key}" : String(keyed);
    this.labels = [...new Set(template.match(/(?<=\{)[^{}]*(?=\})/g))];
    this.fingerprint = JSON.stringify([this.body, updated]);
    this.#slots = limits.filter((limit) => limit.kind === "slots").map((limit) => limit.metric);
    const names = [...limits.map((limit) => limit.metric), ...unlimited].flatMap((metric) =>
      weights[metric] ? Object.keys(weights[metric]) : [metric],
    );
    const implied = ["requests", ...this.#slots];
    this.#defaults = Object.fromEntries(names.map((n) => [n, implied.includes(n) ? 1 : 0]));
  }

  get hasSlots(): boolean {
    return this.#slots.length > 0;
  }

  /** The names that a cost may have. */
  get costNames(): string[] {
    return Object.keys(this.#defaults);
  }

  /** Returns a copy in which each change replaces the limit of its metric and period. */
  merge(changes: readonly WireLimit[]): Declaration {
    const limits = [...this.limits];
    for (const change of changes) {
      const i = indexOf(limits, change);
      const old = limits[i];
      const { amount, align, zone = old?.zone, burst = old?.burst } = change;
      if (old) limits[i] = { ...old, ...(align && { kind: "window", align, zone }), amount, burst };
      else limits.push(change);
    }
    return new Declaration(this.name, this.definition, limits, this.updated || changes.length > 0);
  }

  /** Returns the positions of the limits that `merge` has set. */
  indexes(changes: readonly WireLimit[]): number[] {
    return [...new Set(changes.map((change) => indexOf(this.limits, change)))];
  }

  /** Reports whether a cost may have a name. */
  has(name: string): boolean {
    return Object.hasOwn(this.#defaults, name);
  }

  /** Names the metric that a plain number refers to. */
  named(n: number, slot = false): Metrics {
    const all = Object.keys(this.#defaults);
    const others = all.filter((name) => this.#defaults[name] === 0);
    const names = [slot ? this.#slots : [], others].find((list) => list.length > 0) ?? all;
    const name =
      ["tokens", "requests"].find((preferred) => names.includes(preferred)) ??
      (names.length === 1 ? names[0] : undefined);
    if (name === undefined) throw invalid("cost", n, `an object with ${all.join(", ")}`);
    return { [name]: n };
  }

  /** Returns a cost with every metric of the budget, and without token metrics that it lacks. */
  complete(cost: Cost | undefined, outputWeight: number, slot: boolean): Metrics {
    const defaults = this.#defaults;
    if (typeof cost === "number") return { ...defaults, ...this.named(cost, slot) };
    const given = cost ?? {};
    const missing = TOKEN_METRICS.some((name) => name in defaults && !(name in given));
    if ("tokens" in given && !("tokens" in defaults) && missing) {
      throw invalid("cost", JSON.stringify(cost), "split into input_tokens and output_tokens");
    }
    const entries = Object.entries({ ...defaults, ...withTotal(given, outputWeight) });
    return Object.fromEntries(entries.filter(([n]) => n in defaults || !TOKEN_METRICS.includes(n)));
  }
}
