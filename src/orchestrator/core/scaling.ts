import { NO_IDS } from "../../base/ids.ts";
import type { Usage } from "../../model/node/usage.ts";
import { capacityOf, type Scale, type ScaleGoal } from "../../model/service/options/scale.ts";
import { readService } from "../../model/service/read-service.ts";
import { replicasOf, withinRange } from "../../model/service/replicas.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isFit } from "../../model/state/serving.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { ServiceDraft } from "./draft.ts";
import { elapsedMs } from "./elapsed.ts";
import { FreePlaces } from "./free-places.ts";
import { isUp } from "./nodes.ts";
import { hasOpenUpdate } from "./relocation.ts";

/** Decides how many replicas a load needs, by the rules of Kubernetes' autoscaler. */

/** A load that is this close to its target changes nothing. */
const TOLERANCE = 0.1;
/** Tasks are measured only after they have run this long. Earlier values may still cover the start-up. */
const WARM_UP_MS = 30_000;
/** A service scales down only after its load has needed fewer replicas for this long. */
export const QUIET_MS = 300_000;
/** One step adds this many replicas at most, or doubles them if that is more. */
const STEP_MAX = 4;
const NANO = 1e9;

/** By task id. Tasks that are starting, or could not be measured, are missing. */
export interface Loads {
  readonly usage: ReadonlyMap<string, Usage>;
  readonly metrics: ReadonlyMap<string, number>;
}

export interface Advice {
  /** The replicas for the load of this moment. */
  readonly replicas: number;
  /** For users, such as "4 of 2..10: CPU at 64 %, target 70 %". */
  readonly text: string;
}

/**
 * The tasks whose load counts, one per slot. Unhealthy tasks count too, because overload may be the cause.
 */
export function measuredTasks(view: StateView, service: Service, nowMs: number): readonly Task[] {
  const settled = view
    .tasksOfService(service.id)
    .filter(
      task =>
        isUp(view, task) &&
        isWanted(task.desiredState) &&
        elapsedMs(nowMs, task.runningSinceMs) >= WARM_UP_MS,
    );
  return [...new Map(settled.map(task => [task.slot, task])).values()];
}

/**
 * The replicas that the most demanding goal needs, limited by the range, the size of a step and the free
 * room.
 */
export function advise(
  view: StateView,
  service: Service,
  scale: Scale,
  { loads, nowMs }: { readonly loads: Loads; readonly nowMs: number },
): Advice {
  const present = replicasOf(service);
  const tasks = measuredTasks(view, service, nowMs);
  const readings = scale.goals.map(goal => {
    const values = tasks.flatMap(task => loadOf(view, task, goal, loads) ?? []);
    return { goal, values };
  });
  // A task that is not ready gets no requests, so its low load must not remove replicas.
  const minimum = tasks.every(({ status }) => isFit(status)) ? 0 : present;
  const needed = Math.max(
    minimum,
    ...readings.map(({ goal, values }) => neededFor(goal, values, present)),
  );
  const desired = Math.min(withinRange(scale, needed), Math.max(2 * present, present + STEP_MAX));
  const parts = readings.map(({ goal, values }) => readingText(goal, values, present));
  let replicas = desired;
  if (desired > present) {
    replicas = present + roomFor(view, service, desired - present, nowMs);
    if (replicas === present) parts.push("no node has room for more");
  } else if (desired < present && (hasOpenUpdate(service) || service.startWait)) {
    replicas = present;
    parts.push("fewer after the update");
  } else if (desired < present) parts.push("fewer after five quiet minutes");
  return { replicas, text: `${present} of ${scale.min}..${scale.max}: ${parts.join("; ")}` };
}

/**
 * The task's load, in the unit of the goal's target. The capacity comes from the task's own spec, which
 * may be older than the service's.
 */
function loadOf(
  view: StateView,
  task: Task,
  { kind }: ScaleGoal,
  loads: Loads,
): number | undefined {
  if (kind === "metric") return loads.metrics.get(task.id);
  const usage = loads.usage.get(task.id);
  const capacity = capacityOf(readService(specOfTask(view, task)?.spec), kind);
  if (usage === undefined || capacity === 0) return undefined;
  return (100 * (kind === "cpu" ? usage.cpus * NANO : usage.memoryBytes)) / capacity;
}

/**
 * The number of replicas that would meet the target. Replicas without a value leave a range: `least` assumes
 * that they are idle, and `most` that they are loaded to the target. Scaling up uses `least` and scaling down
 * uses `most`, so a missing value never causes a step.
 */
function neededFor({ target }: ScaleGoal, values: readonly number[], present: number): number {
  const least = sumOf(values) / target;
  if (least > Math.max(present, values.length) * (1 + TOLERANCE)) return Math.ceil(least);
  const most = least + Math.max(0, present - values.length);
  return most < present * (1 - TOLERANCE) ? Math.ceil(most) : present;
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}

const NAMES = { cpu: "CPU", memory: "memory", metric: "metric" } as const;

function readingText(
  { kind, target }: ScaleGoal,
  values: readonly number[],
  present: number,
): string {
  const shown = (value: number): string =>
    kind === "metric" ? String(Number(value.toFixed(2))) : `${Math.round(value)} %`;
  if (values.length === 0) return `${NAMES[kind]} not measured, target ${shown(target)}`;
  const some = values.length < present ? ` (${values.length} measured)` : "";
  return `${NAMES[kind]} at ${shown(sumOf(values) / values.length)}${some}, target ${shown(target)}`;
}

/** How many of `count` more tasks would find a node. */
function roomFor(view: StateView, service: Service, count: number, nowMs: number): number {
  const draft = new ServiceDraft(view, service, { nowMs, ids: NO_IDS });
  const free = new FreePlaces(draft, count);
  let room = 0;
  while (room < count && free.take(null)) room += 1;
  return room;
}

/**
 * The recent advice for a service, which delays scaling down. It lives in the leader's memory. A new
 * leader begins with the current replicas, so it only waits longer before it scales down.
 */
export class AdviceHistory {
  #entries: readonly { readonly atMs: number; readonly replicas: number }[] = [];

  /**
   * Records the advice, and returns the replicas that the service should have now. It scales up at once, but
   * down only to the highest advice of the last `QUIET_MS`. `atMs` is monotonic.
   */
  next(present: number, advised: number, atMs: number): number {
    const recent = this.#entries.filter(entry => atMs - entry.atMs < QUIET_MS);
    const replicas = recent.length === 0 ? Math.max(present, advised) : advised;
    this.#entries = [...recent, { atMs, replicas }];
    if (advised >= present) return advised;
    return Math.min(present, Math.max(...this.#entries.map(entry => entry.replicas)));
  }
}
