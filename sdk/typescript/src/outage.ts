import { setTimeout as sleep } from "node:timers/promises";

import type { UnavailableError } from "./errors.js";
import { within } from "./timer.js";

/** The least time between the starts of two probes, and between two attempts of a waiting call. */
const PROBE_INTERVAL_MS = 100;
/** How long calls wait for a new probe, so that the first call after a recovery succeeds. */
const PROBE_WAIT_MS = 500;
/** The same within `HUNG_FOR_MS` of a timeout, when the probe will probably time out too. */
const PROBE_WAIT_AFTER_TIMEOUT_MS = 100;
const HUNG_FOR_MS = 10_000;
/** A waiting call gets no response from a healthy agent either, so this much silence is probed. */
const MAX_SILENCE_MS = 1_000;

/** Resolves with undefined if an agent responds, and otherwise with the reason. */
export type Probe = () => Promise<UnavailableError | undefined>;

/**
 * The circuit breaker of a client: it remembers whether any agent responds. Only an error whose
 * `outage` is `agent` opens it, and any response closes it. Probes are started by calls, one at a
 * time, so an idle client has no timer. `Transport` reports to it, and `Fallback` decides the calls
 * that it rejects.
 */
export class OutageDetector {
  /** When an agent last responded, on the clock of `performance.now`. */
  respondedAt = -Infinity;
  #outage: { since: number; error: UnavailableError; timedOutAt: number } | undefined;
  #probing: Promise<void> | undefined;
  /** The wait for the running probe, which calls share. */
  #probeWait: { ended: Promise<void>; pending: boolean } | undefined;
  #probedAt = -Infinity;
  #pause: Promise<void> | undefined;
  /** One entry for each pending call, in order of arrival. */
  readonly #watchers = new Set<(error: UnavailableError) => void>();
  #watchTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly probe: Probe,
    private readonly outageAfterMs: number,
  ) {}

  /** Whether an agent has ever responded. */
  get reached(): boolean {
    return this.respondedAt > -Infinity;
  }

  /** Whether calls that do not wait are in an outage. */
  get down(): boolean {
    return this.#outage !== undefined;
  }

  /** The error of the current outage, unless calls are waiting for a probe that may end it. */
  get error(): UnavailableError | undefined {
    return this.#probeWait?.pending ? undefined : this.#outage?.error;
  }

  /** Whether the interruption has lasted long enough to be an outage for waiting calls too. */
  get established(): boolean {
    return performance.now() - (this.#outage?.since ?? Infinity) >= this.outageAfterMs;
  }

  /** Records a response of the API. */
  responded(): void {
    this.respondedAt = performance.now();
    this.#outage = undefined;
  }

  /** Records that the agents have failed since an instant, unless one has responded since then. */
  failed(error: UnavailableError, since = performance.now()): void {
    if (error.outage !== "agent" || this.respondedAt >= since) return;
    const now = performance.now();
    const timedOutAt = now - since > PROBE_WAIT_MS ? now : -Infinity;
    this.#outage = { since: Math.min(since, this.#outage?.since ?? since), error, timedOutAt };
  }

  /** Is `failed` for an error that does not show whether every agent is down. It probes first. */
  async confirm(error: UnavailableError): Promise<void> {
    const since = performance.now();
    await within(PROBE_WAIT_MS, this.#startProbe());
    this.failed(error, since);
  }

  /** Returns the error of the current outage, if there is one, and probes for its end. */
  async check(): Promise<UnavailableError | undefined> {
    if (this.#outage && performance.now() - this.#probedAt >= PROBE_INTERVAL_MS) {
      void this.#startProbe();
    }
    if (this.#outage && this.#probing) {
      const hangs = performance.now() - this.#outage.timedOutAt < HUNG_FOR_MS;
      const waitMs = hangs ? PROBE_WAIT_AFTER_TIMEOUT_MS : PROBE_WAIT_MS;
      // A burst of calls can keep the event loop from sending the probe for longer than waitMs.
      const wait = (this.#probeWait ??= { ended: within(waitMs, this.#probing), pending: true });
      await wait.ended;
      wait.pending = false;
    }
    return this.#outage?.error;
  }

  /** Probes after a call that has had too little time on the wire to show an outage. */
  suspect(): void {
    void this.#startProbe();
  }

  /** Delays a waiting call's next attempt. Calls share the timer, so they keep their order. */
  pause(): Promise<void> {
    return (this.#pause ??= sleep(PROBE_INTERVAL_MS).then(() => (this.#pause = undefined)));
  }

  /** Calls a function repeatedly during an established outage, until the result is called. */
  watch(onOutage: (error: UnavailableError) => void): () => void {
    this.#watchers.add(onOutage);
    if (!this.#watchTimer) {
      const startedAt = performance.now();
      this.#watchTimer = setInterval(() => void this.#poll(startedAt), PROBE_INTERVAL_MS).unref();
    }
    return () => {
      this.#watchers.delete(onOutage);
      if (this.#watchers.size > 0) return;
      clearInterval(this.#watchTimer);
      this.#watchTimer = undefined;
    };
  }

  async #poll(startedAt: number): Promise<void> {
    const silentMs = performance.now() - Math.max(startedAt, this.respondedAt);
    if (!this.down && silentMs >= MAX_SILENCE_MS) void this.#startProbe();
    const error = await this.check();
    if (error && this.established) for (const onOutage of this.#watchers) onOutage(error);
  }

  #startProbe(): Promise<void> {
    if (this.#probing) return this.#probing;
    const startedAt = (this.#probedAt = performance.now());
    return (this.#probing = this.probe().then((error) => {
      this.#probing = this.#probeWait = undefined;
      if (!error) this.responded();
      else if (error.outage) this.failed(error, startedAt);
      // A process without descriptors cannot tell whether the outage lasts, so it must not fail
      // open. EAGAIN is different: the probes themselves fill the backlog of an agent that hangs.
      else if ((error.cause as NodeJS.ErrnoException).code !== "EAGAIN") this.#outage = undefined;
    }));
  }
}
