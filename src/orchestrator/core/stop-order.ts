import { readService } from "../../model/service/read-service.ts";
import { declaredRole, roleOf, runsContinuously } from "../../model/service/role.ts";
import { allDependents } from "../../model/service/start-order.ts";
import { isStopped } from "../../model/service/stopping.ts";
import { mayHaveStarted } from "../../model/state/job-start.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { interruptedServices, isInterruptedBy, keepsOrder } from "../../model/volumes/moves.ts";
import { stopsSlowly } from "../../model/volumes/slow-workers.ts";
import { isGone, isUp, nodeOf } from "./nodes.ts";

/**
 * Stops services in the order of their dependencies when a move, a drain or `compose stop` interrupts them
 * (docs/design/interruptions.md). For example, a database keeps running until its application has ended. A
 * "step" is a service that does its work once, such as a migration.
 */

/** The tasks of a step that a stop would interrupt half-way. Tasks on nodes that are down do not count. */
export function runsOfStep(view: StateView, { id, spec }: Service): readonly Task[] {
  if (declaredRole(spec) !== "step") return [];
  return view
    .tasksOfService(id)
    .filter(task => mayHaveStarted(task) && !isGone(nodeOf(view, task.nodeId)));
}

/** The running steps that depend on the service. They count on any node, because they use the network. */
export function runningStepsAfter(view: StateView, service: Service): readonly Service[] {
  return allDependents(view, service).filter(other => runsOfStep(view, other).length > 0);
}

/**
 * Whether the service keeps running until other services that the move stops have ended. It waits for its
 * dependents, and for slow workers, so that the site stays up while they finish.
 */
export function stopsLater(view: StateView, service: Service, move: VolumeMove): boolean {
  // `use` and `import` replace the present data, so further writes to it would be lost.
  if (move.kind === "use" || move.kind === "import") return false;
  if (!keepsOrder(move) || !keepsRunning(view, service) || stopsSlowly(view, service)) return false;
  const dependents = new Set(allDependents(view, service).map(({ id }) => id));
  const stops = (task: Task): boolean =>
    move.project !== undefined || isInterruptedBy(view, task, move);
  return interruptedServices(view, move)
    .filter(
      other => (dependents.has(other.id) || stopsSlowly(view, other)) && keepsRunning(view, other),
    )
    .some(other => runningTasks(view, other).some(stops));
}

/** Whether the task stays on its drained node for now, to finish its work or to serve its dependents. */
export function outlastsDrain(view: StateView, service: Service, task: Task): boolean {
  if (nodeOf(view, task.nodeId)?.spec.Availability !== "drain") return false;
  if (readService(service.spec).finishesInDrain && mayHaveStarted(task)) return true;
  const runsHere = (other: Service): boolean =>
    runningTasks(view, other).some(({ nodeId }) => nodeId === task.nodeId);
  return (
    task.status.state === "running" &&
    (allDependents(view, service).some(runsHere) ||
      runningStepsAfter(view, service).some(({ spec }) => readService(spec).finishesInDrain))
  );
}

/** Whether a service keeps running after `compose stop`, because its stopped dependents are still ending. */
export function outlastsStop(view: StateView, service: Service): boolean {
  if (!isStopped(service) || !runsContinuously(service.spec)) return false;
  return allDependents(view, service).some(
    other =>
      isStopped(other) && runsContinuously(other.spec) && runningTasks(view, other).length > 0,
  );
}

/** Whether the service is a server or a worker. Jobs are waited for before the first service stops. */
function keepsRunning(view: StateView, service: Service): boolean {
  return ["server", "worker"].includes(roleOf(view, service));
}

/** The running tasks of the service. Companions are omitted, because they end with their main tasks. */
function runningTasks(view: StateView, { id }: Service): readonly Task[] {
  return view.tasksOfService(id).filter(task => isUp(view, task) && !task.mainTaskId);
}
