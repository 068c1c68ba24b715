import type { Budget, WaitOptions } from "./budget.js";
import type { Cost, Metrics } from "./cost.js";
import { checkOptions, invalid, InvalidError } from "./errors.js";
import { Reservation, type Slot } from "./handles.js";
import { type LLMResponse, UsageSum } from "./usage.js";

/** A value, or a function that computes it from a call's arguments. */
type PerCall<A extends unknown[], T> = T | ((...args: A) => T | undefined);

/** Options of `Budget.limit`, for a function with the arguments A that returns or yields R. */
export interface LimitOptions<A extends unknown[], R> extends Pick<WaitOptions, "timeoutMs"> {
  cost?: PerCall<A, Cost>;
  key?: PerCall<A, string>;
  labels?: PerCall<A, Readonly<Record<string, string>>>;
  signal?: PerCall<A, AbortSignal>;
  /** Estimates the cost from an LLM request: the first argument, or what a function returns. */
  request?: boolean | ((...args: A) => object);
  /** Settles from the result, or from what a function returns for it. It is on with `request`. */
  settle?: boolean | ((result: R) => Cost | LLMResponse | undefined);
}

/** Any function. With `never`, a parameter that has only a default value would get that type. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type Limitable = (...args: any[]) => unknown;

/** What a function that returns R resolves to or yields. */
export type Produced<R> = R extends AsyncGenerator<infer Y> | Generator<infer Y> ? Y : Awaited<R>;

type Async<R> = 0 extends 1 & R // R is any
  ? Promise<R>
  : [R] extends [AsyncGenerator<infer Y, infer T, infer N> | Generator<infer Y, infer T, infer N>]
    ? AsyncGenerator<Y, T, N>
    : Promise<Awaited<R>>;

/** The asynchronous form of a function. */
export type Limited<F extends Limitable> = (
  this: ThisParameterType<F>,
  ...args: Parameters<F>
) => Async<ReturnType<F>>;

/** @internal */
export type AnyFunction = (this: unknown, ...args: unknown[]) => unknown;
type Options = LimitOptions<unknown[], unknown>;

/** Implements `Budget.limit`. @internal */
export function limit(budget: Budget, work: AnyFunction, options: Options): AnyFunction {
  if (typeof work !== "function") throw invalid("work", work, "a function");
  const limiter = new Limiter(budget, options);

  async function limited(this: unknown, ...args: unknown[]): Promise<unknown> {
    const call = await limiter.admit(this, args);
    try {
      const result = await work.apply(this, args);
      call.observe(result);
      await call.settle();
      return result;
    } finally {
      await call.end();
    }
  }

  async function* limitedGenerator(this: unknown, ...args: unknown[]): AsyncGenerator {
    const call = await limiter.admit(this, args);
    try {
      const result: unknown = yield* observed(work.apply(this, args) as AsyncGenerator, call);
      await call.settle();
      return result;
    } finally {
      await call.end();
    }
  }

  // Unlike util.types.isGeneratorFunction, the tag survives bind().
  const generates = Object.prototype.toString.call(work).endsWith("GeneratorFunction]");
  return Object.defineProperties(generates ? limitedGenerator : limited, {
    name: { value: work.name },
    length: { value: work.length },
  });
}

function observed(items: AsyncGenerator, call: AdmittedCall): AsyncIterable<unknown> {
  const forward = (method: "next" | "throw" | "return") => async (argument: unknown) => {
    const step = await items[method](argument);
    if (!step.done) call.observe(step.value);
    return step;
  };
  const iterator = { next: forward("next"), throw: forward("throw"), return: forward("return") };
  return { [Symbol.asyncIterator]: () => iterator };
}

/** Admits the calls of one function. */
class Limiter {
  #hasSlots: boolean;
  #warned = false;

  constructor(
    private readonly budget: Budget,
    private readonly options: Options,
  ) {
    checkOptions(options, ["cost", "key", "labels", "signal", "timeoutMs", "request", "settle"]);
    for (const name of ["request", "settle"] as const) {
      const type = typeof (options[name] ?? false);
      if (type !== "boolean" && type !== "function") {
        throw invalid(`typeof ${name}`, type, "boolean or function");
      }
    }
    this.#hasSlots = budget.session.declaration?.hasSlots ?? false;
  }

  async admit(self: unknown, args: unknown[]): Promise<AdmittedCall> {
    const resolve = <T>(option: PerCall<unknown[], T> | undefined): T | undefined =>
      typeof option === "function" ? ((option as AnyFunction).apply(self, args) as T) : option;
    const { key, labels, signal, timeoutMs, request, settle = Boolean(request) } = this.options;
    const wait = { key: resolve(key), labels: resolve(labels), signal: resolve(signal), timeoutMs };
    const cost = resolve(this.options.cost);
    if (request) {
      const body = request === true ? (args[0] as object) : request.apply(self, args);
      const estimated = { request: body, cost: cost as Metrics | undefined };
      return new AdmittedCall(this, await this.budget.reserve(estimated, wait), settle);
    }
    if (settle) return new AdmittedCall(this, await this.budget.reserve(cost, wait), settle);
    const hasSlots = this.#hasSlots || this.budget.session.hasSlotShare;
    try {
      return await this.#charge(hasSlots, cost, wait);
    } catch (error) {
      // Only the agent knows the stored budget and its parents.
      if (!(error instanceof InvalidError && error.subcode === "slot_mismatch")) throw error;
      this.#hasSlots = !hasSlots;
      return this.#charge(!hasSlots, cost, wait);
    }
  }

  /** Reports the first result from which `settle: true` cannot settle. */
  warnNoUsage(): void {
    if (!this.#warned) warnUnsettled(`a result for budget "${this.budget.name}" has no usage`);
    this.#warned = true;
  }

  async #charge(slots: boolean, cost: Cost | undefined, wait: WaitOptions): Promise<AdmittedCall> {
    if (!slots) {
      await this.budget.charge(cost, wait, true);
      return new AdmittedCall(this, undefined, false);
    }
    // A number means what it does in `wait`, and not a number of slots.
    const named = typeof cost === "number" ? this.budget.session.declaration?.named(cost) : cost;
    const slot = await this.budget.slot({ ...wait, cost: named ?? cost });
    return new AdmittedCall(this, slot, false);
  }
}

/** No failure to settle a call costs the caller its result. */
class AdmittedCall {
  #used: Cost | LLMResponse | undefined;
  readonly #sum = new UsageSum();

  constructor(
    private readonly limiter: Limiter,
    private readonly handle: Reservation | Slot | undefined,
    private readonly usageOf: Options["settle"],
  ) {}

  /** Notes the usage in a result or in an item of a generator. */
  observe(result: unknown): void {
    try {
      if (typeof this.usageOf === "function") this.#used = this.usageOf(result) ?? this.#used;
      if (this.usageOf === true) this.#used = this.#sum.add(result);
    } catch (error) {
      warnUnsettled(error);
    }
  }

  /** Reports the usage of a call that has run to its end. */
  async settle(): Promise<void> {
    const { handle } = this;
    if (this.usageOf === true && this.#used === undefined) this.limiter.warnNoUsage();
    if (handle instanceof Reservation) await handle.settle(this.#used).catch(warnUnsettled);
  }

  /** Frees the slots. A cost that is not settled counts as used. */
  async end(): Promise<void> {
    await this.handle?.[Symbol.asyncDispose]();
  }
}

function warnUnsettled(error: unknown): void {
  process.emitWarning(`the estimate stays charged: ${String(error)}`, "LeasedWarning");
}
