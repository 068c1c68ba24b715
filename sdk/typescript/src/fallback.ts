import type { Cost, Metrics } from "./cost.js";
import { type Body, type Decision, decisionOf, DEFAULT_RETRY_MS } from "./decision.js";
import type { UnavailableError } from "./errors.js";
import { Table } from "./table.js";

/** Further accounts get no share, because dropping a count would renew one. */
const MAX_SHARES = 16_384;
const SWEEP_INTERVAL_MS = 1_000;
/** The largest integer of a structured field (RFC 9651). */
const MAX_HEADER_INTEGER = 999_999_999_999_999;
const CLOSED: Policy = { policy: "closed" };
const SHADOW: Policy = { policy: "shadow" };

/** What a budget does in an outage, as in a response's `on_outage`. */
export interface Policy {
  policy: "closed" | "open" | "shadow" | "share";
  /** The number of processes that share each limit. */
  share?: number;
  /** One client's share of each limit, for each key. */
  limits?: readonly ShareLimit[];
}

interface ShareLimit {
  metric: string;
  amount: number;
  per_ms: number;
  slots?: boolean;
  /** The limit denies nothing. */
  shadow?: boolean;
  /** The ancestor that defines the limit. */
  parent?: string;
  /** The undivided amount of the plan or override of the response's key. */
  key_amount?: number;
  /** What a plain number draws. */
  default_cost?: { per_unit: number; per_call: number };
}

/** The decisions on the charges of one call. */
export interface LocalDecisions {
  results: Decision[];
  /** Frees the slots of a share. It is idempotent. */
  release: () => void;
}

/** The usage of a share. That of slots does not expire. */
interface Usage {
  used: number;
  endsAt: number;
}

/** What a charge has taken from a share. */
interface Debit {
  usage: Usage;
  credits: number;
}

/** What a budget that is declared in code says about an outage. */
export interface DeclaredPolicy extends Policy {
  /** The metrics whose amount is 0. */
  blocked: readonly string[];
  weights: Readonly<Record<string, Metrics>>;
}

/** One cost for one account. */
export interface Charge {
  readonly budget: string;
  /** Identifies the budget, which `budget` does not for an inline limit. */
  readonly budgetId: string;
  /** Identifies the budget and the key. */
  readonly accountId: string;
  readonly cost: Cost | undefined;
  /** The amount of an inline limit, or else 0. */
  readonly amount: number;
  readonly failOpen: boolean;
  readonly declared: DeclaredPolicy | undefined;
  /** The call is a slot or a reservation, which its caller releases later. */
  holds?: boolean;
}

type Demand = Pick<Charge, "cost" | "amount">;

type Headers = Record<string, string>;

/** A decision of this client, with the RateLimit-Policy of the response that it repeats. */
type LocalBody = Body & { policyHeader?: string };

interface Denial extends Demand {
  body: LocalBody;
  receivedAt: number;
  endsAt: number;
}

/**
 * Decides requests that no agent can, from what the agents said before: see
 * docs/operations/outages.md. Its tables are bounded, and blocks have their own, so that a flood of
 * denials cannot evict them.
 */
