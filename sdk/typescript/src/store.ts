import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";

import type { Budget } from "./budget.js";
import { Client } from "./client.js";
import { Counter } from "./counter.js";
import { type Decision, retryDelay } from "./decision.js";
import type { Limit } from "./declaration.js";
import { checkOptions, DeniedError, invalid, OverloadedError, UnavailableError } from "./errors.js";
import { FirstHit } from "./first-hit.js";
import type { Reservation } from "./handles.js";

/** Options of a `LeasedStore`, which needs either `name` or `budget`. */
export interface StoreOptions {
  /** Names the limit that the middleware's `limit` and `windowMs` define. */
  name?: string;
  /** With `name`, the client. The default is `new Client()`. */
  client?: Client;
  /** With `name`, the algorithm. By default a `window` that starts at a key's first hit. */
  kind?: Exclude<Limit["kind"], "slots">;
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
}

/** A client's usage, as express-rate-limit expects it. */
export interface Hits {
  totalHits: number;
  resetTime: Date | undefined;
}

/**
 * The middleware never reports that a request keeps its charge. The store settles the oldest
 * reservation beyond this number, so that it does not fill the agent's table.
 */
const MAX_REFUNDABLE = 1_000;
/** The longest TTL of a local reservation. */
const MAX_TTL_MS = 900_000;
const MAX_LIMIT = Number.MAX_SAFE_INTEGER - 1;
const MAX_KEY_BYTES = 256;
/** When a request that was rejected for overload should be retried. */
const OVERLOAD_RETRY_MS = 1_000;
/** Ends a reset of all keys that the traffic keeps ahead of. */
const MAX_RESET_CALLS = 2_000;

/** The request that the middleware is serving. */
interface Request {
  key: string;
  reservation?: Reservation;
}

/** A store for express-rate-limit. Each middleware needs its own. */
export class LeasedStore {
  /** Tells express-rate-limit that other processes share the counts. */
  readonly localKeys = false;
  /** Tells express-rate-limit which stores share their counts. */
  prefix = "";

