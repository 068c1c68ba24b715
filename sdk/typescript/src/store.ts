import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";

import type { Budget } from "./budget.js";
import { Client } from "./client.js";
import type { Decision } from "./decision.js";
import type { Limit } from "./declaration.js";
import { checkOptions, DeniedError, invalid } from "./errors.js";
import type { Reservation } from "./handles.js";

/** Options of a `LeasedStore`, which needs either `name` or `budget`. */
export interface StoreOptions {
  /** Names the limit that the middleware's `limit` and `windowMs` define. */
  name?: string;
  /** With `name`, the client. The default is `new Client()`. */
  client?: Client;
  /** With `name`, the algorithm. `window` by default. */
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
const MAX_KEY_BYTES = 256;

/** A store for express-rate-limit. Each middleware needs its own. */
export class LeasedStore {
  /** Tells express-rate-limit that other processes share the counts. */
  readonly localKeys = false;
  /** Tells express-rate-limit which stores share their counts. */
  prefix = "";

  readonly #options: StoreOptions;
  #middleware: MiddlewareOptions | undefined;
  #budget: Budget | undefined;
  /** The open reservations in order of age, and when each expires. */
  readonly #refundable = new Map<Reservation, number>();
  /**
   * `decrement` gets only a key, also for a denied request. The async context identifies the
   * request, so that it cannot refund the charge of another one.
   */
  readonly #request = new AsyncLocalStorage<{ key: string; reservation?: Reservation }>();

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
    const { name } = this.#open();
    const { budget, kind = "window" } = this.#options;
    this.prefix = `${budget ? name : [name, kind, this.#limit, options.windowMs].join("/")}:`;
  }

  /** Charges one request. A denied request is not charged, and gets hits above the limit. */
  async increment(key: string): Promise<Hits> {
    const budget = this.#open();
    const account = { key: escapeKey(key) };
    if (!this.#middleware?.skipFailedRequests && !this.#middleware?.skipSuccessfulRequests) {
      return this.#hits(await budget.decide(undefined, account));
    }
    const request: { key: string; reservation?: Reservation } = { key };
    this.#request.enterWith(request); // before any await, so that it applies to the middleware
    const ttlMs = Math.min(this.#middleware.windowMs, MAX_TTL_MS);
    try {
      request.reservation = await budget.reserve(undefined, { ...account, timeoutMs: 0, ttlMs });
    } catch (error) {
      if (error instanceof DeniedError) return this.#hits(error.decision);
      throw error;
    }
    this.#track(request.reservation, ttlMs);
    return this.#hits(request.reservation.decision);
  }

  /** Refunds the current request, under `skipFailedRequests` or `skipSuccessfulRequests`. */
  async decrement(key: string): Promise<void> {
    const request = this.#request.getStore();
    if (request?.key !== key || !request.reservation) return;
    if (this.#refundable.delete(request.reservation)) await request.reservation.cancel();
  }

  /** Returns a key's usage. */
  async get(key: string): Promise<Hits> {
    const decision = await this.#open().peek(undefined, { key: escapeKey(key) });
    return { totalHits: this.#used(decision), resetTime: timeAfter(decision.resetMs) };
  }

  /** Cancels a key's usage. */
  async resetKey(key: string): Promise<void> {
    await this.#open().reset({ key: escapeKey(key) });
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

  /** Returns the budget. The middleware only logs an error of `init`, so each call repeats it. */
  #open(): Budget {
    const { name = "", client, kind, budget } = this.#options;
    if ((this.#budget ??= budget)) return this.#budget;
    const { limit, windowMs = 0 } = this.#middleware ?? {};
    if (typeof limit !== "number") {
      throw invalid("limit", typeof limit, "a number, unless the store is given a budget");
    }
    const inline = { amount: limit, perMs: windowMs, kind };
    return (this.#budget = (client ?? new Client()).budget(name, { inline }));
  }

  /** The middleware's limit, unless a function computes that for each request. */
  get #limit(): number | undefined {
    return typeof this.#middleware?.limit === "number" ? this.#middleware.limit : undefined;
  }

  /** Returns the hits for which the middleware reports the decision's remaining credits. */
  #used({ limit = 0, remaining }: Decision): number {
    return remaining === undefined ? 0 : Math.max(0, (this.#limit ?? limit) - remaining);
  }

  #hits(decision: Decision): Hits {
    const { allowed, retryAfterMs, resetMs } = decision;
    const denied = this.#limit === undefined ? Number.MAX_SAFE_INTEGER : this.#limit + 1;
    return {
      totalHits: allowed ? Math.max(1, this.#used(decision)) : denied,
      resetTime: timeAfter(retryAfterMs ?? resetMs ?? this.#middleware?.windowMs),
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
