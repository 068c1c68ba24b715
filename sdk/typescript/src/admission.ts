import type { Cost } from "./cost.js";
import { type Decision, decisionOf } from "./decision.js";
import { UnavailableError } from "./errors.js";
import type { Emit } from "./events.js";
import type { Charge, LocalDecisions } from "./fallback.js";
import { send, type Target } from "./send.js";
import type { Context } from "./session.js";
import type { Call, Result } from "./transport.js";

/** One of the charges of a call. @internal */
export interface Part extends Charge, Target {
  cost: Cost | undefined;
  readonly emit: Emit;
}

/** The decision on a call, and on each of its parts. @internal */
export interface Outcome {
  decision: Decision;
  results: Decision[];
  /** Undefined if no agent made the decision. */
  result: Result | undefined;
  /** Frees the slots that the outage policy has granted. */
  release?: () => void;
  /** Tells the calls that wait for the account that credits may have been returned. */
  wake?: () => void;
}

/** Asks the agent for a decision, applies the outage policy, and reports the events. @internal */
export async function admit(context: Context, parts: Part[], call: Call): Promise<Outcome> {
  const { fallback, transport } = context;
  const startedAt = performance.now();
  const mayFailOpen = parts.every((part) => fallback.mayAdmit(part));
  let local: LocalDecisions | undefined;
  const endsWait = (error: UnavailableError): boolean => {
    if (local) return true;
    const decisions = fallback.decide(parts, error);
    // A wrong address must not hang for minutes.
    if (!decisions) return error.outage !== undefined && !mayFailOpen && !transport.outage.reached;
    const { allowed, code, retryAfterMs } = deciding(decisions.results);
    const permanent = code !== "denied" && retryAfterMs === undefined;
    if (allowed || (permanent && error.outage)) local = decisions;
    return local !== undefined;
  };
  const failOpen = parts.every((part) => part.failOpen);
  if (call.waitMs) for (const { emit, cost } of parts) emit({ type: "wait", cost });
  let outcome: Outcome;
  try {
    const policy = { failOpen, mayFailOpen, endsWait };
    const started = { ...call, startedAt, policy };
    const accountId = parts[0]?.accountId ?? ""; // a call that waits or holds has one part
    const result = await (call.waitMs
      ? transport.waiters.run(accountId, started, (next) => send(transport, parts, next))
      : send(transport, parts, started));
    const bodies = result.body.results ?? [result.body];
    const durable = call.retry === "any-agent";
    parts.forEach((part, i) => {
      if (result.shared) return; // it is about another cost
      fallback.record(part, bodies[i] ?? {}, result.headers, startedAt, durable);
    });
    const results = bodies.map((body) => decisionOf({ body, headers: {} }));
    local?.release();
    const wake = (): void => transport.waiters.scheduler.wake(accountId);
    outcome = { decision: decisionOf(result), results, result, wake };
  } catch (error) {
    // The signal's reason may be the error of another call.
    if (!(error instanceof UnavailableError) || call.signal?.aborted) {
      local?.release();
      throw error;
    }
    for (const { emit } of parts) emit({ type: "unavailable", error });
    local ??= fallback.decide(parts, error);
    if (!local) throw error;
    // Only a slot or a reservation has a holder that releases it.
    if (!parts[0]?.holds) local.release();
    outcome = { ...local, decision: deciding(local.results), result: undefined };
  }
  const { decision } = outcome;
  const type = decision.allowed ? "allowed" : "denied";
  const waitedMs = performance.now() - startedAt;
  for (const { emit, cost } of parts) emit({ type, cost, decision, waitedMs });
  return outcome;
}

/** Returns the denial with the longest wait, or else a decision that failed open. */
function deciding(decisions: Decision[]): Decision {
  const rank = ({ allowed, failedOpen, code, retryAfterMs }: Decision): number => {
    if (allowed) return failedOpen ? -2 : -3;
    return retryAfterMs ?? (code === "blocked" || code === "too_large" ? Infinity : -1);
  };
  const decision = decisions.reduce((a, b) => (rank(b) > rank(a) ? b : a));
  return { ...decision, shadowed: decision.allowed && decisions.some((d) => d.shadowed) };
}
