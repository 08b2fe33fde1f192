import { DEFAULT_SWARM_SPEC } from "../../model/service/defaults.ts";
import { containerHolder, needsItsContainer } from "../../model/service/kept-containers.ts";
import { readService } from "../../model/service/read-service.ts";
import { isScheduled } from "../../model/service/schedule-state.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import { earliest, type Plan, type PlanContext, type Planner } from "../../model/state/planner.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { countedFailures } from "../../scheduler/core/failures.ts";
import { DirtyCheck } from "./dirty.ts";
import { groupBySlot, type Slot, slotKindOf } from "./draft.ts";
import { nodeOf } from "./nodes.ts";
import { taskRestartPolicy } from "./restart-delay.ts";
import { isUpdating } from "./update.ts";
import { evidenceOf } from "./update-progress.ts";

/**
 * Deletes rows that are no longer needed: removed tasks after their end, old tasks beyond the
 * cluster's limit, and spec versions without tasks (SwarmKit taskreaper). Keys are service ids,
 * also of deleted services.
 */
export const reaperPlanner: Planner = {
  name: "reaper",
  keysAreIndependent: true,
  keysOf,
  allKeys,
  plan: planReaping,
};

function allKeys(view: StateView): Iterable<string> {
  const keys = new Set<string>();
  for (const row of view.table("services").all()) keys.add(row.id);
  for (const row of view.table("tasks").all()) keys.add(row.serviceId);
  for (const row of view.table("serviceSpecs").all()) keys.add(row.serviceId);
  keys.delete("");
  return keys;
}

function keysOf(event: RowEvent, view: StateView): Iterable<string> {
  if (event.table === "services") return [event.id];
  if (event.table === "cluster") {
    return event.before?.spec === event.after?.spec ? [] : allKeys(view);
  }
  if (event.table === "nodes" && event.after === null) {
    return new Set(view.tasksOfNode(event.id).map(task => task.serviceId));
  }
  if (event.table === "tasks") return keysOfTask(event.before, event.after);
  return [];
}

function keysOfTask(before: Task | null, after: Task | null): Iterable<string> {
  const task = after ?? before;
  if (task === null || task.serviceId === "") return [];
  if (before === null || after === null) return [task.serviceId];
  const ended = isTerminal(after.status.state) && !isTerminal(before.status.state);
  // A stateful task takes over the addresses of its predecessor when it leaves the state "new". From then on,
  // the predecessor can be deleted.
  const admitted =
    task.stateful === true && before.status.state === "new" && after.status.state !== "new";
  const matters = ended || admitted || before.desiredState !== after.desiredState;
  return matters ? [task.serviceId] : [];
}

function neverAssigned(task: Task): boolean {
  return compareTaskStates(task.status.state, "assigned") < 0;
}

/** Ends a task that no node has received. No node will report it, so the reaper records its end. */
function endUnassigned(task: Task, nowMs: number): Change {
  const message = "shut down before it was assigned";
  const status = { ...task.status, state: "shutdown", timestampMs: nowMs, message } as const;
  return { op: "taskStatus", id: task.id, status };
}

/** Whether the task can be deleted: it has ended, was never assigned, or its node was removed. */
function isDead(view: StateView, task: Task): boolean {
  if (isTerminal(task.status.state)) return true;
  if (neverAssigned(task)) return true;
  return nodeOf(view, task.nodeId) === undefined;
}

function planReaping(view: StateView, serviceId: string, ctx: PlanContext): Plan {
  const service = view.table("services").get(serviceId);
  const tasks = view.tasksOfService(serviceId);
  const updates: Change[] = [];
  const toDelete = new Set<string>();
  for (const task of tasks) {
    const { id, desiredState } = task;
    if (desiredState === "remove") {
      if (isDead(view, task)) toDelete.add(id);
    } else if (service === undefined) {
      updates.push({ op: "patch", table: "tasks", id, fields: { desiredState: "remove" } });
    } else if (desiredState === "shutdown" && neverAssigned(task)) {
      updates.push(endUnassigned(task, ctx.nowMs));
    }
  }
  const history = service === undefined ? NO_HISTORY : expired(view, service, tasks, ctx.nowMs);
  for (const id of history.ids) toDelete.add(id);
  const changes = updates.filter(change => !("id" in change) || !toDelete.has(change.id));
  for (const id of toDelete) changes.push({ op: "delete", table: "tasks", id });
  const rest = tasks.filter(task => !toDelete.has(task.id));
  for (const id of unusedSpecs(view, serviceId, service, rest)) {
    changes.push({ op: "delete", table: "serviceSpecs", id });
  }
  return { changes, wakeAtMs: history.nextMs, notes: [] };
}

