import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import type { ServerResponse } from "node:http";

import type { Budget } from "./budget.js";
import { Charges, COUNT_DENIALS, type CountedBody, type Hit } from "./charges.js";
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
import { interceptInfo, onNextInfo, type RateLimitInfo } from "./rate-limit-info.js";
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
  requestPropertyName?: string;
}

/** A client's usage, as express-rate-limit expects it. */
export interface Hits {
  totalHits: number;
  resetTime: Date | undefined;
}

/** A request, with the agent's decision if that has the key's limit. */
interface DecidedHit extends Hit {
  decision?: Decision;
  /** The key's denials, including this request. */
  denials?: number;
  resetTime?: Date;
}

/** An agent leases no credits ahead for such a limit, so a local reservation saves little. */
const MAX_DURABLE_LIMIT = 512;
const MAX_LIMIT = DENIED - 1;
const MAX_KEY_BYTES = 256;
/** When a request that was rejected for overload should be retried. */
const OVERLOAD_RETRY_MS = 1_000;
/** Ends a reset of all keys that the traffic keeps ahead of. */
const MAX_RESET_CALLS = 2_000;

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
  #charges = new Charges(0, false);
  /** The request that `decrement` refunds, since the middleware passes only its key. */
  readonly #currentHit = new AsyncLocalStorage<Hit>();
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
    const { budget, name, kind = "window" } = this.#options;
    const countsDenials = !budget && this.#kind === "window" && !options.skipFailedRequests;
    this.#charges = new Charges(options.windowMs, countsDenials);
    interceptInfo(options.requestPropertyName ?? "rateLimit");
    this.#open();
    this.prefix = `${budget?.name ?? [name, this.#kind, options.windowMs].join("/")}:`;
    if (kind === this.#kind) return;
    const reason = `kind "${kind}" needs a numeric limit above 0`;
    process.emitWarning(`store "${name}" uses a fixed window: ${reason}`, "LeasedWarning");
  }

  /** Counts one request. A denied request gets hits above the limit. */
  async increment(key: string): Promise<Hits> {
    const hit: DecidedHit = { key: escapeKey(key), charged: false };
    this.#currentHit.enterWith(hit);
    onNextInfo((info, response) => {
      if (!hit.resetTime || info.resetTime?.getTime() !== hit.resetTime.getTime()) return;
      this.#correct(info, hit);
      if (response && this.#placement) this.#bindEvents(response, hit);
    });
    const hits = hitsOf(await this.#count(hit));
    hit.resetTime = hits.resetTime;
    return hits;
  }

  /** Subtracts one request from a key's count, unless that is 0. */
  async decrement(key: string): Promise<void> {
    const [backend, current] = [this.#open(), this.#currentHit.getStore()];
    const budget = backend instanceof Counter ? this.#withAmount(HEADROOM) : backend;
    const hit = current?.key === escapeKey(key) && !current.refunded ? current : undefined;
    if (hit) hit.refunded = true;
    await this.#charges.refund(budget, escapeKey(key), hit);
  }

  /** Returns a key's usage. */
  get(key: string): Promise<Hits> {
    return this.#get(escapeKey(key));
  }

  /** Cancels a key's usage. */
  async resetKey(key: string): Promise<void> {
    await this.#open().reset({ key: escapeKey(key) });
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

  /** Replaces the middleware's limit by the key's, which a plan, override or block may have set. */
  #correct(info: RateLimitInfo, { decision, denials = 0, charged }: DecidedHit): void {
    const { limit, remaining = 0 } = decision ?? {};
    // express-slow-down needs the hits, and a limit function may deny what the agent has admitted.
    if (limit === undefined || this.#limit === 0 || (charged && info.used > info.limit)) return;
    if (this.#counter && limit >= info.limit) return;
    const left = charged ? remaining : 0;
    Object.assign(info, { limit, used: limit - left + denials, remaining: left });
  }

  /** express-rate-limit 7 refunds from the response's events, which any async context may emit. */
  #bindEvents(response: ServerResponse, hit: Hit): void {
    const emit = response.emit.bind(response) as (...args: unknown[]) => boolean;
    response.emit = (...args: unknown[]): boolean => this.#currentHit.run(hit, emit, ...args);
  }

  async #count(hit: DecidedHit): Promise<Count> {
    const call = async (): Promise<Count> => {
      await this.#charges.awaitRefunds(hit.key);
      const backend = this.#open();
      return backend instanceof Counter ? this.#addTo(backend, hit) : this.#decide(backend, hit);
    };
    try {
      // The agent reads the count after a durable reservation, so it includes overlapping ones.
      if (this.#placement === "durable") return await this.#charges.serialize(hit.key, call);
      return await call();
    } catch (error) {
      // With passOnStoreError, the middleware would admit the request after any error.
      const known = this.#middleware?.passOnStoreError && this.#countAfter(error, hit.key);
      if (!known) throw error;
      return known;
    }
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

  /** Returns a count that is above the middleware's limit only if the agent denies the request. */
  async #decide(budget: Budget, hit: DecidedHit): Promise<Count> {
    const grant = await this.#charges.charge(budget, hit.key, this.#placement, COUNT_DENIALS);
    const [{ decision }, { windowMs = 0 } = {}] = [grant, this.#middleware];
    // A limit function may return any number, and express-slow-down passes 0.
    const limit = this.#limit === 0 ? decision.limit : this.#limit;
    hit.decision = decision;
    hit.charged = decision.allowed;
    if (decision.allowed) {
      const { remaining = Infinity, resetMs = windowMs } = decision;
      return { count: Math.max(1, (limit ?? 0) - remaining), resetMs };
    }
    const { denials = 1, denials_id }: CountedBody = grant.result?.body ?? {};
    hit.denials = denials;
    hit.denialsId = denials_id;
    // express-slow-down delays a blocked key the most.
    const count = limit ? Math.min(limit + denials, DENIED) : DENIED;
    return { count, resetMs: retryDelay(decision, windowMs) };
  }

  async #addTo(counter: Counter, hit: DecidedHit): Promise<Count> {
    const [{ key }, placement] = [hit, this.#placement];
    const charge = async (amount: number): Promise<Decision> => {
      const budget = this.#withAmount(amount);
      const { decision, result } = await this.#charges.charge(budget, key, placement);
      hit.decision = decision.limit === amount ? undefined : decision;
      hit.charged = decision.allowed;
      hit.denials = decision.allowed ? 0 : 1;
      // The agent does not know the limit, so it cannot tell which requests shadow mode admits.
      const shadowed = decision.shadowed || result?.body.on_outage?.policy === "shadow";
      return { ...decision, shadowed };
    };
    const { count, resetMs = this.#middleware?.windowMs } = await (placement
      ? counter.compareAndSwap(key, charge)
      : counter.increment(key, charge));
    return { count: Math.max(1, count), resetMs };
  }

  async #get(key: string): Promise<Hits> {
    const backend = this.#open();
    await this.#charges.awaitRefunds(key);
    if (backend instanceof Counter) return hitsOf(await backend.get(key));
    const { session } = backend;
    const call: Call = { path: "/v1/peek", body: {}, headers: COUNT_DENIALS, retry: "any-agent" };
    const result = await session.send(call, { key }, session.part(undefined, { key }));
    const { denials = 0 }: CountedBody = result.body;
    const { limit = 0, remaining = limit, resetMs } = decisionOf(result);
    return hitsOf({ count: limit - remaining + denials, resetMs });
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

  /** Where the charge of a request is reserved, if the middleware may refund it. */
  get #placement(): "local" | "durable" | undefined {
    const { skipFailedRequests, skipSuccessfulRequests } = this.#middleware ?? {};
    if (!skipFailedRequests && !skipSuccessfulRequests) return undefined;
    // The refund of a local reservation stays in the agent's lease, where others count it as used.
    const exact = this.#kind !== "bucket" && (this.#limit ?? 0) <= MAX_DURABLE_LIMIT;
    return exact && !this.#options.budget ? "durable" : "local";
  }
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
