import { verdictOf, works } from "../../../control/core/services/verdict.ts";
import type { ReleaseView, ServiceProgress } from "../../../model/answers/stack-views.ts";
import type { PlanContext } from "../../../model/state/planner.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { fallbackOf, releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import { overdueText } from "../../../model/state/update-text.ts";
import type { StateView } from "../../../model/state/view.ts";
import { rollbackCommand } from "../../../model/text/compose-commands.ts";
import { mayExcuseUnhealthy } from "../../../orchestrator/core/migrations.ts";

/**
 * Tells how far a release that is being deployed has got. A *verdict* (`verdictOf`) says whether one
 * service works; this file translates it into `ready`, `waiting` or `failed` for the release.
 */

export interface ReleaseProgress extends Omit<ServiceProgress, "name"> {
  readonly wakeAtMs?: number | undefined;
  /** The service is unhealthy or late, but the release keeps waiting because data may be migrating. */
  readonly isOverdue?: boolean;
}

/** What the verdict of a service means for a release. */
export function releaseProgressOf(
  view: StateView,
  service: Service,
  nowMs: number,
  watchedForMs?: PlanContext["watchedForMs"],
): ReleaseProgress {
  const verdict = verdictOf(view, service, nowMs, watchedForMs);
  const { state, reason: text, condition, wakeAtMs, unready } = verdict;
  // `unready` is a task that is late or unhealthy. The release waits for it if it may be migrating data.
  if (unready !== undefined && mayExcuseUnhealthy(view, unready)) {
    // A task that fails its health check becomes overdue only when `judgeUnhealthy` has checked its site
    // and set `awaitsMigration`. Until then, errors of the site can still make the task fail.
    const failsHealthCheck = unready.status.health !== undefined;
    const isOverdue = unready.awaitsMigration ?? !failsHealthCheck;
    return { state: "waiting", text, isOverdue };
  }
  if (state === "failed" || state === "looping" || condition === "unhealthy")
    return { state: "failed", text };
  return { state: works(verdict) ? "ready" : "waiting", text, wakeAtMs };
}

/**
 * The first service that the release still waits for after its deadline, and why. Undefined if there is
 * none.
 */
export function overdueOf(
  view: StateView,
  { stack, state, sites, watched }: Release,
  nowMs: number,
): ReleaseView["overdue"] {
  if (state !== "deploying") return undefined;
  const lateServices = watched.flatMap(name => {
    const service = view.serviceByName(name);
    if (service === undefined) return [];
    if (service.updateStatus?.isOverdue)
      return { service: name, reason: service.updateStatus.message };
    const { isOverdue, text } = releaseProgressOf(view, service, nowMs);
    return isOverdue ? { service: name, reason: text } : [];
  });
  const late = lateServices[0] ?? sites?.overdue;
  if (late === undefined) return undefined;
  const target = fallbackOf(releasesOf(view, stack));
  const rollback = target ? rollbackCommand(target) : `swarmd service rollback ${late.service}`;
  return { ...late, reason: overdueText(late.reason, rollback) };
}

/** Whether a task that this release has started for the service has failed the check of its site. */
export function hasFailedSiteCheck(
  view: StateView,
  { createdAtMs }: Release,
  service: string,
): boolean {
  return view
    .tasksOfService(view.serviceByName(service)?.id ?? "")
    .some(task => task.siteFailure && task.createdAtMs >= createdAtMs);
}