export class Fallback {
  readonly #policies = new Table<Policy>();
  /** By account and limit, the undivided amounts of the keys' plans and overrides. */
  readonly #keyAmounts = new Table<Map<string, number | undefined>>();
  readonly #denials = new Map(
    ["blocked", "too_large", "denied"].map((code) => [code, new Table<Denial>()]),
  );
  /** The slots in use of each share, or its usage in a fixed window. */
  readonly #shares = new Map<string, Usage>();
  #sweptAt = -Infinity;

  /** Remembers an agent's decision on a request that began at `startedAt`. */
  record(charge: Charge, body: Body, headers: Headers, startedAt: number, durable: boolean): void {
    const { budgetId, accountId, cost, amount } = charge;
    // A durable reservation has neither quota nor policy if the agent could not read them.
    const unread = durable && body.limit === undefined;
    if (body.on_outage || (!unread && (body.allowed || body.code === "denied"))) {
      this.#policies.set(budgetId, body.on_outage ?? (body.shadowed ? SHADOW : CLOSED));
    }
    const planned = body.on_outage?.limits?.filter((limit) => limit.key_amount !== undefined);
    if (planned?.length) {
      this.#keyAmounts.set(accountId, new Map(planned.map((x) => [limitId(x), x.key_amount])));
    } else if (planned && !body.failed_open && !durable) {
      // An agent may not know a plan in an outage, or for a durable reservation.
      this.#keyAmounts.delete(accountId);
    }
    if (body.failed_open) return;
    for (const [code, table] of this.#denials) {
      const known = table.get(accountId);
      if (code === body.code) {
        const receivedAt = performance.now();
        // The denial of a smaller cost covers more requests.
        const current = code !== "blocked" && known && known.endsAt > receivedAt && known;
        const policyHeader = headers["ratelimit-policy"];
        const denial = { body: { ...body, policyHeader }, cost, amount };
        if (current && covers(current, denial) && !covers(denial, current)) continue;
        const holdsMs = body.retry_after_ms ?? (code === "denied" ? DEFAULT_RETRY_MS : Infinity);
        table.set(accountId, { ...denial, receivedAt, endsAt: receivedAt + holdsMs });
      } else if (known && known.receivedAt <= startedAt && covers(known, charge)) {
        // The response to an earlier request may have been decided before the denial.
        if (body.allowed || body.code === "denied") table.delete(accountId);
      }
    }
  }

  /** Forgets the denial of an account that was reset. */
  reset(accountId: string): void {
    this.#denials.get("denied")?.delete(accountId);
  }

  /** Forgets the denials of the accounts whose ids have a prefix. Blocks stay. */
  resetAll(prefix: string): void {
    for (const accountId of this.#denials.get("denied")?.keys() ?? []) {
      if (accountId.startsWith(prefix)) this.reset(accountId);
    }
  }

  /** Reports whether an outage could admit a charge. */
  mayAdmit(charge: Charge): boolean {
    return charge.failOpen || this.#policy(charge).policy !== "closed";
  }

  /** Reports whether the agent's last policy for a budget has a share of slots. */
  hasSlots(budgetId: string): boolean {
    return this.#policies.get(budgetId)?.limits?.some(({ slots }) => slots) ?? false;
  }

  /**
   * Returns a decision for each charge, or undefined if the error stands. Shares are charged only
   * if every decision allows.
   */
  decide(charges: readonly Charge[], error: UnavailableError): LocalDecisions | undefined {
    const debits: Debit[] = [];
    const bodies = charges.map((charge) => this.#decide(charge, error, debits));
    if (!bodies.every((body) => body?.allowed)) {
      for (const { usage, credits } of debits.splice(0)) usage.used -= credits;
      if (!bodies.some((body) => body?.allowed === false)) return undefined;
    }
    const results = bodies.map((known) => {
      const body = known ?? { allowed: false, code: error.code, detail: error.message };
      return decisionOf({ body, headers: headersOf(body) });
    });
    const release = (): void => {
      for (const { usage, credits } of debits.splice(0)) {
        if (usage.endsAt === Infinity) usage.used -= credits;
      }
    };
    return { results, release };
  }

  #policy({ budgetId, declared }: Charge): Policy {
    return this.#policies.get(budgetId) ?? declared ?? CLOSED;
  }

  #decide(charge: Charge, error: UnavailableError, debits: Debit[]): LocalBody | undefined {
    const { policy, limits = [] } = this.#policy(charge);
    const detail = error.message;
    const denial = this.#knownDenial(charge);
    // The block of a key holds in every mode. Any other denial is from before shadow mode.
    if (policy === "shadow" && (denial?.code !== "blocked" || denial.zero_amount)) {
      return { allowed: true, shadowed: true, detail };
    }
    if (denial) return denial;
    const open = { allowed: true, failed_open: true, detail };
    if (error.outage && charge.failOpen) return open;
    // An agent that responds has applied the budget's policy itself.
    if (error.outage !== "agent") return undefined;
    if (policy === "open") return open;
    // The weights of a budget that is not declared here are unknown, and so is such a cost.
    const measurable = limits.some(({ metric }) => creditsOf(charge, metric) !== undefined);
    if (policy !== "share" || !measurable) return undefined;
    return this.#chargeShare(charge, this.#policy(charge), debits) ? open : undefined;
  }

  #knownDenial(charge: Charge): LocalBody | undefined {
    const now = performance.now();
    for (const table of this.#denials.values()) {
      const known = table.get(charge.accountId);
      if (!known || known.endsAt <= now || !covers(known, charge)) continue;
      const { body, receivedAt } = known;
      const left = (ms?: number): number | undefined =>
        ms === undefined ? undefined : Math.max(0, Math.ceil(receivedAt + ms - now));
      return { ...body, retry_after_ms: left(body.retry_after_ms), reset_ms: left(body.reset_ms) };
    }
    const { budget, declared } = charge;
    if (this.#policy(charge) !== declared || declared.policy === "shadow") return undefined;
    const metric = declared.blocked.find((name) => creditsOf(charge, name));
    if (metric === undefined) return undefined;
    const detail = `budget "${budget}": the declared limit on ${metric} is 0`;
    return { allowed: false, code: "blocked", detail, budget, metric, limit: 0, remaining: 0 };
  }

  /** Charges the share of each limit, and reports whether all had enough credits. */
  #chargeShare(charge: Charge, { limits = [], share = 1 }: Policy, debits: Debit[]): boolean {
    const now = performance.now();
    const keyAmounts = this.#keyAmounts.get(charge.accountId);
    // Limits that differ only in their kind or zone share one counter.
    const charged = new Set<Usage>();
    return limits.every((limit) => {
      const { per_ms, slots, shadow } = limit;
      const keyAmount = shadow ? undefined : keyAmounts?.get(limitId(limit));
      const amount = keyAmount === undefined ? limit.amount : Math.floor(keyAmount / share);
      const id = limitId(limit) + charge.accountId;
      let usage = this.#shares.get(id);
      if (!usage && !this.#makeRoom(now)) return false;
      if (!usage || usage.endsAt <= now) {
        usage = { used: 0, endsAt: slots ? Infinity : now + per_ms };
        this.#shares.set(id, usage);
      }
      const credits = drawOf(charge, limit);
      const due = charged.has(usage) ? 0 : credits;
      if (credits > 0 && usage.used + due > amount) return false;
      usage.used += due;
      charged.add(usage);
      debits.push({ usage, credits: due });
      return true;
    });
  }

  /** Reports whether there is room for another share, after dropping the unused ones. */
  #makeRoom(now: number): boolean {
    if (this.#shares.size >= MAX_SHARES && now >= this.#sweptAt + SWEEP_INTERVAL_MS) {
      this.#sweptAt = now;
      for (const [id, { used, endsAt }] of this.#shares) {
        if (used === 0 || endsAt <= now) this.#shares.delete(id);
      }
    }
    return this.#shares.size < MAX_SHARES;
  }
}

