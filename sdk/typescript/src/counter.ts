import type { Budget } from "./budget.js";
import { type Decision, retryDelay } from "./decision.js";
import { OverloadedError, UnavailableError } from "./errors.js";
import { Table } from "./table.js";

/** An agent leases credits ahead only if 512 are left, so a count this near a limit is exact. */
export const HEADROOM = 256;
/** A key whose count outruns this many ceilings within one call is rejected as overload. */
const MAX_RAISES = 16;
/** How far above a ceiling a peek looks for the count. */
const PEEK_FACTOR = 1_024;
/** How often a compare-and-swap may lose against other processes before it is given up. */
const MAX_CONFLICTS = 16;
/** The count of a request that the agent has denied, which is above every limit. */
export const DENIED = Number.MAX_SAFE_INTEGER;

type Charge = (amount: number) => Promise<Decision>;

interface Latest {
  count: number;
  ceiling: number;
  receivedAt: number;
  endsAt: number;
}

/** The requests of a key in its window. */
export interface Count {
  count: number;
  resetMs: number | undefined;
  /** The budget from which the count was read. */
  budget?: string;
}

/**
 * Counts requests for a caller that compares the count with a limit itself. Inline limits of one
 * name and period share their count, so the counter charges each request against a ceiling a little
 * above the count, and raises the ceiling when the key reaches it.
 */
export class Counter {
  /** The latest count of each key. A key that is missing here costs at most a denial and a peek. */
  readonly #latest = new Table<Latest>();

  constructor(
    private readonly withAmount: (amount: number) => Budget,
    private readonly perMs: number,
  ) {}

  /** Counts a request by calling `charge`, which must charge nothing if it is denied. */
  async increment(key: string, charge: Charge): Promise<Count> {
    let ceiling = this.#recall(key)?.ceiling ?? HEADROOM;
    for (let raises = 0, contradictions = 0; raises < MAX_RAISES; raises++) {
      const sentAt = performance.now();
      const decision = await charge(ceiling);
      const { allowed, failedOpen, shadowed, remaining } = decision;
      if (allowed && !failedOpen && !shadowed && remaining === undefined) return this.get(key);
      if (allowed) return this.#remember(key, ceiling, decision, sentAt);
      const resetMs = retryDelay(decision, this.perMs);
      if (decision.code !== "denied" || (decision.limit ?? ceiling) !== ceiling) {
        // An operator has blocked the key, or overridden its limit.
        return { count: DENIED, resetMs };
      }
      const count = await this.#countAfterDenial(key, ceiling);
      if (count >= ceiling) ceiling = ceilingFor(count);
      else if (++contradictions > 1) {
        // The window cannot have ended twice, so a higher ceiling would not help.
        return { count: DENIED, resetMs };
      }
    }
    throw new OverloadedError(`a key's count passed ${MAX_RAISES} ceilings during one request`);
  }

  /**
   * Is `increment` for a durable reservation, whose count the agent reads afterwards. Concurrent
   * requests would count each other, and all of a burst could be denied. A ceiling one above the
   * current count admits only one of them, and is that request's count.
   */
  async compareAndSwap(key: string, charge: Charge): Promise<Count> {
    for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts++) {
      const read = await this.get(key).catch(() => undefined); // the charge reports any error
      if (!read?.budget) break;
      const [ceiling, sentAt] = [read.count + 1, performance.now()];
      const decision = await charge(ceiling);
      const { allowed, code, limit = ceiling, remaining = 0 } = decision;
      if (allowed) {
        return this.#remember(key, ceilingFor(ceiling), { ...decision, limit, remaining }, sentAt);
      }
      if (code !== "denied" || limit !== ceiling) {
        return { count: DENIED, resetMs: retryDelay(decision, this.perMs) };
      }
    }
    return this.increment(key, charge);
  }

  /**
   * Returns the count of a key's latest request, which applies during an outage. Refunds do not
   * lower it, because the caller may refund the request that it has denied.
   */
  lastKnown(key: string): Count | undefined {
    const latest = this.#recall(key);
    return latest && { count: latest.count, resetMs: latest.endsAt - performance.now() };
  }

  /** Returns a key's count. */
  async get(key: string): Promise<Count> {
    const ceiling = this.#recall(key)?.ceiling ?? HEADROOM;
    const near = await this.#peek(key, ceiling);
    if (near.count < ceiling) return near;
    const far = await this.#peek(key, ceiling * PEEK_FACTOR);
    return far.count > near.count ? far : near;
  }

  /** Cancels a key's usage. */
  async reset({ key }: { key: string }): Promise<void> {
    await this.withAmount(this.#recall(key)?.ceiling ?? HEADROOM).reset({ key });
    this.#latest.delete(key);
  }

  /** Drops the known counts, after all keys were reset. */
  forgetAll(): void {
    this.#latest.clear();
  }

  async #peek(key: string, amount: number): Promise<Count> {
    const decision = await this.withAmount(amount).peek(undefined, { key });
    const { limit = 0, remaining = 0, resetMs, budget } = decision;
    return { count: Math.max(0, limit - remaining), resetMs, budget };
  }

  async #countAfterDenial(key: string, ceiling: number): Promise<number> {
    try {
      return (await this.#peek(key, ceiling * PEEK_FACTOR)).count;
    } catch (error) {
      if (!(error instanceof UnavailableError) || !error.outage) throw error;
      return ceiling; // the next charge follows the outage policy
    }
  }

  #recall(key: string): Latest | undefined {
    const latest = this.#latest.get(key);
    return latest && latest.endsAt > performance.now() ? latest : undefined;
  }

  #remember(key: string, ceiling: number, decision: Decision, sentAt: number): Count {
    const { limit = ceiling, remaining, resetMs = this.perMs, failedOpen, shadowed } = decision;
    if (shadowed) return { count: 1, resetMs };
    if (failedOpen || remaining === undefined) {
      return this.lastKnown(key) ?? { count: 1, resetMs: this.perMs };
    }
    const count = Math.max(1, limit - remaining);
    const known = this.#recall(key);
    // The responses to concurrent requests arrive in any order.
    if (known && known.receivedAt > sentAt && known.count > count) return { count, resetMs };
    const now = performance.now();
    // Only a denial raises the ceiling. The count of a sliding window also falls.
    const next = Math.min(ceiling, ceilingFor(count));
    this.#latest.set(key, { count, ceiling: next, receivedAt: now, endsAt: now + resetMs });
    return { count, resetMs };
  }
}

function ceilingFor(count: number): number {
  return (Math.floor(count / HEADROOM) + 1) * HEADROOM;
}
