import { LinkedSet } from "./linked-set.js";

/** While fewer connections are in use, any account gets another one. */
const SHARED_CONNECTIONS = 64;
/** Up to here, only an account with fewer than `FAIR_SHARE` does. */
const FAIR_CONNECTIONS = 80;
const FAIR_SHARE = 4;
/** Up to here, an account without a connection borrows one, so that all reach the fleet's queue. */
export const MAX_CONNECTIONS = 96;
const MIN_LOAN_MS = 10_000;
/** The polls in flight. */
export const MAX_POLLS = 16;
/** Credits can return before the retry time, so accounts poll this often, within a total rate. */
export const POLL_INTERVAL_MS = 250;
const POLLS_PER_SECOND = 200;
/** A retry time of 0 must not cause a busy loop. */
const MIN_POLL_DELAY_MS = 10;
/** How long no task gets a connection after the agent's queue was full. */
const POLL_ONLY_MS = 5_000;

/** A waiting call. */
export interface Task {
  readonly accountId: string;
  /**
   * Gives the task a turn: it may send requests that the agent queues for up to `maxWaitMs`, which
   * is 0 for a poll. The turn lasts until `requeue` or `remove`. It must not call the scheduler.
   */
  start(maxWaitMs: number): void;
}

class Account<T> {
  /** The tasks that keep a connection until they end, or until `backOff`. */
  readonly connected = new Set<T>();
  readonly queue = new LinkedSet<T>();
  /** The turn of the first task in `queue`. It may be requeued, so no later task starts. */
  turn: "poll" | "loan" | undefined;
  /** When the first task in `queue` became the first. */
  firstSince = performance.now();
  /** Runs until the next poll is due. */
  pollTimer: NodeJS.Timeout | undefined;
  /** Whether credits were returned during the current turn, so that its denial may be stale. */
  woken = false;

  get backlog(): number {
    return this.queue.size - (this.turn === "loan" ? 1 : 0);
  }
}

/**
 * Shares a bounded number of connections among the waiting calls of a client, in FIFO order for
 * each account: see docs/reference/client-behavior.md. An account without a connection polls, so an
 * exhausted account never delays another one. Adding, starting and removing a task take constant
 * time.
 */
export class Scheduler<T extends Task> {
  readonly #accounts = new Map<string, Account<T>>();
  /** The accounts that want another connection, by how many they have. */
  readonly #unconnected = new LinkedSet<Account<T>>();
  readonly #belowShare = new LinkedSet<Account<T>>();
  readonly #atShare = new LinkedSet<Account<T>>();
  readonly #pollsDue = new LinkedSet<Account<T>>();
  #connections = 0;
  #polls = 0;
  /** The order of the tasks that have had a lasting connection. Other tasks arrived later. */
  readonly #sequence = new WeakMap<T, number>();
  #nextSequence = 0;
  /** While it runs, no task gets a connection. */
  #pollOnlyTimer: NodeJS.Timeout | undefined;

  /** No task starts while `paused` returns true. Call `dispatch` when that may have changed. */
  constructor(private readonly paused: () => boolean) {}

  /** Queues a task, which may start at once, and returns its 1-based position in its account. */
  add(task: T): number {
    const account = this.#accounts.get(task.accountId) ?? new Account();
    this.#accounts.set(task.accountId, account);
    if (account.queue.size === 0) account.firstSince = performance.now();
    account.queue.add(task);
    this.#update(account);
    return account.connected.size + account.queue.size;
  }

