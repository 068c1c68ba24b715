import { checkCost, type Cost, countTokens, type LLMResponse, tokensOf } from "./cost.js";
import { type Decision, errorOf } from "./decision.js";
import { InvalidError, invalid, SlotLostError, UnavailableError } from "./errors.js";
import type { Emit } from "./events.js";
import type { Call, Result, Transport } from "./transport.js";

/** An admitted request. @internal */
export interface Grant {
  transport: Transport;
  emit: Emit;
  decision: Decision;
  /** Undefined if the client failed open. */
  result: Result | undefined;
  failOpen: boolean;
}

/** What slots and reservations have in common. */
export abstract class Handle implements AsyncDisposable {
  readonly decision: Decision;
  /** The id in the HTTP API, which is a secret. Undefined if the client failed open. */
  readonly id: string | undefined;
  readonly #grant: Grant;
  readonly #lost = new AbortController();
  #ending = false;

  /** @internal */
  constructor(grant: Grant) {
    this.#grant = grant;
    this.decision = grant.decision;
    this.id = grant.result?.body.id;
    void grant.result?.exchange.ended?.then((reason) => {
      if (this.#ending) return;
      const error = new SlotLostError("expired", `the slot was lost: ${reason}`);
      this.#lost.abort(error);
      grant.emit({ type: "slot_lost", error });
    });
  }

  /** Is aborted with a `SlotLostError` when a slot is lost. Pass it to the work. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Throws a `SlotLostError` if a slot was lost. */
  check(): void {
    this.#lost.signal.throwIfAborted();
  }

  abstract [Symbol.asyncDispose](): Promise<void>;

  /** Settles or releases the handle. After `InvalidError` it stays open. @internal */
  protected async end(path: string, used?: Cost, policy?: Partial<Call>): Promise<void> {
    const { transport, result } = this.#grant;
    if (this.id === undefined || !result) return;
    const { exchange } = result;
    const endpoint = this.id.startsWith("local:") ? exchange.endpoint : undefined;
    const call: Call = { path, body: { id: this.id, used }, retry: "any-agent", endpoint };
    this.#ending = true;
    try {
      const response = await transport.finish({ ...call, ...policy });
      if (response.status !== 200) throw errorOf(response);
    } catch (error) {
      if (isMalformed(error)) this.#ending = false;
      else exchange.close(); // which frees the slots too
      throw error;
    }
  }
}

function isMalformed(error: unknown): boolean {
  return error instanceof InvalidError && error.code === "invalid";
}

/** A slot of a concurrency limit. It is held until it is released or the process exits. */
export class Slot extends Handle {
  #released: Promise<void> | undefined;

  /** Releases the slot. It is idempotent and never rejects. */
  release(): Promise<void> {
    // If the request fails, closing the connection releases the slot.
    this.#released ??= this.signal.aborted
      ? Promise.resolve()
      : this.end("/v1/release", undefined, { failFast: true }).catch(() => undefined);
    return this.#released;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** What a reservation was made for. @internal */
export interface Estimate {
  /** The cost as the caller gave it. */
  given: Cost | undefined;
  /** The cost as it was sent. */
  sent: Cost | undefined;
  /** The metrics that can be settled. */
  metrics: readonly string[];
  /** Converts a number to the cost to send. */
  fromNumber: (n: number) => Cost;
  outputWeight: number;
}

/** An estimated cost that has been charged, and is corrected by `settle` or `cancel`. */
export class Reservation extends Handle {
  readonly #grant: Grant;
  readonly #estimate: Estimate;
  /** The settlement or cancellation that is in flight or done. */
  #outcome: Promise<void> | undefined;

  /** @internal */
  constructor(grant: Grant, estimate: Estimate) {
    super(grant);
    this.#grant = grant;
    this.#estimate = estimate;
  }

  /**
   * Reports the actual usage, as a cost or as an OpenAI or Anthropic response. A metric that is
   * omitted counts as reserved. If the usage is invalid, the reservation stays open.
   */
  async settle(actual?: Cost | LLMResponse): Promise<void> {
    if (this.#outcome) throw new InvalidError("settled", "the reservation has already ended");
    const used = actual === undefined ? undefined : this.#usage(actual);
    await this.#conclude(async () => {
      await this.end("/v1/settle", used, { failFast: this.#grant.failOpen });
      this.#grant.emit({ type: "settled", reserved: this.#estimate.sent, used });
    });
  }

  /** Refunds the whole estimate. It does nothing if the reservation has already ended. */
  async cancel(): Promise<void> {
    if (this.#outcome) return;
    await this.#conclude(async () => {
      try {
        await this.end("/v1/release", undefined, { failFast: this.#grant.failOpen });
      } catch (error) {
        // A retry after a lost response finds that the reservation has ended.
        if (!(error instanceof InvalidError) || error.code !== "unknown_id") throw error;
      }
      this.#grant.emit({ type: "cancelled" });
    });
  }

  /** Counts the estimate as used, unless the reservation has ended. It never rejects. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#outcome?.catch(() => undefined);
    if (this.#outcome || this.signal.aborted) return;
    await this.settle().catch((error: unknown) => this.#grant.emit({ type: "error", error }));
  }

  #conclude(request: () => Promise<void>): Promise<void> {
    return (this.#outcome = request().catch((error: unknown) => {
      if (isMalformed(error)) this.#outcome = undefined;
      if (!(this.#grant.failOpen && error instanceof UnavailableError)) throw error;
      this.#grant.emit({ type: "error", error });
    }));
  }

  #usage(actual: Cost | LLMResponse): Cost | undefined {
    const { given, metrics, fromNumber, outputWeight } = this.#estimate;
    const cost = tokensOf(actual) ?? checkCost("used", actual);
    if (typeof cost === "number") return fromNumber(cost);
    if (this.id === undefined) return cost;
    const { input_tokens, output_tokens } = typeof given === "object" ? given : {};
    const partial = "input_tokens" in cost !== "output_tokens" in cost;
    // The total needs both parts, and an omitted one counts as reserved.
    const whole = partial
      ? { input_tokens: input_tokens ?? 0, output_tokens: output_tokens ?? 0, ...cost }
      : cost;
    if (partial && (input_tokens ?? output_tokens) === undefined && metrics.includes("tokens")) {
      throw invalid("used", JSON.stringify(cost), "tokens, or both input_tokens and output_tokens");
    }
    const used = countTokens(whole, metrics, outputWeight);
    return Object.keys(used).length > 0 ? used : undefined;
  }
}
