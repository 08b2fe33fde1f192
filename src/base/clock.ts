/** Time is a dependency. `system/` has the real implementation, tests have a virtual one. */
export interface Timer {
  /** May be called twice. The callback does not run after it. */
  cancel(): void;
}

/**
 * A `routine` timer may fire up to a second early. It is for work that repeats at rest, and that is safe
 * to do sooner. Waking a process costs more than such work, so the real clock lets it share one wake-up.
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
