import { abortable } from "./abort.js";
import type { Agents } from "./agents.js";
import { BacklogReporter } from "./backlog.js";
import type { Result, StartedCall } from "./call.js";
import type { Body } from "./decision.js";
import { OverloadedError, UnavailableError } from "./errors.js";
import type { OutageDetector } from "./outage.js";
import { Scheduler } from "./scheduler.js";
import { Waiter } from "./waiter.js";

/** The waiting calls of a client. Each takes a few kilobytes. */
const MAX_WAITERS = 1_000_000;

/** The denial or failure of an expired call, if it applies to the calls behind it too. */
type Rejection = Result | UnavailableError | undefined;

/** The waiting calls of a client. A call reaches the transport only when it has its first turn. */
export class Waiters {
  readonly scheduler: Scheduler<Waiter>;
  readonly reporter: BacklogReporter;
  readonly #all = new Set<Waiter>();
  /** By account, the pending outcome of the call that has expired most recently. */
  readonly #lastAttempts = new Map<string, Promise<Rejection>>();
  #closed: Error | undefined;

  constructor(
    agents: Agents,
    private readonly outage: OutageDetector,
    paused: () => boolean,
  ) {
    this.scheduler = new Scheduler(() => this.#closed !== undefined || paused());
    this.reporter = new BacklogReporter(
      () => this.scheduler.backlogs(),
      async (body) => !outage.down && !!(await agents.notify({ path: "/v1/backlog", body })),
    );
  }

  /** Queues a call, and passes it to `send` when it has a turn or has timed out. */
  async run(
    accountId: string,
    call: StartedCall,
    send: (call: StartedCall) => Promise<Result>,
  ): Promise<Result> {
    call.signal?.throwIfAborted();
    if (this.#closed) throw this.#closed;
    if (this.#all.size >= MAX_WAITERS) {
      throw new OverloadedError(`${MAX_WAITERS} calls are waiting already`);
    }
    const deadline = call.startedAt + (call.waitMs ?? 0);
    const waiter = new Waiter(this.scheduler, accountId, call.body, deadline, call.tag);
    this.#all.add(waiter);
    if (waiter.maxWaitMs !== Infinity) this.reporter.start();
    const unwatch = waiter.maxWaitMs === undefined ? this.#watch(waiter, call) : undefined;
    try {
      await abortable(waiter.turn(), call.signal);
      unwatch?.(); // the transport takes over
      const attempt = (): Promise<Result> => send({ ...call, waiter });
      const result = await (waiter.expired ? this.#expire(accountId, call, attempt) : attempt());
      return { ...result, body: { ...result.body, queue_position: waiter.position } };
    } finally {
      unwatch?.();
      waiter.leave();
      this.#all.delete(waiter);
      if (this.#all.size === 0) this.reporter.stop();
    }
  }

  /** Returns the 1-based position of an account's first call with a tag, if there is one. */
  async position(
    accountId: string,
    tag: string,
    readStatus: (requestId: string | undefined) => Promise<Body>,
  ): Promise<number | undefined> {
    const before = this.#find(accountId, tag);
    if (!before) return undefined;
    const status = await readStatus(before.waiter.requestId);
    const found = this.#find(accountId, tag);
    if (!found) return undefined;
    const { queue_position: position = 0 } = status;
    if (found.waiter.maxWaitMs) return position;
    return Math.max(position + found.backlogAhead, found.ahead + 1);
  }

  /** Rejects the calls that wait for a turn, and all later ones. */
  close(error: Error): void {
    this.#closed = error;
    for (const waiter of this.#all) waiter.reject(error);
  }

  #find(
    accountId: string,
    tag: string,
  ): { waiter: Waiter; ahead: number; backlogAhead: number } | undefined {
    let [ahead, backlogAhead] = [0, 0];
    for (const waiter of this.scheduler.tasks(accountId)) {
      if (waiter.tag === tag) return { waiter, ahead, backlogAhead };
      ahead++;
      if (!waiter.maxWaitMs) backlogAhead++;
    }
    return undefined;
  }

  /** Applies the outage policy to a queued call, since the calls that have a turn may all hang. */
  #watch(waiter: Waiter, { policy }: StartedCall): (() => void) | undefined {
    if (!policy?.mayFailOpen && this.outage.reached) return undefined;
    return this.outage.watch((error) => {
      const next = waiter.maxWaitMs === undefined && this.scheduler.isNext(waiter);
      if (next && policy?.endsWait?.(error)) waiter.reject(error);
    });
  }

  /**
   * Gets the agent's decision for a call that has timed out in this process. The calls of a batch
   * time out together, so those of an account ask one at a time, and share the first rejection.
   */
  #expire(
    accountId: string,
    { signal }: StartedCall,
    attempt: () => Promise<Result>,
  ): Promise<Result> {
    const earlier = this.#lastAttempts.get(accountId) ?? Promise.resolve(undefined);
    const own = abortable(earlier, signal).then((rejection) => {
      if (rejection instanceof UnavailableError) throw rejection;
      return rejection ?? attempt();
    });
    const rejection: Promise<Rejection> = own.then(
      (result) => (result.body.code === "denied" ? { ...result, shared: true } : undefined),
      (error: unknown) => (error instanceof UnavailableError && !signal?.aborted ? error : earlier),
    );
    this.#lastAttempts.set(accountId, rejection);
    void rejection.then(() => {
      if (this.#lastAttempts.get(accountId) === rejection) this.#lastAttempts.delete(accountId);
    });
    return own;
  }
}
