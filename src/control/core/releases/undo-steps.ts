import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { withReplicas } from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { NO_RUNS, type Step, specsToRestore, stepsBackTo } from "./steps.ts";

/**
 * The steps back to a release whose data returns too. Unlike in a rollback, a migration that has completed
 * since does not stay as it is: its work is undone, so the next deployment must run it again.
 */
export function stepsWithData(view: StateView, target: Release, nowMs: number): readonly Step[] {
  const steps = stepsBackTo(view, target, nowMs);
  const undone = specsToRestore(view, target).flatMap((spec): Step | [] => {
    const before = view.serviceByName(spec.Name);
    const isLeft = before !== undefined && steps.every(step => step.before !== before);
    if (!isLeft || sameTasks(before.spec, spec)) return [];
    const after = isStopped(spec) ? spec : withoutWork(spec);
    return after === null ? [] : { before, after };
  });
  return [...steps, ...undone];
}

/** Null for a global service, which has no count. */
function withoutWork(spec: NamedSpec): NamedSpec | null {
  const { isGlobal, isJob } = readService(spec);
  if (isGlobal) return null;
  return isJob ? { ...spec, Mode: NO_RUNS } : withReplicas(spec, 0);
}
