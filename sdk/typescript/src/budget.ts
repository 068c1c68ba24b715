import { randomUUID } from "node:crypto";

import { abortable } from "./abort.js";
import { checkCost, type Cost, expandCost } from "./cost.js";
import { type Decision, decisionOf, errorOf, type Status, statusOf } from "./decision.js";
import {
  type Definition,
  DEFINITION_FIELDS,
  type Limit,
  limitsOf,
  wireLimit,
  type WireLimit,
} from "./definition.js";
import { checkInteger, checkOptions, invalid, UnavailableError } from "./errors.js";
import { type ClientEvent, dispatch, type Emit } from "./events.js";
import { type Grant, type Handle, Reservation, Slot } from "./handles.js";
import type { Call, Result, Transport } from "./transport.js";

/** Options of `Client.budget`. With any field of `Definition`, the client declares the budget. */
export interface BudgetOptions extends Definition {
  /** The `tokens` that one output token counts as. 1 by default. */
  outputWeight?: number;
  /** A limit that is sent with each request, instead of a definition. It applies to each key. */
  inline?: Omit<Limit, "metric">;
}

/** Selects an account of a budget. */
export interface AccountOptions {
  key?: string;
  /** Instead of `key`, the labels of a key template. */
  labels?: Readonly<Record<string, string>>;
  signal?: AbortSignal;
}

/** Options of the calls that queue. */
export interface WaitOptions extends AccountOptions {
  /** How long to queue: 0 to 10 minutes, and 1 minute by default. */
  timeoutMs?: number;
}

/** Options of `Budget.reserve`. */
export interface ReserveOptions extends WaitOptions {
  /** Stores the reservation in the cluster, so that it survives the agent. Waiting is not FIFO. */
  durable?: boolean;
  /** When an open reservation counts as used. 15 minutes by default. */
  ttlMs?: number;
}

/** Options of `Budget.slot`. */
export interface SlotOptions extends WaitOptions {
  /** One slot by default. */
  cost?: Cost;
}

/** What a client shares with its budgets. @internal */
export interface Context {
  transport: Transport;
  failOpen: boolean;
  onEvent: ((event: ClientEvent) => unknown) | undefined;
}

const ACCOUNT_OPTIONS = ["key", "labels", "signal"];
const WAIT_OPTIONS = [...ACCOUNT_OPTIONS, "timeoutMs"];
const DEFAULT_WAIT_MS = 60_000;
const MAX_WAIT_MS = 600_000;

/** A named set of rate limits. Keep it for the life of the client. */
export class Budget {
  readonly name: string;
  readonly #context: Context;
  readonly #outputWeight: number;
  readonly #inline: Partial<WireLimit> | undefined;
  #definition: Definition = {};
  /** Undefined unless the budget is declared in code. */
  #limits: WireLimit[] | undefined;
  /** The declaration that is in flight or done. */
  #declared: Promise<void> | undefined;

  /** @internal */
  constructor(context: Context, name: string, options: BudgetOptions) {
    checkOptions(options, [...DEFINITION_FIELDS, "outputWeight", "inline"]);
    const { outputWeight = 1, inline, ...definition } = options;
    if (!Number.isFinite(outputWeight) || outputWeight < 0) {
      throw invalid("outputWeight", outputWeight, "a number that is 0 or more");
    }
    if (Object.keys(definition).length > 0) {
      if (inline) throw invalid("inline", "given", "omitted for a budget with a definition");
      this.#limits = limitsOf(definition);
      this.#definition = structuredClone(definition);
    }
    this.name = name;
    this.#context = context;
    this.#outputWeight = outputWeight;
    this.#inline = inline && { ...wireLimit("inline", inline), metric: undefined };
  }

