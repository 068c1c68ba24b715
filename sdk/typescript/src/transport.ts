import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { abortable } from "./abort.js";
import type { ApiResponse } from "./decision.js";
import type { Endpoint } from "./endpoint.js";
import { InvalidError, UnauthorizedError, UnavailableError } from "./errors.js";
import { Exchange } from "./exchange.js";
import { Queues } from "./queue.js";

const FIRST_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1_000;

/** One call of the HTTP API, and its retry policy. */
export interface Call {
  path: string;
  body: Record<string, unknown>;
  /** Where a request that may have arrived can be repeated without charging twice. */
  retry: "never" | "same-agent" | "any-agent";
  /** The only agent that can serve the call. */
  endpoint?: Endpoint;
  /** When the call began, on the clock of `performance.now`. Now by default. */
  startedAt?: number;
  /** How long the agent may queue the request. */
  waitMs?: number;
  /** The queue in which the call waits for a connection. Calls that respond at once share one. */
  queue?: string;
  signal?: AbortSignal;
  /** The id to release in the background, if the call fails and its request may have arrived. */
  refundId?: string;
}

type StartedCall = Call & { startedAt: number };

/** A response, and the exchange that received it. */
export interface Result extends ApiResponse {
  exchange: Exchange;
}

/** What the attempts of a call have established. */
interface Progress {
  /** The latest exchange whose request may have taken effect. */
  uncertain?: Exchange;
  /** The exchange that is in flight or has succeeded. */
  current?: Exchange;
  failure?: UnavailableError;
}

/** Sends calls to the agents, with deadlines, retries and failover. */
export class Transport {
  readonly queues = new Queues();
  /** The endpoint that is tried first. It changes when that endpoint fails. */
  #preferred = 0;
  #closed = false;
  readonly #inFlight = new Set<AbortController>();
  readonly #cleanups = new Set<Promise<unknown>>();

