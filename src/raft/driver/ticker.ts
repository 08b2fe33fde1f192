import type { Clock, Timer } from "../../base/clock.ts";

export interface TickerOptions {
  readonly tickMs: number;
  /**
   * If a tick is late by more than this, the process counts as paused, for example by a blocked event loop.
   */
  readonly pausedAfterMs: number;
}

/**
 * Produces regular ticks from the monotonic clock. Missed ticks are dropped: a burst of them would expire
 * all time-outs before the queued messages are read. For the same reason, the first tick after a pause
 * (SIGSTOP, a frozen virtual machine) is dropped too.
 *
 * The process does not wake up for "idle" ticks, which only advance a counter. If the next heartbeat is
 * three ticks away, one timer is set for the third tick and delivers all three. `catchUp` delivers the
 * idle ticks earlier if a message arrives.
 */
export class Ticker {
  readonly #options: TickerOptions;
  readonly #clock: Clock;
  readonly #onTick: () => void;
  readonly #onPause: (pausedMs: number) => void;
  readonly #ticksAhead: () => number;
  #timer: Timer | null = null;
  /** When the next tick is due. */
  #nextMs = 0;
  /** When the next tick that wakes the process is due. */
  #wakeMs = 0;
  /** Counters for metrics. */
  ticks = 0;
  lateTicks = 0;
  pauses = 0;
  maxLateMs = 0;

  constructor(
    options: TickerOptions,
    deps: {
      readonly clock: Clock;
      readonly onTick: () => void;
      /** Called instead of a tick after a pause. */
      readonly onPause: (pausedMs: number) => void;
      /** In how many ticks something may happen; at least 1. */
      readonly ticksAhead: () => number;
    },
  ) {
    this.#options = options;
    this.#clock = deps.clock;
    this.#onTick = deps.onTick;
    this.#onPause = deps.onPause;
    this.#ticksAhead = deps.ticksAhead;
  }

  start(): void {
    this.#arm(this.#clock.monoMs() + this.#options.tickMs);
  }

  /** Delivers the idle ticks that are due by now. Called before the driver handles a message. */
  catchUp(): void {
    this.#countUntil(this.#clock.monoMs());
  }

  /** Recomputes the wake-up time after a change of role: a new leader has to act sooner than a follower. */
  rearm(): void {
    if (this.#timer === null) return;
    this.catchUp();
    this.#timer.cancel();
    this.#arm(this.#nextMs);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /**
   * Sets the timer for the first tick at which something may happen. `nextMs` is when the next tick is due.
   */
  #arm(nextMs: number): void {
    const { tickMs } = this.#options;
    this.#nextMs = nextMs;
    this.#wakeMs = nextMs + (this.#ticksAhead() - 1) * tickMs;
    const delayMs = Math.max(0, this.#wakeMs - this.#clock.monoMs());
    this.#timer = this.#clock.setTimer("raft tick", delayMs, () => {
      this.#countUntil(this.#wakeMs);
      const nowMs = this.#clock.monoMs();
      this.#fire(nowMs - this.#wakeMs);
      // The tick may have called `stop`.
      if (this.#timer === null) return;
      // Keep the regular rhythm, unless the next tick is already overdue. Then start anew from now.
      const regularMs = this.#wakeMs + tickMs;
      const isMissed = regularMs <= nowMs;
      this.#arm(isMissed ? nowMs + tickMs : regularMs);
    });
  }

  /** Delivers the idle ticks that are due by `nowMs`, but not the tick that wakes the process. */
  #countUntil(nowMs: number): void {
    while (this.#nextMs <= nowMs && this.#nextMs < this.#wakeMs) {
      this.#nextMs += this.#options.tickMs;
      this.ticks += 1;
      this.#onTick();
    }
  }

  #fire(lateMs: number): void {
    this.ticks += 1;
    this.maxLateMs = Math.max(this.maxLateMs, lateMs);
    if (lateMs > this.#options.tickMs) this.lateTicks += 1;
    if (lateMs <= this.#options.pausedAfterMs) {
      this.#onTick();
      return;
    }
    this.pauses += 1;
    this.#onPause(lateMs);
  }
}
