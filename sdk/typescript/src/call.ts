import type { ApiResponse, Body } from "./decision.js";
import type { Endpoint } from "./endpoint.js";
import type { UnavailableError } from "./errors.js";
import type { Exchange } from "./exchange.js";
import type { Account } from "./schema.js";
import type { Waiter } from "./waiter.js";

/** One call of the HTTP API, and its retry policy. */
export interface Call {
  path: string;
  body: Record<string, unknown>;
  headers?: Record<string, string>;
  /** Where a request that may have arrived can be repeated without charging twice. */
  retry: "never" | "same-agent" | "any-agent";
  /** The only agent that can serve the call. */
  endpoint?: Endpoint;
  /** When the call began, on the clock of `performance.now`. Now by default. */
  startedAt?: number;
  /** How long the call may wait for credits, which may be Infinity. */
  waitMs?: number;
  /** The caller's name for a waiting call. */
  tag?: string;
  /** Schedules the requests of a waiting call. */
  waiter?: Waiter;
  /** The response to `pending` completes the body, which is sent only after that. */
  estimate?: {
    pending: Request | undefined;
    apply: (response: Body) => void;
    restart: (account: Account) => void;
  };
  /** The caller takes a slot instead, if the agent rejects the call for a concurrency limit. */
  canHold?: boolean;
  signal?: AbortSignal;
  /** The id to release in the background, if the call fails and its request may have arrived. */
  refundId?: string;
  policy?: {
    /** The caller fails open, so the agent should end a wait during an outage of the cluster. */
    failOpen: boolean;
    /** The caller or the budget may admit the call, so an ambiguous failure is worth a probe. */
    mayFailOpen: boolean;
    /** Is asked after each failure, and repeatedly during an outage, whether a wait ends. */
    endsWait?: (error: UnavailableError) => boolean;
  };
  /** A settlement or a release, which is sent during an outage too. */
  cleanup?: boolean;
}

/** A call whose clock runs. */
export type StartedCall = Call & { startedAt: number };

/** A response, and the exchange that received it. */
export interface Result extends ApiResponse {
  exchange: Exchange;
  /** The response is the denial of an earlier call in the same queue. */
  shared?: boolean;
}

/** One HTTP request of a call. */
export type Request = Pick<Call, "path" | "body" | "headers">;

/** Returns the rest of a waiting call's timeout. It is at least 1, as the API requires. */
export function remainingWait({ startedAt, waitMs = 0 }: StartedCall): number {
  return Math.max(1, Math.floor(startedAt + waitMs - performance.now()));
}

/** Returns the request of a waiting call that the agent queues for up to `waitMs`, or a poll. */
export function waitRequest(call: Call, waitMs: number): Request {
  const { path, body, policy, waiter } = call;
  const headers = { ...call.headers };
  if (waiter && path === "/v1/wait") {
    headers["x-leased-call"] = waiter.callId;
    if (waiter.attempts++ > 0) headers["x-leased-retry"] = "true";
  }
  if (waitMs === 0) return { path: path === "/v1/wait" ? "/v1/check" : path, body, headers };
  if (policy?.failOpen) headers["x-leased-on-outage"] = "fail";
  if (waiter?.requestId) headers["x-leased-request"] = waiter.requestId;
  return { path, body: { ...body, timeout_ms: waitMs }, headers };
}
