import { randomUUID } from "node:crypto";

import type { Cost, Metrics } from "./cost.js";
import { type Decision, decisionOf, denialError, type Status, statusOf } from "./decision.js";
import { expandLimits, LIMIT_FIELDS, type Limits } from "./declaration.js";
import { checkInteger, checkOptions, invalid } from "./errors.js";
import { Estimate } from "./estimate.js";
import { type Grant, type Handle, Reservation, Slot } from "./handles.js";
import type { AnyFunction, Limitable, Limited, LimitOptions, Produced } from "./limit.js";
import { limit } from "./limit.js";
import type { AccountOptions, Session } from "./session.js";
import type { Call, Result } from "./transport.js";

/** Options of the calls that queue. */
export interface WaitOptions extends AccountOptions {
  /** How long to queue: 10 minutes by default. 0 does not queue; Infinity or null is no limit. */
  timeoutMs?: number | null;
  /** A name for the call, by which `Budget.queuePosition` finds it. */
  tag?: string;
}

/** Options of `Budget.reserve`. */
export interface ReserveOptions extends WaitOptions {
  /** Lets the reservation last up to a day, and be settled at any endpoint. Waiting is not FIFO. */
  durable?: boolean;
  /** When an open reservation counts as used. 15 minutes by default. */
  ttlMs?: number;
}

/** In place of a cost, has the agent estimate one. */
export interface EstimateOptions extends ReserveOptions {
  /** The arguments of an OpenAI or Anthropic call. */
  request: object;
  /** Credits that replace the estimate of their metrics. */
  cost?: Metrics;
}

/** Options of `Budget.slot`. */
export interface SlotOptions extends WaitOptions {
  /** One slot by default. */
  cost?: Cost;
}

const ACCOUNT_OPTIONS = ["key", "labels", "signal"];
const WAIT_OPTIONS = [...ACCOUNT_OPTIONS, "timeoutMs", "tag"];
const RESERVE_OPTIONS = [...WAIT_OPTIONS, "durable", "ttlMs"];
const DEFAULT_WAIT_MS = 600_000;

/** A named set of rate limits. */
export class Budget {
  readonly name: string;
  readonly #session: Session;

  /** @internal */
  constructor(session: Session) {
    this.name = session.name;
    this.#session = session;
  }

  /** @internal */
  get session(): Session {
    return this.#session;
  }

