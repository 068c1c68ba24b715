import { setTimeout as sleep } from "node:timers/promises";

import { abortable } from "./abort.js";
import type { Agents } from "./agents.js";
import { type Call, remainingWait, type Result, type StartedCall, waitRequest } from "./call.js";
import type { Endpoint } from "./endpoint.js";
import { InvalidError, OverloadedError, UnauthorizedError, UnavailableError } from "./errors.js";
import {
  connectionError,
  isAgentFull,
  isCongestion,
  isTransient,
  isUntrusted,
  mildest,
  outageError,
  responseError,
  withoutOutage,
} from "./failure.js";
import { isUnread, MIN_UPTIME_MS } from "./local.js";
import { OutageDetector } from "./outage.js";
import { isInterimDenial, planWait, type Progress } from "./progress.js";
import { MAX_CLEANUPS_IN_FLIGHT, MAX_IN_FLIGHT, Queue } from "./queue.js";
import { POLL_INTERVAL_MS } from "./scheduler.js";
import { afterIO, MAX_LAG_MS, PEER_TURNS, setDeadline } from "./timer.js";
import { Waiters } from "./waiters.js";

export type { Call, Result, StartedCall };

const FIRST_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1_000;
/** How often a call past its deadline looks again for the cause, and for at least how long. */
const RECHECK_MS = 20;
const MIN_EXTENSION_MS = 1_000;
/** The pause between the turns of the event loop in which an overdue response can still be read. */
const SILENT_TURN_MS = 2;
/** An agent that takes this long to report an unavailable cluster has already retried. */
const SLOW_MS = 1_000;

/** Sends calls to the agents, with deadlines, retries and failover. */
export class Transport {
  readonly waiters: Waiters;
  readonly outage: OutageDetector;
  #closed = false;
  readonly #queue = new Queue(MAX_IN_FLIGHT);
  readonly #cleanupQueue = new Queue(MAX_CLEANUPS_IN_FLIGHT);
  readonly #inFlight = new Set<AbortController>();
  readonly #cleanups = new Set<Promise<unknown>>();
  /** Until when a 503 for an unavailable cluster is not worth a backoff. */
  #clusterDownUntil = 0;

