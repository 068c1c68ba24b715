import { abortable } from "./abort.js";
import { admit, type Part } from "./admission.js";
import { checkCost, type Cost } from "./cost.js";
import { errorOf, statusOf } from "./decision.js";
import {
  Declaration,
  type Definition,
  DEFINITION_FIELDS,
  type Limit,
  wireLimit,
  type WireLimit,
} from "./declaration.js";
import { checkBoolean, checkOptions, invalid, InvalidError, UnavailableError } from "./errors.js";
import { type ClientEvent, dispatch, type Emit } from "./events.js";
import type { Fallback } from "./fallback.js";
import type { Grant } from "./handles.js";
import type { Call, Result, StartedCall, Transport } from "./transport.js";

/** Options of `Client.budget`. With any field of `Definition`, the client declares the budget. */
export interface BudgetOptions extends Definition {
  /** Replaces the definition of a budget that exists already. */
  overwrite?: boolean;
  /** The `tokens` that one output token counts as. 1 by default. */
  outputWeight?: number;
  /** A limit that is sent with each request, instead of a definition. It applies to each key. */
  inline?: Omit<Limit, "metric">;
  /** Overrides the client's `failOpen`. */
  failOpen?: boolean;
}

/** Selects an account of a budget. */
export interface AccountOptions {
  key?: string;
  /** Instead of `key`, the labels of a key template. */
  labels?: Readonly<Record<string, string>>;
  signal?: AbortSignal;
}

/** What a client shares with its budgets. @internal */
export interface Context {
  transport: Transport;
  fallback: Fallback;
  failOpen: boolean;
  onEvent: ((event: ClientEvent) => unknown) | undefined;
  /** The declarations that are in flight or done, by fingerprint. */
  declared: Map<string, Promise<void>>;
}

/** The declarations that a client remembers. It repeats one that it has forgotten. */
const MAX_DECLARATIONS = 1_024;
/** How long costs follow a stored definition, which a deployment may replace with this one. */
const STORED_TTL_MS = 10_000;
const MAX_OUTPUT_WEIGHT = 1_000;

/** What the calls of one budget share: its declaration, failing open, and events. @internal */
export class Session {
  readonly transport: Transport;
  readonly outputWeight: number;
  /** Undefined unless the budget is declared in code. */
  declaration: Declaration | undefined;
  readonly #context: Context;
  readonly #overwrite: boolean;
  readonly #failOpen: boolean;
  readonly #inline: (Partial<WireLimit> & { first_hit?: true }) | undefined;
  readonly #id: string;
  /** Whether the cluster was down at the latest declaration, so that calls do not wait for it. */
  #declaresInBackground = false;
  /** The stored definition, if that has rejected a cost of the declared one. */
  #stored: { declaration: Declaration; expiresAt: number } | undefined;
  /** The latest update. Updates run in sequence, since each sends the whole definition. */
  #updated: Promise<unknown> = Promise.resolve();

  constructor(
    context: Context,
    readonly name: string,
    options: BudgetOptions,
  ) {
    checkOptions(options, [
      ...DEFINITION_FIELDS,
      "overwrite",
      "outputWeight",
      "inline",
      "failOpen",
    ]);
    const { outputWeight = 1, inline, failOpen, ...definition } = options;
    if (!Number.isFinite(outputWeight) || outputWeight < 0 || outputWeight > MAX_OUTPUT_WEIGHT) {
      throw invalid("outputWeight", outputWeight, `a number in 0..${MAX_OUTPUT_WEIGHT}`);
    }
    if (Object.values<unknown>(definition).some((value) => value !== undefined)) {
      if (inline) throw invalid("inline", "given", "omitted if limits are declared");
      this.declaration = new Declaration(name, structuredClone(definition));
    }
    this.transport = context.transport;
    this.outputWeight = outputWeight;
    this.#context = context;
    this.#overwrite = checkBoolean("overwrite", options.overwrite ?? false);
    this.#failOpen = checkBoolean("failOpen", failOpen ?? context.failOpen);
    this.#inline = inline && { ...wireLimit("inline", inline), metric: undefined };
    // As in the agent, all amounts share an account, except for 0 and those of a token bucket.
    const { kind = "window", per, burst, amount } = this.#inline ?? {};
    const separate = kind === "bucket" || amount === 0;
    this.#id = JSON.stringify([name, kind, per, burst, separate ? amount : undefined]);
  }

