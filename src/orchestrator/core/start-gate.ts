import { replicaName } from "../../model/answers/slot-views.ts";
import { containerHolder } from "../../model/service/kept-containers.ts";
import { readService } from "../../model/service/read-service.ts";
import { mayOverlap } from "../../model/service/relocation.ts";
import { nodeTestOf } from "../../model/service/stopping.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import {
  isRoutine,
  isWait,
  mainWait,
  textOf,
  type Wait,
  waitOf,
} from "../../model/state/wait-reasons.ts";
import { dependencyWait } from "./dependency-wait.ts";
import { type ServiceDraft, slotKey, wantedOf } from "./draft.ts";
import { runsGlobal } from "./global-nodes.ts";
import { isAway, isUp, nodeOf } from "./nodes.ts";
import { updatePolicyOf } from "./policy.ts";
import { waitAsHook, waitForHooks } from "./pre-start.ts";
import { mayStart, startsAtMs } from "./restart-delay.ts";
import { isExhausted } from "./restart-policy.ts";
import { isStarted } from "./slot-home.ts";

/**
 * The gate that every task of a service passes on its way from the desired state "ready" to its start. A
 * rule's result both holds the task back and explains it (docs/design/starts.md).
 */

interface Start {
  readonly draft: ServiceDraft;
  readonly view: StateView;
  readonly service: Service;
  readonly nowMs: number;
  readonly task: Task;
  /** The key of the task's slot, and the tasks of that slot, the oldest first. */
  readonly key: string;
  readonly tasks: readonly Task[];
}

/** The first rule that objects gives the reason. A task starts only if none does. */
const RULES: readonly ((start: Start) => Wait | null)[] = [
  nodeOfGlobal,
  restartDelay,
  preparation,
  formerWriter,
  dependencies,
  predecessor,
  hooks,
  client,
  mainTask,
  previousReplica,
];

/** Desired state of a started task: tasks of jobs complete, others run. */
export type RunState = "running" | "complete";

/** Starts those prepared tasks of the slot that need not wait any more. */
export function planPromotions(draft: ServiceDraft, key: string, run: RunState): void {
  for (const task of wantedOf(draft.slot(key))) {
    if (task.desiredState === "ready" && !isTerminal(task.status.state)) promote(draft, task, run);
  }
}

/** Lets a prepared task start, or else records why it waits. */
export function promote(draft: ServiceDraft, task: Task, run: RunState): void {
  const wait = whyNotStart(draft, task);
  if (wait === null) {
    draft.setDesired(task, run);
    return;
  }
  draft.wakeAt(wait.wakeAtMs);
  const { state, err, message } = task.status;
  // Until the task is prepared, others write its status. After that, an error of its node comes first.
  if (state !== "ready" || (err !== "" && !isWait(err))) return;
  if (isRoutine(wait)) draft.explain(task, "", textOf(wait));
  else draft.explain(task, textOf(wait), isWait(message) ? "prepared" : message);
}

/** Why the prepared task must not start yet, in the state that the draft has planned. Null if it may. */
function whyNotStart(draft: ServiceDraft, task: Task): Wait | null {
  const { view, service, nowMs } = draft;
  const key = slotKey(task, draft.kind);
  const start = { draft, view, service, nowMs, task, key, tasks: draft.slot(key)?.tasks ?? [] };
  for (const rule of RULES) {
    const wait = rule(start);
    if (wait !== null) return wait;
  }
  return null;
}

/** The tasks of other services are replaced if their node is lost, and may start on one that is paused. */
function nodeOfGlobal({ draft, view, service, key }: Start): Wait | null {
  const node = draft.kind === "node" ? nodeOf(view, key) : undefined;
  const meets = nodeTestOf(service);
  return node === undefined || runsGlobal(view, meets, node) ? null : waitOf("node", {});
}

function restartDelay({ view, task, tasks, nowMs }: Start): Wait | null {
  const startsMs = startsAtMs(view, task, tasks);
  return mayStart(task, startsMs, nowMs) ? null : waitOf("delay", {}, startsMs);
}

/**
 * A replica that has dependencies and will start an existing container again is prepared first. If its host
 * is down, they may be down too, so whether to wait for them can be decided only after the host has returned.
 */
function preparation({ draft, view, service, task }: Start): Wait | null {
  if (compareTaskStates(task.status.state, "ready") >= 0 || draft.kind === "main") return null;
  if (readService(service.spec).startsAfter.length === 0) return null;
  return containerHolder(view, task) === null ? null : waitOf("unprepared", {});
}

function formerWriter({ draft }: Start): Wait | null {
  if (draft.formerWriter === null) return null;
  const { task, volume } = draft.formerWriter;
  return waitOf("writer", { service: task.serviceName, volume });
}

/** A companion follows its main task instead. */
function dependencies(start: Start): Wait | null {
  if (start.draft.kind === "main") return null;
  return dependencyWait(start, "move") ?? dependencyWait(start, "restart");
}

/**
 * No container of the slot may still run, however long its grace period, and no task on a down node may be
 * able to come back.
 */
function predecessor({ draft, view, service, key }: Start): Wait | null {
  const isInTheWay = (other: Task): boolean => {
    if (draft.isStateful) return isStarted(other);
    if (isAway(view, other)) return true;
    // A task that is being relocated must end first, unless the service allows an overlap.
    if (other.relocation) return other.desiredState !== "ready" && !mayOverlap(service.spec);
    // An old task keeps running until its successor is prepared (update.ts).
    const isOld = other.specVersion !== service.specVersion;
    return isOld && isStarted(other) && updatePolicyOf(service).order !== "start-first";
  };
  const isOccupied = draft.isEnding(key) || wantedOf(draft.slot(key)).some(isInTheWay);
  return isOccupied ? waitOf("predecessor", {}) : null;
}

/** A service and its `pre_start` hooks take turns at the files that they share. */
function hooks({ draft, task }: Start): Wait | null {
  return waitForHooks(draft, task) ?? waitAsHook(draft, task);
}

/** The command of `compose run` attaches to the container before its start, so that it loses no output. */
function client({ service }: Start): Wait | null {
  return readService(service.spec).oneOff === "waiting" ? waitOf("client", {}) : null;
}

/** A companion starts with its main task, whose id is the key of its slot. */
function mainTask({ draft, view, key }: Start): Wait | null {
  const main = draft.kind === "main" ? view.table("tasks").get(key) : undefined;
  return main?.desiredState === "ready" ? mainWait(main) : null;
}

/** With an ordered start, a replica waits for the one before it, unless that will never run again. */
function previousReplica({ draft, view, service, task }: Start): Wait | null {
  if (draft.kind !== "number" || !readService(service.spec).startsInOrder) return null;
  const before = draft.slot(String(task.slot - 1));
  if (before === undefined || isExhausted(draft, before)) return null;
  if (before.wanted.some(other => isUp(view, other))) return null;
  return waitOf("previous", { replica: replicaName(service.spec.Name, before.slot) });
}
