import { Backoff, type BackoffOptions } from "../base/backoff.ts";
import { type Clock, sleep, type Timer } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Rng } from "../base/rng.ts";
import type { ContainerView } from "./core/container-view.ts";
import { EngineOutage } from "./engine-outage.ts";
import type { ContainerEvent, Executor, ExecutorEvent } from "./executor.ts";

/** Shorter outages are not mentioned in the tasks' status. */
export const ENGINE_LOST_REPORT_MS = 10_000;
/**
 * Interval of `onStillLost`, which may end tasks. The first call comes this long after `onLost`, so that
 * the leader learns of the outage before any task ends.
 */
export const STILL_LOST_EVERY_MS = 5_000;
/** Delay before processes are checked. A working Engine has reported the container's state by then. */
const PROCESS_CHECK_MS = 500;
/** Short, because all starts wait for the Engine, and a refused connection costs little. */
const RECONNECT: BackoffOptions = { baseMs: 100, maxMs: 250 };

export interface EngineWatchDeps {
  readonly executor: Pick<Executor, "watch">;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
  /**
   * The Engine answers for the first time or again. Everything known about containers may be
   * outdated.
   */
  readonly onConnected: (signal: AbortSignal) => Promise<void>;
  readonly onContainer: (event: ContainerEvent) => void;
  /** Called after each attempt to reach the Engine and list its containers, whether or not it succeeded. */
  readonly onListed: () => void;
  /** The stream of events has ended, perhaps because the Engine has shut down. */
  readonly onDisconnected: () => void;
  /** True when the outage is long enough to be mentioned, false when the Engine is back. */
  readonly onLost: (lost: boolean) => void;
  /** Called periodically until the Engine is back. */
  readonly onStillLost: (mayKeepContainers: boolean) => void;
  /**
   * Checks, without the Engine, whether the processes of tasks still live. Called shortly after events, and
   * periodically while the Engine is unreachable.
   */
  readonly checkProcesses: (isEngineAway: boolean) => void;
}

/** Follows the Engine's events, and reconnects with backoff when the stream ends. */
export class EngineWatch {
  readonly #deps: EngineWatchDeps;
  readonly #outage: EngineOutage;
  #lostTimer: Timer | null = null;
  #checkTimer: Timer | null = null;

  /** `bootedAtMs`: when this host started, epoch ms; 0 = unknown. */
  constructor(options: { readonly bootedAtMs: number }, deps: EngineWatchDeps) {
    this.#deps = deps;
    this.#outage = new EngineOutage(options, deps);
  }

  /** Whether the Engine or the host ended the container. */
  hasInterrupted(container: ContainerView): boolean {
    return this.#outage.hasInterrupted(container);
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { executor, clock, rng, onListed } = this.#deps;
    const backoff = new Backoff(RECONNECT, rng);
    try {
      while (!signal.aborted) {
        try {
          for await (const event of executor.watch(signal)) {
            await this.#onEvent(event, signal);
            backoff.reset();
          }
        } catch (error) {
          if (signal.aborted) return;
          this.#onLost(error);
        }
        onListed();
        await sleep(clock, backoff.nextMs(), signal);
      }
    } finally {
      this.#lostTimer?.cancel();
      this.#checkTimer?.cancel();
    }
  }

  async #onEvent(event: ExecutorEvent, signal: AbortSignal): Promise<void> {
    if (event.kind !== "connected") {
      this.#deps.onContainer(event);
      this.#checkSoon();
      return;
    }
    this.#outage.recordEngine(event.engine);
    await this.#deps.onConnected(signal);
    this.#onBack();
    this.#deps.onListed();
  }

  #onLost(error: unknown): void {
    const { clock, logger, onLost } = this.#deps;
    this.#deps.onDisconnected();
    if (!this.#outage.recordLost()) return;
    logger.warn("the Docker Engine does not answer", { error: errorMessage(error) });
    this.#checkSoon();
    this.#lostTimer = clock.setTimer("engine lost", ENGINE_LOST_REPORT_MS, () => {
      onLost(true);
      this.#scheduleStillLost();
    });
  }

  /**
   * Schedules a check of the processes. An Engine that is shutting down still sends the event that a
   * container has died, but no longer answers the inspection that would confirm it.
   */
  #checkSoon(): void {
    this.#checkTimer ??= this.#deps.clock.setTimer("processes", PROCESS_CHECK_MS, () => {
      this.#checkTimer = null;
      this.#deps.checkProcesses(this.#outage.ongoing);
      if (this.#outage.ongoing) this.#checkSoon();
    });
  }

  #scheduleStillLost(): void {
    this.#lostTimer = this.#deps.clock.setTimer("engine still lost", STILL_LOST_EVERY_MS, () => {
      this.#deps.onStillLost(this.#outage.mayKeepContainers);
      this.#scheduleStillLost();
    });
  }

  #onBack(): void {
    this.#lostTimer?.cancel();
    if (this.#outage.ongoing) this.#deps.logger.info("the Docker Engine answers again");
    this.#outage.recordBack();
    this.#deps.onLost(false);
  }
}