  /** Validates a cost, and returns the one to send. */
  cost(cost: Cost | undefined, slot = false): Cost | undefined {
    const checked = cost === undefined ? undefined : checkCost("cost", cost);
    const { declaration, outputWeight } = this;
    if (!declaration) return checked;
    if (!this.#stored || this.#stored.expiresAt <= performance.now()) {
      return declaration.complete(checked, outputWeight, slot);
    }
    const stored = this.#stored.declaration;
    return stored.complete(declaration.restrict(checked, stored, slot), outputWeight, slot);
  }

  /**
   * Makes a request for a cost. If another release of the program has declared other metrics, the
   * request is repeated with a cost for those. An invalid request has charged nothing.
   */
  async withCost<T>(
    given: { cost: Cost | undefined; slot?: boolean },
    options: AccountOptions,
    request: (cost: Cost | undefined) => Promise<T>,
  ): Promise<T> {
    const cost = this.cost(given.cost, given.slot);
    try {
      return await request(cost);
    } catch (error) {
      if (!(await this.refit(error, options))) throw error;
      const fitted = this.cost(given.cost, given.slot);
      if (JSON.stringify(fitted) === JSON.stringify(cost)) throw error;
      return request(fitted);
    }
  }

  /** Reads the stored definition if an error rejects a cost, and reports whether it has done so. */
  async refit(error: unknown, { key, labels, signal }: AccountOptions): Promise<boolean> {
    const { declaration } = this;
    const misfit = error instanceof InvalidError && error.message.includes("invalid cost");
    if (!declaration || !misfit) return false;
    const call = { path: "/v1/status", body: {}, retry: "any-agent" } as const;
    const status = await this.send(call, { key, labels, signal }).catch(() => undefined);
    signal?.throwIfAborted();
    const { limits } = statusOf(status?.body ?? {});
    if (limits.length === 0) return false;
    const expiresAt = performance.now() + STORED_TTL_MS;
    this.#stored = { declaration: declaration.withStored(limits), expiresAt };
    return true;
  }

  /** Returns the charge of a cost that `cost` has returned. */
  part(cost: Cost | undefined, account: AccountOptions): Part {
    return {
      session: this,
      emit: this.#emitter(account),
      body: { ...this.#account(account), cost },
      budget: this.name,
      budgetId: this.#id,
      accountId: this.#accountId(account),
      cost,
      amount: this.#inline?.amount ?? 0,
      failOpen: this.#failOpen,
      declared: this.declaration?.policy,
    };
  }

  /** Asks for a decision. During an outage, the outage policy makes it. */
  async admit(call: Call, options: AccountOptions): Promise<Grant> {
    const part = this.part(call.body.cost as Cost | undefined, options);
    const outcome = await admit(this.#context, [part], {
      ...call,
      body: { ...part.body, ...call.body },
      signal: options.signal,
    });
    return { session: this, emit: part.emit, cost: part.cost, ...outcome };
  }