  /** Charges a cost if it is within the limits. A denial is a result: check `allowed`. */
  async decide(cost?: Cost, options: AccountOptions = {}): Promise<Decision> {
    checkOptions(options, ACCOUNT_OPTIONS);
    const call = { path: "/v1/check", body: { cost: this.#cost(cost) }, retry: "never" } as const;
    return (await this.#admit(call, options)).decision;
  }

  /** Queues until a cost is within the limits, and charges it. It rejects with `DeniedError`. */
  async wait(cost?: Cost, options: WaitOptions = {}): Promise<Decision> {
    checkOptions(options, WAIT_OPTIONS);
    const waitMs = waitTime(options);
    const path = waitMs > 0 ? "/v1/wait" : "/v1/check";
    const call: Call = { path, body: { cost: this.#cost(cost) }, retry: "never", waitMs };
    return requireAllowed(await this.#admit(call, options)).decision;
  }

  /** Queues for an estimated cost, and charges it. The caller must settle, cancel or dispose it. */
  reserve(cost?: Cost, options?: ReserveOptions): Promise<Reservation>;
  /** Runs work under a reservation. What the work does not settle or cancel counts as used. */
  reserve<T>(cost: Cost | undefined, work: Work<Reservation, T>): Promise<T>;
  reserve<T>(
    cost: Cost | undefined,
    options: ReserveOptions,
    work: Work<Reservation, T>,
  ): Promise<T>;
  async reserve<T>(
    given?: Cost,
    second: ReserveOptions | Work<Reservation, T> = {},
    third?: Work<Reservation, T>,
  ): Promise<Reservation | T> {
    const [options, work] = typeof second === "function" ? [{}, second] : [second, third];
    checkOptions(options, [...WAIT_OPTIONS, "durable", "ttlMs"]);
    const sent = this.#cost(given);
    const id = randomUUID();
    const ttl_ms =
      options.ttlMs === undefined ? undefined : checkInteger("ttlMs", options.ttlMs, 1);
    const body = { cost: sent, id, ttl_ms };
    const placement: Omit<Call, "path"> = options.durable
      ? { body, retry: "any-agent", refundId: id }
      : {
          body: { ...body, local: true, hold: true },
          retry: "same-agent",
          refundId: `local:${id}`,
        };
    const call = { ...placement, path: "/v1/reserve", waitMs: waitTime(options) };
    const grant = requireAllowed(await this.#admit(call, options));
    const named = typeof sent === "object" ? Object.keys(sent) : [grant.decision.metric ?? ""];
    const reservation = new Reservation(grant, {
      given,
      sent,
      metrics: this.#limits?.map((limit) => limit.metric) ?? named,
      fromNumber: (n) => this.#cost(n) ?? n,
      outputWeight: this.#outputWeight,
    });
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
    const body = { cost: this.#cost(options.cost), hold: true };
    const call: Call = { path: "/v1/acquire", body, retry: "never", waitMs: waitTime(options) };
    const slot = new Slot(requireAllowed(await this.#admit(call, options)));
    if (options.signal?.aborted) {
      void slot.release();
      options.signal.throwIfAborted();
    }
    return work ? run(slot, work) : slot;
  }

  /** Returns what `decide` would, and charges nothing. It never fails open. */
  async peek(cost?: Cost, options: AccountOptions = {}): Promise<Decision> {
    return decisionOf(await this.#query("/v1/peek", { cost: this.#cost(cost) }, options));
  }

  /** Returns an account's remaining credits and queue depth. */
  async status(options: AccountOptions = {}): Promise<Status> {
    return statusOf((await this.#query("/v1/status", {}, options)).body);
  }

  /** Cancels an account's usage. */
  async reset(options: AccountOptions = {}): Promise<void> {
    await this.#query("/v1/reset", { id: randomUUID() }, options);
  }

  /** Changes a declared budget for all its users, and keeps its usage and the other fields. */
  async update(changes: Definition = {}, options: { signal?: AbortSignal } = {}): Promise<void> {
    checkOptions(changes, DEFINITION_FIELDS);
    checkOptions(options, ["signal"]);
    if (!this.#limits) throw invalid("budget", this.name, "declared in code to be updated");
    const definition = { ...this.#definition, ...structuredClone(changes) };
    await this.#declare(definition, { body: { update: true }, signal: options.signal });
    this.#definition = definition;
    this.#limits = limitsOf(definition);
    this.#declared = Promise.resolve();
  }

  #cost(cost: Cost | undefined): Cost | undefined {
    const checked = cost === undefined ? undefined : checkCost("cost", cost);
    return this.#limits ? expandCost(checked, this.#limits, this.#outputWeight) : checked;
  }

  #emitter(key?: string): Emit {
    const { onEvent } = this.#context;
    return (event) => {
      if (onEvent) dispatch(onEvent, { ...event, budget: this.name, key });
    };
  }

  /** Asks for a decision. It fails open if the client is configured to. */
  async #admit(call: Call, options: AccountOptions): Promise<Grant> {
    const { transport, failOpen } = this.#context;
    const emit = this.#emitter(options.key);
    const cost = call.body.cost as Cost | undefined;
    const startedAt = performance.now();
    let result: Result | undefined;
    let decision: Decision;
    if (call.waitMs) emit({ type: "waiting", cost });
    try {
      result = await this.#send({ ...call, failFast: failOpen }, options);
      decision = decisionOf(result);
    } catch (error) {
      // The signal's reason may be the error of another call.
      if (!failOpen || !(error instanceof UnavailableError) || options.signal?.aborted) throw error;
      const detail = error.message;
      decision = { allowed: true, failedOpen: true, shadowed: false, detail, headers: {} };
    }
    const type = decision.failedOpen ? "failed_open" : decision.allowed ? "allowed" : "denied";
    emit({ type, cost, decision, waitedMs: performance.now() - startedAt });
    return { transport, emit, decision, result, failOpen };
  }

  #query(path: string, body: Call["body"], options: AccountOptions): Promise<Result> {
    checkOptions(options, ACCOUNT_OPTIONS);
    return this.#send({ path, body, retry: "any-agent" }, options);
  }

  /** Returns a response with status 200 or 429. It declares the budget first, if necessary. */
  async #send(call: Call, { key, labels, signal }: AccountOptions): Promise<Result> {
    const body = { budget: this.name, key, labels, limit: this.#inline, ...call.body };
    const startedAt = performance.now();
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted();
      const declared = this.#limits && this.#ensureDeclared();
      if (declared) await abortable(declared, signal);
      const result = await this.#context.transport.call({ ...call, body, signal, startedAt });
      if (result.status === 200 || result.status === 429) return result;
      if (!declared || result.body.code !== "unknown_budget" || attempt > 1) throw errorOf(result);
      // The budget was deleted, or the agent has restarted without its data.
      if (this.#declared === declared) this.#declared = undefined;
    }
  }

  #ensureDeclared(): Promise<void> {
    const call = { body: {}, failFast: this.#context.failOpen };
    return (this.#declared ??= this.#declare(this.#definition, call).catch((error: unknown) => {
      this.#declared = undefined;
      throw error;
    }));
  }

  async #declare(definition: Definition, call: Omit<Call, "path" | "retry">): Promise<void> {
    const budget = { name: this.name, keyed: definition.keyed, limits: limitsOf(definition) };
    const result = await this.#context.transport.call({
      ...call,
      path: "/v1/declare",
      body: { ...call.body, budget },
      retry: "any-agent",
    });
    if (result.status !== 200) throw errorOf(result);
    if (result.body.matches !== false || call.body.update) return;
    this.#emitter()({ type: "definition_mismatch" });
    const warning = `budget "${this.name}" exists with another definition, which stays in effect`;
    process.emitWarning(`${warning}; update() replaces it`, "LeasedWarning");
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
  return checkInteger("timeoutMs", timeoutMs, 0, MAX_WAIT_MS);
}

function requireAllowed(grant: Grant): Grant {
  if (grant.result && !grant.decision.allowed) throw errorOf(grant.result);
  return grant;
}