  readonly #options: StoreOptions;
  #middleware: MiddlewareOptions | undefined;
  /** Counts the requests if only the middleware knows the limit. */
  #counter: Counter | undefined;
  readonly #firstHit = new FirstHit();
  /** The open reservations in order of age, and when each expires. */
  readonly #refundable = new Map<Reservation, number>();
  /** The refunds in flight. A key's next request waits for them, since a denial would count. */
  readonly #refunds = new Map<string, Promise<void>>();
  /**
   * `decrement` gets only a key, also for a denied request. The async context identifies the
   * request, so that it cannot refund the charge of another one.
   */
  readonly #request = new AsyncLocalStorage<Request>();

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
    this.#open();
    const { budget, name, kind = "window" } = this.#options;
    this.prefix = `${budget?.name ?? [name, kind, options.windowMs].join("/")}:`;
  }

  /** Charges one request. A denied request gets hits above the limit. */
  async increment(key: string): Promise<Hits> {
    const { skipFailedRequests, skipSuccessfulRequests, passOnStoreError } = this.#middleware ?? {};
    const request = skipFailedRequests || skipSuccessfulRequests ? { key } : undefined;
    // This precedes any await, so that it applies to the middleware.
    if (request) this.#request.enterWith(request);
    const escaped = escapeKey(key);
    await this.#refunds.get(key);
    try {
      return await this.#firstHit.withFallback(() => this.#increment(escaped, request));
    } catch (error) {
      // With passOnStoreError, the middleware would admit the request after any error.
      if (!(error instanceof UnavailableError) || !passOnStoreError) throw error;
      if (error instanceof OverloadedError) {
        return { totalHits: this.#aboveLimit, resetTime: timeAfter(OVERLOAD_RETRY_MS) };
      }
      const known = this.#counter?.lastKnown(escaped);
      if (!known) throw error;
      return { totalHits: known.count, resetTime: timeAfter(known.resetMs) };
    }
  }

  /** Refunds the current request, under `skipFailedRequests` or `skipSuccessfulRequests`. */
  async decrement(key: string): Promise<void> {
    const request = this.#request.getStore();
    if (request?.key !== key || !request.reservation) return;
    if (!this.#refundable.delete(request.reservation)) return;
    const refund = request.reservation.cancel();
    const all = Promise.allSettled([this.#refunds.get(key), refund]).then(() => {
      if (this.#refunds.get(key) === all) this.#refunds.delete(key);
    });
    this.#refunds.set(key, all);
    await refund;
  }

  /** Returns a key's usage. */
  get(key: string): Promise<Hits> {
    return this.#firstHit.withFallback(() => this.#get(escapeKey(key)));
  }

  /** Cancels a key's usage. */
  resetKey(key: string): Promise<void> {
    return this.#firstHit.withFallback(() => this.#open().reset({ key: escapeKey(key) }));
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
      session.forgetDenials();
      if (!("more" in body && body.more)) return;
    }
    throw new OverloadedError(`keys are still in use after ${MAX_RESET_CALLS} rounds of resets`);
  }

  async #increment(key: string, request: Request | undefined): Promise<Hits> {
    const backend = this.#open();
    const charge = (budget: Budget): Promise<Decision> =>
      request ? this.#reserve(budget, key, request) : budget.decide(undefined, { key });
    if (backend instanceof Counter) {
      const { count, resetMs } = await (request
        ? backend.incrementInTurn(key, charge)
        : backend.increment(key, charge));
      return { totalHits: Math.max(1, count), resetTime: timeAfter(resetMs) };
    }
    const decision = await charge(backend);
    if (this.#countsDenied && decision.code === "denied") await this.#countDenied(key);
    return this.#hits(decision);
  }

  /**
   * Counts a denied request in a fixed window, which matters once requests in flight are refunded.
   * Those are at most the limit, so the count can stop at twice that.
   */
  async #countDenied(key: string): Promise<void> {
    const doubled = this.#withAmount(Math.min(2 * (this.#limit ?? 0), MAX_LIMIT));
    await doubled.decide(undefined, { key }).catch(() => undefined); // the denial stands
  }

  async #get(key: string): Promise<Hits> {
    const backend = this.#open();
    if (backend instanceof Counter) {
      const { count, resetMs } = await backend.get(key);
      return { totalHits: count, resetTime: timeAfter(resetMs) };
    }
    const decision = await backend.peek(undefined, { key });
    return { totalHits: this.#used(decision), resetTime: timeAfter(decision.resetMs) };
  }

  async #reserve(budget: Budget, key: string, request: Request): Promise<Decision> {
    const ttlMs = Math.min(this.#middleware?.windowMs ?? MAX_TTL_MS, MAX_TTL_MS);
    // A local reservation may use leased credits, whose count is only an estimate.
    const durable = this.#counter !== undefined || this.#countsDenied;
    const options = { key, timeoutMs: 0, ttlMs: Math.max(ttlMs, durable ? 1_000 : 1), durable };
    try {
      request.reservation = await budget.reserve(undefined, options);
    } catch (error) {
      if (error instanceof DeniedError) return error.decision;
      throw error;
    }
    this.#track(request.reservation, ttlMs);
    return request.reservation.decision;
  }

  #track(reservation: Reservation, ttlMs: number): void {
    const now = performance.now();
    this.#refundable.set(reservation, now + ttlMs);
    for (const [oldest, expiresAt] of this.#refundable) {
      if (expiresAt > now && this.#refundable.size <= MAX_REFUNDABLE) break;
      this.#refundable.delete(oldest);
      if (expiresAt > now) void oldest[Symbol.asyncDispose]();
    }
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
    if (amount !== undefined) return this.#withAmount(amount);
    return (this.#counter ??= new Counter((n) => this.#withAmount(n), perMs));
  }

  #withAmount(amount: number): Budget {
    const { name = "", kind = "window" } = this.#options;
    const inline = { amount, perMs: this.#middleware?.windowMs ?? 0, kind };
    const budget = (this.#options.client ??= new Client()).budget(name, { inline });
    return kind === "window" ? this.#firstHit.apply(budget) : budget;
  }

  /** The middleware's limit, unless a function computes that. It compares hits with any value. */
  get #limit(): number | undefined {
    const { limit } = this.#middleware ?? {};
    const n = typeof limit === "number" || typeof limit === "string" ? Number(limit) : NaN;
    return Number.isNaN(n) ? undefined : Math.min(Math.max(0, Math.floor(n)), MAX_LIMIT);
  }

  /** Whether a fixed window refunds admitted requests, but not denied ones. */
  get #countsDenied(): boolean {
    const { budget, kind = "window" } = this.#options;
    const { skipFailedRequests, skipSuccessfulRequests = false } = this.#middleware ?? {};
    return !budget && kind === "window" && skipSuccessfulRequests && !skipFailedRequests;
  }

  get #aboveLimit(): number {
    return (this.#limit ?? MAX_LIMIT) + 1;
  }

  /** Returns the hits for which the middleware reports the decision's remaining credits. */
  #used({ limit = 0, remaining }: Decision): number {
    return remaining === undefined ? 0 : Math.max(0, (this.#limit ?? limit) - remaining);
  }

  #hits(decision: Decision): Hits {
    const { windowMs = 0 } = this.#middleware ?? {};
    const { allowed, resetMs = windowMs } = decision;
    return {
      totalHits: allowed ? Math.max(1, this.#used(decision)) : this.#aboveLimit,
      resetTime: timeAfter(allowed ? resetMs : retryDelay(decision, windowMs)),
    };
  }
}

function timeAfter(ms: number | undefined): Date | undefined {
  return ms === undefined ? undefined : new Date(Date.now() + ms);
}

/** Hashes a key that the API would reject, as the agent's forward authentication does. */
function escapeKey(key: unknown): string {
  const text = String(key);
  if (/^(?!%)[^\p{Cc}\p{Cs}]+$/u.test(text) && Buffer.byteLength(text) <= MAX_KEY_BYTES)
    return text;
  return `%${createHash("sha256").update(text).digest("hex").slice(0, 32)}`;
}
