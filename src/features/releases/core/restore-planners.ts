import type { Change } from "../../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../../model/state/planner.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import { restoreMovesOf } from "../../../model/volumes/project-restores.ts";
import { patchMove } from "../../../orchestrator/core/move-planner.ts";
import { commitChanges, forgetChanges } from "../../volumes/core/move-end.ts";
import { endRuns, planShortGrace } from "./restore-jobs.ts";
import { planStarts } from "./restore-start.ts";
import { planSwitch } from "./restore-switch.ts";

/**
 * The planners that carry out the restore of a project (docs/design/undo.md). The services stay stopped
 * from before the first volume changes until all volumes have their data and all services their specs.
 * So code never meets the wrong data, even if a plan is cut off or the leader changes. Keys are stack
 * names.
 */
export const RESTORE_PLANNERS: readonly Planner[] = [
  plannerOf("restore-switch", planSwitch),
  plannerOf("restore-runs", (view, stack) => ({ ...EMPTY_PLAN, changes: endRuns(view, stack) })),
  plannerOf("restore-grace", planShortGrace),
  plannerOf("restore-commit", (view, stack) => ({
    ...EMPTY_PLAN,
    changes: planCommit(view, stack),
  })),
  plannerOf("restore-start", planStarts),
];

function plannerOf(
  name: string,
  plan: (view: StateView, stack: string, ctx: PlanContext) => Plan,
): Planner {
  return {
    name,
    keysAreIndependent: true,
    keysOf: ({ table }, view) =>
      ["moves", "services", "tasks", "nodes"].includes(table) ? stacksInRestore(view) : [],
    allKeys: stacksInRestore,
    plan,
  };
}

function stacksInRestore(view: StateView): readonly string[] {
  const moves = view.table("moves");
  return moves.size === 0 ? [] : moves.unordered().flatMap(({ project }) => project?.stack ?? []);
}

/**
 * Ends the moves of a restore once the services have their new specs (the step `switched`). A restore has
 * one move, called a part, for each node. The first part ends last, because its end starts the services.
 */
function planCommit(view: StateView, stack: string): readonly Change[] {
  const moves = restoreMovesOf(view, stack);
  const parts = moves.filter(isUnderWay);
  if (parts[0]?.step !== "switched") return [];
  // Clear earlier partial restores, because this restore has taken over their stopped services.
  const partial = moves.filter(({ isTorn }) => isTorn);
  return [
    ...partial.map(move => patchMove(move, { isTorn: false, stopped: [] })),
    ...parts
      .toReversed()
      .flatMap(move => [...forgetChanges(view, move), ...commitChanges(view, move)]),
  ];
}
