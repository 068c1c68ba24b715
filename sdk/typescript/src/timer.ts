/** A timer that is this late shows that the event loop was too busy to send or read in time. */
export const MAX_LAG_MS = 100;

/**
 * Is `setTimeout` for deadlines. The callback runs after pending I/O, so that a response that
 * arrived while the event loop was blocked wins, and is told whether the loop was busy.
 */
export function setDeadline(delayMs: number, callback: (busy: boolean) => void): NodeJS.Timeout {
  const dueAt = performance.now() + Math.max(0, delayMs);
  const expire = (): void => callback(performance.now() - dueAt > MAX_LAG_MS);
  return setTimeout(() => setImmediate(expire), Math.max(1, delayMs));
}

/** Waits for a promise that never rejects, but for at most `delayMs`. */
export async function within(delayMs: number, promise: Promise<unknown>): Promise<void> {
  if (delayMs <= 0) return;
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([promise, new Promise((resolve) => (timer = setDeadline(delayMs, resolve)))]);
  clearTimeout(timer);
}
