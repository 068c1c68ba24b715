import { abortable } from "./abort.js";
import { OverloadedError } from "./errors.js";

/** Each request in flight needs a connection, and `Promise.all` may start thousands of calls. */
export const MAX_IN_FLIGHT = 128;
/** The calls that one queue holds. Each takes a few kilobytes. */
const MAX_QUEUED = 100_000;

/** FIFO queues by name, each of which admits `MAX_IN_FLIGHT` calls at a time. */
export class Queues {
  readonly #queues = new Map<string, { active: number; waiting: Set<() => void> }>();

  /** Waits for a turn, and returns the function that ends it, or undefined after the timeout. */
  async enter(
    name: string,
    signal: AbortSignal,
    timeoutMs?: number,
  ): Promise<(() => void) | undefined> {
    const queue = this.#queues.get(name) ?? { active: 0, waiting: new Set() };
    this.#queues.set(name, queue);
    const leave = (): void => {
      const [next] = queue.waiting;
      if (next) {
        queue.waiting.delete(next);
        next();
      } else if (--queue.active === 0) this.#queues.delete(name);
    };
    if (queue.active < MAX_IN_FLIGHT) {
      queue.active++;
      return leave;
    }
    if (queue.waiting.size >= MAX_QUEUED) {
      throw new OverloadedError(`${MAX_QUEUED} calls wait for a connection already`);
    }
    let wake = (): void => undefined;
    const woken = new Promise<void>((resolve) => (wake = resolve));
    const timer = timeoutMs === undefined ? undefined : setTimeout(wake, timeoutMs);
    queue.waiting.add(wake);
    try {
      await abortable(woken, signal);
      return queue.waiting.delete(wake) ? undefined : leave;
    } catch (error) {
      if (!queue.waiting.delete(wake)) leave(); // the turn came together with the abort
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Returns the number of calls that wait for a turn. */
  depth(name: string): number {
    return this.#queues.get(name)?.waiting.size ?? 0;
  }
}
