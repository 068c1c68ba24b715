import { createHash } from "node:crypto";

import type { Budget } from "./budget.js";
import { type Absorption, Charges, COUNT_DENIALS, type CountedBody } from "./charges.js";
import { Client } from "./client.js";
import { type Count, Counter, DENIED, HEADROOM } from "./counter.js";
import { type Decision, decisionOf, retryDelay } from "./decision.js";
import type { Limit } from "./declaration.js";
import {
  checkOptions,
  invalid,
  OverloadedError,
  UnauthorizedError,
  UnavailableError,
} from "./errors.js";
import type { Call } from "./transport.js";

/** Options of a `LeasedStore`, which needs either `name` or `budget`. */
export interface StoreOptions {
  /** Names the limit that the middleware's `limit` and `windowMs` define. */
  name?: string;
  /** With `name`, the client. The default is `new Client()`. */
  client?: Client;
  /** With `name`, the algorithm. By default a `window` that starts at a key's first hit. */
  kind?: Exclude<Limit["kind"], "concurrency" | "slots">;
  /** Instead of `name`, a keyed budget, whose limits apply instead of the middleware's. */
  budget?: Budget;
}

/** The options of express-rate-limit that the store reads. */
export interface MiddlewareOptions {
  windowMs: number;
  limit: unknown;
  skipFailedRequests?: boolean;
  skipSuccessfulRequests?: boolean;
  passOnStoreError?: boolean;
  statusCode?: number;
  message?: unknown;
  handler?: unknown;
  requestWasSuccessful?: unknown;
}

/** A client's usage, as express-rate-limit expects it. */
export interface Hits {
  totalHits: number;
  resetTime: Date | undefined;
}

