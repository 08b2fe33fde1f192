import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { withReplicas } from "../../model/service/edit-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { awaitedNames, isHeldBack } from "../../model/service/start-order.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import { patchOf } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import { type Service, type StartWait, specRowId, type Task } from "../../model/state/rows.ts";
import { compareTaskStates, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { waitText } from "./dependency-wait.ts";
import { elapsedMs } from "./elapsed.ts";
import { ServiceIndex } from "./service-index.ts";

/**
 * An updated service waits at least this long. `docker stack deploy` updates the services of a file
 * in random order, so the services that this one waits for may be updated a moment later.
 */
const SETTLE_MS = 3_000;

/**
 * Ends the wait of services that start after others (`swarmd.after`, `depends_on`), and records the reason
 * until then. The allocator keeps the tasks of a waiting service in state NEW, so they use no resources.
 *
 * A service waits while it has a `startWait`. Its field `runs` is the spec version that keeps running
 * meanwhile, or 0 if there is none.
 */
export class StartOrderPlanner implements Planner {
  readonly name = "start-order";
  readonly keysAreIndependent = true;
  /** For each waiting service: the full names of the services that it may wait for. */
  readonly #waiting = new ServiceIndex(namesAwaitedBy);
  readonly caches = [this.#waiting];

  keysOf(event: RowEvent, view: StateView): Iterable<string> {
    if (event.table === "nodes") {
      return event.before?.status.state === event.after?.status.state ? [] : this.#waiting.ids;
    }
    if (event.table === "services") {
      const changed = [event.before, event.after].map(service => service?.spec.Name ?? "");
      return [event.id, ...changed.flatMap(name => this.#servicesAwaiting(view, name))];
    }
    if (event.table !== "tasks") return [];
    const task = event.after ?? event.before;
    const isNewWaitingTask = event.before === null && this.#waiting.has(task?.serviceId ?? "");
    return [
      ...(isNewWaitingTask ? [task?.serviceId ?? ""] : []),
      ...this.#servicesAwaiting(view, task?.serviceName ?? ""),
    ];
  }

  allKeys(): Iterable<string> {
    return this.#waiting.ids;
  }

  plan(view: StateView, key: string, { nowMs }: PlanContext): Plan {
    const service = view.table("services").get(key);
    const wait = service?.startWait ?? null;
    if (service === undefined || service.pendingDelete || wait === null) return EMPTY_PLAN;
    const reason = waitText(view, service, nowMs);
    if (reason !== null) return waitingPlan(view, service, { ...wait, reason }, nowMs);
    // A compose project needs no `SETTLE_MS`, because all its services change in one transaction.
    const mayBeEarly = service.specVersion > 1 && !readService(service.spec).changesWithProject;
    if (mayBeEarly && elapsedMs(nowMs, wait.sinceMs) < SETTLE_MS) {
      const plan = waitingPlan(view, service, { ...wait, reason: waitReason("settle", {}) }, nowMs);
      return { ...plan, wakeAtMs: wait.sinceMs + SETTLE_MS };
    }
    // If an earlier version runs (`runs` is not 0), its update begins now. So clear the previous status.
    const fields = { startWait: null, ...(wait.runs === 0 ? {} : { updateStatus: null }) };
    return { ...EMPTY_PLAN, changes: [patchOf("services", service, fields)] };
  }

  /**
   * The ids of the waiting services that depend on the one with this name, or on a job that depends on it.
   */
  #servicesAwaiting(view: StateView, name: string): readonly string[] {
    if (this.#waiting.size === 0) return [];
    const names = new Set([name]);
    for (const other of names)
      for (const { spec } of view.dependentsOf(other))
        if (readService(spec).isJob) names.add(spec.Name);
    const all = [...names];
    return this.#waiting.ids.filter(id =>
      all.some(dependency => this.#waiting.get(id)?.has(dependency)),
    );
  }
}

/** Null if the service does not wait. */
function namesAwaitedBy({ spec, pendingDelete, startWait }: Service): ReadonlySet<string> | null {
  if (pendingDelete || !startWait) return null;
  return new Set(awaitedNames(spec));
}

/** Writes the reason to the service and to each task that has to wait. */
function waitingPlan(view: StateView, service: Service, startWait: StartWait, nowMs: number): Plan {
  const { reason } = startWait;
  const isNewReason = service.startWait?.reason !== reason;
  const changes: Change[] = isNewReason ? [patchOf("services", service, { startWait })] : [];
  const notes = isNewReason ? [{ kind: "service", id: service.id, text: reason } as const] : [];
  // If the service has no ports or addresses yet, its tasks show the allocator's reason.
  const tasks = service.allocated ? view.tasksOfService(service.id) : [];
  for (const task of tasks) {
    const { id, status } = task;
    if (!isNew(task) || !isHeldBack(service, task) || status.err === reason) continue;
    const next = { ...status, timestampMs: nowMs, err: reason };
    changes.push({ op: "taskStatus", id, status: next });
  }
  return { changes, wakeAtMs: null, notes };
}

function isNew({ desiredState, status }: Task): boolean {
  return isWanted(desiredState) && compareTaskStates(status.state, "pending") < 0;
}

/**
 * The service with the spec that its tasks have now. While an update waits, this is the old spec.
 */
export function withRunningSpec(view: StateView, service: Service): Service {
  const runs = service.startWait?.runs ?? 0;
  const old = view.table("serviceSpecs").get(specRowId(service.id, runs));
  if (old === undefined) return service;
  const { Mode } = withoutAddedReplicas(view, service, old.spec);
  const spec = { ...old.spec, ...(Mode === undefined ? {} : { Mode }) };
  return { ...service, spec, specVersion: runs, previousSpec: null, previousSpecVersion: 0 };
}

/**
 * The new spec, but with no more replicas than the service has now. If a waiting compose deployment adds
 * replicas, they would otherwise start with the old code, perhaps on the first replica's volume.
 */
function withoutAddedReplicas(
  view: StateView,
  { id, spec }: Service,
  old: ServiceSpec,
): ServiceSpec {
  const { changesWithProject, mode, replicas } = readService(spec);
  if (!changesWithProject || mode !== "replicated") return spec;
  const wanted = view.tasksOfService(id).filter(task => isWanted(task.desiredState));
  const present = Math.max(readService(old).replicas, new Set(wanted.map(({ slot }) => slot)).size);
  return replicas > present ? withReplicas(spec, present) : spec;
}

/** Tasks of an older spec version that have never started, because the service still waits. */
export function outdatedNewTasks(view: StateView, service: Service): readonly Task[] {
  if (service.startWait?.runs !== 0) return [];
  const isOutdated = (task: Task): boolean =>
    task.specVersion !== service.specVersion && isNew(task);
  return view.tasksOfService(service.id).filter(isOutdated);
}
