import { type Clock, type Timer, timerOf } from "../../src/base/clock.ts";

/** The clock of a process whose event loop can stop: time passes, and its timers fire late. */
export class HeldClock implements Clock {
  readonly #clock: Clock;
  readonly #late: (() => void)[] = [];
  #holding = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  nowMs(): number {
    return this.#clock.nowMs();
  }

  monoMs(): number {
    return this.#clock.monoMs();
  }

  setTimer(name: string, delayMs: number, fn: () => void): Timer {
    let canceled = false;
    const run = (): void => {
      if (canceled) return;
      if (this.#holding) this.#late.push(run);
      else fn();
    };
    const timer = this.#clock.setTimer(name, delayMs, run);
    return timerOf(() => {
      canceled = true;
      timer.cancel();
    });
  }

  hold(): void {
    this.#holding = true;
  }

  release(): void {
    this.#holding = false;
    for (const fn of this.#late.splice(0)) fn();
  }
}