  /** Ends a poll or a loan without a result. The task stays the first of its account. */
  requeue(task: T, retryAfterMs = Infinity): void {
    const account = this.#accounts.get(task.accountId);
    if (!account?.turn || account.queue.first !== task) return;
    this.#endTurn(account);
    if (!account.woken) {
      const spreadMs = (this.#unconnected.size / POLLS_PER_SECOND) * 1_000;
      const delayMs = Math.min(retryAfterMs, Math.max(POLL_INTERVAL_MS, spreadMs));
      const wake = (): void => this.wake(task.accountId);
      account.pollTimer = setTimeout(wake, Math.max(MIN_POLL_DELAY_MS, delayMs));
    }
    this.#update(account);
  }

  /** Takes back the connection of a task that a full agent has rejected. It keeps its place. */
  backOff(task: T): void {
    this.#pollOnlyTimer ??= setTimeout(() => {
      this.#pollOnlyTimer = undefined;
      this.dispatch();
    }, POLL_ONLY_MS).unref();
    const account = this.#accounts.get(task.accountId);
    if (!account?.connected.delete(task)) {
      this.requeue(task);
      return;
    }
    this.#connections--;
    const sequence = (of: T): number => this.#sequence.get(of) ?? Infinity;
    account.queue.insertBefore(task, (other) => sequence(other) > sequence(task));
    this.#update(account);
  }

  /** Removes a task, and ends its turn. It is idempotent. */
  remove(task: T): void {
    const account = this.#accounts.get(task.accountId);
    if (!account) return;
    if (account.connected.delete(task)) this.#connections--;
    if (account.queue.first === task) {
      this.#endTurn(account);
      this.#stopTimer(account); // the next task may cost less
      account.firstSince = performance.now();
    }
    account.queue.delete(task);
    if (account.connected.size + account.queue.size === 0) this.#accounts.delete(task.accountId);
    this.#update(account);
  }

  /** Makes an account's next poll due now. */
  wake(accountId: string): void {
    const account = this.#accounts.get(accountId);
    if (!account) return;
    account.woken = true;
    this.#stopTimer(account);
    this.#update(account);
  }

  /** Starts the tasks that may start. */
  dispatch(): void {
    if (this.paused()) return;
    for (let account; (account = this.#nextToConnect()); ) {
      this.#start(account, ++this.#connections > FAIR_CONNECTIONS ? "loan" : undefined);
    }
    while (this.#polls < MAX_POLLS && this.#pollsDue.first) {
      this.#polls++;
      this.#start(this.#pollsDue.first, "poll");
    }
  }

  /** Returns the number of an account's tasks that have no connection. */
  backlog(accountId: string): number {
    return this.#accounts.get(accountId)?.backlog ?? 0;
  }

  /** Yields a task and the backlog of each account that has one. */
  *backlogs(): Generator<[T, number]> {
    for (const { queue, backlog } of this.#accounts.values()) {
      if (queue.first && backlog > 0) yield [queue.first, backlog];
    }
  }

  /** Yields an account's tasks in order of arrival. */
  *tasks(accountId: string): Generator<T> {
    const account = this.#accounts.get(accountId);
    yield* account?.connected ?? [];
    yield* account?.queue ?? [];
  }

  /** Reports whether a task is the next of its account to start. */
  isNext(task: T): boolean {
    return this.#accounts.get(task.accountId)?.queue.first === task;
  }

  #nextToConnect(): Account<T> | undefined {
    if (this.#pollOnlyTimer || this.#connections >= MAX_CONNECTIONS) return undefined;
    // At most MAX_POLLS accounts are skipped.
    for (const account of this.#unconnected) if (!account.turn) return account;
    if (this.#connections >= FAIR_CONNECTIONS) return undefined;
    const shared = this.#connections < SHARED_CONNECTIONS;
    return this.#belowShare.first ?? (shared ? this.#atShare.first : undefined);
  }

  #start(account: Account<T>, turn: Account<T>["turn"]): void {
    const task = account.queue.first;
    if (!task) throw new Error("an account without tasks was scheduled");
    this.#stopTimer(account);
    account.turn = turn;
    account.woken = false;
    if (turn) {
      // Loans grow, so that one finally outlasts the fleet's queue.
      const loanMs = Math.max(MIN_LOAN_MS, Math.ceil(performance.now() - account.firstSince));
      task.start(turn === "loan" ? loanMs : 0);
    } else {
      account.queue.delete(task);
      account.connected.add(task);
      if (!this.#sequence.has(task)) this.#sequence.set(task, this.#nextSequence++);
      account.firstSince = performance.now();
      // Round robin: the account moves to the end of its list.
      this.#belowShare.delete(account);
      this.#atShare.delete(account);
      task.start(Infinity);
    }
    this.#classify(account);
  }

  #endTurn(account: Account<T>): void {
    if (account.turn === "poll") this.#polls--;
    if (account.turn === "loan") this.#connections--;
    account.turn = undefined;
  }

  #stopTimer(account: Account<T>): void {
    clearTimeout(account.pollTimer);
    account.pollTimer = undefined;
  }

  #update(account: Account<T>): void {
    this.#classify(account);
    this.dispatch();
  }

  #classify(account: Account<T>): void {
    const wants = account.queue.size > 0 && account.turn !== "loan";
    const has = account.connected.size;
    this.#unconnected.toggle(account, wants && has === 0);
    this.#belowShare.toggle(account, wants && has > 0 && has < FAIR_SHARE);
    this.#atShare.toggle(account, wants && has >= FAIR_SHARE);
    this.#pollsDue.toggle(account, wants && has === 0 && !account.turn && !account.pollTimer);
  }
}
