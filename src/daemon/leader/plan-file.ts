import { closeSync, existsSync, openSync, readFileSync, writeSync } from "node:fs";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { PlanMarker, RunningPlan } from "../../orchestrator/stalls.ts";

/**
 * Records which planner is running, so that the next process can tell which one hung if the watchdog
 * kills this process. The file's first line is the running plan as JSON, or is empty. It is written
 * before each plan, which takes microseconds because `/run` is in memory. File errors are logged, and
 * never stop the manager.
 */
export class PlanFile implements PlanMarker {
  /** The plan that was running when the previous process ended, if any. */
  readonly leftBehind: RunningPlan | null = null;
  readonly #logger: Logger;
  #fd: number | null = null;

  constructor(path: string, logger: Logger) {
    this.#logger = logger;
    try {
      const [line = ""] = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
      this.#fd = openSync(path, "w", 0o600);
      if (line !== "") this.leftBehind = JSON.parse(line) as RunningPlan;
    } catch (error) {
      this.#warn(error);
    }
  }

  mark(plan: RunningPlan | null): void {
    if (this.#fd === null) return;
    try {
      writeSync(this.#fd, `${plan === null ? "" : JSON.stringify(plan)}\n`, 0);
    } catch (error) {
      this.#warn(error);
      this.close();
    }
  }

  close(): void {
    if (this.#fd !== null) closeSync(this.#fd);
    this.#fd = null;
  }

  #warn(error: unknown): void {
    this.#logger.warn("cannot use the file that names the running plan", {
      error: errorMessage(error),
    });
  }
}
