export type {
  Budget,
  EstimateOptions,
  ReserveOptions,
  SlotOptions,
  WaitOptions,
  Work,
} from "./budget.js";
export type { Check, CombinedDecision } from "./checks.js";
export { Client, type ClientOptions, type LocalOptions } from "./client.js";
export type { Cost, Metrics } from "./cost.js";
export type { Decision, LimitStatus, Status } from "./decision.js";
export type { Definition, Limit, Limits } from "./declaration.js";
export {
  BlockedError,
  DeniedError,
  InvalidError,
  LeasedError,
  OverloadedError,
  SlotLostError,
  TooLargeError,
  UnauthorizedError,
  UnavailableError,
} from "./errors.js";
export type { ClientEvent } from "./events.js";
export type { Reservation, Slot } from "./handles.js";
export type { Limited, LimitOptions } from "./limit.js";
export { modelFamily } from "./llm.js";
export type { AccountOptions, BudgetOptions } from "./session.js";
export { LeasedStore, type StoreOptions } from "./store.js";
export { type LLMResponse, usageOf } from "./usage.js";
