import { withSignal } from "../base/async.ts";
import { errorMessage, isSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { type NamedTask, planNames, type Rename } from "./core/container-naming.ts";
import type { Executor } from "./executor.ts";

export interface ContainerNamerDeps {
  readonly executor: Pick<Executor, "list" | "rename">;
  /** The tasks of this node. Of tasks that have used the same container, only its current owner. */
  readonly tasks: () => readonly NamedTask[];
  readonly logger: Logger;
}

/** Renames containers in the background, so that a name conflict never delays or fails a task's start. */
export class ContainerNamer {
  readonly #deps: ContainerNamerDeps;
  #due = Promise.withResolvers<void>();

  constructor(deps: ContainerNamerDeps) {
    this.#deps = deps;
  }

  /** Schedules a check of all names. Each audit calls this too, which retries failed renames. */
  poke(): void {
    this.#due.resolve();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { executor, tasks, logger } = this.#deps;
    for (;;) {
      await withSignal(this.#due.promise, signal);
      this.#due = Promise.withResolvers();
      try {
        const found = await executor.list(signal);
        for (const rename of planNames(tasks(), found)) await this.#rename(rename, signal);
      } catch (error) {
        signal.throwIfAborted();
        logger.info("cannot rename containers", { error: errorMessage(error) });
      }
    }
  }

  async #rename({ containerId, name }: Rename, signal: AbortSignal): Promise<void> {
    try {
      await this.#deps.executor.rename(containerId, name, signal);
    } catch (error) {
      if (!isSwarmError(error, "already_exists")) throw error;
      // The plan of `up` tells the user how to free the name.
      this.#deps.logger.debug("another container has the name", { name });
    }
  }
}
