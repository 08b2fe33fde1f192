import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { type FailedProbes, PROBED, type ProbedCondition } from "../../model/state/host-faults.ts";

/**
 * Time is counted in ticks of a timer, not read from the clock. If the daemon itself stalls, only one tick
 * passes, so that does not count as a failure of the host.
 */
const TICK_MS = 5_000;
/** Interval between probes while they succeed. */
const INTERVAL_TICKS = 4;
/** A probe that has not succeeded this long after it was due raises its condition. */
const TIMEOUT_TICKS = 5;

export interface Probe {
  /** Does a little real work. Rejects with the reason, in words for users, or never ends. */
  run(signal: AbortSignal): Promise<void>;
  /** The reason to report while `run` hangs. */
  hanging?(): string;
}

export interface HostMonitorDeps {
  readonly probes: { readonly [Name in ProbedCondition]?: Probe };
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Watch {
  readonly name: ProbedCondition;
  readonly probe: Probe;
  /**
   * The tick at which the next probe is due. It only advances after a success, so a failed probe is
   * repeated at every tick, and `TIMEOUT_TICKS` counts from the first attempt.
   */
  dueAt: number;
  isRunning: boolean;
  /** The error of the last run; null if it succeeded, or if no run has ended yet. */
  error: string | null;
}

/**
 * Runs the probes of this host, such as a write to its disk. A probe that keeps failing or hangs raises a
 * *condition*, which the node reports to the managers (docs/design/conditions.md). A probe never overlaps
 * with itself, so hanging calls do not pile up.
 */
export class HostMonitor {
  readonly #deps: HostMonitorDeps;
  readonly #failed = new Map<ProbedCondition, string>();
  #tick = 0;

  constructor(deps: HostMonitorDeps) {
    this.#deps = deps;
  }

  get failed(): FailedProbes {
    return Object.fromEntries(this.#failed);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { probes, clock } = this.#deps;
    const watches = PROBED.flatMap((name): Watch[] => {
      const probe = probes[name];
      return probe === undefined ? [] : [{ name, probe, dueAt: 1, isRunning: false, error: null }];
    });
    for (;;) {
      await sleep(clock, TICK_MS, signal, "routine");
      this.#tick += 1;
      for (const watch of watches) {
        if (this.#tick >= watch.dueAt + TIMEOUT_TICKS) this.#raise(watch);
        if (this.#tick >= watch.dueAt && !watch.isRunning) void this.#try(watch, signal);
      }
    }
  }

  async #try(watch: Watch, signal: AbortSignal): Promise<void> {
    watch.isRunning = true;
    try {
      await watch.probe.run(signal);
      watch.error = null;
      // Align all probes to the same tick, so that they share a wake-up.
      watch.dueAt = this.#tick + INTERVAL_TICKS - (this.#tick % INTERVAL_TICKS);
      this.#clear(watch);
    } catch (error) {
      watch.error = errorMessage(error);
    } finally {
      watch.isRunning = false;
    }
  }

  /** Raises the condition. Its reason is not updated later, because each change is a Raft write. */
  #raise({ name, probe, error }: Watch): void {
    if (this.#failed.has(name)) return;
    const reason = error || probe.hanging?.() || "it does not answer";
    this.#failed.set(name, reason);
    this.#deps.logger.warn("a probe of this host fails", { condition: name, reason });
    this.#deps.onChange();
  }

  #clear({ name }: Watch): void {
    if (!this.#failed.delete(name)) return;
    this.#deps.logger.info("a probe of this host succeeds again", { condition: name });
    this.#deps.onChange();
  }
}