  constructor(
    private readonly agents: Agents,
    private readonly options: { timeoutMs: number; retries: number; outageAfterMs: number },
  ) {
    this.outage = new OutageDetector(() => agents.probeAll(), options.outageAfterMs);
    // Backpressure: if admissions outpaced settlements, those would time out in their queue.
    this.waiters = new Waiters(agents, this.outage, () => this.#cleanupQueue.depth > 0);
  }

  /** Returns a response whose status is below 500, or throws. */
  async call(call: Call): Promise<Result> {
    if (this.#closed) throw closedError();
    const controller = new AbortController();
    this.#inFlight.add(controller);
    try {
      return await this.#run(call, controller);
    } finally {
      this.#inFlight.delete(controller);
    }
  }

  /** Is like `call`, for a settlement or a release: `close` waits for it instead of aborting it. */
  finish(call: Call): Promise<Result> {
    const result = this.#run({ ...call, cleanup: true }, new AbortController());
    const done = (): boolean => this.#cleanups.delete(cleanup);
    const cleanup = result.then(done, done);
    this.#cleanups.add(cleanup);
    return result;
  }

  /** Rejects the calls in flight, waits until they are reverted, and closes all connections. */
  async close(): Promise<void> {
    this.#closed = true;
    const error = closedError();
    this.waiters.close(error);
    for (const controller of this.#inFlight) controller.abort(error);
    await new Promise<void>(afterIO); // the rejected calls start their cleanups
    await Promise.all([...this.#cleanups, this.waiters.reporter.flush()]);
    this.agents.close();
  }

  /** Reports, after a pause, whether a waiting call should try again after an error. */
  async keepWaiting(call: StartedCall, error: UnavailableError): Promise<boolean> {
    if (!call.waitMs || !isTransient(error)) return false;
    const interrupted = error.outage === "agent" && !this.outage.established;
    if (call.policy?.endsWait?.(interrupted ? withoutOutage(error) : error)) return false;
    if (performance.now() >= call.startedAt + call.waitMs) return false;
    await this.outage.pause();
    return true;
  }

  async #run(given: Call, controller: AbortController): Promise<Result> {
    given.signal?.throwIfAborted();
    const call = { ...given, startedAt: given.startedAt ?? performance.now() };
    const progress: Progress = { clusterFailures: 0 };
    const stopDeadline = this.#startDeadline(call, progress, controller);
    const { mayFailOpen, endsWait } = call.policy ?? {};
    const unwatch =
      call.waitMs && endsWait && (mayFailOpen === true || !this.outage.reached)
        ? this.outage.watch((error) => endsWait(error) && controller.abort(error))
        : undefined;
    const attempts = this.#inTurn(call, progress, controller.signal);
    try {
      const result = await abortable(abortable(attempts, controller.signal), call.signal);
      const { uncertain } = progress;
      if (result.status === 429 && call.retry === "any-agent") this.#abandon(call, { uncertain });
      return result;
    } catch (error) {
      controller.abort(error);
      this.#abandon(call, progress);
      throw error;
    } finally {
      stopDeadline();
      unwatch?.();
    }
  }

  /**
   * Aborts a call at its deadline. Only a whole timeout on the wire, without a response to any
   * call, is an outage. A call that has lost time in this process is extended until that is known.
   */
  #startDeadline(call: StartedCall, progress: Progress, controller: AbortController): () => void {
    const { timeoutMs } = this.options;
    const { path, startedAt, waitMs = 0 } = call;
    let extensionMs = Math.max(timeoutMs, MIN_EXTENSION_MS);
    let stopped = false;
    let silentTurns = 0;
    const expire = (busy: boolean): void => {
      if (stopped) return;
      const restartedAt = this.agents.local?.restartedAt ?? -Infinity;
      const graceMs = restartedAt + timeoutMs - performance.now(); // a restart has its own timeout
      if (restartedAt > startedAt && graceMs > 0) {
        stopTimer = setDeadline(Math.max(graceMs, RECHECK_MS), expire);
        return;
      }
      const { current } = progress;
      const failure = progress.failure ?? (current || waitMs ? undefined : this.outage.error);
      const since = Math.max(startedAt + waitMs, current?.startedAt ?? 0);
      const detail = `no response to ${path} within ${waitMs + timeoutMs} ms`;
      const overdue = current?.sent === true && performance.now() >= since + timeoutMs;
      // A waiting call's last request gets a whole timeout, however late it is sent. The requests
      // ahead of it have deadlines, and so has its connection attempt.
      const underway = current ? !overdue : call.waiter?.expired && !progress.queue;
      if (call.waiter && underway && !failure && !this.outage.down) {
        stopTimer = setDeadline(current ? RECHECK_MS : Math.max(timeoutMs, SLOW_MS), expire);
        return;
      }
      silentTurns = overdue ? silentTurns + 1 : 0;
      extensionMs -= busy ? MAX_LAG_MS : RECHECK_MS;
      const exhausted = !overdue && (extensionMs < 0 || (busy && !current));
      const responsive = this.outage.respondedAt >= since;
      if (!failure && !responsive && !exhausted && silentTurns <= PEER_TURNS) {
        stopTimer = setDeadline(overdue ? SILENT_TURN_MS : RECHECK_MS, expire);
        return;
      }
      if (current) this.agents.demote(current.endpoint);
      // A failed round, such as a refused connection, is evidence however late this timer is.
      if (!failure && (responsive || exhausted)) {
        if (!responsive) this.outage.suspect();
        controller.abort(new OverloadedError(`${detail}: this process or the agent is busy`));
        return;
      }
      const error = failure ?? outageError(detail);
      void this.#conclude(call, progress, error, since).then((reason) => controller.abort(reason));
    };
    let stopTimer = setDeadline(startedAt + waitMs + timeoutMs - performance.now(), expire);
    return () => {
      stopped = true;
      stopTimer();
    };
  }

  async #inTurn(call: StartedCall, progress: Progress, signal: AbortSignal): Promise<Result> {
    if (this.outage.down && !call.waitMs && !call.cleanup) {
      const error = await this.outage.check(); // the calls in flight may hang
      if (error) throw error;
    }
    try {
      return await this.#attempts(call, progress, signal);
    } finally {
      progress.queue?.leave();
      if (call.cleanup) this.waiters.scheduler.dispatch();
    }
  }

  async #attempts(call: StartedCall, progress: Progress, signal: AbortSignal): Promise<Result> {
    const { waiter } = call;
    for (let retries = 0; ; ) {
      if (!progress.queue && (!waiter || waiter.expired)) {
        const queue = call.cleanup ? this.#cleanupQueue : this.#queue;
        await queue.enter(signal);
        progress.queue = queue;
      }
      const known = this.outage.down && !call.cleanup ? await this.outage.check() : undefined;
      const result = known ?? (await this.#round(call, progress, signal));
      if (!(result instanceof UnavailableError)) {
        if (waiter) waiter.fleetPosition ??= result.body.queue_position;
        if (!waiter || !isInterimDenial(result, progress)) return result;
        progress.current = undefined;
        if (call.retry !== "any-agent") progress.uncertain = undefined;
        progress.clusterFailures = retries = 0;
        await waiter.nextTurn(result.body.retry_after_ms);
        signal.throwIfAborted();
        continue;
      }
      signal.throwIfAborted();
      const clusterFailures = result.outage === "cluster" ? progress.clusterFailures + 1 : 0;
      progress.clusterFailures = clusterFailures;
      if (waiter && !progress.final && isTransient(result)) {
        if (!known) this.outage.failed(result);
        // One 503 may come from an agent that is stopping, or that ignores X-Leased-On-Outage.
        if (clusterFailures === 1 && remainingWait(call) > 1) continue;
        if (await this.keepWaiting(call, result)) {
          await waiter.nextTurn(POLL_INTERVAL_MS);
          continue;
        }
        // The wait has timed out. If it was in a queue, an interruption does not admit it.
        const queued = progress.sent ?? (waiter.queued && this.outage.reached);
        if (result.outage !== "agent" || !queued || this.outage.established) throw result;
        throw withoutOutage(result);
      }
      if (waiter && !progress.final && isCongestion(result, waiter.polling)) {
        if (remainingWait(call) === 1 || call.policy?.endsWait?.(result)) throw result;
        if (isAgentFull(result) && !waiter.polling && !waiter.expired) {
          // Idle connections count toward the agent's limit.
          for (const endpoint of this.agents.inOrder()) endpoint.closeIdle();
          this.waiters.reporter.start();
          await waiter.backOff();
          continue;
        }
        await sleep(Math.min(POLL_INTERVAL_MS, remainingWait(call)), undefined, { signal });
        await waiter.nextTurn(POLL_INTERVAL_MS);
        continue;
      }
      if (known) throw known;
      const now = performance.now();
      const futile =
        clusterFailures > 0 && (now < this.#clusterDownUntil || now - call.startedAt > SLOW_MS);
      if (progress.final || retries >= this.options.retries || (futile && !call.cleanup)) {
        throw await this.#conclude(call, progress, result);
      }
      progress.failure = result;
      const backoffMs = Math.min(FIRST_BACKOFF_MS * 2 ** retries++, MAX_BACKOFF_MS);
      await sleep(backoffMs * (0.5 + Math.random() / 2), undefined, { signal });
      if (call.waitMs) progress.failure = undefined;
    }
  }

  /** Reports a call's last failure to the detector, and returns the error for the caller. */
  async #conclude(
    { policy, cleanup }: Call,
    { uncertain }: Progress,
    error: UnavailableError,
    silentSince?: number,
  ): Promise<UnavailableError> {
    if (error.outage === "cluster") {
      this.#clusterDownUntil = performance.now() + this.options.outageAfterMs;
    }
    if (error.outage !== "agent" || cleanup) return error;
    // A lost response says nothing of the agent, and one silent agent nothing of the others.
    const ambiguous = silentSince === undefined ? uncertain : this.agents.count > 1;
    if (!ambiguous) this.outage.failed(error, silentSince);
    else if (silentSince !== undefined || policy?.mayFailOpen) await this.outage.confirm(error);
    return this.outage.down ? error : withoutOutage(error);
  }

  /** Tries each endpoint that may serve the call once. */
  async #round(
    call: StartedCall,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<Result | UnavailableError> {
    const pinned = call.retry === "same-agent" ? progress.uncertain?.endpoint : undefined;
    const only = call.endpoint ?? pinned;
    const failures: UnavailableError[] = [];
    for (const endpoint of only ? [only] : this.agents.inOrder()) {
      let result = await this.#attempt(call, endpoint, progress, signal);
      if (!(result instanceof UnavailableError)) return result;
      signal.throwIfAborted();
      progress.current = undefined;
      this.agents.demote(endpoint);
      if (call.waitMs && progress.uncertain?.endpoint === endpoint && result.outage === "agent") {
        // An agent that has crashed has lost its queue, so the call can start again anywhere.
        // After a fast restart the probe reaches the new agent, so other calls' evidence counts.
        const failed = (await this.agents.probe(endpoint))?.outage === "agent";
        if (failed) endpoint.stoppedAt = performance.now();
        const crashed = endpoint.stoppedAt >= progress.uncertain.startedAt;
        if (!crashed) result = withoutOutage(result);
        else if (call.retry !== "any-agent") progress.uncertain = undefined;
      }
      failures.push(result);
      if (progress.uncertain && call.retry === "never") progress.final = true;
      if (progress.uncertain && call.retry !== "any-agent") return result;
    }
    // If the agent that had the call is gone, the others are still to be tried.
    if (only && !call.endpoint && this.agents.count > 1) return this.#round(call, progress, signal);
    const failure = mildest(failures);
    if (failure && isUntrusted(failure.cause)) {
      throw new UnauthorizedError("unauthenticated", failure.message, { cause: failure.cause });
    }
    return failure ?? outageError("no endpoint");
  }

  /** Sends one request. It replaces stale pooled connections, of which there are finitely many. */
  async #attempt(
    call: StartedCall,
    endpoint: Endpoint,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<Result | UnavailableError> {
    const { local } = this.agents;
    for (let restarts = 0; ; ) {
      if (!signal.aborted && local?.needsStart) await local.restart(restarts++);
      signal.throwIfAborted();
      const waitMs = call.waitMs ? planWait(call, progress) : 0;
      const request = call.estimate?.pending ?? (call.waitMs ? waitRequest(call, waitMs) : call);
      const exchange = this.agents.post(endpoint, request, !!call.waitMs && call.retry === "never");
      const repeated = progress.sent;
      progress.current = exchange;
      try {
        const response = await exchange.response;
        progress.sent = true;
        const error = response.status < 500 ? undefined : responseError(response);
        if (error?.outage !== "agent") this.outage.responded();
        else endpoint.stoppedAt = performance.now();
        if (call.estimate?.pending && response.status === 200) {
          call.estimate.apply(response.body);
          continue;
        }
        if (repeated && call.refundId && [409, 410].includes(response.status)) {
          progress.final = true;
          return new UnavailableError("unavailable", "the reservation ended with its connection");
        }
        // The cluster may have stored a durable reservation before the agent gave up or denied.
        const mayBeStored = error ?? response.body.still_reserved;
        if (mayBeStored && call.retry === "any-agent") progress.uncertain = exchange;
        return error ?? { ...response, exchange };
      } catch (cause) {
        exchange.close();
        if (!signal.aborted && local?.noticeExit(cause, exchange.startedAt)) {
          progress.current = undefined;
          if (exchange.sent && call.retry === "any-agent") progress.uncertain = exchange;
          if (waitMs && performance.now() - exchange.startedAt >= MIN_UPTIME_MS) restarts = 0;
          // The queue and the local reservations have ended with the agent.
          if (!exchange.sent || isUnread(cause) || call.waitMs || call.retry !== "never") continue;
          throw withoutOutage(connectionError(endpoint.url, cause));
        }
        // An agent that rejects the client's certificate has not read the request.
        if (isUntrusted(cause)) return connectionError(endpoint.url, cause);
        if (exchange.sent) [progress.uncertain, progress.sent] = [exchange, true];
        else if (exchange.reused) continue;
        const error = connectionError(endpoint.url, cause);
        // An agent that responds to other calls, but accepts no connection, has a full backlog.
        const timedOut = (cause as NodeJS.ErrnoException).code === "ETIMEDOUT";
        const alive = this.agents.count === 1 && this.outage.respondedAt >= exchange.startedAt;
        const congested = timedOut && alive && !exchange.sent;
        return congested ? new OverloadedError(error.message, { cause }) : error;
      }
    }
  }

  /** Leaves the agent's queue, and reverts what a failed call may have charged. */
  #abandon(call: Call, { current, uncertain }: Partial<Progress>): void {
    const arrived = current?.sent ? current : uncertain;
    const close = (): void => current?.close();
    if (!arrived || call.refundId === undefined) {
      close();
      return;
    }
    // An agent counts a local reservation as used when the connection that holds it closes, so the
    // refund goes first. If the refund fails, the reservation counts as used.
    const local = call.retry === "same-agent";
    if (!local || arrived !== current) close();
    const endpoint = local ? arrived.endpoint : undefined;
    const body = { id: call.refundId };
    this.finish({ path: "/v1/release", body, retry: "any-agent", endpoint }).then(close, close);
  }
}

function closedError(): InvalidError {
  return new InvalidError("closed", "the client is closed");
}
