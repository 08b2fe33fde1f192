import { deepEqual } from "../../base/deep-equal.ts";
import { readService } from "../../model/service/read-service.ts";
import { replicasOf, scaleOf } from "../../model/service/replicas.ts";
import { isScheduled } from "../../model/service/schedule-state.ts";
import { apiSpecOf } from "../../model/service/stopped-spec.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { holdBackUnproven } from "./canary.ts";
import { ServiceDraft, type Slot, wantedOf } from "./draft.ts";
import { endEarlierRuns } from "./jobs.ts";
import { mainTaskNode } from "./main-task.ts";
import { isAway, isGone, nodeOf } from "./nodes.ts";
import { MAX_NEW_TASKS_PER_PLAN } from "./replicated.ts";
import { createInSlot, planRestarts } from "./restart.ts";
import { isExhausted } from "./restart-policy.ts";
import { servicePlanner } from "./service-planner.ts";
import { withRunningSpec } from "./start-order-planner.ts";
import { planUpdate } from "./update.ts";

/**
 * Plans the tasks of companions (src/model/service/options/companion.ts). A companion is a sidecar: it has
 * one task for each task of its main service, on the same node. This planner runs after the service planner,
 * because it follows that planner's decisions.
 */
export const companionPlanner: Planner = {
  name: "companions",
  keysAreIndependent: true,
  keysOf,
  allKeys: view =>
    [...view.table("services").all()].filter(isCompanionService).map(service => service.id),
  plan: planCompanions,
};

function isCompanionService({ spec }: Service): boolean {
  return readService(spec).main !== null;
}

function planCompanions(view: StateView, key: string, ctx: PlanContext): Plan {
  const service = view.table("services").get(key);
  if (service === undefined || service.pendingDelete || !isCompanionService(service))
    return EMPTY_PLAN;
  const main = mainOf(view, service);
  const running = withRunningSpec(view, service);
  const draft = new ServiceDraft(view, running, ctx);
  // The service planner's preparations: stop the tasks of earlier runs, and let restarted tasks keep their
  // old spec while an update has not yet shown that the new one works.
  endEarlierRuns(draft);
  holdBackUnproven(draft);
  planPairs(draft, main);
  // After an automatic rollback, plan the tasks for the old spec at once.
  if (draft.service.specVersion !== running.specVersion) planPairs(draft, main);
  const plan = draft.finish();
  return { ...plan, changes: withModeOf(main, service, plan.changes) };
}

/** The main service. Undefined if it does not exist, or if it cannot have companions. */
function mainOf(view: StateView, { spec }: Service): Service | undefined {
  const main = view.serviceByName(readService(spec).main ?? "");
  if (main === undefined || isCompanionService(main) || isScheduled(main)) return undefined;
  return readService(main.spec).isJob ? undefined : main;
}

/**
 * Gives each live main task a task of the companion service, and restarts and updates those tasks. For a
 * companion, the key of a slot is the id of the main task.
 */
function planPairs(draft: ServiceDraft, main: Service | undefined): void {
  const { view } = draft;
  // `startWait.runs` is the spec version that runs while the service waits for its dependencies. It is 0 if
  // no version has started yet, and then the service gets no tasks.
  const mayStart = draft.service.startWait?.runs !== 0;
  for (const slot of draft.slots()) endWithMain(draft, slot);
  for (const slot of draft.slots()) placeBesideMain(draft, slot);
  const tasks = main === undefined ? [] : view.tasksOfService(main.id);
  const updatable = new Set<string>();
  let created = 0;
  for (const task of tasks) {
    if (!isWanted(task.desiredState) || isTerminal(task.status.state)) continue;
    // The main task's node is down. Leave the pair alone: both continue if the node returns.
    if (isAway(view, task)) continue;
    planRestarts(draft, task.id, "running");
    updatable.add(task.id);
    if (!mayStart || created === MAX_NEW_TASKS_PER_PLAN || isFilled(draft, draft.slot(task.id)))
      continue;
    const { id: mainTaskId, slot } = task;
    createInSlot(draft, { slot, nodeId: "", mainTaskId }, 0, "running");
    created += 1;
  }
  planUpdate(draft, updatable);
}

