import type { IdSource } from "../../base/ids.ts";
import type { Change, RowEvent } from "./change.ts";
import type { StateView } from "./view.ts";

/**
 * The interface between the leader's planner loop and the planners, such as the orchestrator and the
 * scheduler. A planner is a pure function from the state to a list of changes (docs/design/planning.md).
 */

/** The reason for a plan, as text for the log and the events. */
export interface PlanNote {
  readonly kind: "service" | "task" | "node" | "network";
  readonly id: string;
  readonly text: string;
}

/**
 * A planner's decision. The loop may write a long list of `changes` in several transactions, and the leader
 * may fail in between. So if only the first changes were applied, planning again must lead to the same end
 * result. `wakeAtMs` says when to plan again even if the state has not changed (epoch milliseconds on the
 * leader's clock). Null: never.
 */
export interface Plan {
  readonly changes: readonly Change[];
  readonly wakeAtMs: number | null;
  readonly notes: readonly PlanNote[];
}

export const EMPTY_PLAN: Plan = { changes: [], wakeAtMs: null, notes: [] };

export interface PlanContext {
  readonly nowMs: number;
  readonly ids: IdSource;
  /**
   * Whether other work needs a turn on the event loop. A planner with much to do then returns what it
   * has, and `wakeAtMs` is now. Absent: there is no limit.
   */
  readonly isTimeUp?: () => boolean;
  /** A plan for several services calls this before each one, so that a slow one can be named. */
  readonly onService?: (serviceId: string) => void;
  /**
   * How long this leader has watched a node without a break: it was the leader, heard from the node, and
   * its clock did not jump. Deadlines count only this time, so that an outage does not make a task late.
   * With an empty id, only the leader's own conditions count. Absent: forever.
   */
  readonly watchedForMs?: ((nodeId: string) => number) | undefined;
}

/**
 * Data derived from the state, so that planners need not read all of it. The code that runs the
 * planners updates it. Planners may share a cache.
 */
export interface PlannerCache {
  /** Reads the whole state. Called before the first plan, and after the state was restored. */
  reset(view: StateView): void;
  /** Applies one committed change. `view` is the state after the commit. */
  observe(event: RowEvent, view: StateView): void;
}

/**
 * A part of the leader's planning. A key identifies what is planned together, such as a service id
 * or node id. Planning is idempotent: after a plan was applied, planning again at the same time
 * changes nothing. A planner keeps all its knowledge in the state, so a new leader continues the
 * work.
 */
export interface Planner {
  readonly name: string;
  /**
   * The caches that the planner reads. They must have observed all commits before a plan is made.
   */
  readonly caches?: readonly PlannerCache[];
  /**
   * Whether no plan reads what the plan for another key writes. Then the loop plans many keys
   * before it submits. Otherwise it submits each plan before it plans the next key.
   */
  readonly keysAreIndependent?: boolean;
  /**
   * Whether each change of a plan is also correct alone. Then the loop submits all parts of a long
   * plan at the same time.
   */
  readonly changesAreIndependent?: boolean;
  /**
   * The keys that must be planned again after a committed change. `view` is the state after the
   * commit.
   */
  keysOf(event: RowEvent, view: StateView): Iterable<string>;
  /** All keys. A new leader plans them first. */
  allKeys(view: StateView): Iterable<string>;
  /** Reads `view` synchronously. For a deleted key, returns an empty plan. */
  plan(view: StateView, key: string, ctx: PlanContext): Plan;
}

/** The caches of several planners. */
export class PlannerCaches implements PlannerCache {
  readonly #caches: ReadonlySet<PlannerCache>;

  constructor(planners: readonly Planner[]) {
    this.#caches = new Set(planners.flatMap(({ caches = [] }) => caches));
  }

  reset(view: StateView): void {
    for (const cache of this.#caches) cache.reset(view);
  }

  observe(event: RowEvent, view: StateView): void {
    for (const cache of this.#caches) cache.observe(event, view);
  }
}

/** The earlier of two wake-up times. */
export function earliest(a: number | null, b: number | null): number | null {
  if (a === null) return b;
  if (b === null) return a;
  return Math.min(a, b);
}
