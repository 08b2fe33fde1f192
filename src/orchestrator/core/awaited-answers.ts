import { readService } from "../../model/service/read-service.ts";
import { isOutdated } from "../../model/service/restarts.ts";
import { backendChecks, siteChecks, siteKeys } from "../../model/service/site-checks.ts";
import { releasesOf } from "../../model/state/releases.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isServing } from "../../model/state/serving.ts";
import type { SiteCheck } from "../../model/state/site-check.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";
import type { ServiceDraft } from "./draft.ts";

/**
 * The HTTP requests that a new task must answer before it counts as ready: those of the sites (host names
 * and paths) that the old version served, or else those of a backend. The leader drops the ones that the
 * old version does not answer. `key` is the task's slot, and `version` its spec version.
 */
export function answersToAwait(
  draft: ServiceDraft,
  key: string,
  version: number,
): readonly SiteCheck[] {
  const { view, service } = draft;
  const { spec, specVersion } = service;
  const { provesSuccessors, startsFirst } = readService(spec);
  const isSite = siteKeys(view, spec).length > 0;
  const mayBeBackend = provesSuccessors && startsFirst;
  if (version !== specVersion || !(isSite || mayBeBackend) || isReturning(view, service)) return [];
  const old = predecessorOf(draft, key);
  if (old === undefined) return [];
  const isReplaceable = startsFirst && isServing(view, old);
  if (!isSite) return isReplaceable ? backendChecks(view, spec, old) : [];
  const oldSpec = draft.specOf(old.specVersion);
  const checks = siteChecks(view, spec, siteKeys(view, oldSpec));
  // By naming another page, the user accepts whatever has become of the earlier one.
  const isSamePage = readService(oldSpec).hostCheck === readService(spec).hostCheck;
  return isReplaceable && isSamePage
    ? checks.map(check => ({ ...check, mustStayOpen: true }))
    : checks;
}

/** The task of an earlier version with which a new task of the slot is compared. */
function predecessorOf(draft: ServiceDraft, key: string): Task | undefined {
  const { view, service } = draft;
  // An added replica has no earlier tasks, so use those of slot 1.
  const hasRunBefore = draft.slot(key)?.tasks.some(task => task.runningSinceMs > 0);
  const { tasks = [] } = draft.slot(hasRunBefore ? key : "1") ?? {};
  const earlier = tasks.filter(task => task.runningSinceMs > 0);
  // During an update, search all earlier tasks: the last one may already be new, such as a lost canary.
  const candidates = service.updateStatus?.state === "updating" ? earlier : earlier.slice(-1);
  const old = candidates.filter(task => isOutdated(view, service, task));
  return old.findLast(task => isServing(view, task)) ?? old.at(-1);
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