/** Old tasks to delete, and when to look again. */
interface Expired {
  readonly ids: readonly string[];
  readonly nextMs: number | null;
}

const NO_HISTORY: Expired = { ids: [], nextMs: null };

/**
 * The tasks beyond the history limit. The scheduler avoids nodes on which the service has failed recently,
 * and reads that from the failed tasks. So those stay until they no longer count, which is at `nextMs`.
 */
function expired(
  view: StateView,
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): Expired {
  const cluster = [...view.table("cluster").all()][0];
  const { TaskHistoryRetentionLimit: limit } = (cluster?.spec ?? DEFAULT_SWARM_SPEC).Orchestration;
  // A negative limit keeps all tasks.
  if (limit < 0 || tasks.length <= limit) return NO_HISTORY;
  const kind = slotKindOf(service);
  const slots = historiesOf(service, tasks);
  const update = isUpdating(service) ? new DirtyCheck(view, service) : null;
  const runsAsJob = readService(service.spec).isJob || isScheduled(service);
  const isResult = ({ jobIteration, status }: Task): boolean =>
    runsAsJob && jobIteration === service.jobIteration && status.state === "complete";
  const old = slots.flatMap(slot => {
    const evidence = update === null ? [] : evidenceOf(update, slot);
    const needed = [...evidence, slot.tasks.find(isResult), ...withNeededContainers(view, slot)];
    return expiredOf(view, slot, limit, needed);
  });
  // Failures matter to the scheduler only if it can choose among nodes.
  const hasChoice = kind === "number" && view.table("nodes").size > 1;
  if (old.length === 0 || !hasChoice) return { ids: old, nextMs: null };
  const counted = countedFailures(tasks, { specVersion: service.specVersion, nowMs });
  let nextMs: number | null = null;
  for (const id of old) nextMs = earliest(nextMs, counted.get(id) ?? null);
  return { ids: old.filter(id => !counted.has(id)), nextMs };
}

/**
 * The tasks whose containers must stay, for example to be started again after `compose stop`. A node removes
 * a container when the last task that refers to it is deleted.
 */
function withNeededContainers(view: StateView, { tasks, wanted }: Slot): readonly Task[] {
  return [
    ...tasks.filter(task => needsItsContainer(view, task)),
    ...wanted.flatMap(task => containerHolder(view, task) ?? []),
  ];
}

/**
 * Groups the tasks by slot. A service on a schedule has separate groups for each run, because a run is
 * kept or deleted as a whole.
 */
function historiesOf(service: Service, tasks: readonly Task[]): readonly Slot[] {
  const runs = Map.groupBy(tasks, task => (isScheduled(service) ? task.jobIteration : 0));
  return [...runs.values()].flatMap(run => {
    const slots = new Map<string, Slot>();
    groupBySlot(run, slotKindOf(service), slots);
    return [...slots.values()];
  });
}

/**
 * The ids of the oldest tasks of a slot beyond the limit. The live task counts toward the limit. These
 * tasks are always kept:
 * - as many as the restart policy needs to count attempts;
 * - the newest, which shows whether the slot needs another task;
 * - `evidence`: tasks by which a running update judges the slot, the task that has completed a job, and
 *   tasks whose containers must stay.
 */
function expiredOf(
  view: StateView,
  slot: Slot,
  limit: number,
  evidence: readonly (Task | undefined)[],
): string[] {
  const newest = slot.tasks.at(-1);
  if (newest === undefined) return [];
  // The new task still has to take over the addresses of the previous one.
  if (newest.stateful === true && newest.status.state === "new") return [];
  const { maxAttempts } = taskRestartPolicy(view, newest);
  const keep = maxAttempts > 0 ? Math.max(limit, maxAttempts + 1) : limit;
  const ids: string[] = [];
  for (const task of slot.tasks) {
    if (slot.tasks.length - ids.length <= keep) break;
    if (task === newest || evidence.includes(task) || isWanted(task.desiredState)) continue;
    if (isDead(view, task)) ids.push(task.id);
  }
  return ids;
}

function unusedSpecs(
  view: StateView,
  serviceId: string,
  service: Service | undefined,
  tasks: readonly Task[],
): string[] {
  const used = new Set(tasks.map(task => task.specVersion));
  if (service !== undefined) {
    used.add(service.specVersion);
    used.add(service.previousSpecVersion);
    // The version that keeps running while an update waits for other services.
    used.add(service.startWait?.runs ?? 0);
  }
  return view
    .specsOfService(serviceId)
    .filter(row => !used.has(row.specVersion))
    .map(row => row.id);
}
