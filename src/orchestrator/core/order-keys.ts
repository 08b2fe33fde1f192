import { allDependencies, allDependents } from "../../model/service/start-order.ts";
import { isStopped } from "../../model/service/stopping.ts";
import type { RowEvent } from "../../model/state/change.ts";
import { mayHaveStarted } from "../../model/state/job-start.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { changesInterruption, interruptedServices, stopsTasks } from "../../model/volumes/moves.ts";
import { nodeOf } from "./nodes.ts";

/**
 * The ids of the services that the service planner must plan again after this event, because they may now
 * stop (stop-order.ts) or start (dependency-wait.ts). For example, a database that waits for its
 * application to stop is planned again when the application's task ends.
 */
export function orderKeysOf(event: RowEvent, view: StateView): readonly string[] {
  if (event.table !== "moves")
    return changedServices(event, view)
      .flatMap(service => waitingFor(view, service))
      .map(({ id }) => id);
  const move = event.after ?? event.before;
  const hasChanged =
    changesInterruption(event.before, event.after) ||
    event.before?.stopped?.length !== event.after?.stopped?.length;
  if (move === null || !hasChanged) return [];
  return interruptedServices(view, move)
    .flatMap(service => [service, ...allDependents(view, service)])
    .map(({ id }) => id);
}

/** The services whose change in this event others may be waiting for. */
function changedServices(
  { table, id, before, after }: RowEvent,
  view: StateView,
): readonly Service[] {
  const serviceOf = (serviceId = ""): Service[] => {
    const service = view.table("services").get(serviceId);
    return service === undefined ? [] : [service];
  };
  if (table === "services") return before === null ? [] : [before];
  if (table === "tasks")
    return [before, after].some(mayBeAwaited) ? serviceOf(before?.serviceId) : [];
  if (table !== "nodes" || before?.status.state === after?.status.state) return [];
  return [...new Set(view.tasksOfNode(id).flatMap(({ serviceId }) => serviceOf(serviceId)))];
}

/** Whether the task has started, so that other services may wait for its end or its readiness. */
function mayBeAwaited(task: Task | null): boolean {
  return (
    task !== null &&
    (task.status.state === "running" || task.status.pid > 0 || mayHaveStarted(task))
  );
}

/**
 * The services that may wait for this one: its dependencies that are due to stop, the services that a move
 * stops together with it, and its dependents that have a prepared task.
 */
function waitingFor(view: StateView, service: Service): readonly Service[] {
  const isOnDrainedNode = ({ id }: Service): boolean =>
    view
      .tasksOfService(id)
      .some(
        task =>
          task.status.state === "running" &&
          nodeOf(view, task.nodeId)?.spec.Availability === "drain",
      );
  const leaving = allDependencies(view, service)
    .map(dependency => dependency.service)
    .filter(dependency => isStopped(dependency) || isOnDrainedNode(dependency));
  const stopping = view
    .table("moves")
    .unordered()
    .filter(stopsTasks)
    .map(move => interruptedServices(view, move))
    .filter(all => all.some(({ id }) => id === service.id));
  const prepared = allDependents(view, service).filter(({ id }) =>
    view.tasksOfService(id).some(({ desiredState }) => desiredState === "ready"),
  );
  return [...leaving, ...stopping.flat(), ...prepared];
}
