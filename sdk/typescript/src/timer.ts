import { scheduler } from "node:timers/promises";

/** A timer that is this late shows that the event loop was too busy to send or read in time. */
export const MAX_LAG_MS = 100;
/** Enough turns of the event loop to resolve a name, connect, shake hands and read a response. */
export const PEER_TURNS = 10;
/** `setTimeout` replaces a longer delay by 1 ms. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** Is `setImmediate` through an API that the fake timers of test frameworks do not replace. */
export function afterIO(callback: () => void): void {
  void scheduler.yield().then(callback);
}

/** Is `setTimeout` for any delay, including Infinity. It returns a function that cancels it. */
export function setLongTimeout(delayMs: number, callback: () => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  const arm = (ms: number): void => {
    if (ms > MAX_DELAY_MS) timer = setTimeout(arm, MAX_DELAY_MS, ms - MAX_DELAY_MS);
    else timer = setTimeout(callback, Math.max(1, Math.ceil(ms)));
  };
  if (delayMs < Infinity) arm(delayMs);
  return () => clearTimeout(timer);
}

/**
 * Is `setLongTimeout` for deadlines. The callback runs after pending I/O, so that a response that
 * arrived while the event loop was blocked wins, and is told whether the loop was busy.
 */
export function setDeadline(delayMs: number, callback: (busy: boolean) => void): () => void {
  const dueAt = performance.now() + Math.max(0, delayMs);
  const expire = (): void => callback(performance.now() - dueAt > MAX_LAG_MS);
  return setLongTimeout(delayMs, () => afterIO(expire));
}

/**
 * Is `setTimeout` for the time that a peer has. It counts `PEER_TURNS` ticks, and a late tick
 * counts only once, so the silence of a peer is certain however busy the event loop is.
 */
export function setPeerTimeout(delayMs: number, callback: () => void): NodeJS.Timeout {
  let ticks = 0;
  const timer = setInterval(
    () => {
      if (++ticks < PEER_TURNS) return;
      clearInterval(timer);
      afterIO(callback);
    },
    Math.ceil(delayMs / PEER_TURNS),
  );
  return timer;
}

/** Waits for a promise that never rejects, but for at most a `setPeerTimeout` of `delayMs`. */
export async function within(delayMs: number, promise: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<void>((resolve) => (timer = setPeerTimeout(delayMs, resolve)));
  await Promise.race([promise, timeout]);
  clearTimeout(timer);
}
