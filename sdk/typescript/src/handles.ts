import type { Outcome } from "./admission.js";
import { checkCost, type Cost, TOKEN_METRICS, totalUsed } from "./cost.js";
import { type Decision, errorOf } from "./decision.js";
import { InvalidError, SlotLostError } from "./errors.js";
import type { Emit } from "./events.js";
import { convert } from "./schema.js";
import type { Session } from "./session.js";
import { CACHE_METRICS, isResponse, type LLMResponse, usageOf } from "./usage.js";

/** The result of a request for credits. @internal */
export interface Grant extends Outcome {
  session: Session;
  emit: Emit;
  /** The cost as it was sent. */
  cost: Cost | undefined;
}

/** What slots and reservations have in common. */
export abstract class Handle implements AsyncDisposable {
  readonly decision: Decision;
  /** The id in the HTTP API, which is a secret. Undefined if the client failed open. */
  readonly id: string | undefined;
  readonly #grant: Grant;
  readonly #lost = new AbortController();
  /** The settlement or release that is in flight or done. @internal */
  protected ending: Promise<boolean> | undefined;

  /** @internal */
  constructor(grant: Grant) {
    this.#grant = grant;
    this.decision = grant.decision;
    this.id = grant.result?.body.id;
    void grant.result?.exchange.ended?.then((reason) => {
      if (this.ending) return;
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

  /** Ends the handle, and returns whether the agent confirmed that. @internal */
  protected end(path: string, used?: Cost): Promise<boolean> {
    return (this.ending = this.#request(path, used));
  }

  async #request(path: string, used?: Cost): Promise<boolean> {
    const { session, result, emit, release } = this.#grant;
    release?.();
    if (this.id === undefined || !result) return false;
    const { exchange } = result;
    const endpoint = this.id.startsWith("local:") ? exchange.endpoint : undefined;
    const body = { id: this.id, used };
    try {
      const response = await session.transport.finish({ path, body, retry: "any-agent", endpoint });
      if (response.status !== 200) throw errorOf(response);
      return true;
    } catch (error) {
      if (used !== undefined && error instanceof InvalidError && error.code === "invalid") {
        this.ending = undefined;
        throw error;
      }
      exchange.close(); // which frees the slots
      emit({ type: "unavailable", error });
      return false;
    } finally {
      this.#grant.wake?.();
    }
  }
}

/** A slot of a concurrency limit. It is held until it is released or the process exits. */
export class Slot extends Handle {
  /** Releases the slot. It is idempotent and never rejects. */
  async release(): Promise<void> {
    if (!this.signal.aborted) await (this.ending ?? this.end("/v1/release"));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** An estimated cost that has been charged, and is corrected by `settle` or `cancel`. */
export class Reservation extends Handle {
  readonly #grant: Grant;
  /** The estimate as the caller gave it, and as it was sent. */
  readonly #given: Cost | undefined;
  readonly #sent: Cost | undefined;

  /** @internal */
  constructor(grant: Grant, given: Cost | undefined) {
    super(grant);
    this.#grant = grant;
    this.#given = given === undefined ? undefined : checkCost("cost", given);
    this.#sent = grant.cost;
  }

  /**
   * Reports the actual usage, as a cost or as an LLM provider's response. A metric that is
   * omitted counts as reserved. The result is false if the agent did not confirm, in which case the
   * estimate may stay charged. After invalid usage, the reservation stays open.
   */
  async settle(actual?: Cost | LLMResponse): Promise<boolean> {
    if (this.ending) throw new InvalidError("settled", "the reservation has already ended");
    const used = actual === undefined ? undefined : this.#usage(actual);
    const confirmed = await this.end("/v1/settle", used);
    if (confirmed) this.#grant.emit({ type: "settled", reserved: this.#sent, used });
    return confirmed;
  }

  /** Refunds the estimate, and returns whether the agent confirmed that. It never rejects. */
  async cancel(): Promise<boolean> {
    const confirmed = !this.ending && (await this.end("/v1/release"));
    if (confirmed) this.#grant.emit({ type: "cancelled" });
    return confirmed;
  }

  /** Counts the estimate as used, unless the reservation has ended. It never rejects. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.ending?.catch(() => undefined);
    if (!this.ending && !this.signal.aborted) await this.settle();
  }

  #usage(actual: Cost | LLMResponse): Cost | undefined {
    const { declaration, registration, outputWeight } = this.#grant.session;
    const sent = this.#sent;
    const reserved = typeof sent === "object" ? Object.keys(sent) : [this.decision.metric ?? ""];
    const fromResponse = isResponse(actual, reserved);
    let used = fromResponse ? usageOf(actual) : checkCost("used", actual);
    if (typeof used === "number") {
      if (!declaration) return used;
      used = declaration.named(used);
    }
    const names = Object.keys(used);
    const fromUsageOf = CACHE_METRICS.every((name) => names.includes(name));
    // These counts are dropped unless they were reserved. The agent validates the others.
    const optional = [
      ...(declaration || reserved.includes("tokens") ? TOKEN_METRICS : []),
      ...(declaration?.costNames ?? []),
      ...(registration?.schema?.ignored ?? []),
      ...(fromResponse ? names : []),
      ...(fromUsageOf ? [...TOKEN_METRICS, ...CACHE_METRICS] : []),
    ];
    const estimate = typeof this.#given === "object" ? this.#given : {};
    const withTokens = totalUsed(used, estimate, outputWeight);
    if (registration?.schema) {
      const { schema, declaration: own } = registration;
      used = convert(schema, own, used, withTokens, reserved, estimate);
    } else if (reserved.includes("tokens")) {
      used = withTokens;
    }
    const kept = Object.entries(used).filter(
      ([n]) => reserved.includes(n) || !optional.includes(n),
    );
    return kept.length > 0 ? Object.fromEntries(kept) : undefined;
  }
}