/**
 * Adds a patch that gives the companion the mode and replicas of its main service, because clients read
 * the number of tasks from the spec. A plan may change the row of a service only once, so the patch is
 * merged with an earlier one in `changes`.
 */
function withModeOf(
  main: Service | undefined,
  { id, spec, scaledTo: storedScaledTo = null, version: ifVersion }: Service,
  changes: readonly Change[],
): readonly Change[] {
  const Mode = main && apiSpecOf(main).Mode;
  // The number of replicas that autoscaling has chosen. Null without autoscaling.
  const scaledTo = main !== undefined && scaleOf(main) !== null ? replicasOf(main) : null;
  const isServicePatch = (change: Change): boolean =>
    change.op === "patch" && change.table === "services";
  const earlier = changes.find(isServicePatch);
  const fields = earlier?.op === "patch" && earlier.table === "services" ? earlier.fields : {};
  // An automatic rollback in this plan brings back an earlier mode.
  const planned = fields.spec ?? spec;
  const hasMode = Mode === undefined || deepEqual(planned.Mode, Mode);
  if (hasMode && scaledTo === storedScaledTo) return changes;
  const next = {
    ...fields,
    ...(!hasMode && { spec: { ...planned, Mode } }),
    ...(scaledTo !== storedScaledTo && { scaledTo }),
  };
  const change: Change = { op: "patch", table: "services", id, fields: next, ifVersion };
  return [...changes.filter(other => !isServicePatch(other)), change];
}

/** Stops the companion of a main task that has ended, and removes it once the main task is deleted. */
function endWithMain(draft: ServiceDraft, slot: Slot): void {
  const main = draft.view.table("tasks").get(slot.key);
  const isOfOtherService = main?.serviceName !== readService(draft.service.spec).main;
  if (main !== undefined && !isOfOtherService && !hasEnded(draft.view, main)) return;
  for (const task of slot.tasks) {
    draft.setDesired(task, main === undefined ? "remove" : "shutdown");
  }
}

/**
 * Whether the main task has ended. While it is still stopping, its node stops the companion itself. A
 * task that should stop on a node that is down counts as ended.
 */
function hasEnded(view: StateView, { status, desiredState, nodeId }: Task): boolean {
  if (isTerminal(status.state)) return true;
  return !isWanted(desiredState) && nodeId !== "" && isGone(nodeOf(view, nodeId));
}

function isFilled(draft: ServiceDraft, slot: Slot | undefined): boolean {
  return slot !== undefined && (wantedOf(slot).length > 0 || isExhausted(draft, slot));
}

/** Assigns waiting companions to the node of their main task. The gate needs that node, so it comes first. */
function placeBesideMain(draft: ServiceDraft, slot: Slot): void {
  const nodeId = mainTaskNode(draft.view.table("tasks").get(slot.key));
  if (nodeId === null) return;
  for (const task of wantedOf(slot)) if (task.nodeId === "") draft.setNode(task, nodeId);
}

/**
 * The companions of changed main tasks, and companions whose own tasks or services have changed.
 */
function keysOf(event: RowEvent, view: StateView): Iterable<string> {
  const keys = new Set<string>();
  for (const name of mainNamesIn(event)) {
    for (const { id } of view.companionsOf(name)) keys.add(id);
  }
  for (const id of servicePlanner.keysOf(event, view)) {
    const service = view.table("services").get(id);
    if (service !== undefined && isCompanionService(service)) keys.add(id);
  }
  return keys;
}

function mainNamesIn({ table, before, after }: RowEvent): readonly string[] {
  if (table === "services") return [before, after].map(row => row?.spec.Name ?? "");
  if (table !== "tasks" || !concernsCompanion(before, after)) return [];
  return [(after ?? before)?.serviceName ?? ""];
}

/**
 * Whether the change of a main task matters to its companions: it was created, deleted or placed,
 * has to end or has ended.
 */
function concernsCompanion(before: Task | null, after: Task | null): boolean {
  if (before === null || after === null) return true;
  return (
    before.desiredState !== after.desiredState ||
    mainTaskNode(before) !== mainTaskNode(after) ||
    isTerminal(before.status.state) !== isTerminal(after.status.state)
  );
}
