import { type Clock, sleep } from "../base/clock.ts";
import type { Logger } from "../base/logger.ts";

/** Identifies a plan in the log. */
export interface PlanName {
  readonly planner: string;
  readonly key: string;
  /** The name of the service that is planned. Absent: the plan concerns no single service. */
  readonly service?: string;
}

export interface RunningPlan extends PlanName {
  readonly sinceMs: number;
}

/** Stores which plan is running, in a place that survives a crash of the process. */
export interface PlanMarker {
  /** The plan during which the previous process ended; null if there is none. */
  readonly leftBehind: RunningPlan | null;
  /** Null: no plan is running. */
  mark(plan: RunningPlan | null): void;
}

export interface StallsDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Absent: a restart forgets all stalls. */
  readonly marker?: PlanMarker;
}

/** A leader that is blocked for this long, an election timeout, gives up leadership. */
const STALL_MS = 1_000;
/**
 * A stall is remembered for this multiple of its length: a stall of 10 s for 50 s. The same plan may block
 * each of the other managers in turn before this one leads again.
 */
const MEMORY_PER_STALL = 5;
/**
 * The longest pause. It gives a user time to remove the service that causes the stall, and still lets
 * planning resume and stop its tasks within a minute.
 */
const PAUSE_MAX_MS = 45_000;

interface Stall {
  readonly plan: PlanName;
  readonly tookMs: number;
  /** On the monotonic clock. */
  readonly untilMs: number;
}

/**
 * Keeps a slow plan from blocking one leader after the other. A stall is a plan that blocks the event loop
 * for so long that the manager loses its leadership. When that manager leads again, it pauses all planning
 * for a while and only answers requests, so that users can remove the cause. One object serves all terms of
 * a manager.
 */
export class Stalls {
  readonly #deps: StallsDeps;
  #running: RunningPlan | null = null;
  #last: Stall | null = null;

  constructor(deps: StallsDeps) {
    this.#deps = deps;
    // The previous process ended in the middle of a plan, perhaps killed because it hung. That counts as a
    // stall.
    const left = deps.marker?.leftBehind ?? null;
    if (left === null) return;
    const { sinceMs, ...plan } = left;
    this.#remember(plan, Math.max(STALL_MS, deps.clock.nowMs() - sinceMs));
  }

  /** Whether the next plan must wait for `pause`. */
  get needsPause(): boolean {
    return this.#last !== null && this.#deps.clock.monoMs() < this.#last.untilMs;
  }

  /** Called before a plan, and again when it turns to another service. */
  planning(plan: PlanName): void {
    this.#running = { ...plan, sinceMs: this.#running?.sinceMs ?? this.#deps.clock.nowMs() };
    this.#deps.marker?.mark(this.#running);
  }

  planned(tookMs: number): void {
    if (this.#running === null) return;
    const { sinceMs, ...plan } = this.#running;
    this.#running = null;
    this.#deps.marker?.mark(null);
    if (tookMs < STALL_MS) return;
    this.#deps.logger.warn("a plan took long", { ...plan, ms: tookMs });
    this.#remember(plan, tookMs);
  }

  /** Waits out the pause after a stall. If the term ends first, the pause is still due in the next term. */
  async pause(signal: AbortSignal): Promise<void> {
    if (this.#last === null) return;
    const { clock, logger } = this.#deps;
    const { plan, tookMs, untilMs } = this.#last;
    const pauseMs = Math.min(PAUSE_MAX_MS, Math.ceil(untilMs - clock.monoMs()));
    logger.error("planning pauses after a plan that blocked this manager: remove its cause", {
      ...plan,
      blockedMs: Math.round(tookMs),
      pauseMs,
    });
    await sleep(clock, pauseMs, signal);
    this.#last = null;
  }

  #remember(plan: PlanName, tookMs: number): void {
    this.#last = { plan, tookMs, untilMs: this.#deps.clock.monoMs() + MEMORY_PER_STALL * tookMs };
  }
}
