import {
  BlockedError,
  DeniedError,
  InvalidError,
  type LeasedError,
  TooLargeError,
  UnauthorizedError,
} from "./errors.js";
import type { Policy } from "./fallback.js";
import type { Schema } from "./schema.js";

/** How long a denial without a retry time holds. It equals the agent's `Retry-After`. */
export const DEFAULT_RETRY_MS = 1_000;

/** The result of a rate limit decision. The quota fields are undefined if they are unknown. */
export interface Decision {
  /** Whether the caller may proceed. */
  readonly allowed: boolean;
  /** Only failing open, by the client or by the budget, allowed the request. */
  readonly failedOpen: boolean;
  /** Only shadow mode allowed the request. */
  readonly shadowed: boolean;
  /** The budget of the limit that denied the request, or else of the tightest limit. */
  readonly budget?: string;
  readonly metric?: string;
  readonly limit?: number;
  readonly remaining?: number;
  /** The time until the whole limit is available again. */
  readonly resetMs?: number;
  /** After a denial, when to retry. */
  readonly retryAfterMs?: number;
  /** After a denial: `denied`, `too_large` or `blocked`. */
  readonly code?: string;
  /** The reason for a denial or for failing open. */
  readonly detail?: string;
  /** The call's 1-based position in the queue on arrival, or 0 if it did not wait. */
  readonly queuePosition?: number;
  /** The agent's `ratelimit`, `ratelimit-policy` and `retry-after` headers. */
  readonly headers: Readonly<Record<string, string>>;
}

/** The usage of an account. */
export interface Status {
  readonly budget: string;
  /** The calls that wait in this client and at its agent. */
  readonly waiting: number;
  /** The calls that wait anywhere. Undefined if the cluster does not respond. */
  readonly fleetWaiting?: number;
  readonly limits: readonly LimitStatus[];
}

/** The usage of one limit of an account or of a parent budget. */
export interface LimitStatus {
  readonly budget: string;
  readonly metric: string;
  readonly kind: string;
  readonly perMs: number;
  readonly limit: number;
  readonly remaining: number;
  readonly resetMs: number;
}

/** A response body of the HTTP API. */
export interface Body {
  allowed?: boolean;
  code?: string;
  subcode?: string;
  detail?: string;
  budget?: string;
  metric?: string;
  limit?: number;
  remaining?: number;
  reset_ms?: number;
  retry_after_ms?: number;
  key_blocked?: boolean;
  zero_amount?: boolean;
  still_reserved?: boolean;
  "violated-policies"?: string[];
  shadowed?: boolean;
  failed_open?: boolean;
  on_outage?: Policy;
  results?: Body[];
  status?: number;
  cost?: Record<string, number>;
  input_tokens?: number;
  output_tokens?: number;
  id?: string;
  matches?: boolean;
  reason?: string;
  version?: string;
  renew?: string[];
  schema?: Schema;
  waiting?: number;
  fleet_waiting?: number;
  queue_position?: number;
  limits?: (Omit<LimitStatus, "perMs" | "resetMs"> & { per_ms: number; reset_ms: number })[];
}

/** A response of the HTTP API. */
export interface ApiResponse {
  status: number;
  headers: Record<string, string>;
  body: Body;
}

/** Converts a response with status 200 or 429. */
export function decisionOf({ body, headers }: Omit<ApiResponse, "status">): Decision {
  return {
    allowed: body.allowed === true,
    failedOpen: body.failed_open === true,
    shadowed: body.shadowed === true,
    budget: body.budget,
    metric: body.metric,
    limit: body.limit,
    remaining: body.remaining,
    resetMs: body.reset_ms,
    retryAfterMs: body.retry_after_ms,
    code: body.code,
    detail: body.detail,
    queuePosition: body.queue_position ?? 0,
    headers,
  };
}

/** Converts a response of `/v1/status`, and adds the calls that wait inside this client. */
export function statusOf(body: Body, backlog = 0): Status {
  const { budget = "", waiting = 0, fleet_waiting, limits } = body;
  return {
    budget,
    waiting: waiting + backlog,
    fleetWaiting: fleet_waiting === undefined ? undefined : fleet_waiting + backlog,
    limits: (limits ?? []).map(({ per_ms, reset_ms, ...rest }) => ({
      ...rest,
      perMs: per_ms,
      resetMs: reset_ms,
    })),
  };
}

/** Returns a positive retry time for any denial. It is `defaultMs` if a retry cannot succeed. */
export function retryDelay({ code, retryAfterMs, resetMs }: Decision, defaultMs: number): number {
  const ms = retryAfterMs ?? resetMs ?? 0;
  if (ms > 0) return ms;
  return code === "denied" ? DEFAULT_RETRY_MS : defaultMs;
}

/** Returns the error for a denial. */
export function denialError(decision: Decision): DeniedError {
  if (decision.code === "too_large") return new TooLargeError(decision);
  return decision.code === "blocked" ? new BlockedError(decision) : new DeniedError(decision);
}

/** Returns the error for a response with a 4xx status. */
export function errorOf(response: ApiResponse): LeasedError {
  const { status, body } = response;
  const { code = "invalid", detail = code, subcode = "other" } = body;
  if (status === 429) return denialError(decisionOf(response));
  if (status === 401 || status === 403) return new UnauthorizedError(code, detail);
  return Object.assign(new InvalidError(code, detail), { subcode });
}
