import { abortable } from "./abort.js";
import { OverloadedError } from "./errors.js";
import { LinkedSet } from "./linked-set.js";

/** Each request in flight needs a connection, and `Promise.all` may start thousands of calls. */
export const MAX_IN_FLIGHT = 64;
/** Settlements and releases have their own connections, so that other calls cannot delay them. */
export const MAX_CLEANUPS_IN_FLIGHT = 32;
/** The calls that one queue holds. Each takes a few kilobytes. */
const MAX_QUEUED = 100_000;

/** A FIFO semaphore for calls to which the agent responds at once. */
export class Queue {
  readonly #waiting = new LinkedSet<() => void>();
  #active = 0;

  constructor(private readonly maxActive: number) {}

  /** The number of calls that wait for a turn. */
  get depth(): number {
    return this.#waiting.size;
  }

  /** Waits for a turn. Unless it rejects, the caller must call `leave`. */
  async enter(signal: AbortSignal): Promise<void> {
    if (this.#active < this.maxActive) {
      this.#active++;
      return;
    }
    if (this.depth >= MAX_QUEUED) {
      throw new OverloadedError(`${MAX_QUEUED} calls wait for a connection already`);
    }
    const { promise: woken, resolve: wake }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#waiting.add(wake);
    try {
      await abortable(woken, signal);
    } catch (error) {
      if (!this.#waiting.delete(wake)) this.leave(); // the turn came together with the abort
      throw error;
    }
  }

  /** Ends a turn. */
  leave(): void {
    const next = this.#waiting.first;
    if (next) {
      this.#waiting.delete(next);
      next();
    } else this.#active--;
  }
}
