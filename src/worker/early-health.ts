import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { ContainerView } from "./core/container-view.ts";
import type { Executor } from "./executor.ts";

const FIRST_DELAY_MS = 200;
/** The delay grows to this share of the container's age, so a late start is noticed a little late. */
const AGE_SHARE = 1 / 8;
/** The delay is at least this multiple of the check's duration, to leave CPU time to the starting program. */
const COST_FACTOR = 2;

interface EarlyHealthDeps {
  readonly executor: Pick<Executor, "passesHealthCheck">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onChange: () => void;
}

/**
 * Runs the health check of a starting container until it passes. The Engine first runs it after a whole
 * interval, often 30 s. Failures here do not count: only the Engine calls a container unhealthy.
 */
export class EarlyHealth {
  readonly #deps: EarlyHealthDeps;
  /** The process that is being checked; 0 if none. */
  #pid = 0;
  #checking = new AbortController();
  #passedPid: number | null = null;

  constructor(deps: EarlyHealthDeps) {
    this.#deps = deps;
  }

  /**
   * Checks this container while the Engine has no result for it. With null, it stops. A program that has
   * opened all its ports (`isListening`) gets its first check at once.
   */
  follow(container: ContainerView | null, isListening = false): void {
    const isDue = container?.phase === "running" && container.health === "starting";
    const pid = isDue && container.pid !== this.#passedPid ? container.pid : 0;
    if (pid === this.#pid) return;
    this.#pid = pid;
    this.#checking.abort();
    if (container === null || pid === 0) return;
    this.#checking = new AbortController();
    const { signal } = this.#checking;
    this.#check(container, isListening ? 0 : FIRST_DELAY_MS, signal).catch((error: unknown) => {
      if (!signal.aborted)
        this.#deps.logger.info("the health check is left to the Engine", {
          error: errorMessage(error),
        });
    });
  }

  /** Returns the view with the health "healthy" if the container has passed a check here, else unchanged. */
  applyTo(container: ContainerView | null): ContainerView | null {
    const hasPassed = container?.health === "starting" && container.pid === this.#passedPid;
    return hasPassed ? { ...container, health: "healthy" } : container;
  }

  async #check(
    { id, pid }: ContainerView,
    firstDelayMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { executor, clock, onChange } = this.#deps;
    const beganMs = clock.monoMs();
    for (let delayMs = firstDelayMs; ;) {
      await sleep(clock, delayMs, signal);
      const askedMs = clock.monoMs();
      if (await executor.passesHealthCheck(id, signal)) break;
      const nowMs = clock.monoMs();
      delayMs = Math.max(
        FIRST_DELAY_MS,
        AGE_SHARE * (nowMs - beganMs),
        COST_FACTOR * (nowMs - askedMs),
      );
    }
    this.#passedPid = pid;
    onChange();
  }
}
