import type { Service, Task, TaskStatus } from "../state/rows.ts";
import { isFit } from "../state/serving.ts";
import { isWanted } from "../state/task-state.ts";
import { readService } from "./read-service.ts";
import { replicasOf } from "./replicas.ts";
import { isScheduled } from "./schedule-state.ts";

/** The fields of a task that the counts depend on. */
export type CountedTask = Pick<Task, "slot" | "nodeId" | "desiredState"> & {
  readonly status: Pick<TaskStatus, "state" | "health" | "err">;
};

/** Docker's `ServiceStatus`: the numbers of running and wanted tasks. */
export interface ServiceStatus {
  readonly running: number;
  /** Tasks that run and get no connections, because their checks fail. */
  readonly notReady: number;
  readonly desired: number;
  readonly completed: number;
}

/** Counts the tasks of a service. All lists, metrics and pages use this class, so that they agree. */
export class TaskCounts {
  /**
   * Running tasks that take connections, and those that are still ending. The latter count because
   * users wait for 0 before they touch the data of a service that they have scaled to 0.
   */
  ready = 0;
  /** Running tasks whose checks fail, so they get no connections. */
  notReady = 0;
  /** Completed tasks of a job. */
  completed = 0;
  readonly #wantedSlots = new Set<number | string>();

  /**
   * The tasks that should run and have not completed. A task that waits for its restart counts. Two
   * tasks count once while one replaces the other.
   */
  get wanted(): number {
    return this.#wantedSlots.size;
  }

  /**
   * Counts a task. On a silent host it does not count as running, and a global service wants no task
   * there.
   */
  add(task: CountedTask, isHostSilent: boolean): void {
    const { slot, nodeId, desiredState, status } = task;
    const isDone = status.state === "complete" && desiredState === "complete";
    if (status.state === "complete") this.completed += 1;
    // Tasks of global services have slot 0, so their node stands for the slot.
    const isGlobalOnSilentHost = isHostSilent && slot === 0;
    if (isWanted(desiredState) && !isDone && !isGlobalOnSilentHost) {
      this.#wantedSlots.add(slot || nodeId);
    }
    if (isHostSilent || status.state !== "running") return;
    if (isNotReady(task)) this.notReady += 1;
    else this.ready += 1;
  }
}

/**
 * The number of tasks that a replicated service should have, even if none is restarted any more. Null for
 * global services, jobs and services on a schedule.
 */
export function fixedReplicas(service: Service): number | null {
  const { mode } = readService(service.spec);
  return mode === "replicated" && !isScheduled(service) ? replicasOf(service) : null;
}

/** Whether the task runs, and gets no connections because its checks fail. */
export function isNotReady({
  desiredState,
  status,
}: Omit<CountedTask, "slot" | "nodeId">): boolean {
  return status.state === "running" && isWanted(desiredState) && !isFit(status);
}
