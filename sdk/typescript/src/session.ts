import { abortable } from "./abort.js";
import { checkCost, type Cost } from "./cost.js";
import { type Decision, decisionOf, errorOf } from "./decision.js";
import {
  Declaration,
  type Definition,
  DEFINITION_FIELDS,
  type Limit,
  wireLimit,
  type WireLimit,
} from "./declaration.js";
import { checkBoolean, checkOptions, invalid, UnavailableError } from "./errors.js";
import { type ClientEvent, dispatch, type Emit } from "./events.js";
import type { Grant } from "./handles.js";
import type { Call, Result, Transport } from "./transport.js";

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
  failOpen: boolean;
  onEvent: ((event: ClientEvent) => unknown) | undefined;
  /** The declarations that are in flight or done, by fingerprint. */
  declared: Map<string, Promise<void>>;
}

/** The declarations that a client remembers. It repeats one that it has forgotten. */
const MAX_DECLARATIONS = 1_024;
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
  readonly #inline: Partial<WireLimit> | undefined;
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
  }

  /** Validates a cost, and returns the one to send. */
  cost(cost: Cost | undefined, slot = false): Cost | undefined {
    const checked = cost === undefined ? undefined : checkCost("cost", cost);
    return this.declaration?.complete(checked, this.outputWeight, slot) ?? checked;
  }

  /** Asks for a decision. It fails open if the budget is configured to. */
  async admit(call: Call, options: AccountOptions): Promise<Grant> {
    const emit = this.#emitter(options);
    const cost = call.body.cost as Cost | undefined;
    const queue = call.waitMs ? this.#queueName(options) : undefined;
    const startedAt = performance.now();
    let result: Result | undefined;
    let decision: Decision;
    if (call.waitMs) emit({ type: "wait", cost });
    try {
      result = await this.send({ ...call, queue }, options);
      decision = decisionOf(result);
    } catch (error) {
      // The signal's reason may be the error of another call.
      if (!(error instanceof UnavailableError) || options.signal?.aborted) throw error;
      emit({ type: "unavailable", error });
      if (!this.#failOpen) throw error;
      const detail = error.message;
      decision = { allowed: true, failedOpen: true, shadowed: false, detail, headers: {} };
    }
    const waitedMs = performance.now() - startedAt;
    emit({ type: decision.allowed ? "allowed" : "denied", cost, decision, waitedMs });
    return { session: this, emit, decision, result };
  }

  /** Returns a response with status 200 or 429. It declares the budget first, if necessary. */
  async send(call: Call, { key, labels, signal }: AccountOptions): Promise<Result> {
    const body = { budget: this.name, key, labels, limit: this.#inline, ...call.body };
    const startedAt = performance.now();
    const { declaration } = this;
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted();
      const declared = declaration && this.#declareOnce(declaration);
      if (declared) await abortable(declared, signal);
      const result = await this.transport.call({ ...call, body, signal, startedAt });
      if (result.status === 200 || result.status === 429) return result;
      if (!declaration || result.body.code !== "unknown_budget" || attempt > 1) {
        throw errorOf(result);
      }
      // The budget was deleted, or the agent has restarted without its data.
      if (this.#context.declared.get(declaration.fingerprint) === declared) {
        this.#context.declared.delete(declaration.fingerprint);
      }
    }
  }

  /** Returns the number of calls that wait for an account in this process. */
  queued(account: AccountOptions): number {
    return this.transport.queues.depth(this.#queueName(account));
  }

  /** Edits the declared budget. */
  update(changes: readonly WireLimit[], signal?: AbortSignal): Promise<void> {
    const updated = this.#updated.then(async () => {
      if (!this.declaration) throw invalid("budget", this.name, "declared in code to be updated");
      const declaration = this.declaration.merge(changes);
      await this.#declare(declaration, true, signal);
      void this.#remember(declaration, Promise.resolve());
      this.declaration = declaration;
    });
    this.#updated = updated.catch(() => undefined);
    return abortable(updated, signal);
  }

  #queueName({ key, labels = {} }: AccountOptions): string {
    return JSON.stringify([this.name, this.#inline, key, Object.entries(labels).sort()]);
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
    });
    if (result.status !== 200) throw errorOf(result);
    if (update || result.body.matches !== false) return;
    this.#emitter({})({ type: "mismatch" });
    const warning = `budget "${this.name}" exists with other limits, which stay in effect`;
    process.emitWarning(`${warning}; overwrite or update() replaces them`, "LeasedWarning");
  }
}
