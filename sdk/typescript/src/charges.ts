import { randomUUID } from "node:crypto";

import type { Budget } from "./budget.js";
import type { Body } from "./decision.js";
import { type Grant, Reservation } from "./handles.js";
import type { Call } from "./transport.js";

/**
 * The middleware never reports that a request keeps its charge. The oldest reservation beyond this
 * number is settled, so that a store does not fill the agent's or the cluster's table.
 */
const MAX_OPEN = 1_000;
/** The longest TTL of a local reservation, and the shortest of a durable one. */
const MAX_TTL_MS = 900_000;
const MIN_TTL_MS = 1_000;
/** The calls of one key that are serialized. Further ones overlap, and may count each other. */
const MAX_SERIALIZED = 64;

/** Has the agent count denials. */
export const COUNT_DENIALS = { "x-leased-denials": "count" };

/** A response to a request with `COUNT_DENIALS`, or of `/v1/refund`. */
export interface CountedBody extends Body {
  denials?: number;
  denials_id?: string;
  refunded?: boolean;
}

interface OpenReservation {
  key: string;
  reservation: Reservation;
  sentAt: number;
}

/** What the refund of a request needs to know about it. */
export interface Hit {
  key: string;
  charged: boolean;
  /** The agent's count of denials that includes the request. */
  denialsId?: string;
  refunded?: boolean;
}

/**
 * Charges the requests of a store, and refunds them by key. A refund cancels the key's newest
 * reservation. Without one, the agent credits the key, which is audited and costs more. @internal
 */
export class Charges {
  /** In order of age. */
  readonly #open: OpenReservation[] = [];
  readonly #refundsInFlight = new Map<string, Promise<void>>();
  readonly #queues = new Map<string, { last: Promise<unknown>; calls: number }>();

  constructor(
    private readonly windowMs: number,
    /** Whether denied requests keep a key at its limit after a refund, as in `MemoryStore`. */
    private readonly countsDenials: boolean,
  ) {}

  /** Charges a request. With a placement, the charge is a reservation that `refund` can cancel. */
  async charge(
    budget: Budget,
    key: string,
    placement: "local" | "durable" | undefined,
    headers?: Call["headers"],
  ): Promise<Grant> {
    const sentAt = performance.now();
    const grant = await budget.session.admit({ ...this.#call(placement), headers }, { key });
    if (placement && grant.decision.allowed) {
      this.#track({ key, reservation: new Reservation(grant, undefined), sentAt });
    }
    return grant;
  }

  /** Runs a call after the key's earlier ones. */
  async serialize<T>(key: string, call: () => Promise<T>): Promise<T> {
    const queue = this.#queues.get(key) ?? { last: Promise.resolve(), calls: 0 };
    if (queue.calls >= MAX_SERIALIZED) return call();
    const result = queue.last.then(call);
    queue.last = result.catch(() => undefined);
    queue.calls++;
    this.#queues.set(key, queue);
    try {
      return await result;
    } finally {
      if (--queue.calls === 0) this.#queues.delete(key);
    }
  }

  /** Subtracts a request, which may be unknown, from a key's count. It never rejects. */
  refund(budget: Budget, key: string, hit: Hit | undefined): Promise<void> {
    const previous = this.#refundsInFlight.get(key);
    const refund = this.#refund(budget, key, hit, previous);
    const all = Promise.allSettled([previous, refund]).then(() => {
      if (this.#refundsInFlight.get(key) === all) this.#refundsInFlight.delete(key);
    });
    this.#refundsInFlight.set(key, all);
    return refund;
  }

  /** Waits for a key's refunds in flight, which its next request must not overtake. */
  async awaitRefunds(key: string): Promise<void> {
    await this.#refundsInFlight.get(key);
  }

  async #refund(budget: Budget, key: string, hit?: Hit, previous?: Promise<void>): Promise<void> {
    if (!hit?.charged || this.countsDenials) {
      const response = await sendRefund(budget, key, true).catch(() => undefined);
      if (response?.refunded) return;
      // A denied request refunds an admitted one only if the refund of that has taken its denial.
      const taken = hit?.denialsId !== undefined && response?.denials_id === hit.denialsId;
      if (hit && !hit.charged && !(this.countsDenials && taken)) return;
    }
    const index = this.#open.findLastIndex((open) => open.key === key);
    const [open] = index < 0 ? [] : this.#open.splice(index, 1);
    const ageMs = open ? performance.now() - open.sentAt : 0;
    if (open && ageMs < this.#ttlMs) await open.reservation.cancel();
    else if (!open || ageMs < this.windowMs) {
      await previous; // concurrent credits could both find the last request
      await sendRefund(budget, key, false).catch((error: unknown) => {
        budget.session.part(undefined, { key }).emit({ type: "unavailable", error });
      });
    }
  }

  #call(placement: "local" | "durable" | undefined): Call {
    if (!placement) return { path: "/v1/check", body: {}, retry: "never" };
    const id = randomUUID();
    const [path, body] = ["/v1/reserve", { id, ttl_ms: this.#ttlMs }];
    if (placement === "durable") return { path, body, retry: "any-agent", refundId: id };
    const local = { ...body, local: true, hold: true };
    return { path, body: local, retry: "same-agent", refundId: `local:${id}` };
  }

  #track(open: OpenReservation): void {
    if (this.#open.push(open) <= MAX_OPEN) return;
    const oldest = this.#open.shift();
    if (oldest && performance.now() - oldest.sentAt < this.#ttlMs) {
      void oldest.reservation[Symbol.asyncDispose]();
    }
  }

  get #ttlMs(): number {
    return Math.min(Math.max(Math.ceil(this.windowMs), MIN_TTL_MS), MAX_TTL_MS);
  }
}

async function sendRefund(budget: Budget, key: string, denied_only: boolean): Promise<CountedBody> {
  const call = { path: "/v1/refund", body: { denied_only }, retry: "never" } as const;
  return (await budget.session.send(call, { key })).body;
}
