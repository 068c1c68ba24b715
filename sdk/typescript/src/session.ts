import { abortable } from "./abort.js";
import { admit, type Part } from "./admission.js";
import { checkCost, type Cost } from "./cost.js";
import {
  Declaration,
  type Definition,
  DEFINITION_FIELDS,
  type Limit,
  wireLimit,
  type WireLimit,
  zoneOf,
} from "./declaration.js";
import { checkBoolean, checkOptions, invalid } from "./errors.js";
import { type ClientEvent, dispatch, type Emit } from "./events.js";
import type { Fallback } from "./fallback.js";
import type { Grant } from "./handles.js";
import type { Registration, Registry } from "./registry.js";
import { send } from "./send.js";
import type { Call, Result, Transport } from "./transport.js";

/** Options of `Client.budget`. With any field of `Definition`, the client declares the budget. */
export interface BudgetOptions extends Definition {
  /** Also writes a budget that was not created in code. */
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
  registry: Registry;
}

const MAX_OUTPUT_WEIGHT = 1_000;

/** What the calls of one budget share: its declaration, failing open, and events. @internal */
export class Session {
  readonly transport: Transport;
  readonly outputWeight: number;
  /** Undefined unless the budget is declared in code. */
  registration: Registration | undefined;
  readonly #context: Context;
  readonly #failOpen: boolean;
  readonly #inline: (Partial<WireLimit> & { first_hit?: true }) | undefined;
  readonly #id: string;
  /** The start of `#id`, which is the same for all amounts. */
  readonly #idPrefix: string;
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
    this.#context = context;
    const overwrite = checkBoolean("overwrite", options.overwrite ?? false);
    if (Object.values<unknown>(definition).some((value) => value !== undefined)) {
      if (inline) throw invalid("inline", "given", "omitted if limits are declared");
      const declaration = new Declaration(name, structuredClone(definition));
      this.registration = this.#register(declaration, overwrite);
    }
    this.transport = context.transport;
    this.outputWeight = outputWeight;
    this.#failOpen = checkBoolean("failOpen", failOpen ?? context.failOpen);
    this.#inline = inline && { ...wireLimit("inline", inline), metric: undefined };
    // As in the agent, all amounts share an account, except for 0 and those of a token bucket.
    const { kind = "window", per, burst, amount } = this.#inline ?? {};
    const separate = kind === "bucket" || amount === 0;
    this.#idPrefix = JSON.stringify([name, kind, per, zoneOf(this.#inline ?? {})]);
    this.#id = this.#idPrefix + JSON.stringify([burst, separate ? amount : undefined]);
  }

  get declaration(): Declaration | undefined {
    return this.registration?.declaration;
  }

  /** Whether the agent's last outage policy has a concurrency limit. */
  get hasSlotShare(): boolean {
    return this.#context.fallback.hasSlots(this.#id);
  }

  /** Validates a cost, and returns its charge. */
  part(given: Cost | undefined, account: AccountOptions, slot = false): Part {
    const checked = given === undefined ? undefined : checkCost("cost", given);
    const { declaration } = this;
    const cost = declaration?.complete(checked, this.outputWeight, slot) ?? checked;
    return {
      session: this,
      given: typeof checked === "number" ? declaration?.named(checked, slot) : (checked ?? {}),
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
  async admit(call: Call, options: AccountOptions, cost?: Cost): Promise<Grant> {
    const part = this.part(cost, options, call.path === "/v1/acquire");
    part.holds = call.body.hold === true || call.path === "/v1/reserve";
    if (call.estimate) part.cost = part.body.cost = call.body.cost as Cost;
    const outcome = await admit(this.#context, [part], {
      ...call,
      body: { ...part.body, ...call.body },
      signal: options.signal,
    });
    return { session: this, emit: part.emit, cost: part.cost, ...outcome };
  }

  /** Returns a response with status 200 or 429, and never fails open. */
  send(call: Call, options: AccountOptions, part?: Part): Promise<Result> {
    const target = part ?? { session: this, body: this.#account(options) };
    const body = { ...target.body, ...call.body };
    const { signal } = options;
    return send(this.transport, [target], { ...call, body, signal, startedAt: performance.now() });
  }

  /** Forgets the denial of an account that was reset, for outages and for waiting calls. */
  forgetDenial(account: AccountOptions): void {
    this.#context.fallback.reset(this.#accountId(account));
    this.transport.waiters.scheduler.wake(this.#accountId(account));
  }

  /** Forgets the denials of all keys and amounts, so that an outage does not repeat them. */
  forgetDenials(): void {
    this.#context.fallback.resetAll(this.#idPrefix);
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
      const old = this.registration;
      if (!old) throw invalid("budget", this.name, "declared in code to be updated");
      if (!old.generation) await old.refresh(0); // a later first declaration could revert this
      const declaration = old.declaration.merge(changes);
      const registration = this.#register(declaration, false);
      await registration.update(declaration.indexes(changes), signal);
      this.registration = registration;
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

  #register(declaration: Declaration, overwrite: boolean): Registration {
    const onMismatch = (): void => this.#emitter({})({ type: "mismatch" });
    return this.#context.registry.get(declaration, overwrite, onMismatch);
  }
}
