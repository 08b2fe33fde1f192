import type { Logger } from "../base/logger.ts";
import { inParts, isStale } from "../model/state/change.ts";
import { isAtLeast } from "../model/state/versions.ts";
import { type DutyDeps, onChanges } from "../state/on-changes.ts";
import type { StateStore } from "../state/ports.ts";
import type { RowStep } from "./rows/step.ts";
import { ROW_STEPS } from "./rows/steps.ts";

/** How often a step begins again at once because others have changed its rows meanwhile. */
const MAX_CONFLICTS = 10;

export interface MigrationDeps {
  readonly store: Pick<StateStore, "view" | "submit">;
  readonly logger: Logger;
}

/**
 * Runs the steps that the state has not had, up to the first that waits for the cluster's version. A step's
 * number is stored after its rows, so the next leader continues a step that was interrupted.
 */
export async function migrateState(
  { store, logger }: MigrationDeps,
  signal: AbortSignal,
  steps: readonly RowStep[] = ROW_STEPS,
): Promise<void> {
  for (let conflicts = 0; ;) {
    const [cluster] = store.view.table("cluster").all();
    const last = cluster?.lastMigration ?? 0;
    const step = steps[last];
    if (cluster === undefined || step === undefined) return;
    if (step.needs !== undefined && !isAtLeast(store.view, step.needs)) return;
    const changes = step.changes(store.view);
    const end = { op: "patch", table: "cluster", id: cluster.id } as const;
    try {
      for (const part of inParts(changes)) await store.submit(part, signal);
      await store.submit([{ ...end, fields: { lastMigration: last + 1 } }], signal);
      logger.info("migrated the state", { step: last + 1, what: step.what, rows: changes.length });
    } catch (error) {
      if (!isStale(error) || ++conflicts > MAX_CONFLICTS) throw error;
    }
  }
}

/** Repeats a step that has failed, and runs those that wait when the cluster's version rises. */
export function keepMigrating(
  deps: DutyDeps,
  signal: AbortSignal,
  steps: readonly RowStep[] = ROW_STEPS,
): Promise<void> {
  const step = (): Promise<null> => migrateState(deps, signal, steps).then(() => null);
  const failure = "cannot migrate the state";
  return onChanges({ tables: ["cluster"], failure, level: "error", step }, deps, signal);
}
