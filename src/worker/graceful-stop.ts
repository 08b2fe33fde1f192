import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import { withLinked } from "../base/linked-controller.ts";
import { NS_PER_MS } from "../base/units.ts";
import type { AssignedTask } from "../model/node/assignment.ts";
import { readService } from "../model/service/read-service.ts";
import type { Executor } from "./executor.ts";
import type { TaskRecord } from "./local-store.ts";

/** Docker's default between stop signal and SIGKILL. */
export const DEFAULT_STOP_GRACE_MS = 10_000;
/** The Engine is assumed to have sent the stop signal this long after the request. */
const SIGNALED_AFTER_MS = 1_000;

/** The time between stop signal and SIGKILL. The task's own `grace` overrides that of its spec. */
export function stopGraceMs(assigned: AssignedTask): number {
  if (assigned.task.grace) return assigned.task.grace.ms;
  const graceNs = readService(assigned.spec).container.StopGracePeriod;
  return graceNs === undefined ? DEFAULT_STOP_GRACE_MS : Math.ceil(graceNs / NS_PER_MS);
}

interface GracefulStopDeps {
  readonly executor: Executor;
  readonly clock: Clock;
  /** Saves the time of the signal, so that a restarted daemon does not send it again. */
  readonly onSignaled: (atMs: number) => void;
}

/**
 * Stops a container, and sends its stop signal only once in a long grace period, even if swarmd restarts
 * meanwhile. Many queue workers take a second signal as the order to abort their job.
 */
export class GracefulStop {
  readonly #deps: GracefulStopDeps;
  /** The last stop with a long grace period. */
  #longStop: { readonly graceMs: number; readonly controller: AbortController } | null = null;

  constructor(deps: GracefulStopDeps) {
    this.#deps = deps;
  }

  /** Time left of a grace period whose signal was already sent. 0 if there is none. */
  leftMs({ assigned, signaledAtMs }: TaskRecord): number {
    if (signaledAtMs === undefined || assigned.task.isGraceOver) return 0;
    const passedMs = this.#deps.clock.nowMs() - signaledAtMs;
    return passedMs < 0 ? 0 : Math.max(0, stopGraceMs(assigned) - passedMs);
  }

  /** Cancels a running stop if the task has lost its grace period, or has got a shorter one. */
  observe(assigned: AssignedTask): void {
    if (this.#longStop === null) return;
    if (assigned.task.isGraceOver || stopGraceMs(assigned) < this.#longStop.graceMs)
      this.#longStop.controller.abort(new SwarmError("canceled", "the grace period is cut short"));
  }

  async run(
    containerId: string,
    { assigned, signaledAtMs }: TaskRecord,
    signal: AbortSignal,
  ): Promise<void> {
    const { executor, clock, onSignaled } = this.#deps;
    const graceMs = stopGraceMs(assigned);
    // If the signal was sent before, the caller has waited for `leftMs`.
    const hasNoGraceLeft = assigned.task.isGraceOver || signaledAtMs !== undefined;
    // Even after the grace period, stop briefly instead of killing: the first signal may not have arrived.
    if (hasNoGraceLeft || graceMs <= DEFAULT_STOP_GRACE_MS)
      return executor.stop(containerId, Math.min(graceMs, DEFAULT_STOP_GRACE_MS), signal);
    const atMs = clock.nowMs();
    using _timer = clock.setTimer("stop signal", SIGNALED_AFTER_MS, () => onSignaled(atMs));
    const controller = new AbortController();
    this.#longStop = { graceMs, controller };
    await withLinked([signal, controller.signal], both =>
      executor.stop(containerId, graceMs, both),
    );
  }
}