  constructor(
    private readonly endpoints: readonly Endpoint[],
    private readonly timeoutMs: number,
    private readonly retries: number,
    private readonly credentials: { token?: string; tokenFile?: string },
  ) {}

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
    const result = this.#run({ ...call, queue: "finish" }, new AbortController());
    const done = (): boolean => this.#cleanups.delete(cleanup);
    const cleanup = result.then(done, done);
    this.#cleanups.add(cleanup);
    return result;
  }

  /** Rejects the calls in flight, waits until they are reverted, and closes all connections. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const controller of this.#inFlight) controller.abort(closedError());
    await new Promise(setImmediate); // the rejected calls start their cleanups
    await Promise.all(this.#cleanups);
    for (const endpoint of this.endpoints) endpoint.close();
  }

  async #run(call: Call, controller: AbortController): Promise<Result> {
    call.signal?.throwIfAborted();
    const startedAt = call.startedAt ?? performance.now();
    const limitMs = (call.waitMs ?? 0) + this.timeoutMs;
    const progress: Progress = {};
    let finished = false;
    const expire = (): void => {
      if (finished) return;
      if (progress.current) this.#demote(progress.current.endpoint);
      const detail = `no response to ${call.path} within ${limitMs} ms`;
      controller.abort(progress.failure ?? new UnavailableError("unavailable", detail));
    };
    // The immediate lets a response that arrived while the event loop was blocked win.
    const timer = setTimeout(() => setImmediate(expire), startedAt + limitMs - performance.now());
    const attempts = this.#inTurn({ ...call, startedAt }, progress, controller.signal);
    try {
      return await abortable(abortable(attempts, controller.signal), call.signal);
    } catch (error) {
      controller.abort(error);
      this.#abandon(call, progress);
      throw error;
    } finally {
      finished = true;
      clearTimeout(timer);
    }
  }

  async #inTurn(call: StartedCall, progress: Progress, signal: AbortSignal): Promise<Result> {
    const waitMs = call.waitMs ? remainingWait(call) : undefined;
    // A call whose wait ends in this process still gets its decision from the agent.
    const leave =
      (await this.queues.enter(call.queue ?? "", signal, waitMs)) ??
      (await this.queues.enter("", signal));
    try {
      return await this.#attempts(call, progress, signal);
    } finally {
      leave?.();
    }
  }

  async #attempts(call: StartedCall, progress: Progress, signal: AbortSignal): Promise<Result> {
    for (let round = 0; ; round++) {
      for (const endpoint of this.#candidates(call, progress)) {
        const result = await this.#attempt(call, endpoint, progress, signal);
        if (!(result instanceof UnavailableError)) return result;
        signal.throwIfAborted();
        progress.current = undefined;
        progress.failure = result;
        this.#demote(endpoint);
        if (progress.uncertain && call.retry === "never") throw result;
        if (progress.uncertain && call.retry === "same-agent") break;
      }
      if (progress.failure && round >= this.retries) throw progress.failure;
      const backoffMs = Math.min(FIRST_BACKOFF_MS * 2 ** round, MAX_BACKOFF_MS);
      await sleep(backoffMs * (0.5 + Math.random() / 2), undefined, { signal });
    }
  }

  #candidates(call: Call, { uncertain }: Progress): readonly Endpoint[] {
    const only = call.endpoint ?? (call.retry === "same-agent" ? uncertain?.endpoint : undefined);
    if (only) return [only];
    return [...this.endpoints.slice(this.#preferred), ...this.endpoints.slice(0, this.#preferred)];
  }

  #demote(endpoint: Endpoint): void {
    if (this.endpoints[this.#preferred] !== endpoint) return;
    this.#preferred = (this.#preferred + 1) % this.endpoints.length;
  }

  /** Sends one request. It replaces stale pooled connections, of which there are finitely many. */
  async #attempt(
    call: StartedCall,
    endpoint: Endpoint,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<Result | UnavailableError> {
    for (;;) {
      signal.throwIfAborted();
      const body = { ...call.body };
      if (call.waitMs) body.timeout_ms = remainingWait(call);
      // An endpoint that drops packets leaves time for the others.
      const connectTimeoutMs = this.timeoutMs / this.endpoints.length;
      const json = JSON.stringify(body);
      const exchange = new Exchange(endpoint, call.path, this.#headers(), json, connectTimeoutMs);
      progress.current = exchange;
      try {
        const response = await exchange.response;
        if (progress.uncertain && call.refundId && [409, 410].includes(response.status)) {
          throw new Error("the reservation ended with its first connection");
        }
        if (response.status < 500) return { ...response, exchange };
        // The cluster may have stored a durable reservation before the agent gave up.
        if (call.retry === "any-agent") progress.uncertain = exchange;
        const { code = "unavailable", detail = code } = response.body;
        return new UnavailableError(code, detail);
      } catch (cause) {
        exchange.close();
        if (exchange.sent) progress.uncertain = exchange;
        else if (exchange.reused) continue;
        const { message, code } = cause as NodeJS.ErrnoException;
        const detail = `${endpoint.url}: ${message || (code ?? "the request failed")}`;
        return new UnavailableError("unavailable", detail, { cause });
      }
    }
  }

  /** Leaves the agent's queue, and reverts what a failed call may have charged. */
  #abandon(call: Call, { current, uncertain }: Progress): void {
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

  /** Reads the token file for each request, so that a rotated token takes effect at once. */
  #headers(): Record<string, string> {
    const headers = { "content-type": "application/json" };
    const { tokenFile } = this.credentials;
    let { token } = this.credentials;
    try {
      if (tokenFile !== undefined) token = readFileSync(tokenFile, "utf8");
    } catch (cause) {
      throw new UnauthorizedError("unauthenticated", `tokenFile: ${String(cause)}`, { cause });
    }
    if (!(token = token?.trim())) return headers;
    if (/[^!-~]/.test(token)) {
      throw new InvalidError("invalid", "token: must have only printable ASCII and no spaces");
    }
    return { ...headers, authorization: `Bearer ${token}` };
  }
}

function remainingWait({ startedAt, waitMs = 0 }: StartedCall): number {
  return Math.max(1, Math.floor(startedAt + waitMs - performance.now()));
}

function closedError(): InvalidError {
  return new InvalidError("closed", "the client is closed");
}