/** Returns the headers that the agent would send with a decision. */
function headersOf(body: LocalBody): Headers {
  const { code, budget, metric = "requests", limit, remaining = 0, policyHeader = "" } = body;
  const retryMs = body.retry_after_ms ?? (code === "denied" ? DEFAULT_RETRY_MS : 0);
  const seconds = Math.ceil(retryMs / 1_000);
  const headers: Headers = seconds ? { "retry-after": String(seconds) } : {};
  if (budget === undefined || limit === undefined) return headers;
  // Only the agent knows whether the name must distinguish several limits of the metric.
  const shortName = metric === "requests" ? budget : `${budget}:${metric}`;
  const name = `"${body["violated-policies"]?.[0] ?? shortName}"`;
  // The draft allows only registered units in qu.
  const parameter = metric === "content-bytes" ? "qu" : "leased-metric";
  const unit = metric === "requests" ? "" : `;${parameter}="${metric}"`;
  const quota = `${name};q=${Math.min(limit, MAX_HEADER_INTEGER)}`;
  const left = `${name};r=${Math.min(remaining, MAX_HEADER_INTEGER)}`;
  headers.ratelimit = seconds ? `${left};t=${seconds}` : left;
  // Only the agent's header has the window, but it describes only one of several checks.
  headers["ratelimit-policy"] = policyHeader.startsWith(`${quota};`) ? policyHeader : quota + unit;
  return headers;
}

/** Returns what a charge draws on a metric, or undefined if its cost does not say. */
function creditsOf({ cost = 1, declared }: Charge, metric: string): number | undefined {
  if (typeof cost === "number") return cost;
  const weights = declared?.weights[metric];
  if (!weights) return cost[metric];
  return Object.entries(weights).reduce((sum, [name, w]) => sum + w * (cost[name] ?? 0), 0);
}

/** Returns the credits that a charge draws from a share's limit. */
function drawOf(charge: Charge, { metric, slots, default_cost }: ShareLimit): number {
  const { cost = 1, holds } = charge;
  if (!default_cost || !cost || typeof cost !== "number") return creditsOf(charge, metric) ?? 0;
  return cost * default_cost.per_unit + (slots && !holds ? 0 : default_cost.per_call);
}

/** Identifies a limit of a share across edits of its budget. */
function limitId({ parent = "", metric, per_ms, slots }: ShareLimit): string {
  return `${parent} ${metric} ${slots ? "slots" : per_ms}`;
}

/** Reports whether a denial applies to a request too. A smaller cost or larger amount may pass. */
function covers(denial: Demand & { body: Body }, { cost = 1, amount }: Demand): boolean {
  const { body, cost: denied = 1 } = denial;
  const of = (c: Cost, name: string): number => (typeof c === "number" ? c : (c[name] ?? 0));
  const all = [denied, cost].flatMap((c) => (typeof c === "number" ? [] : Object.keys(c)));
  const names = all.length === 0 ? [""] : all.filter((name) => name === body.metric);
  const compared = names.length > 0 ? names : all;
  const draws = (c: Cost): boolean => compared.some((name) => of(c, name) > 0);
  // Only a block of every cost denies a request that draws nothing from the blocked limit.
  if (body.code === "blocked") return body.key_blocked === true || !draws(denied) || draws(cost);
  return amount <= denial.amount && compared.every((name) => of(cost, name) >= of(denied, name));
}
