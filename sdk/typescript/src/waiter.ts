import { randomUUID } from "node:crypto";

import type { Scheduler, Task } from "./scheduler.js";
import { setLongTimeout } from "./timer.js";

/** A waiting call's membership in the scheduler, from its arrival until its result or timeout. */
export class Waiter implements Task {
  /** How long the agent may queue a request of the current turn. Undefined between turns. */
  maxWaitMs: number | undefined;
  /** Whether the call has timed out between turns. It then has one last attempt. */
  expired = false;
  /** Identifies the request of a call with a tag in the agent's queue. */
  readonly requestId: string | undefined;
  /** Identifies the attempts of a wait, so that the cluster charges it once. */
  readonly callId = randomUUID();
  /** The number of requests that have carried `callId`. */
  attempts = 0;
  /** Whether the call has had to wait for a turn. */
  queued = false;
  /** The position on arrival in the fleet's queue, from the first response that has one. */
  fleetPosition: number | undefined;
  readonly #localPosition: number;
  #pending: { resolve: () => void; reject: (error: Error) => void } | undefined;
  #stopTimer: (() => void) | undefined;

  constructor(
    private readonly scheduler: Scheduler<Waiter>,
    readonly accountId: string,
    /** The request body, which names the account. */
    readonly body: Record<string, unknown>,
    private readonly deadline: number,
    readonly tag: string | undefined,
  ) {
    this.requestId = tag === undefined ? undefined : randomUUID();
    this.#localPosition = scheduler.add(this);
  }

  /** The 1-based position on arrival, or 0 if the call has not waited. */
  get position(): number {
    return Math.max(this.fleetPosition ?? 0, this.queued ? this.#localPosition : 0);
  }

  get polling(): boolean {
    return this.maxWaitMs === 0;
  }

  start(maxWaitMs: number): void {
    this.maxWaitMs = maxWaitMs;
    this.#stopTimer?.();
    this.#pending?.resolve();
    this.#pending = this.#stopTimer = undefined;
  }

  /** Resolves when the call has a turn, or has expired. */
  turn(): Promise<void> {
    if (this.maxWaitMs !== undefined) return Promise.resolve();
    this.queued = true;
    this.#stopTimer = setLongTimeout(this.deadline - performance.now(), () => {
      this.expired = true;
      this.scheduler.remove(this);
      this.start(Infinity);
    });
    return new Promise((resolve, reject) => (this.#pending = { resolve, reject }));
  }

  /** Gives up a poll or a borrowed connection, and waits for the next turn. */
  nextTurn(retryAfterMs?: number): Promise<void> {
    if (this.maxWaitMs !== Infinity) {
      this.maxWaitMs = undefined;
      this.scheduler.requeue(this, retryAfterMs);
    }
    return this.turn();
  }

  /** Gives up the connection because the agent's queue is full, and waits for the next turn. */
  backOff(): Promise<void> {
    this.maxWaitMs = undefined;
    this.scheduler.backOff(this);
    return this.turn();
  }

  /** Ends the call with an error, if it is waiting for a turn. */
  reject(error: Error): void {
    if (!this.#pending) return;
    this.#pending.reject(error);
    this.leave();
  }

  /** Leaves the scheduler. It is idempotent, and no later call of `turn` blocks. */
  leave(): void {
    this.scheduler.remove(this);
    this.start(Infinity);
  }
}
