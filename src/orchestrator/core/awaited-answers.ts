import { siteChecks, siteKeys } from "../../model/service/site-checks.ts";
import { sameTasks } from "../../model/service/spec-equality.ts";
import { releasesOf } from "../../model/state/releases.ts";
import type { Service } from "../../model/state/rows.ts";
import type { SiteCheck } from "../../model/state/site-check.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";
import type { ServiceDraft } from "./draft.ts";

/**
 * The HTTP requests that a new task must answer before it counts as ready. Only the sites (host names and
 * paths) that the old version served are checked. `key` is the task's slot, and `version` its spec version.
 */
export function answersToAwait(
  draft: ServiceDraft,
  key: string,
  version: number,
): readonly SiteCheck[] {
  const { view, service } = draft;
  const { spec, specVersion } = service;
  if (version !== specVersion || siteChecks(view, spec).length === 0 || isReturning(view, service))
    return [];
  // An added replica has no earlier tasks, so use those of slot 1.
  const hasRunBefore = draft.slot(key)?.tasks.some(task => task.runningSinceMs > 0);
  const { tasks = [] } = draft.slot(hasRunBefore ? key : "1") ?? {};
  const earlierSpecs = tasks
    .filter(task => task.runningSinceMs > 0)
    .map(task => draft.specOf(task.specVersion));
  // During an update, search all earlier tasks: the last one may already be new, such as a lost canary.
  const candidates =
    service.updateStatus?.state === "updating" ? earlierSpecs : earlierSpecs.slice(-1);
  const old = candidates.findLast(other => !sameTasks(other, spec));
  return old === undefined ? [] : siteChecks(view, spec, siteKeys(view, old));
}

/**
 * Whether the service is being rolled back or restored. Such a version is not judged, because there is no
 * better version to fall back to.
 */
export function isReturning(view: StateView, { spec, updateStatus }: Service): boolean {
  if (updateStatus?.state.startsWith("rollback")) return true;
  const release = releasesOf(view, stackOf(spec.Labels)).at(-1);
  return release?.state === "deploying" && ["rollback", "restore"].includes(release.origin);
}