  /** Returns a response with status 200 or 429, and never fails open. */
  send(call: Call, options: AccountOptions): Promise<Result> {
    const body = { ...this.#account(options), ...call.body };
    const { signal } = options;
    return send(this.transport, [this], { ...call, body, signal, startedAt: performance.now() });
  }

  /**
   * Declares the budget unless that is done, and returns a function that undoes the "done". An
   * agent can decide without the cluster, so only a `required` declaration fails if that is down.
   */
  async declare(call: StartedCall, required: boolean): Promise<() => void> {
    const { declaration } = this;
    const { declared } = this.#context;
    while (declaration) {
      const request = this.#declareOnce(declaration);
      try {
        if (this.#declaresInBackground && !required) request.catch(() => undefined);
        else await abortable(request, call.signal);
      } catch (error) {
        if (!(error instanceof UnavailableError) || call.signal?.aborted) throw error;
        // During an election the declaration may time out, which must not end a waiting call.
        const skipped = error.outage === "cluster" || (call.waitMs && error.code === "overloaded");
        if (skipped && !required) break;
        if (await abortable(this.transport.keepWaiting(call, error), call.signal)) continue;
        throw error;
      }
      const { fingerprint } = declaration;
      return () => declared.get(fingerprint) === request && declared.delete(fingerprint);
    }
    return () => undefined;
  }

  /** Forgets the denial of an account that was reset, for outages and for waiting calls. */
  forgetDenial(account: AccountOptions): void {
    this.#context.fallback.reset(this.#accountId(account));
    this.transport.waiters.scheduler.wake(this.#accountId(account));
  }

  /** Returns the number of calls that wait for an account in this process. */
  queued(account: AccountOptions): number {
    return this.transport.waiters.scheduler.backlog(this.#accountId(account));
  }

  /** Returns the current position of a waiting call of this client. */
  queuePosition(tag: string, account: AccountOptions): Promise<number | undefined> {
    return this.transport.waiters.position(this.#accountId(account), tag, async (id = "") => {
      const headers = { "x-leased-request": id };
      const call = { path: "/v1/status", body: {}, headers, retry: "any-agent" } as const;
      return (await this.send(call, account)).body;
    });
  }

  /** Starts the fixed window of the inline limit at a key's first request. */
  startAtFirstHit(): void {
    if (this.#inline) this.#inline.first_hit = true;
  }

  /** Edits the declared budget. */
  update(changes: readonly WireLimit[], signal?: AbortSignal): Promise<void> {
    const updated = this.#updated.then(async () => {
      if (!this.declaration) throw invalid("budget", this.name, "declared in code to be updated");
      const declaration = this.declaration.merge(changes);
      await this.#declare(declaration, true, signal);
      void this.#remember(declaration, Promise.resolve());
      this.declaration = declaration;
      this.#stored = undefined;
    });
    this.#updated = updated.catch(() => undefined);
    return abortable(updated, signal);
  }

  #account({ key, labels }: AccountOptions): Record<string, unknown> {
    return { budget: this.name, key, labels, limit: this.#inline };
  }

  #accountId({ key, labels = {} }: AccountOptions): string {
    return this.#id + JSON.stringify([key, Object.entries(labels).sort()]);
  }

  #emitter({ key, labels }: AccountOptions): Emit {
    const { onEvent } = this.#context;
    return (event) => {
      if (onEvent) dispatch(onEvent, { ...event, budget: this.name, key, labels });
    };
  }

  #declareOnce(declaration: Declaration): Promise<void> {
    const { declared } = this.#context;
    const known = declared.get(declaration.fingerprint);
    if (known) return known;
    const request = this.#declare(declaration, this.#overwrite).catch((error: unknown) => {
      declared.delete(declaration.fingerprint);
      this.#declaresInBackground = error instanceof UnavailableError && error.outage === "cluster";
      throw error;
    });
    return this.#remember(declaration, request);
  }

  #remember({ fingerprint }: Declaration, request: Promise<void>): Promise<void> {
    const { declared } = this.#context;
    if (declared.size >= MAX_DECLARATIONS) declared.clear();
    declared.set(fingerprint, request);
    return request;
  }

  async #declare(declaration: Declaration, update: boolean, signal?: AbortSignal): Promise<void> {
    const body = { budget: declaration.body, update };
    const result = await this.transport.call({
      path: "/v1/declare",
      body,
      retry: "any-agent",
      signal,
      policy: { failOpen: false, mayFailOpen: true },
    });
    if (result.status !== 200) throw errorOf(result);
    if (update || result.body.matches !== false) return;
    this.#emitter({})({ type: "mismatch" });
    const warning = `budget "${this.name}" exists with other limits, which stay in effect`;
    process.emitWarning(`${warning}; overwrite or update() replaces them`, "LeasedWarning");
  }
}

/** Returns a response with status 200 or 429. It declares the budgets first. @internal */
export async function send(
  transport: Transport,
  sessions: readonly Session[],
  call: StartedCall,
): Promise<Result> {
  const declaring = sessions.filter((session) => session.declaration);
  for (let repeated = false; ; repeated = true) {
    call.signal?.throwIfAborted();
    const undo: (() => void)[] = [];
    for (const session of declaring) undo.push(await session.declare(call, repeated));
    const result = await transport.call(call);
    const { status, body } = result;
    if (status === 200 || status === 429) return result;
    if (status === 404 && body.code === "invalid") {
      const { url } = result.exchange.endpoint;
      const path = call.estimate?.pending ? "/v1/estimate" : call.path;
      throw new InvalidError("invalid", `${path} needs a newer agent than the one at ${url}`);
    }
    if (repeated || declaring.length === 0 || body.code !== "unknown_budget") throw errorOf(result);
    // The budget was deleted, or the agent has restarted without its data.
    for (const forget of undo) forget();
  }
}
