import { NS_PER_MS } from "../../../base/units.ts";
import type { ServiceCondition, ServiceReport } from "../../../model/answers/service-report.ts";
import { SERVICE_DEFAULTS } from "../../../model/service/defaults.ts";
import { isProven } from "../../../model/service/proven.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isOutdated, precedesRestart } from "../../../model/service/restarts.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { findDependency } from "../../../model/service/start-order.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { compareByAge } from "../../../model/state/task-age.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import { overdueUpdateText, updateText } from "../../../model/state/update-text.ts";
import type { StateView } from "../../../model/state/view.ts";
import { taskBlocker } from "../../../model/state/wait-reasons.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { nodeOf } from "../../../orchestrator/core/nodes.ts";
import { hostShortageOf } from "./global-hosts.ts";
import { isJob, isStuck } from "./status.ts";
import { type Verdict, verdictOf } from "./verdict.ts";

/**
 * The report from which the command line decides whether a command has succeeded: the service's verdict
 * (verdict.ts), and facts about its update.
 */
export function reportOf(view: StateView, service: Service, nowMs: number): ServiceReport {
  const { id, spec, updateStatus: update } = service;
  const verdict = verdictOf(view, service, nowMs);
  const { running, missing, loops } = verdict;
  // If the service waits for dependencies and lacks no task, its old tasks serve and an update is pending.
  const hasOpenUpdate = service.startWait ? missing === 0 : update?.completedAtMs === 0;
  const shortage = hostShortageOf(view, service);
  const overdue = overdueUpdateText(service);
  const areHostsAway = shortage?.isLoss && shortage.away.length > 0;
  return {
    id,
    name: spec.Name,
    ...(areHostsAway
      ? { condition: "hosts-away", text: shortage.text }
      : { condition: conditionOf(view, service, verdict), text: verdict.reason }),
    ...(overdue !== null && { condition: "overdue", text: overdue }),
    ...(hasOpenUpdate && shortage === null && { taskCondition: taskConditionOf(verdict) }),
    running,
    missing,
    hasStarted: hasStarted(view, service),
    isJob: isJob(service),
    monitorMs: (spec.UpdateConfig?.Monitor || SERVICE_DEFAULTS.update.monitorNs) / NS_PER_MS,
    replacedVersion: replacedVersionOf(view, service),
    ...(loops.length > 0 && { loopedAtMs: Math.max(...loops.map(task => task.endedAtMs)) }),
    ...(update?.state.startsWith("rollback") && {
      rollback: { startedAtMs: update.startedAtMs, text: updateText(update.message) },
    }),
    ...assetWarningOf(view, service),
    ...(shortage?.isLoss === false && { warning: `${spec.Name} runs nowhere: ${shortage.text}` }),
    ...(verdict.condition === "monitoring" && isProven(view, service, nowMs) && { isProven: true }),
    ...failedHookOf(view, service),
  };
}

/** A container serves without the assets that its host could not copy, so only its note tells of them. */
function assetWarningOf(view: StateView, { id, spec }: Service): Pick<ServiceReport, "warning"> {
  if (readService(spec).assets.length === 0) return {};
  const noted = view.tasksOfService(id).filter(task => task.status.err && isServing(view, task));
  const notes = [...new Set(noted.map(({ status }) => status.err))];
  return notes.length === 0 ? {} : { warning: `${spec.Name}: ${notes.join("; ")}` };
}

function failedHookOf(view: StateView, service: Service): Pick<ServiceReport, "failedHook"> {
  const { id, specVersion } = service;
  const failed = view.tasksOfService(id).filter(({ status }) => status.hookFailure !== undefined);
  const task = failed.sort(compareByAge).at(-1);
  // A hook that has failed a release says nothing about the rollback that follows.
  if (task?.status.state === "failed" && task.specVersion !== specVersion) return {};
  return task ? { failedHook: { taskId: task.id, text: task.status.hookFailure ?? "" } } : {};
}

/** Refines the verdict's condition: a task that seems to start may wait for a down host, or have no node. */
function conditionOf(view: StateView, service: Service, verdict: Verdict): ServiceCondition {
  const { condition, notServing } = verdict;
  if (condition === "awaiting-dependency")
    return withDependencies(view, service).some(other => needsDownHost(view, other))
      ? "host-down"
      : condition;
  if (condition !== "starting" && condition !== "unhealthy") return condition;
  if (needsDownHost(view, service)) return "host-down";
  return notServing.length > 0 && notServing.every(isUnplaced) ? "unplaced" : condition;
}

/** The condition of the tasks alone, regardless of the state of the update. */
function taskConditionOf({ condition, loops, missing, notServing }: Verdict): ServiceCondition {
  if (loops.length > 0) return "crash-loop";
  if (missing === 0) return "monitoring";
  if (notServing.length === 0) return condition === "paused" ? "exited" : "starting";
  return notServing.every(isUnplaced) ? "unplaced" : "starting";
}

/** Whether all live tasks of the current spec have started. Tasks that await an update do not count. */
function hasStarted(view: StateView, service: Service): boolean {
  const check = new DirtyCheck(view, service);
  const present = view
    .tasksOfService(service.id)
    .filter(task => isWanted(task.desiredState) && !isTerminal(task.status.state))
    .filter(task => !check.isDirty(task));
  return (
    present.length > 0 &&
    present.every(({ status }) => status.state === "running" || status.pid > 0)
  );
}

/** Whether the scheduler has found no node for the task, for another reason than a move of its volumes. */
function isUnplaced(task: Task): boolean {
  return isStuck(task) && taskBlocker(task) !== "move";
}

function needsDownHost(view: StateView, { id }: Service): boolean {
  const tasks = view.tasksOfService(id);
  const isLost = ({ nodeId, status }: Task): boolean =>
    !isTerminal(status.state) && nodeOf(view, nodeId)?.status.state === "down";
  return tasks.some(isLost) && tasks.some(isUnplaced);
}

/** The service, and all services that it waits for directly or indirectly. */
function withDependencies(view: StateView, service: Service): readonly Service[] {
  const found = new Set([service]);
  for (const { spec, startWait } of found) {
    for (const { name } of startWait ? readService(spec).startsAfter : []) {
      const dependency = findDependency(full => view.serviceByName(full), spec, name);
      if (dependency !== undefined) found.add(dependency);
    }
  }
  return [...found];
}

/** The newest spec version whose tasks differ from those of the current spec. 0 if there is none. */
function replacedVersionOf(view: StateView, service: Service): number {
  const { id, spec, previousSpec, previousSpecVersion } = service;
  const isSame =
    sameTasks(previousSpec ?? spec, spec) && !precedesRestart(service, previousSpecVersion);
  const previous = isSame ? 0 : previousSpecVersion;
  return view
    .tasksOfService(id)
    .filter(task => isOutdated(view, service, task))
    .reduce((newest, task) => Math.max(newest, task.specVersion), previous);
}
