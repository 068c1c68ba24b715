import { admit } from "./admission.js";
import { Budget } from "./budget.js";
import type { Cost } from "./cost.js";
import type { Decision } from "./decision.js";
import { checkOptions, invalid } from "./errors.js";
import type { AccountOptions, Context, Session } from "./session.js";

/** A check of `Client.decideAll` or `Client.decideMany`. */
export interface Check extends Omit<AccountOptions, "signal"> {
  budget: Budget;
  cost?: Cost;
}

/** The denial with the longest wait, or else the decision of the tightest limit. */
export interface CombinedDecision extends Decision {
  /** For each check, whether it alone would have passed. */
  readonly results: readonly Decision[];
}

/** The agent's maximum. */
const MAX_CHECKS = 16;

/** Implements `Client.decideAll`. @internal */
export async function decideAll(
  context: Context,
  checks: readonly Check[],
  signal: AbortSignal | undefined,
): Promise<CombinedDecision> {
  if (!(checks instanceof Array) || checks.length === 0 || checks.length > MAX_CHECKS) {
    throw invalid("checks", checks, `an array of 1..${MAX_CHECKS} checks`);
  }
  const parts = checks.map((check, i) => sessionOf(context, check, i).part(check.cost, check));
  const body = { checks: parts.map((part) => part.body) };
  const call = { path: "/v1/check-all", body, retry: "never", signal } as const;
  const { decision, results } = await admit(context, parts, call);
  return { ...decision, results };
}

/** Validates the check at index `i`, and returns the session of its budget. @internal */
export function sessionOf(context: Context, check: Check, i: number): Session {
  checkOptions(check, ["budget", "cost", "key", "labels"]);
  const session = check.budget instanceof Budget ? check.budget.session : undefined;
  if (session?.transport !== context.transport) {
    throw invalid(`checks[${i}].budget`, check.budget, "a budget of this client");
  }
  return session;
}
