/** The calls of each signal. They share one listener, because Node warns about more than ten. */
const waiters = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  for (const onAbort of waiters.get(this) ?? []) onAbort();
}

/** Settles as a promise does, or rejects with the signal's reason as soon as that is aborted. */
export function abortable<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  if (!signal) return promise;
  return new Promise((resolve, reject) => {
    const calls = waiters.get(signal) ?? new Set();
    const stop = (): void => {
      if (calls.delete(onAbort) && calls.size === 0) signal.removeEventListener("abort", notify);
    };
    const onAbort = (): void => {
      stop();
      reject(signal.reason as Error);
    };
    waiters.set(signal, calls.add(onAbort));
    signal.addEventListener("abort", notify);
    if (signal.aborted) onAbort();
    promise.finally(stop).then(resolve, reject);
  });
}
