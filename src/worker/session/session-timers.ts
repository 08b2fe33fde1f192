import { type Clock, type Timer, type Timing, timerOf } from "../../base/clock.ts";

/** The timers of one session: none of them fires after its end. */
export class SessionTimers {
  readonly #clock: Clock;
  readonly #timers = new Set<Timer>();
  #closed = false;

  constructor(deps: { readonly clock: Clock }) {
    this.#clock = deps.clock;
  }

  /** Calls `fn` once after `delayMs`. */
  after(name: string, delayMs: number, fn: () => void, timing?: Timing): Timer {
    const onTime = (): void => {
      this.#timers.delete(timer);
      fn();
    };
    const inner = this.#clock.setTimer(name, delayMs, onTime, timing);
    const timer: Timer = timerOf(() => {
      inner.cancel();
      this.#timers.delete(timer);
    });
    if (this.#closed) inner.cancel();
    else this.#timers.add(timer);
    return timer;
  }

  /** Calls `fn` every `periodMs` until it is cancelled. The first call comes after one period. */
  every(name: string, periodMs: number, fn: () => void, timing?: Timing): Timer {
    const onTime = (): void => {
      timer = this.after(name, periodMs, onTime, timing);
      fn();
    };
    let timer = this.after(name, periodMs, onTime, timing);
    return timerOf(() => timer.cancel());
  }

  /** Idempotent. */
  close(): void {
    this.#closed = true;
    for (const timer of [...this.#timers]) timer.cancel();
  }
}
