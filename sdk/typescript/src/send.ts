import { isDeepStrictEqual } from "node:util";

import { abortable } from "./abort.js";
import type { Result, StartedCall } from "./call.js";
import type { Cost, Metrics } from "./cost.js";
import { errorOf } from "./decision.js";
import { InvalidError } from "./errors.js";
import { type Account, fitAccount, fitCost } from "./schema.js";
import type { Session } from "./session.js";
import type { Transport } from "./transport.js";

/** An account that a request names. @internal */
export interface Target {
  readonly session: Session;
  /** The account and the cost in the HTTP API. */
  readonly body: Record<string, unknown> & Account;
  /** The caller's cost, if the request has one and the budget is declared. */
  readonly given?: Metrics;
  /** The cost as it was last sent. */
  cost?: Cost;
}

/** How often one request is repeated because the stored definition has changed. */
const MAX_REFITS = 3;
/** The longest lifetime of a reservation that is not durable. */
const MAX_LOCAL_TTL_MS = 900_000;

/**
 * Returns a response with status 200 or 429. It declares the budgets first, and again if another
 * process may have deleted or replaced them. A rejected request has charged nothing. @internal
 */
export async function send(
  transport: Transport,
  targets: readonly Target[],
  call: StartedCall,
): Promise<Result> {
  for (let refits = 0, strict = true; ; refits++) {
    call.signal?.throwIfAborted();
    for (const { session } of targets) {
      const { registration } = session;
      if (registration?.generation === 0) await registration.ensure(call, 0);
    }
    const seen = targets.flatMap(({ session: { registration: r } }) =>
      r ? [{ registration: r, generation: r.generation, schema: r.schema }] : [],
    );
    const result = await transport.call(seen.length > 0 ? translate(targets, call, strict) : call);
    const { status, body } = result;
    if (status === 200 || status === 429) return result;
    if (status === 404 && body.code === "invalid") {
      const { url } = result.exchange.endpoint;
      const path = call.estimate?.pending ? "/v1/estimate" : call.path;
      throw new InvalidError("invalid", `${path} needs a newer agent than the one at ${url}`);
    }
    if (!strict || refits === MAX_REFITS) throw errorOf(result);
    let changed = false;
    for (const { registration, generation, schema } of seen) {
      if (body.code === "unknown_budget") {
        await registration.ensure(call, generation, true);
        changed = true;
      } else if (body.code === "invalid") {
        const read = registration.refresh(generation).catch(() => undefined);
        const first = await abortable(read, call.signal);
        if (first === undefined) break;
        // Another caller's read may be older than the change.
        changed ||= !first || !isDeepStrictEqual(schema, registration.schema);
      }
    }
    if (changed) continue;
    if (body.subcode !== "incomplete_cost") throw errorOf(result);
    strict = false; // the agent can decide although the schema cannot be read
  }
}

/** Fits a call to the schemas. Events and queues keep the account that the caller gave. */
function translate(targets: readonly Target[], given: StartedCall, strict: boolean): StartedCall {
  const call = { ...given, body: { ...given.body }, headers: { ...given.headers } };
  let complete = strict;
  const bodies = targets.map((target) => {
    const { registration, outputWeight } = target.session;
    if (!registration?.schema) {
      if (registration?.declaration.hasSlots) addSlots(call);
      complete &&= typeof target.cost !== "object";
      return target.body;
    }
    const { schema, declaration: own } = registration;
    const account = fitAccount(schema, own, target.body);
    if (call.estimate) call.estimate.restart(account);
    else if (target.given) target.cost = fitCost(schema, own, target.given, outputWeight);
    if (schema.slots?.length) addSlots(call);
    if (!schema.slots?.length && own.hasSlots && call.path === "/v1/acquire") {
      call.path = call.waitMs ? "/v1/wait" : "/v1/check";
      delete call.body.hold;
    }
    return { ...target.body, ...account, cost: target.cost };
  });
  if (complete) call.headers["x-leased-cost"] = "complete";
  Object.assign(call.body, "checks" in call.body ? { checks: bodies } : bodies[0]);
  return call;
}

/** Adapts a call to a concurrency limit, unless it holds slots already. */
function addSlots(call: StartedCall & { headers: Record<string, string> }): void {
  if (!call.canHold) call.headers["x-leased-slots"] = "transient";
  if (call.path !== "/v1/reserve" || call.body.local) return;
  const ttl_ms = Math.min(Number(call.body.ttl_ms ?? Infinity), MAX_LOCAL_TTL_MS);
  Object.assign(call.body, { local: true, hold: true, ttl_ms });
  call.retry = "same-agent";
  call.refundId &&= `local:${call.refundId}`;
}
