import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { hasCallers } from "../../../model/service/callers.ts";
import { serviceCode } from "../../../model/service/code.ts";
import { withReplicas } from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { mayBeUndeclaredStep } from "../../../model/service/role.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { placedNowhere } from "../../../model/service/stopped-spec.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { DataHistory } from "../../../model/state/data-history.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { hasCompleted } from "../../backups/core/project-record.ts";
import { NO_RUNS, type Step, specsToRestore, stepsBackTo } from "./steps.ts";

/**
 * How the services change in an undo, which returns a project to an earlier release together with that
 * release's data (`compose rollback --data`).
 */

/**
 * The steps back to a release together with its data. Unlike in a plain rollback, a migration that has
 * completed since is reset: its work is undone, so the next deployment must run it again.
 */
export function stepsWithData(
  view: StateView,
  target: Release,
  nowMs: number,
  history: DataHistory | undefined,
): readonly Step[] {
  const steps = stepsBackTo(view, target, nowMs);
  // A plain rollback leaves services that run once as they are. Give those that differ their earlier spec,
  // but nothing to run.
  const undone = specsToRestore(view, target).flatMap((spec): Step | [] => {
    const before = view.serviceByName(spec.Name);
    const hasNoStep = before !== undefined && steps.every(step => step.before !== before);
    if (!hasNoStep || sameTasks(before.spec, spec)) return [];
    if (isStopped(before)) return { before, after: spec };
    // An unfinished global job would continue on the restored data, so place it on no node.
    if (readService(spec).mode === "global-job" && !hasCompleted(view, before, nowMs))
      return { before, after: placedNowhere(spec) };
    const after = withoutWork(spec);
    return after === null ? [] : { before, after };
  });
  return [...steps, ...undone].map(step => withoutRepeat(view, step, history));
}

/**
 * Keeps a migration from running again on restored data that already has its work. This concerns ordinary
 * services that the file does not declare as jobs. While such a service runs or fails, it looks like a
 * server, and only the data's history shows that it does its work once.
 */
function withoutRepeat(view: StateView, step: Step, history: DataHistory | undefined): Step {
  const { before, after } = step;
  if (after === undefined || !mayBeUndeclaredStep(after)) return step;
  const dataHasItsWork = history?.jobs.includes(serviceCode(after));
  if (!dataHasItsWork) return step;
  // Leave a service with callers alone: a database that somebody has stopped has exited with 0 too.
  const tasks = before ? view.tasksOfService(before.id) : [];
  const idle = hasCallers(readService(after), { tasks }) ? null : withoutWork(after);
  return idle === null ? step : { ...step, after: idle };
}

/** The spec with no runs or replicas. Null for a global service, which has no count. */
export function withoutWork(spec: NamedSpec): NamedSpec | null {
  const { isGlobal, isJob } = readService(spec);
  if (isGlobal) return null;
  return isJob ? { ...spec, Mode: NO_RUNS } : withReplicas(spec, 0);
}
