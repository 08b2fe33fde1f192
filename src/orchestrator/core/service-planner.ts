import { deepEqual } from "../../base/deep-equal.ts";
import type { ModeKind } from "../../model/service/docker-settings.ts";
import { readService } from "../../model/service/read-service.ts";
import { isScheduled } from "../../model/service/schedule-state.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import { nodesUnder } from "../../model/state/conditions.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import type { Node, Service, Task } from "../../model/state/rows.ts";
import { isTerminal, type TaskState } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { togglesHold } from "../../model/volumes/holds.ts";
import { mountedNames, servicesOfVolumes } from "../../model/volumes/users.ts";
import { holdBackUnproven } from "./canary.ts";
import { planClientWaits } from "./client-waits.ts";
import { ServiceDraft } from "./draft.ts";
import { planGlobal } from "./global.ts";
import { servicesAwaitingEndOf } from "./handover.ts";
import { endEarlierRuns, planGlobalJob, planReplicatedJob, planScheduledRun } from "./jobs.ts";
import { planMembers, removableNow } from "./members.ts";
import { mayRun } from "./nodes.ts";
import { orderKeysOf } from "./order-keys.ts";
import { hookKeysOf } from "./pre-start.ts";
import { cancelFailedMoves, startRelocations } from "./relocation.ts";
import { hasStoppedContainers, planReplicas } from "./replicated.ts";
import { outdatedNewTasks, withRunningSpec } from "./start-order-planner.ts";
import { outlastsStop } from "./stop-order.ts";
import { planSpares, switchKeysOf } from "./switch.ts";
import { planUpdate } from "./update.ts";

/**
 * Plans the tasks of a service: replicas or one task on each node, restarts, updates, rollbacks and
 * removal. One planner does all of this, because the decisions concern the same slots.
 */
export const servicePlanner: Planner = {
  name: "services",
  keysAreIndependent: true,
  keysOf: (event, view) => [
    ...keysOf(event, view),
    ...orderKeysOf(event, view),
    ...hookKeysOf(event, view),
    ...switchKeysOf(event, view),
  ],
  allKeys: view => [...view.table("services").all()].map(service => service.id),
  plan: planService,
};

function planService(view: StateView, key: string, ctx: PlanContext): Plan {
  const service = view.table("services").get(key);
  if (service === undefined) return EMPTY_PLAN;
  if (service.pendingDelete) return planRemoval(view, service);
  const { main, mode, isJob } = readService(service.spec);
  // Companions (sidecar services) have their own planner. After `compose stop`, a service is left alone until
  // the stopped services that depend on it have ended.
  if (main !== null || outlastsStop(view, service)) return EMPTY_PLAN;
  // While an update waits for the service's dependencies, plan with the spec that still runs.
  const running = withRunningSpec(view, service);
  const draft = new ServiceDraft(view, running, ctx);
  for (const task of outdatedNewTasks(view, service)) draft.setDesired(task, "remove");
  const stage = isScheduled(service) ? planScheduledRun : STAGES[mode];
  endEarlierRuns(draft);
  // Until an update has shown that its spec works, `holdBackUnproven` gives restarted tasks their old spec.
  if (isScheduled(service) || isJob) endRollback(draft);
  else holdBackUnproven(draft);
  if (hasStoppedContainers(draft)) draft.setService({ stoppedInVersion: service.specVersion });
  stage(draft);
  // After an automatic rollback, plan the tasks for the old spec at once.
  if (draft.service.specVersion !== running.specVersion) stage(draft);
  planSpares(draft);
  planClientWaits(draft);
  return draft.finish();
}

/**
 * How each mode plans its tasks. The second argument of `planUpdate` limits it to some slots; null means
 * all.
 */
const STAGES: { readonly [Mode in ModeKind]: (draft: ServiceDraft) => void } = {
  replicated: draft => {
    if (draft.isStateful) return planUpdate(draft, planMembers(draft));
    planReplicas(draft);
    cancelFailedMoves(draft);
    planUpdate(draft, null);
    startRelocations(draft);
  },
  global: draft => planUpdate(draft, planGlobal(draft)),
  "replicated-job": planReplicatedJob,
  "global-job": planGlobalJob,
};

/** Jobs have no rolling update, so the rollback of one is over when the old spec is back. */
function endRollback(draft: ServiceDraft): void {
  if (draft.service.updateStatus !== null) draft.setService({ updateStatus: null });
}

/** Deletes the service and its stored specs after its last task. */
function planRemoval(view: StateView, service: Service): Plan {
  // Services that depend on this one are still ending (removal-order-planner.ts).
  if (service.isNeeded === true) return EMPTY_PLAN;
  const changes: Change[] = [];
  const tasks = view.tasksOfService(service.id);
  const { stateful } = readService(service.spec);
  for (const { id, desiredState } of stateful ? removableNow(view, tasks) : tasks) {
    if (desiredState === "remove") continue;
    changes.push({ op: "patch", table: "tasks", id, fields: { desiredState: "remove" } });
  }
  if (tasks.length > 0) return { changes, wakeAtMs: null, notes: [] };
  for (const { id } of view.specsOfService(service.id)) {
    changes.push({ op: "delete", table: "serviceSpecs", id });
  }
  changes.push({ op: "delete", table: "services", id: service.id, ifVersion: service.version });
  return { changes, wakeAtMs: null, notes: [] };
}

