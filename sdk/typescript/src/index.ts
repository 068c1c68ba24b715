export type {
  AccountOptions,
  Budget,
  BudgetOptions,
  ReserveOptions,
  SlotOptions,
  WaitOptions,
  Work,
} from "./budget.js";
export { Client, type ClientOptions } from "./client.js";
export type { Cost, LLMResponse, Metrics } from "./cost.js";
export type { Decision, LimitStatus, Status } from "./decision.js";
export type { Definition, Limit } from "./definition.js";
export {
  BlockedError,
  DeniedError,
  InvalidError,
  LeasedError,
  SlotLostError,
  TooLargeError,
  UnauthorizedError,
  UnavailableError,
} from "./errors.js";
export type { ClientEvent } from "./events.js";
export type { Reservation, Slot } from "./handles.js";
export { LeasedStore, type StoreOptions } from "./store.js";
