import type { TaskGroup } from "../base/async.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { FoundContainer } from "./core/container-view.ts";
import { planOwnership } from "./core/reconcile.ts";
import type { Executor } from "./executor.ts";
import { DEFAULT_STOP_GRACE_MS } from "./graceful-stop.ts";
import type { SharedContainers } from "./shared-containers.ts";
import type { StepSlots } from "./step-slots.ts";
import type { TaskRunner } from "./task-runner.ts";

/** Time between two audits. Audits make up for lost Engine events. */
const AUDIT_INTERVAL_MS = 60_000;
/** Maximum number of orphaned containers that one audit removes. */
const ORPHANS_PER_PASS = 64;

export interface ContainerAuditDeps {
  readonly executor: Pick<Executor, "list" | "stop" | "remove" | "removeFiles">;
  readonly slots: StepSlots;
  /** By task id. */
  readonly runners: ReadonlyMap<string, TaskRunner>;
  /**
   * Finds the tasks that use a container, by the id of the task that created it. There can be several,
   * because a task may take over the stopped container of its predecessor.
   */
  readonly shared: SharedContainers;
  /** Called after each comparison, with all containers that have this cluster's labels. */
  readonly onCompared: (found: readonly FoundContainer[]) => void;
  /** The group in which containers are removed; null before the agent runs. */
  readonly group: () => TaskGroup | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Compares the Engine's containers with the node's tasks. Each task's runner learns the state of its
 * container, and "orphans", containers of this cluster without a task, are removed.
 */
export class ContainerAudit {
  readonly #deps: ContainerAuditDeps;
  /**
   * Whether the managers have sent the complete list of this node's tasks. Until then, unknown
   * containers and files are kept, because this node may have lost its task database.
   */
  #confirmed = false;

  constructor(deps: ContainerAuditDeps) {
    this.#deps = deps;
  }

  get isConfirmed(): boolean {
    return this.#confirmed;
  }

  /** From now on, containers without a task are removed. */
  confirm(): void {
    this.#confirmed = true;
  }

  /** Runs an audit periodically until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(this.#deps.clock, AUDIT_INTERVAL_MS, signal);
      await this.tryOnce(signal);
    }
  }

  /** Runs one audit and only logs a failure, because the next audit repeats the work. */
  async tryOnce(signal: AbortSignal): Promise<void> {
    try {
      await this.once(signal);
    } catch (error) {
      this.#deps.logger.info("cannot compare containers", { error: errorMessage(error) });
    }
  }

  /** Runs one audit. Throws the Engine's errors. */
  async once(signal: AbortSignal): Promise<void> {
    const { executor, runners, shared, group, onCompared } = this.#deps;
    await this.#removeFiles();
    const found = await executor.list(signal);
    const idsOf = (creatorId: string): readonly string[] =>
      shared.usersOf(creatorId).map(({ record }) => record.status.containerId);
    const { containers, orphans } = planOwnership(idsOf, found);
    for (const runner of runners.values()) runner.observe(containers.get(runner.creatorId));
    onCompared(found);
    if (!this.#confirmed) return;
    for (const orphan of orphans.slice(0, ORPHANS_PER_PASS)) {
      group()?.start(`orphan ${orphan.name}`, inner => this.#remove(orphan, inner));
    }
  }

  /** Removes the secrets and configs of ended tasks, which a killed daemon may have left on the host. */
  async #removeFiles(): Promise<void> {
    const { executor, shared, logger } = this.#deps;
    const isUnknown = (taskId: string): boolean => shared.usersOf(taskId).length === 0;
    const isWanted = (taskId: string): boolean =>
      shared.needsFiles(taskId) || (!this.#confirmed && isUnknown(taskId));
    try {
      await executor.removeFiles(isWanted);
    } catch (error) {
      logger.warn("cannot remove the files of ended tasks", { error: errorMessage(error) });
    }
  }

  /** Removes all containers of this cluster on this node. */
  async removeAll(signal: AbortSignal): Promise<void> {
    const left = await this.#deps.executor.list(signal);
    // An image made by `docker commit` of a task keeps the task's labels. So a container that is not named
    // like a task may be a user's, and stays.
    const own = left.filter(({ hasOtherName }) => !hasOtherName);
    await Promise.all(own.map(container => this.#remove(container, signal)));
  }

  async #remove(orphan: FoundContainer, signal: AbortSignal): Promise<void> {
    const { executor, slots, logger } = this.#deps;
    logger.info("removing a container that no task owns", { container: orphan.name });
    try {
      await slots.stop.use(signal, () => executor.stop(orphan.id, DEFAULT_STOP_GRACE_MS, signal));
      await slots.remove.use(signal, () => executor.remove(orphan.id, orphan.taskId, signal));
    } catch (error) {
      // The next audit tries again.
      logger.warn("cannot remove a container", {
        container: orphan.name,
        error: errorMessage(error),
      });
    }
  }
}
