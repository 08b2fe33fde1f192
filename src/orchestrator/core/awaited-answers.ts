import { isOutdated } from "../../model/service/restarts.ts";
import { siteChecks, siteKeys } from "../../model/service/site-checks.ts";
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
  const earlier = tasks.filter(task => task.runningSinceMs > 0);
  // During an update, search all earlier tasks: the last one may already be new, such as a lost canary.
  const candidates = service.updateStatus?.state === "updating" ? earlier : earlier.slice(-1);
  const old = candidates.findLast(task => isOutdated(view, service, task));
  if (old === undefined) return [];
  return siteChecks(view, spec, siteKeys(view, draft.specOf(old.specVersion)));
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
