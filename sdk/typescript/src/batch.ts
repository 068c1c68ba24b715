import type { Part } from "./admission.js";
import { type Check, sessionOf } from "./checks.js";
import { type Body, type Decision, decisionOf, errorOf } from "./decision.js";
import { invalid, InvalidError, LeasedError, UnavailableError } from "./errors.js";
import { responseError } from "./failure.js";
import { send } from "./send.js";
import type { Context } from "./session.js";

/** The most checks that the agent takes in one request. */
const MAX_BATCH = 256;
/** Less than the agent's 256 KiB, as in the Python client. */
const MAX_BATCH_BYTES = 192 << 10;

interface Entry {
  check: Check;
  part: Part;
}

/** One call of `Client.decideMany`. @internal */
export class Batch {
  readonly #startedAt = performance.now();
  /** The error of a whole request. No more are sent, since each could take a timeout. */
  #failure: UnavailableError | undefined;

  constructor(
    private readonly context: Context,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /** Returns a result for each check. A rejection would hide what others have been charged. */
  async decide(checks: readonly Check[]): Promise<Decision[]> {
    if (!(checks instanceof Array)) throw invalid("checks", checks, "an array");
    const decisions: Decision[] = [];
    const errors: LeasedError[] = [];
    for (const chunk of chunks(Array.from(checks, (check, i) => this.#entry(check, i)))) {
      const sentAt = performance.now();
      const results = await this.#send(chunk.map(({ part }) => part));
      for (const [i, entry] of chunk.entries()) {
        try {
          decisions.push(await this.#conclude(entry, results[i], sentAt));
        } catch (error) {
          if (!(error instanceof LeasedError) || this.signal?.aborted) throw error;
          errors.push(error);
          const body = { budget: entry.part.budget, code: error.code, detail: error.message };
          decisions.push(decisionOf({ body, headers: {} }));
        }
      }
    }
    if (errors[0] && errors.length === decisions.length) throw errors[0];
    return decisions;
  }

  #entry(check: Check, i: number): Entry {
    const session = sessionOf(this.context, check, i);
    try {
      return { check, part: session.part(check.cost, check) };
    } catch (error) {
      if (error instanceof InvalidError) error.message = `checks[${i}].${error.message}`;
      throw error;
    }
  }

  /** Returns the agent's results, or none if the request has failed as a whole. */
  async #send(parts: Part[]): Promise<Body[]> {
    if (this.#failure) return [];
    const { transport, fallback } = this.context;
    try {
      const { body } = await send(transport, parts, {
        path: "/v1/batch",
        body: { checks: parts.map((part) => part.body) },
        retry: "never",
        signal: this.signal,
        startedAt: performance.now(),
        policy: { failOpen: false, mayFailOpen: parts.some((part) => fallback.mayAdmit(part)) },
      });
      return body.results ?? [];
    } catch (error) {
      if (!(error instanceof LeasedError) || this.signal?.aborted) throw error;
      // After any other error nothing was charged, and single requests find the check at fault.
      if (error instanceof UnavailableError) this.#failure = error;
      return [];
    }
  }

  async #conclude(entry: Entry, body: Body | undefined, sentAt: number): Promise<Decision> {
    const { part } = entry;
    if (body) {
      const response = { status: body.status ?? 200, body, headers: {} };
      if (response.status === 200 || response.status === 429) {
        this.context.fallback.record(part, body, {}, sentAt, false);
        return this.#report(part, decisionOf(response));
      }
      if (response.status >= 500) return this.#fallBack(part, responseError(response));
      if (this.#failure) throw errorOf(response);
    }
    if (this.#failure) return this.#fallBack(part, this.#failure);
    // A single request declares the budget again, and fits the cost to the stored definition.
    const { budget, cost, ...account } = entry.check;
    try {
      return await budget.decide(cost, { ...account, signal: this.signal });
    } catch (error) {
      if (error instanceof UnavailableError) this.#failure = error;
      throw error;
    }
  }

  #fallBack(part: Part, error: UnavailableError): Decision {
    part.emit({ type: "unavailable", error });
    const local = this.context.fallback.decide([part], error);
    if (!local?.results[0]) throw error;
    local.release(); // a check has no holder that would release its slots
    return this.#report(part, local.results[0]);
  }

  #report({ emit, cost }: Part, decision: Decision): Decision {
    const waitedMs = performance.now() - this.#startedAt;
    emit({ type: decision.allowed ? "allowed" : "denied", cost, decision, waitedMs });
    return decision;
  }
}

function chunks(entries: Entry[]): Entry[][] {
  const all: Entry[][] = [];
  let chunk: Entry[] = [];
  let total = Infinity;
  for (const entry of entries) {
    const size = Buffer.byteLength(JSON.stringify(entry.part.body));
    if (chunk.length === MAX_BATCH || total + size > MAX_BATCH_BYTES) {
      [chunk, total] = [[], 0];
      all.push(chunk);
    }
    chunk.push(entry);
    total += size;
  }
  return all;
}
