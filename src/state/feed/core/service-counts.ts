import { type CountedTask, TaskCounts } from "../../../model/service/task-counts.ts";
import { isSilent } from "../../../model/state/serving.ts";
import type { DesiredState, TaskState } from "../../../model/state/task-state.ts";
import type { FeedTask } from "./objects.ts";
import type { Picture } from "./picture.ts";

export interface ServiceCounts {
  /** Running tasks, without those whose checks fail. */
  readonly running: number;
  /** Tasks that run and get no connections, because their checks fail. */
  readonly notReady: number;
  /** The number of tasks that should run. For a job, the tasks that have not completed. */
  readonly wanted: number;
}

/** Returns the numbers of tasks by service id, as `service ls` counts them. */
export function serviceCounts({ tables }: Picture): ReadonlyMap<string, ServiceCounts> {
  const counts = new Map([...tables.service.keys()].map(id => [id, new TaskCounts()]));
  for (const task of tables.task.values()) {
    const isNodeSilent = isSilent(tables.node.get(task.nodeId)?.state);
    counts.get(task.serviceId)?.add(counted(task), isNodeSilent);
  }
  return new Map(
    [...tables.service.values()].map(({ id, mode, replicas }) => {
      const { ready: running = 0, notReady = 0, wanted = 0 } = counts.get(id) ?? {};
      const isFixed = mode === "replicated" && replicas !== null;
      return [id, { running, notReady, wanted: isFixed ? replicas : wanted }];
    }),
  );
}

/** Converts a task of the feed to the form that `TaskCounts` counts. */
export function counted(task: FeedTask): CountedTask {
  const { slot, nodeId, desired, state, err, health } = task;
  const status = { state: state as TaskState, err, ...(health === undefined ? {} : { health }) };
  return { slot, nodeId, desiredState: desired as DesiredState, status };
}
