import type { Call, Request } from "./call.js";
import { checkCost, type Metrics, TOKEN_METRICS, withTotal } from "./cost.js";
import type { Body } from "./decision.js";
import { invalid, InvalidError } from "./errors.js";
import type { Grant } from "./handles.js";
import { LLMRequest } from "./llm-request.js";
import { fitCost } from "./schema.js";
import type { AccountOptions, Session } from "./session.js";

/** It fits any valid account. The rejection of a far longer path would resemble an outage. */
const MAX_PATH = 32 << 10;

/**
 * The cost of a reservation that the agent estimates from an LLM request.
 *
 * The transport asks once, when the call has its first turn. So a call has its place in the queue
 * from the start, the queue bounds the prompts in flight, and a failure is retried as one of the
 * reservation itself. No agent receives the provisional cost. @internal
 */
export class Estimate {
  /** The request that must succeed before the reservation is sent. */
  pending: Request | undefined;
  /** The input and output tokens. */
  tokens: Metrics;
  /** The call and its outage policy share this object, which `apply` updates in place. */
  readonly #cost: Record<string, number>;
  readonly #given: Metrics;
  readonly #snapshot: LLMRequest;

  constructor(
    private readonly session: Session,
    { request, cost = {} }: { request: unknown; cost?: unknown },
    private readonly account: AccountOptions,
  ) {
    const given = checkCost("cost", cost);
    if (typeof given === "number") throw invalid("cost", given, "an object if request is given");
    if (session.part(undefined, account).body.limit) {
      throw invalid("request", "given", "omitted with an inline limit, which counts no tokens");
    }
    const snapshot = new LLMRequest(request);
    this.#given = given;
    this.tokens = snapshot.roughTokens();
    const rough = { ...this.tokens, ...given };
    this.#cost = session.declaration
      ? { ...(session.part(rough, account).cost as Metrics) }
      : { requests: 1, ...withTotal(rough, session.outputWeight) };
    this.#snapshot = snapshot;
    this.restart(account);
  }

  /** Has the transport ask for an account's estimate. */
  restart(account: AccountOptions): void {
    this.pending = { path: this.#path(this.#snapshot.api, account), body: this.#snapshot.body };
  }

  /** Asks for a decision. It estimates again if the budget's metrics change during the wait. */
  async admit(reservation: Call): Promise<Grant> {
    const request = this.pending;
    const body = { ...reservation.body, cost: this.#cost };
    const call = { ...reservation, body, estimate: this };
    try {
      return await this.session.admit(call, this.account);
    } catch (error) {
      if (!(error instanceof InvalidError && error.subcode === "invalid_cost")) throw error;
      this.pending = request;
      return this.session.admit(call, this.account);
    }
  }

  /** Replaces the provisional cost with the response to `pending`. */
  apply({ cost = {}, input_tokens = 0, output_tokens = 0 }: Body): void {
    this.tokens = { input_tokens, output_tokens };
    for (const name of Object.keys(this.#cost)) Reflect.deleteProperty(this.#cost, name);
    Object.assign(this.#cost, this.#fit(cost));
    this.pending = undefined;
  }

  /** Combines the agent's estimate with the caller's cost. */
  #fit(cost: Metrics): Metrics {
    const { registration: r, declaration, outputWeight } = this.session;
    if (r?.schema) {
      // The agent gives 0 to a metric that it cannot estimate. The schema may derive it.
      const known = Object.entries(cost).filter(([name, n]) => n || TOKEN_METRICS.includes(name));
      const given = { ...this.tokens, ...Object.fromEntries(known), ...this.#given };
      return fitCost(r.schema, r.declaration, given, outputWeight);
    }
    // The agent rejects a metric that neither the budget nor its declaration has.
    const optional = [...TOKEN_METRICS, ...(declaration?.costNames ?? [])];
    const given = Object.entries(this.#given).filter(([n]) => n in cost || !optional.includes(n));
    return { ...cost, ...Object.fromEntries(given) };
  }

  #path(api: string, { key, labels = {} }: AccountOptions): string {
    const { name: budget, outputWeight } = this.session;
    const query = new URLSearchParams({ api, budget, output_weight: String(outputWeight) });
    if (key !== undefined) query.set("key", key);
    for (const [name, value] of Object.entries(labels)) query.set(`label.${name}`, value);
    for (const name of Object.keys(this.tokens)) {
      if (name in this.#given) query.set(name, String(this.#given[name]));
    }
    const path = `/v1/estimate?${query.toString()}`;
    if (path.length > MAX_PATH) throw invalid("key or label", "too long", "at most 256 bytes");
    return path;
  }
}
