import { randomUUID } from "node:crypto";

import { within } from "./timer.js";

const REPORT_INTERVAL_MS = 1_000;
/** Every fifth report repeats the unchanged entries, which the agent keeps for 15 seconds. */
const FULL_REPORT_TICKS = 5;
/** The API's maximum for one request. */
const MAX_ENTRIES = 256;
/** How long closing a client waits for the last report. */
const CLOSE_TIMEOUT_MS = 500;

interface Account {
  readonly accountId: string;
  readonly body: Record<string, unknown>;
}

type Entry = [account: Account, waiting: number];

/**
 * Tells the agent how many calls wait inside this client, for the fleet's queue depth. It sends one
 * request at a time, and does not keep the process alive.
 */
export class BacklogReporter {
  readonly clientId = randomUUID();
  /** The entries that the agent has, by account. */
  readonly #reported = new Map<string, Entry>();
  #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> | undefined;
  #ticks = 0;
  /** After a failure, only full reports are attempted. */
  #failed = false;

  constructor(
    private readonly read: () => Iterable<Entry>,
    /** Resolves with whether the agent has accepted the report, and never rejects. */
    private readonly send: (body: Record<string, unknown>) => Promise<boolean>,
  ) {}

  /** Reports periodically until `stop`. */
  start(): void {
    this.#timer ??= setInterval(() => {
      const full = ++this.#ticks >= FULL_REPORT_TICKS;
      if (this.#running || (this.#failed && !full)) return;
      if (full) this.#ticks = 0;
      this.#run(full);
    }, REPORT_INTERVAL_MS).unref();
  }

  /** Deletes the agent's entries in the background. Call it when there is no backlog. */
  stop(): void {
    if (!this.#timer) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    if (!this.#running) this.#run(false);
  }

  /** Waits briefly for the report in flight. */
  async flush(): Promise<void> {
    if (this.#running) await within(CLOSE_TIMEOUT_MS, this.#running);
  }

  #run(full: boolean): void {
    this.#running = (async () => {
      await this.#report(full);
      if (!this.#timer) await this.#report(false); // it was stopped during the first report
      this.#running = undefined;
    })();
  }

  async #report(full: boolean): Promise<void> {
    const entries = this.#changes(full);
    for (let i = 0; i < entries.length; i += MAX_ENTRIES) {
      const batch = entries.slice(i, i + MAX_ENTRIES);
      const queues = batch.map(([{ body }, waiting]) => {
        const { budget, key, labels, limit } = body;
        return { budget, key, labels, limit, waiting };
      });
      this.#failed = !(await this.send({ client: this.clientId, queues }));
      if (this.#failed) return;
      for (const entry of batch) if (entry[1] > 0) this.#reported.set(entry[0].accountId, entry);
    }
  }

  /** Returns the entries to send. A deletion is returned once, since the entry also expires. */
  #changes(full: boolean): Entry[] {
    const entries: Entry[] = [];
    const current = new Set<string>();
    for (const [account, waiting] of this.read()) {
      current.add(account.accountId);
      const changed = this.#reported.get(account.accountId)?.[1] !== waiting;
      if (full || changed) entries.push([account, waiting]);
    }
    for (const [accountId, [account]] of this.#reported) {
      if (current.has(accountId)) continue;
      this.#reported.delete(accountId);
      entries.push([account, 0]);
    }
    return entries;
  }
}