  /** Charges a cost if it is within the limits. A denial is a result: check `allowed`. */
  async decide(cost?: Cost, options: AccountOptions = {}): Promise<Decision> {
    checkOptions(options, ACCOUNT_OPTIONS);
    const call = { path: "/v1/check", body: {}, retry: "never" } as const;
    return (await this.#admit(call, cost, options)).decision;
  }

  /** Queues until a cost is within the limits, and charges it. It rejects with `DeniedError`. */
  wait(cost?: Cost, options: WaitOptions = {}): Promise<Decision> {
    return this.charge(cost, options, false);
  }

  /** Is `wait` with `Call.canHold`. @internal */
  async charge(cost: Cost | undefined, options: WaitOptions, canHold: boolean): Promise<Decision> {
    checkOptions(options, WAIT_OPTIONS);
    const waitMs = waitTime(options);
    const path = waitMs > 0 ? "/v1/wait" : "/v1/check";
    const call: Call = { path, body: {}, retry: "never", waitMs, canHold };
    if (canHold) call.headers = { "x-leased-can-hold": "slots" };
    return requireAllowed(await this.#admit(call, cost, options)).decision;
  }

  /** Queues for an estimated cost, and charges it. The caller must settle, cancel or dispose it. */
  reserve(cost?: Cost | EstimateOptions, options?: ReserveOptions): Promise<Reservation>;
  /** Runs work under a reservation. What the work does not settle or cancel counts as used. */
  reserve<T>(cost: Cost | EstimateOptions | undefined, work: Work<Reservation, T>): Promise<T>;
  reserve<T>(
    cost: Cost | EstimateOptions | undefined,
    options: ReserveOptions,
    work: Work<Reservation, T>,
  ): Promise<T>;
  async reserve<T>(
    first?: Cost | EstimateOptions,
    second: ReserveOptions | Work<Reservation, T> = {},
    third?: Work<Reservation, T>,
  ): Promise<Reservation | T> {
    const [given, work] = typeof second === "function" ? [{}, second] : [second, third];
    checkOptions(given, RESERVE_OPTIONS);
    const estimates = hasRequest(first);
    if (estimates) checkOptions(first, [...RESERVE_OPTIONS, "request", "cost"]);
    const options: ReserveOptions = estimates ? { ...first, ...given } : given;
    const estimate = estimates ? new Estimate(this.#session, first, options) : undefined;
    const cost = estimates ? undefined : first;
    const id = randomUUID();
    const ttl_ms =
      options.ttlMs === undefined ? undefined : checkInteger("ttlMs", options.ttlMs, 1);
    const body = { id, ttl_ms };
    const placement: Omit<Call, "path"> = options.durable
      ? { body, retry: "any-agent", refundId: id }
      : {
          body: { ...body, local: true, hold: true },
          retry: "same-agent",
          refundId: `local:${id}`,
        };
    const call = { ...placement, path: "/v1/reserve", waitMs: waitTime(options) };
    if (options.tag !== undefined) call.tag = checkTag(options.tag);
    const grant = await (estimate?.admit(call) ?? this.#admit(call, cost, options));
    const reservation = new Reservation(requireAllowed(grant), estimate?.tokens ?? cost);
    if (options.signal?.aborted) {
      reservation.cancel().catch(() => undefined); // it then counts as used
      options.signal.throwIfAborted();
    }
    return work ? run(reservation, work) : reservation;
  }

  /** Queues for a slot of a concurrency limit. The caller must release or dispose it. */
  slot(options?: SlotOptions): Promise<Slot>;
  /** Runs work while holding a slot. */
  slot<T>(work: Work<Slot, T>): Promise<T>;
  slot<T>(options: SlotOptions, work: Work<Slot, T>): Promise<T>;
  async slot<T>(
    first: SlotOptions | Work<Slot, T> = {},
    second?: Work<Slot, T>,
  ): Promise<Slot | T> {
    const [options, work] = typeof first === "function" ? [{}, first] : [first, second];
    checkOptions(options, [...WAIT_OPTIONS, "cost"]);
    const body = { hold: true };
    const call: Call = { path: "/v1/acquire", body, retry: "never", waitMs: waitTime(options) };
    const grant = await this.#admit(call, options.cost, options);
    const slot = new Slot(requireAllowed(grant));
    if (options.signal?.aborted) {
      void slot.release();
      options.signal.throwIfAborted();
    }
    return work ? run(slot, work) : slot;
  }

  /**
   * Wraps a function so that each call waits for credits, and holds the budget's slots. The call of
   * a generator function lasts from its first item until it ends or is closed.
   */
  limit<F extends Limitable>(
    work: F,
    options?: LimitOptions<Parameters<F>, Produced<ReturnType<F>>>,
  ): Limited<F>;
  limit(work: AnyFunction, options: LimitOptions<unknown[], unknown> = {}): AnyFunction {
    return limit(this, work, options);
  }

  /** Returns what `decide` would, and charges nothing. It ignores `failOpen`. */
  async peek(cost?: Cost, options: AccountOptions = {}): Promise<Decision> {
    checkOptions(options, ACCOUNT_OPTIONS);
    const call = { path: "/v1/peek", body: {}, retry: "any-agent" } as const;
    return decisionOf(await this.#session.send(call, options, this.#session.part(cost, options)));
  }

  /** Returns an account's remaining credits and queue depth. */
  async status(options: AccountOptions = {}): Promise<Status> {
    checkOptions(options, ACCOUNT_OPTIONS);
    // The agent omits the backlog that this client has reported, which is known exactly here.
    const headers = { "x-leased-client": this.#session.transport.waiters.reporter.clientId };
    const call = { path: "/v1/status", body: {}, headers, retry: "any-agent" } as const;
    const { body } = await this.#session.send(call, options);
    return statusOf(body, this.#session.queued(options));
  }

  /** Returns the 1-based position of this client's waiting call with a tag, if there is one. */
  async queuePosition(tag: string, options: AccountOptions = {}): Promise<number | undefined> {
    checkOptions(options, ACCOUNT_OPTIONS);
    return this.#session.queuePosition(checkTag(tag), options);
  }

  /** Cancels an account's usage. */
  async reset(options: AccountOptions = {}): Promise<void> {
    await this.#query("/v1/reset", { id: randomUUID() }, options);
    this.#session.forgetDenial(options);
  }

  /**
   * Changes amounts of a declared budget for all processes, and keeps its usage. Each change
   * replaces the limit with its metric and period, or adds a limit. As with an operator's change,
   * the other settings stay, and a restart does not revert it.
   */
  async update(changes: Limits, options: { signal?: AbortSignal } = {}): Promise<void> {
    checkOptions(changes, LIMIT_FIELDS);
    checkOptions(options, ["signal"]);
    await this.#session.update(expandLimits(changes), options.signal);
  }

  #admit(call: Call, cost: Cost | undefined, options: WaitOptions): Promise<Grant> {
    if (options.tag !== undefined) call.tag = checkTag(options.tag);
    return this.#session.admit(call, options, cost);
  }

  #query(path: string, body: Call["body"], options: AccountOptions): Promise<Result> {
    checkOptions(options, ACCOUNT_OPTIONS);
    return this.#session.send({ path, body, retry: "any-agent" }, options);
  }
}

/** The work that a slot or a reservation covers. */
export type Work<H, T> = (handle: H) => T | Promise<T>;

async function run<H extends Handle, T>(handle: H, work: Work<H, T>): Promise<T> {
  try {
    return await work(handle);
  } finally {
    await handle[Symbol.asyncDispose]();
  }
}

function waitTime({ timeoutMs = DEFAULT_WAIT_MS }: WaitOptions): number {
  if (timeoutMs === null || timeoutMs === Infinity) return Infinity;
  if (Number.isInteger(timeoutMs) && timeoutMs >= 0) return timeoutMs;
  throw invalid("timeoutMs", timeoutMs, "a non-negative integer, Infinity or null");
}

function checkTag(tag: unknown): string {
  if (typeof tag !== "string") throw invalid("tag", tag, "a string");
  return tag;
}

/** Tells options from a cost, in which a metric named "request" would be a number. */
function hasRequest(value: unknown): value is EstimateOptions {
  const isObject = typeof value === "object" && value !== null;
  return isObject && "request" in value && typeof value.request !== "number";
}

function requireAllowed(grant: Grant): Grant {
  if (!grant.decision.allowed) throw denialError(grant.decision);
  return grant;
}
