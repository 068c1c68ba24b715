import type { Decision } from "./decision.js";

/**
 * The base of the client's errors. An aborted call rejects with its signal's reason instead. Each
 * class states its `name`, because bundlers rename classes.
 */
export class LeasedError extends Error {
  override name = "LeasedError";
  /** The HTTP API's error code, such as `denied` or `unknown_budget`. */
  readonly code: string;
  /** The HTTP API's refinement of `code`, such as `queue_full`. */
  subcode = "other";

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** A rate limit denied the request, and nothing was charged. */
export class DeniedError extends LeasedError {
  override name = "DeniedError";
  readonly decision: Decision;
  /** When to retry, if that is known. */
  readonly retryAfterMs: number | undefined;

  constructor(decision: Decision) {
    super(decision.code ?? "denied", decision.detail ?? "denied");
    this.decision = decision;
    this.retryAfterMs = decision.retryAfterMs;
  }
}

/** The cost exceeds a whole limit, so a retry cannot succeed. */
export class TooLargeError extends DeniedError {
  override name = "TooLargeError";
}

/** An operator has blocked the key or the limit. */
export class BlockedError extends DeniedError {
  override name = "BlockedError";
}

/** No decision was received: the agents or the cluster are unreachable or overloaded. */
export class UnavailableError extends LeasedError {
  override name = "UnavailableError";
  /** The status with which Express and Koa respond to this error. */
  readonly status = 503;
  /** The headers of that response. */
  readonly headers = { "retry-after": "1" };
  /** Who is down. Without it, the failure is no outage, and never fails open. @internal */
  declare outage?: "agent" | "cluster";
}

/** This process or the agent is congested. It never fails open. */
export class OverloadedError extends UnavailableError {
  override name = "OverloadedError";

  constructor(message: string, options?: ErrorOptions) {
    super("overloaded", message, options);
  }
}

/** An argument is malformed, or does not fit the budget or the state of the reservation. */
export class InvalidError extends LeasedError {
  override name = "InvalidError";
}

/**
 * A token or certificate is rejected, or lacks a permission. It may be the agent's own. A proxy's
 * refusal has this type too.
 */
export class UnauthorizedError extends LeasedError {
  override name = "UnauthorizedError";
}

/** The slot is no longer held, so the work that it guards must stop. */
export class SlotLostError extends LeasedError {
  override name = "SlotLostError";
}

/** Returns the error for an argument that is not what it must be. */
export function invalid(field: string, value: unknown, expected: string): InvalidError {
  const shown = typeof value === "string" ? JSON.stringify(value) : String(value);
  return new InvalidError("invalid", `${field}: is ${shown.slice(0, 100)}, must be ${expected}`);
}

/** Returns a value if it is an integer within the bounds, and throws otherwise. */
export function checkInteger(
  field: string,
  value: unknown,
  min: number,
  max = Number.MAX_SAFE_INTEGER,
): number {
  if (typeof value !== "number" || !Number.isInteger(value) || value < min || value > max) {
    throw invalid(field, value, `an integer in ${min}..${max}`);
  }
  return value;
}

/** Returns a value if it is a boolean. The string "false" must not turn an option on. */
export function checkBoolean(field: string, value: unknown): boolean {
  if (typeof value !== "boolean") throw invalid(field, value, "true or false");
  return value;
}

/** Rejects unknown options, so that JavaScript callers learn of a misspelled `key` or `rpm`. */
export function checkOptions(options: unknown, known: readonly string[]): void {
  if (typeof options !== "object" || options === null) {
    throw invalid("options", options, "an object");
  }
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) throw invalid("option", unknown, `one of ${known.join(", ")}`);
}
