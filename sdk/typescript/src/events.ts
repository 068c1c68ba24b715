import type { Cost } from "./cost.js";
import type { Decision } from "./decision.js";

/** What a client reports to `onEvent`. */
export type ClientEvent = {
  budget: string;
  key?: string;
  labels?: Readonly<Record<string, string>>;
} & (
  | { type: "wait"; cost?: Cost }
  | {
      type: "allowed" | "denied";
      cost?: Cost;
      decision: Decision;
      waitedMs: number;
    }
  | { type: "settled"; reserved?: Cost; used?: Cost }
  | { type: "cancelled" | "mismatch" }
  | { type: "slot_lost" | "unavailable"; error: unknown }
);

/** Reports an event of an account. */
export type Emit = (event: WithoutAccount<ClientEvent>) => void;

type WithoutAccount<E> = E extends unknown ? Omit<E, "budget" | "key" | "labels"> : never;

/** Calls a listener. Its failure becomes a process warning, so that it cannot leak a slot. */
export function dispatch(listener: (event: ClientEvent) => unknown, event: ClientEvent): void {
  new Promise((resolve) => resolve(listener(event))).catch((error: unknown) => {
    process.emitWarning(`onEvent failed: ${String(error)}`, "LeasedWarning");
  });
}
