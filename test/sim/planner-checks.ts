import { RngIdSource } from "../../src/base/ids.ts";
import { SeededRng } from "../../src/base/rng.ts";
import type { Change } from "../../src/model/state/change.ts";
import type { Plan, PlanContext, Planner } from "../../src/model/state/planner.ts";
import { TABLE_NAMES } from "../../src/model/state/rows.ts";
import type { StateView } from "../../src/model/state/view.ts";
import { applyTransaction } from "../../src/state/core/apply.ts";
import { StateTables } from "../../src/state/core/tables.ts";
import { silentTasks } from "../support/silent-tasks.ts";
import type { Witness } from "./witness.ts";

/** The planners that decide when tasks start. A second plan of each must be empty. */
const SETTLING = new Set(["services", "companions", "start-order"]);

/**
 * Watches the planners of one leader: their plans must settle, and each task that waits must have a reason.
 * The checks change neither the state nor the leader's random numbers, so they do not change the run.
 */
export class PlannerChecks {
  readonly planners: readonly Planner[];
  readonly #witness: Witness;
  /** The planners and keys that the loop has yet to plan. */
  readonly #due = new Set<string>();
  /** Those whose last plan had changes, which may not be committed yet. */
  readonly #open = new Map<string, { readonly name: string; readonly key: string }>();
  readonly #newPlanners: () => readonly Planner[];

  constructor(newPlanners: () => readonly Planner[], witness: Witness) {
    this.#newPlanners = newPlanners;
    this.#witness = witness;
    this.planners = newPlanners().map(planner => this.#watched(planner));
  }

  #watched(planner: Planner): Planner {
    const {
      name,
      caches = [],
      keysAreIndependent = false,
      changesAreIndependent = false,
    } = planner;
    const noted = (keys: Iterable<string>): readonly string[] => {
      const all = [...keys];
      for (const key of all) this.#due.add(`${name} ${key}`);
      return all;
    };
    return {
      name,
      caches,
      keysAreIndependent,
      changesAreIndependent,
      keysOf: (event, view) => noted(planner.keysOf(event, view)),
      allKeys: view => noted(planner.allKeys(view)),
      plan: (view, key, ctx) => {
        const plan = planner.plan(view, key, ctx);
        const id = `${name} ${key}`;
        this.#due.delete(id);
        if (hasWork(plan, ctx)) this.#open.set(id, { name, key });
        else this.#open.delete(id);
        if (plan.changes.length > 0 && SETTLING.has(name)) {
          const after = applied(view, plan.changes, ctx.nowMs);
          const [more] = after === null ? [] : this.#planAnew(name, after, key, ctx).changes;
          if (more) this.#witness.fail("plans-settle", `${id} goes on: ${JSON.stringify(more)}`);
        }
        if (this.#due.size === 0 && !hasWork(plan, ctx)) this.#checkReasons(view, ctx);
        return plan;
      },
    };
  }

  #checkReasons(view: StateView, ctx: PlanContext): void {
    const [task] = silentTasks(view);
    if (task === undefined) return;
    for (const [id, { name, key }] of this.#open) {
      if (hasWork(this.#planAnew(name, view, key, ctx), ctx)) return;
      this.#open.delete(id);
    }
    this.#witness.fail("waits-have-reasons", `no reason in ${JSON.stringify(task)}`);
  }

  /** The plan that a new leader would make. */
  #planAnew(name: string, view: StateView, key: string, ctx: PlanContext): Plan {
    const planner = this.#newPlanners().find(other => other.name === name);
    if (planner === undefined) throw new Error(`no planner ${name}`);
    for (const cache of planner.caches ?? []) cache.reset(view);
    const { nowMs, watchedForMs } = ctx;
    return planner.plan(view, key, { nowMs, watchedForMs, ids: new RngIdSource(new SeededRng(1)) });
  }
}

function hasWork({ changes, wakeAtMs }: Plan, { nowMs }: PlanContext): boolean {
  return changes.length > 0 || (wakeAtMs !== null && wakeAtMs <= nowMs);
}

/** A copy of the state with the changes. Null if they are refused. */
function applied(view: StateView, changes: readonly Change[], nowMs: number): StateView | null {
  const copy = new StateTables({ freezesRows: false });
  for (const name of TABLE_NAMES) {
    for (const row of view.table(name).unordered()) copy.rows(name).put(row.id, row);
  }
  return applyTransaction(copy, { nowMs, changes }, view.index + 1).result.ok ? copy : null;
}
