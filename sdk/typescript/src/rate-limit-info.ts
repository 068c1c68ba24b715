// express-rate-limit gives a store only the key, and takes the limit from its own options. It then
// assigns an object to `request.rateLimit`, from which it writes the headers. That assignment is
// the only point at which a store can see the request, or report another limit.
import { AsyncLocalStorage } from "node:async_hooks";
import { IncomingMessage, type ServerResponse } from "node:http";

/** The fields of `request.rateLimit` that a store reads or corrects. */
export interface RateLimitInfo {
  limit: number;
  used: number;
  remaining: number;
  resetTime?: Date;
}

type Listener = (info: RateLimitInfo, response: ServerResponse | undefined) => void;
type Listeners = AsyncLocalStorage<Listener | undefined>;

/** All copies of this package in a process share one setter, and so its listeners. */
const shared = globalThis as Record<symbol, Listeners | undefined>;
const listeners = (shared[Symbol.for("leased.rateLimitInfo")] ??= new AsyncLocalStorage());

/** Has assignments to a property of any request call the listener of `onNextInfo`. */
export function interceptInfo(property: string): void {
  if (property in IncomingMessage.prototype) return;
  function set(this: IncomingMessage & { res?: ServerResponse }, info: RateLimitInfo): void {
    const get = (): RateLimitInfo => info;
    Object.defineProperty(this, property, { configurable: true, enumerable: true, get, set });
    const listener = listeners.getStore();
    listeners.enterWith(undefined);
    listener?.(info, this.res);
  }
  Object.defineProperty(IncomingMessage.prototype, property, { configurable: true, set });
}

/** Calls `listener` at the next assignment in the caller's async context. */
export function onNextInfo(listener: Listener): void {
  listeners.enterWith(listener);
}
