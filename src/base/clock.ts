/** A timer of a `Clock`. Time is injected: `system/` has the real clock, and tests have a virtual one. */
export interface Timer extends Disposable {
  /** Cancels the timer, so that its callback does not run. May be called twice. */
  cancel(): void;
}

/** Makes the handle of a timer. `using` cancels it. */
export function timerOf(cancel: () => void): Timer {
  return { cancel, [Symbol.dispose]: cancel };
}

/**
 * A `routine` timer may fire up to a second early, so that the real clock can combine wake-ups. Use it
 * for periodic idle work that is safe to do sooner, and that costs less than waking the process.
 */
export type Timing = "exact" | "routine";

export interface Clock {
  /** Wall clock in milliseconds since 1970. Only for timestamps and certificates. */
  nowMs(): number;
  /** Milliseconds that never go back, from an arbitrary start. For time-outs and intervals. */
  monoMs(): number;
  /** Calls `fn` once after `delayMs`. `name` appears in diagnostics. */
  setTimer(name: string, delayMs: number, fn: () => void, timing?: Timing): Timer;
}

/** Resolves after `delayMs`. Rejects with the signal's reason if the signal aborts first. */
export function sleep(
  clock: Clock,
  delayMs: number,
  signal?: AbortSignal,
  timing?: Timing,
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason);
      return;
    }
    const onAbort = (): void => {
      timer.cancel();
      reject(signal?.reason);
    };
    const onTime = (): void => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    };
    const timer = clock.setTimer("sleep", delayMs, onTime, timing);
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}
