import type { Budget } from "./budget.js";
import { InvalidError } from "./errors.js";

/** When an agent without first-hit windows is asked for one again. */
const UPGRADE_RETRY_MS = 60_000;

/** Starts fixed windows at a key's first hit, unless the agent is too old for that. @internal */
export class FirstHit {
  #oldAgentUntil = 0;

  /** Adds the option to a new budget with an inline limit. */
  apply(budget: Budget): Budget {
    if (performance.now() >= this.#oldAgentUntil) budget.session.startAtFirstHit();
    return budget;
  }

  /** Makes a call that uses `apply`, and repeats it if the agent rejects the option. */
  async withFallback<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof InvalidError)) throw error;
      if (error.subcode !== "first_hit_unsupported") throw error;
    }
    if (this.#oldAgentUntil === 0) {
      const warning = "upgrade the agent: its fixed windows do not start at a key's first hit";
      process.emitWarning(warning, "LeasedWarning");
    }
    this.#oldAgentUntil = performance.now() + UPGRADE_RETRY_MS;
    return call();
  }
}
