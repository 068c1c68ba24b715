import { remainingWait, type Result, type StartedCall } from "./call.js";
import type { UnavailableError } from "./errors.js";
import type { Exchange } from "./exchange.js";
import type { Queue } from "./queue.js";

/** The largest `timeout_ms` of the API. A call that waits longer repeats its request. */
const MAX_WAIT_MS = 86_400_000;
/** A poll waits this long before it fails open, because a waiting call outlasts 4 s of outage. */
const CONFIRM_OUTAGE_MS = 5_000;

/** What the attempts of a call have established. */
export interface Progress {
  /** The latest exchange whose request may have taken effect. */
  uncertain?: Exchange;
  /** The exchange that is in flight or has succeeded. */
  current?: Exchange;
  /** Why the latest round failed. */
  failure?: UnavailableError;
  /** Whether any request was written. */
  sent?: boolean;
  /** Whether another attempt could charge twice. */
  final?: boolean;
  /** The consecutive rounds that have found the cluster unavailable. */
  clusterFailures: number;
  /** How long the latest request could wait, if that was less than the rest of the timeout. */
  partialWaitMs?: number;
  /** The queue in which the call has a turn. */
  queue?: Queue;
}

/** Returns how long the agent may queue a waiting call's next request, and records that. */
export function planWait(call: StartedCall, progress: Progress): number {
  const remainingMs = remainingWait(call);
  const minMs = progress.clusterFailures > 0 && call.policy?.failOpen ? CONFIRM_OUTAGE_MS : 0;
  const turnMs = Math.max(minMs, call.waiter?.maxWaitMs ?? Infinity);
  const waitMs = Math.min(remainingMs, turnMs, MAX_WAIT_MS);
  progress.partialWaitMs = waitMs < remainingMs && remainingMs > 1 ? waitMs : undefined;
  return waitMs;
}

/**
 * Reports whether a response is a denial only because its request could not wait for the whole
 * timeout. A denial long before the end of the request's wait is one that waiting cannot change.
 */
export function isInterimDenial(result: Result, { partialWaitMs }: Progress): boolean {
  const { status, body, exchange } = result;
  if (status !== 429 || body.code === "too_large" || partialWaitMs === undefined) return false;
  return performance.now() - exchange.startedAt >= partialWaitMs / 2;
}
