import { servicesOfStack } from "../../../control/core/lookup.ts";
import { startChanges } from "../../../control/core/services/run-state.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import { EMPTY_PLAN, type Plan, type PlanContext } from "../../../model/state/planner.ts";
import type { Service } from "../../../model/state/rows.ts";
import { authorOf } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { VolumeMove } from "../../../model/state/volume-rows.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import {
  acceptPartialRestore,
  leftStopped,
  restoreMovesOf,
} from "../../../model/volumes/project-restores.ts";
import { patchMove } from "../../../orchestrator/core/move-planner.ts";

/**
 * The last phase of a project's restore, which starts the stopped services again. A *partial* restore
 * (`isTorn`) has failed after it began to replace data, so some volumes may have the restored data and
 * others not.
 */

/**
 * Starts the services of a restore that has ended: on the restored data if it succeeded, and on the old
 * data if it failed. After a partial restore, only a user or the next restore starts them.
 */
export function planStarts(view: StateView, stack: string, { nowMs }: PlanContext): Plan {
  const ended = restoreMovesOf(view, stack).filter(move => !isUnderWay(move));
  const partial = ended.filter(({ isTorn }) => isTorn);
  if (partial.length > 0) {
    const consent = consentOf(view, stack, partial);
    return consent === null
      ? EMPTY_PLAN
      : { ...EMPTY_PLAN, changes: partial.map(move => acceptPartialRestore(move, consent.by)) };
  }
  const move = ended.find(({ stopped = [] }) => stopped.length > 0);
  if (move === undefined) return EMPTY_PLAN;
  const changes = stillStopped(view, move.stopped ?? []).flatMap(service =>
    startChanges(service, { view, nowMs }),
  );
  return { ...EMPTY_PLAN, changes: [...changes, patchMove(move, { stopped: [] })] };
}

/**
 * Who has accepted the mixed data of a partial restore, or null if nobody has. `by` is empty if the user
 * is unknown. `compose start` records that consent itself. With another client, a user consents by
 * starting all services, or by removing them with their volumes.
 */
function consentOf(
  view: StateView,
  stack: string,
  partial: readonly VolumeMove[],
): { readonly by: string } | null {
  const all = servicesOfStack(view, stack);
  const left = leftStopped(view, stack);
  const hasData = partial.some(({ names }) =>
    names.some(name => isDirectory(name) || homesOf(view, name).length > 0),
  );
  if (all.length === 0) return hasData ? null : { by: "" };
  // The user must start the services that the restore has stopped, or, if it lists none, all but jobs.
  const awaited = all.filter(({ spec }) =>
    left.length > 0 ? left.includes(spec.Name) : !readService(spec).isJob,
  );
  const [first] = awaited;
  if (first === undefined || awaited.some(isStopped)) return null;
  return { by: authorOf(first)?.by ?? "" };
}

function stillStopped(view: StateView, names: readonly string[]): readonly Service[] {
  return names.flatMap(name => view.serviceByName(name) ?? []).filter(isStopped);
}
