import { cycleThrough, servicesAfter } from "../../model/service/start-order.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { elapsedMs } from "./elapsed.ts";
import { isEnding } from "./nodes.ts";
import { ServiceIndex } from "./service-index.ts";

/**
 * A removed service keeps running this long while some of its dependents have not been removed. `docker
 * stack rm` removes the services of a stack in order of their names, so they may follow soon.
 */
const SETTLE_MS = 1_000;

/**
 * Stops a removed service only after its removed dependents have ended, so that a program can still write
 * to its database while it shuts down. Keys are service ids.
 */
export class RemovalOrderPlanner implements Planner {
  readonly name = "removal-order";
  readonly keysAreIndependent = true;
  /** Services that are being removed and are still needed. */
  readonly #needed = new ServiceIndex(({ isNeeded }) => isNeeded || null);
  readonly caches = [this.#needed];

  keysOf(event: RowEvent): Iterable<string> {
    if (this.#needed.ids.length === 0) return [];
    const matters =
      event.table === "services" ||
      (event.table === "tasks" && hasEnded(event.before, event.after)) ||
      (event.table === "nodes" && event.before?.status.state !== event.after?.status.state);
    return matters ? this.#needed.ids : [];
  }

  allKeys(): Iterable<string> {
    return this.#needed.ids;
  }

  plan(view: StateView, key: string, { nowMs }: PlanContext): Plan {
    const service = view.table("services").get(key);
    if (service?.isNeeded !== true) return EMPTY_PLAN;
    // Do not wait if a new service has this name, because clients would reach both services.
    // Services in a cycle of dependencies would wait for each other forever.
    const isReplaced = view.serviceByName(service.spec.Name) !== undefined;
    if (!isReplaced && cycleThrough(view, service) === null) {
      const dependents = servicesAfter(view, service);
      if (dependents.some(other => other.pendingDelete && mayStillRun(view, other)))
        return EMPTY_PLAN;
      const hasStayingDependents = dependents.some(other => !other.pendingDelete);
      if (hasStayingDependents && elapsedMs(nowMs, service.updatedAtMs) < SETTLE_MS) {
        return { ...EMPTY_PLAN, wakeAtMs: service.updatedAtMs + SETTLE_MS };
      }
    }
    // Without `isNeeded`, the service planner stops the tasks.
    const fields = { isNeeded: false };
    const change: Change = { op: "patch", table: "services", id: key, fields };
    return { ...EMPTY_PLAN, changes: [change] };
  }
}

/**
 * Whether a container of this removed service may still run, or the service still waits for its own
 * dependents. Containers on nodes that are down do not count.
 */
function mayStillRun(view: StateView, { id, isNeeded }: Service): boolean {
  if (isNeeded === true) return true;
  return view.tasksOfService(id).some(task => isEnding(view, { ...task, desiredState: "remove" }));
}

function hasEnded(before: Task | null, after: Task | null): boolean {
  if (before === null) return false;
  return after === null || isTerminal(after.status.state) !== isTerminal(before.status.state);
}
