import { MS_PER_HOUR } from "../../base/units.ts";
import { readService } from "../../model/service/read-service.ts";
import type { RowEvent } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { elapsedMs } from "./elapsed.ts";
import { outcomeOfJob } from "./job-outcome.ts";
import { ServiceIndex } from "./service-index.ts";

/** An ended run is kept this long, so that its logs can be read after its client has gone. */
const KEPT_MS = MS_PER_HOUR;

/** Removes the jobs of `compose run` that their clients have left behind. Keys are service ids. */
export class OneOffPlanner implements Planner {
  readonly name = "one-offs";
  readonly keysAreIndependent = true;
  readonly #jobs = new ServiceIndex(({ spec, pendingDelete }: Service) =>
    pendingDelete || readService(spec).oneOff === null ? null : true,
  );
  readonly caches = [this.#jobs];

  keysOf(event: RowEvent): Iterable<string> {
    const id = event.table === "tasks" ? (event.after?.serviceId ?? "") : event.id;
    return this.#jobs.has(id) ? [id] : [];
  }

  allKeys(): Iterable<string> {
    return this.#jobs.ids;
  }

  plan(view: StateView, id: string, { nowMs }: PlanContext): Plan {
    const service = view.table("services").get(id);
    if (service === undefined || service.pendingDelete) return EMPTY_PLAN;
    // Null for other services. A job that was never started expires like one that has ended.
    const { oneOff } = readService(service.spec);
    const isRunning = oneOff === "started" && outcomeOfJob(view, service, nowMs) === "running";
    if (oneOff === null || isRunning) return EMPTY_PLAN;
    const ends = view.tasksOfService(id).map(({ endedAtMs }) => endedAtMs);
    const leftMs = KEPT_MS - elapsedMs(nowMs, Math.max(service.updatedAtMs, ...ends));
    if (leftMs > 0) return { ...EMPTY_PLAN, wakeAtMs: nowMs + leftMs };
    const fields = { pendingDelete: true };
    return { ...EMPTY_PLAN, changes: [{ op: "patch", table: "services", id, fields }] };
  }
}
