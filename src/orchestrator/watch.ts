import type { Clock } from "../base/clock.ts";

/** If the wall clock gains or loses more than this between two checks, somebody has set it. */
const MAX_SLEW_MS = 500;

/**
 * Measures how long this leader has watched the cluster without a break, such as a jump of the clock or a
 * lost node session. Stored times come from wall clocks, and do not say what has happened since. So only
 * watched time counts toward a task's monitor period or deadline.
 */
export class Watch {
  readonly #clock: Clock;
  readonly #heardForMs: (nodeId: string) => number;
  /** Difference between wall clock and monotonic clock at the last check. */
  #aheadMs: number;
  #beganAtMonoMs: number;
  #jumps = 0;

  /** @param heardForMs - how long the leader has been in contact with a node; 0 if it is not. */
  constructor(clock: Clock, heardForMs: (nodeId: string) => number = () => Infinity) {
    this.#clock = clock;
    this.#heardForMs = heardForMs;
    this.#beganAtMonoMs = clock.monoMs();
    this.#aheadMs = clock.nowMs() - this.#beganAtMonoMs;
  }

  /** How often the wall clock has jumped. */
  jumps(): number {
    const monoMs = this.#clock.monoMs();
    const beforeMs = this.#aheadMs;
    this.#aheadMs = this.#clock.nowMs() - monoMs;
    if (Math.abs(this.#aheadMs - beforeMs) > MAX_SLEW_MS) {
      this.#jumps += 1;
      this.#beganAtMonoMs = monoMs;
    }
    return this.#jumps;
  }

  /** The watched time so far: for this node, or for the cluster if `nodeId` is empty. */
  forMs(nodeId: string): number {
    // Called for its effect: a jump of the clock restarts the watch.
    this.jumps();
    const steadyMs = this.#clock.monoMs() - this.#beganAtMonoMs;
    return Math.floor(nodeId === "" ? steadyMs : Math.min(steadyMs, this.#heardForMs(nodeId)));
  }
}