/** An agent leases no credits ahead for such a limit, so a local reservation saves little. */
const MAX_DURABLE_LIMIT = 512;
const MAX_LIMIT = DENIED - 1;
const MAX_KEY_BYTES = 256;
/** When a request that was rejected for overload should be retried. */
const OVERLOAD_RETRY_MS = 1_000;
/** Ends a reset of all keys that the traffic keeps ahead of. */
const MAX_RESET_CALLS = 2_000;
/** The middleware does not export its default callbacks, so they are recognized by their source. */
const DEFAULT_HANDLER =
  /^async handler\([^)]*\)\s*\{\s*\S+\.status\(\S+\.statusCode\)[;,].*\.message.*\.writableEnded/s;
const DEFAULT_SUCCESS_TEST = /^\([\w$]+, ?([\w$]+)\) ?=> ?\1\.statusCode ?< ?400$/;

/** A store for express-rate-limit and express-slow-down. Each middleware needs its own. */
export class LeasedStore {
  /** Tells express-rate-limit that other processes share the counts. */
  readonly localKeys = false;
  /** Tells express-rate-limit which stores share their counts. */
  prefix = "";

  readonly #options: StoreOptions;
  #middleware: MiddlewareOptions | undefined;
  /** Counts the requests if only the middleware knows the limit. */
  #counter: Counter | undefined;
  #charges = new Charges(0, "any");
  #hasWarned = false;

  constructor(options: StoreOptions) {
    checkOptions(options, ["name", "client", "kind", "budget"]);
    const { name, client, kind, budget } = options;
    if (budget ? (name ?? client ?? kind) !== undefined : !name) {
      throw invalid("name", name, "given, or else budget without name, client and kind");
    }
    this.#options = { ...options };
  }

  /** Receives the middleware's options. */
  init(options: MiddlewareOptions): void {
    this.#middleware = options;
    this.#charges = new Charges(options.windowMs, this.#absorption(options));
    this.#open();
    const { budget, name, kind = "window" } = this.#options;
    this.prefix = `${budget?.name ?? [name, this.#kind, options.windowMs].join("/")}:`;
    if (kind === this.#kind) return;
    const reason = `kind "${kind}" needs a numeric limit above 0`;
    process.emitWarning(`store "${name}" uses a fixed window: ${reason}`, "LeasedWarning");
  }

  /** Counts one request. A denied request gets hits above the limit. */
  async increment(key: string): Promise<Hits> {
    const escaped = escapeKey(key);
    const call = async (): Promise<Hits> => {
      await this.#charges.awaitRefunds(escaped);
      return this.#increment(escaped);
    };
    try {
      // The agent reads the count after a durable reservation, so it includes overlapping ones.
      if (this.#placement === "durable") return await this.#charges.serialize(escaped, call);
      return await call();
    } catch (error) {
      // With passOnStoreError, the middleware would admit the request after any error.
      const known = this.#middleware?.passOnStoreError && this.#countAfter(error, escaped);
      if (!known) throw error;
      this.#charges.deny(escaped, known.resetMs ?? 0);
      return hitsOf(known);
    }
  }

  /** Subtracts one request from a key's count, unless that is 0. */
  async decrement(key: string): Promise<void> {
    const backend = this.#open();
    const budget = backend instanceof Counter ? this.#withAmount(HEADROOM) : backend;
    await this.#charges.refund(budget, escapeKey(key));
  }

  /** Returns a key's usage. */
  get(key: string): Promise<Hits> {
    return this.#get(escapeKey(key));
  }

  /** Cancels a key's usage. */
  async resetKey(key: string): Promise<void> {
    await this.#open().reset({ key: escapeKey(key) });
    this.#charges.clearDenials(escapeKey(key));
  }

  /** Cancels the usage of all keys, for all stores with this name, kind and `windowMs`. */
  async resetAll(): Promise<void> {
    const { budget } = this.#options;
    if (budget) throw invalid("budget", budget.name, "omitted for resetAll, which needs a name");
    const { session } = this.#withAmount(1);
    const call = { path: "/v1/reset-all", body: {}, retry: "any-agent" } as const;
    for (let calls = 0; calls < MAX_RESET_CALLS; calls++) {
      const { body } = await session.send(call, {});
      this.#counter?.forgetAll();
      this.#charges.clearDenials();
      session.forgetDenials();
      if (!("more" in body && body.more)) return;
    }
    throw new OverloadedError(`keys are still in use after ${MAX_RESET_CALLS} rounds of resets`);
  }

  /** Returns the count to report in place of an error, so that only an outage fails open. */
  #countAfter(error: unknown, key: string): Count | undefined {
    if (error instanceof UnauthorizedError && !this.#hasWarned) {
      this.#hasWarned = true;
      process.emitWarning(`the store denies requests: ${error.message}`, "LeasedWarning");
    }
    if (error instanceof OverloadedError || error instanceof UnauthorizedError) {
      return { count: (this.#limit ?? MAX_LIMIT) + 1, resetMs: OVERLOAD_RETRY_MS };
    }
    return error instanceof UnavailableError ? this.#counter?.lastKnown(key) : undefined;
  }

  async #increment(key: string): Promise<Hits> {
    const backend = this.#open();
    if (backend instanceof Counter) return this.#incrementCounter(backend, key);
    const grant = await this.#charges.charge(backend, key, this.#placement, COUNT_DENIALS);
    const { decision, result } = grant;
    const { windowMs = 0 } = this.#middleware ?? {};
    if (decision.allowed) {
      const { resetMs = windowMs } = decision;
      return hitsOf({ count: Math.max(1, this.#used(decision)), resetMs });
    }
    const resetMs = retryDelay(decision, windowMs);
    const denials = this.#charges.deny(key, resetMs, result?.body);
    // A limit function may return any number, and express-slow-down delays a blocked key the most.
    const limit = this.#limit === 0 ? decision.limit : this.#limit;
    return hitsOf({ count: limit ? Math.min(limit + denials, DENIED) : DENIED, resetMs });
  }

  async #incrementCounter(counter: Counter, key: string): Promise<Hits> {
    const placement = this.#placement;
    const charge = async (budget: Budget): Promise<Decision> => {
      const { decision, result } = await this.#charges.charge(budget, key, placement);
      // The agent does not know the limit, so it cannot tell which requests shadow mode admits.
      const shadowed = decision.shadowed || result?.body.on_outage?.policy === "shadow";
      return { ...decision, shadowed };
    };
    const { count, resetMs } = await (placement
      ? counter.compareAndSwap(key, charge)
      : counter.increment(key, charge));
    if (count === DENIED) this.#charges.deny(key, resetMs ?? 0);
    return hitsOf({ count: Math.max(1, count), resetMs });
  }

  async #get(key: string): Promise<Hits> {
    const backend = this.#open();
    await this.#charges.awaitRefunds(key);
    if (backend instanceof Counter) return hitsOf(await backend.get(key));
    const { session } = backend;
    const call: Call = { path: "/v1/peek", body: {}, headers: COUNT_DENIALS, retry: "any-agent" };
    const result = await session.send(call, { key }, session.part(undefined, { key }));
    const { denials = 0 }: CountedBody = result.body;
    const decision = decisionOf(result);
    return hitsOf({ count: this.#used(decision) + denials, resetMs: decision.resetMs });
  }

  /** Returns the backend. The middleware only logs an error of `init`, so each call repeats it. */
  #open(): Budget | Counter {
    const { kind, budget } = this.#options;
    if (budget) return budget;
    const { limit, windowMs: perMs = 0 } = this.#middleware ?? {};
    const amount = this.#limit;
    if (amount === undefined && typeof limit !== "function") {
      throw invalid("limit", limit, "a number or a function");
    }
    if (amount === undefined && kind === "bucket") {
      throw invalid("kind", kind, "window or sliding, if limit is a function");
    }
    this.#options.client ??= new Client();
    // express-slow-down passes a limit of 0, and derives its delay from the count.
    if (amount) return this.#withAmount(amount);
    return (this.#counter ??= new Counter((n) => this.#withAmount(n), perMs));
  }

  #withAmount(amount: number): Budget {
    const [{ name = "" }, kind] = [this.#options, this.#kind];
    const inline = { amount, perMs: this.#middleware?.windowMs ?? 0, kind };
    const budget = (this.#options.client ??= new Client()).budget(name, { inline });
    if (kind === "window") budget.session.startAtFirstHit();
    return budget;
  }

  /** The middleware's limit, unless a function computes that. It compares hits with any value. */
  get #limit(): number | undefined {
    const { limit } = this.#middleware ?? {};
    const n = typeof limit === "number" || typeof limit === "string" ? Number(limit) : NaN;
    return Number.isNaN(n) ? undefined : Math.min(Math.max(0, Math.floor(n)), MAX_LIMIT);
  }

  /**
   * The algorithm. A counter needs a window. It also counts what a limit function denies, so in a
   * sliding window a client that keeps retrying would never be admitted again.
   */
  get #kind(): NonNullable<StoreOptions["kind"]> {
    const { kind = "window" } = this.#options;
    return this.#limit === undefined || (this.#limit === 0 && kind === "bucket") ? "window" : kind;
  }

  /**
   * `decrement` does not say which request it refunds. Denials absorb refunds in a named fixed
   * window, as in `MemoryStore`, and elsewhere if the middleware may refund a denied request.
   */
  #absorption(options: MiddlewareOptions): Absorption {
    if (options.skipFailedRequests) return "own";
    if (this.#kind === "window" && !this.#options.budget) return "any";
    return options.skipSuccessfulRequests && deniedRequestsFail(options) ? "none" : "any";
  }

  /** Where the charge of a request is reserved, if the middleware may refund it. */
  get #placement(): "local" | "durable" | undefined {
    const { skipFailedRequests, skipSuccessfulRequests } = this.#middleware ?? {};
    if (!skipFailedRequests && !skipSuccessfulRequests) return undefined;
    // The refund of a local reservation stays in the agent's lease, where others count it as used.
    const exact = this.#kind !== "bucket" && (this.#limit ?? 0) <= MAX_DURABLE_LIMIT;
    return exact && !this.#options.budget ? "durable" : "local";
  }

  /** Returns the hits for which the middleware reports the decision's remaining credits. */
  #used({ limit = 0, remaining }: Decision): number {
    const amount = this.#limit === 0 ? limit : (this.#limit ?? limit);
    return remaining === undefined ? 0 : Math.max(0, amount - remaining);
  }
}

/** Reports whether the middleware is certain to count every denied request as failed. */
function deniedRequestsFail(options: MiddlewareOptions): boolean {
  return (
    (options.statusCode ?? 0) >= 400 &&
    typeof options.message !== "function" && // it may send another status
    DEFAULT_HANDLER.test(String(options.handler)) &&
    DEFAULT_SUCCESS_TEST.test(String(options.requestWasSuccessful))
  );
}

function hitsOf({ count, resetMs }: Count): Hits {
  const resetTime = resetMs === undefined ? undefined : new Date(Date.now() + resetMs);
  return { totalHits: count, resetTime };
}

/** Hashes a key that the API would reject, as the agent's forward authentication does. */
function escapeKey(key: unknown): string {
  const text = String(key);
  if (/^(?!%)[^\p{Cc}\p{Cs}]+$/u.test(text) && Buffer.byteLength(text) <= MAX_KEY_BYTES)
    return text;
  return `%${createHash("sha256").update(text).digest("hex").slice(0, 32)}`;
}