function keysOf(event: RowEvent, view: StateView): Iterable<string> {
  if (event.table === "services")
    return [event.id, ...sharersOfVolumes(event.before, event.after, view)];
  if (event.table === "tasks") return keysOfTask(event.before, event.after, view);
  if (event.table === "nodes") return keysOfNode(event.id, event.before, event.after, view);
  if (event.table === "volumes") {
    return servicesOfVolumes(
      view,
      [event.before, event.after].flatMap(row => row?.name ?? []),
    );
  }
  // A hold, which keeps tasks from a volume that may have the wrong data, has begun or ended.
  if (togglesHold(event))
    return view
      .table("services")
      .unordered()
      .map(({ id }) => id);
  return [];
}

/**
 * The ids of the services that share a volume with a changed one. Its spec decides whether its tasks are
 * former writers (handover.ts), and whether the others keep the volume by default.
 */
function sharersOfVolumes(
  before: Service | null,
  after: Service | null,
  view: StateView,
): readonly string[] {
  if (before?.spec === after?.spec) return [];
  const names = [before, after].flatMap(row => (row === null ? [] : [...mountedNames(row).keys()]));
  return servicesOfVolumes(view, [...new Set(names)]);
}

/** The services to plan after a change of a task: its own, and those that may wait for its volumes. */
function keysOfTask(before: Task | null, after: Task | null, view: StateView): Iterable<string> {
  const task = after ?? before;
  if (task === null || task.serviceId === "") return [];
  if (before !== null && after !== null && !changesPlan(before, after, view)) return [];
  return [...servicesOfTask(task, view), ...servicesAwaitingEndOf(view, task)];
}

/** Only these changes of a task count: desired state, node, relocation, start, readiness and end. */
function changesPlan(before: Task, after: Task, view: StateView): boolean {
  if (mayRun(view, before) && !mayRun(view, after)) return true;
  // While new connections to the service are held back (`clientWait`), any report of the running task may say
  // that it now listens on its ports, which ends that wait.
  if (after.clientWait && after.status.state === "running") return true;
  // A prepared task lets its predecessor stop. And each report of its node erases the reason why it waits.
  if (after.desiredState === "ready" && after.status.state === "ready") return true;
  const isAsBefore =
    before.status.state === after.status.state && before.status.health === after.status.health;
  return (
    before.desiredState !== after.desiredState ||
    before.nodeId !== after.nodeId ||
    before.siteFailure !== after.siteFailure ||
    before.relocation !== after.relocation ||
    (!isAsBefore && isMilestone(after, view))
  );
}

/**
 * The id of the task's service. If that service is being removed, also the id of a new service with the
 * same name, which waits for the old tasks.
 */
function servicesOfTask({ serviceId, serviceName }: Task, view: StateView): readonly string[] {
  const service = view.table("services").get(serviceId);
  if (service !== undefined && !service.pendingDelete) return [serviceId];
  const successor = view.serviceByName(serviceName);
  return successor === undefined ? [serviceId] : [serviceId, successor.id];
}

/**
 * The task states that wake the planner of a stateful service: the update deadline begins, the next task
 * may start, or the task may have new volumes.
 */
const STATEFUL_MILESTONES: readonly TaskState[] = ["assigned", "ready", "running"];

/** Whether the task's new state can change a decision of this planner. */
function isMilestone(task: Task, view: StateView): boolean {
  const { status, serviceId, stateful } = task;
  if (stateful === true && STATEFUL_MILESTONES.includes(status.state)) return true;
  const service = view.table("services").get(serviceId);
  if (status.state !== "running") return isTerminal(status.state);
  return service !== undefined && waitsForRunning(service);
}

/**
 * Whether the planner must wake when a task of the service starts to run. This is so during an update,
 * and with start-first. Skipping other services avoids a thousand plans when a thousand tasks start.
 */
function waitsForRunning({ spec, updateStatus, startWait }: Service): boolean {
  // While an update waits for dependencies, an earlier one may go on, and its order is not in `spec`.
  if (startWait?.runs) return true;
  const state = updateStatus?.state ?? "completed";
  if (state !== "completed" && state !== "rollback_completed") return true;
  return readService(spec).startsFirst;
}

/**
 * Services with tasks on the node, and all global services, if a field that planners read has
 * changed.
 */
function keysOfNode(
  nodeId: string,
  before: Node | null,
  after: Node | null,
  view: StateView,
): Iterable<string> {
  if (before !== null && after !== null && samePlace(before, after)) return [];
  // swarmd avoids sick hosts only while most hosts are healthy. So a change of this node can also change how
  // the tasks on other sick hosts are treated.
  const tasks = [nodeId, ...nodesUnder(view, "avoid")].flatMap(id => view.tasksOfNode(id));
  const keys = new Set(tasks.flatMap(task => servicesOfTask(task, view)));
  for (const service of view.table("services").all()) {
    if (readService(service.spec).isGlobal) keys.add(service.id);
  }
  keys.delete("");
  return keys;
}

/** Whether two versions of a node are equal in all that placement reads: attributes and health. */
export function samePlace(a: Node, b: Node): boolean {
  return (
    a.status.state === b.status.state &&
    a.status.addr === b.status.addr &&
    a.losesPackets === b.losesPackets &&
    a.certRole === b.certRole &&
    deepEqual(a.spec, b.spec) &&
    deepEqual(a.description, b.description)
  );
}
