import { randomUUID } from "node:crypto";

import type { Budget } from "./budget.js";
import type { Body } from "./decision.js";
import { type Grant, Reservation } from "./handles.js";
import { Table } from "./table.js";
import type { Call } from "./transport.js";

/**
 * The middleware never reports that a request keeps its charge. The oldest reservation beyond this
 * number is settled, so that a store does not fill the agent's or the cluster's table.
 */
const MAX_OPEN = 1_000;
/** The longest TTL of a local reservation, and the shortest of a durable one. */
const MAX_TTL_MS = 900_000;
const MIN_TTL_MS = 1_000;
/** How long the middleware may take to respond to a denied request, and to refund it. */
const RESPONSE_MS = 1_000;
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

/** The requests of a key that this store has denied, and not yet refunded. */
interface Denials {
  count: number;
  latestAt: number;
  expiresAt: number;
  /** Is set if all of them are in one count of an agent. */
  id: string | undefined;
}

/**
 * Whose refunds a key's denials absorb:
 *
 * - `own`: those of this store's denied requests, which the middleware normally refunds.
 * - `any`: every refund, as in a counter that includes denied requests.
 * - `none`: no refund, because each one is known to be for an admitted request.
 */
export type Absorption = "own" | "any" | "none";

/**
 * Charges the requests of a store, and refunds them by key. A refund takes the first of these that
 * exists: a denial that absorbs it; the key's newest reservation; any usage of the key, which the
 * agent credits. A credit is audited and costs more, so it is the last resort. @internal
 */
export class Charges {
  /** In order of age. */
  readonly #open: OpenReservation[] = [];
  readonly #denials = new Table<Denials>();
  readonly #refundsInFlight = new Map<string, Promise<void>>();
  readonly #queues = new Map<string, { last: Promise<unknown>; calls: number }>();

  constructor(
    private readonly windowMs: number,
    private readonly absorption: Absorption,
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
    if (!grant.decision.allowed) return grant;
    // Earlier denials must not absorb this request's refund, but their own refunds may be pending.
    const { limit = 0, remaining } = grant.decision;
    const wasEmpty = remaining === limit - 1; // after a reset, or in a new window
    const latestAt = this.#denials.get(key)?.latestAt ?? Infinity;
    const obsolete = latestAt <= sentAt - (wasEmpty ? 0 : RESPONSE_MS);
    if (obsolete && this.absorption !== "own") this.#denials.delete(key);
    if (placement) this.#track({ key, reservation: new Reservation(grant, undefined), sentAt });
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

  /** Records a request that was denied without a charge, and returns the key's denials. */
  deny(key: string, retryMs: number, { denials, denials_id }: CountedBody = {}): number {
    const [now, known] = [performance.now(), this.#currentDenials(key)];
    const count = (known?.count ?? 0) + 1;
    const expiresAt = Math.max(known?.expiresAt ?? 0, now + retryMs + RESPONSE_MS);
    const id = !known || known.id === denials_id ? denials_id : undefined;
    this.#denials.set(key, { count, latestAt: now, expiresAt, id });
    return denials ?? count;
  }

  /** Drops the denials of a key that was reset, or of all keys. */
  clearDenials(key?: string): void {
    if (key === undefined) this.#denials.clear();
    else this.#denials.delete(key);
  }

  /** Subtracts one request from a key's count. It never rejects. */
  refund(budget: Budget, key: string): Promise<void> {
    const previous = this.#refundsInFlight.get(key);
    const refund = this.#refund(budget, key, previous);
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

  async #refund(budget: Budget, key: string, previous: Promise<void> | undefined): Promise<void> {
    const denials = this.absorption === "none" ? undefined : this.#currentDenials(key);
    if (denials) denials.count--;
    if (denials || this.absorption === "any") {
      // Another process may have denied the key. Its denials keep the account full, as in Redis.
      const response = await sendRefund(budget, key, true).catch(() => undefined);
      if (response?.refunded) return;
      // A denied request must never refund an admitted one. This store's denials are void only if
      // the agent's count still exists, and other refunds have taken them.
      const taken = denials?.id !== undefined && response?.denials_id === denials.id;
      if (denials && (this.absorption === "own" || !taken)) return;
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

  #currentDenials(key: string): Denials | undefined {
    const denials = this.#denials.get(key);
    return denials?.count && denials.expiresAt > performance.now() ? denials : undefined;
  }

  get #ttlMs(): number {
    return Math.min(Math.max(Math.ceil(this.windowMs), MIN_TTL_MS), MAX_TTL_MS);
  }
}

async function sendRefund(budget: Budget, key: string, denied_only: boolean): Promise<CountedBody> {
  const call = { path: "/v1/refund", body: { denied_only }, retry: "never" } as const;
  return (await budget.session.send(call, { key })).body;
}
