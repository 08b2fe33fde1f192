import { sleep } from "../../../base/clock.ts";
import { siteChecks, siteKeys } from "../../../model/service/site-checks.ts";
import { siteRetryMs } from "../../../model/sites/thresholds.ts";
import { knownShare } from "../../../model/sites/visitor-errors.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { currentOf, fallbackOf, lastDownOf, releasesOf } from "../../../model/state/releases.ts";
import {
  isAnswer,
  isSuccessStatus,
  type ReleaseSites,
  type SiteCheck,
  UNAVAILABLE,
} from "../../../model/state/site-check.ts";
import type { StateView } from "../../../model/state/view.ts";
import { stopsServices } from "../../../model/volumes/project-restores.ts";
import { isWorking } from "../core/release-planner.ts";
import {
  answeredSites,
  askStack,
  type CheckResult,
  type ServiceAnswers,
  sitesInMaintenance,
  sitesOfStack,
} from "./answers.ts";
import { isNoteOn, provenBefore, withOpened } from "./core/maintenance.ts";
import { awaitsMaintenanceEnd, judgeMaintenanceEnd } from "./maintenance-end.ts";
import { isRollbackOrRestore, ReleaseEnding, SILENT_HOST_NOTE } from "./release-ending.ts";
import type { JudgeDeps } from "./update-judge.ts";

/** A short interval, because the user's command is waiting for the release's result. */
const POLL_MS = 200;

/** Whether the release still needs `judgeRelease`. */
export function awaitsJudgement(view: StateView, release: Release): boolean {
  const { stack, state, sites } = release;
  if (awaitsMaintenanceEnd(view, release)) return true;
  if (state !== "deploying") return false;
  return sites?.isOpen ?? sitesOfStack(view, stack).length > 0;
}

/**
 * Checks the sites of a project at the start of a release, and again when its services work. Both results
 * go into the release's `sites`, on which `ReleasePlanner` acts. All sites are checked, because a new
 * backend or a migration can break a site whose own service has not changed.
 */
export async function judgeRelease(
  deps: JudgeDeps,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = deps;
  const ending = new ReleaseEnding(deps);
  let waitedMs = 0;
  for (;;) {
    const release = store.view.table("releases").get(id);
    if (release === undefined || !awaitsJudgement(store.view, release)) return;
    if (awaitsMaintenanceEnd(store.view, release))
      return judgeMaintenanceEnd(deps, release, signal);
    const { stack, sites: before } = release;
    // The first check stores its result in `sites`, so `before` is undefined until then. The second check
    // waits until the old tasks are gone, the services work, and no restore is stopping them.
    const awaitsServices =
      before &&
      (release.switch ||
        stopsServices(store.view, stack) ||
        !isWorking(store.view, release, clock.nowMs()));
    if (awaitsServices) {
      await sleep(clock, POLL_MS, signal);
      continue;
    }
    const sites = await (before
      ? ending.judge(release, before, signal)
      : askBaseline(deps, release, signal));
    if (sites !== null && store.view.table("releases").get(id)?.state === "deploying")
      await store.submit(
        [
          { op: "patch", table: "releases", id, fields: { sites } },
          ...(before ? [] : proofOfPrevious(store.view, release, sites)),
        ],
        signal,
      );
    // Pause before asking again, if there is nothing new or a site is still starting.
    if (sites === null || (before && sites.isOpen)) {
      const delayMs = siteRetryMs(waitedMs);
      waitedMs += delayMs;
      await sleep(clock, delayMs, signal);
    }
  }
}

/**
 * Finds out which sites answer before the release takes effect, and what share of their requests fail.
 * Null if a node has not replied.
 */
async function askBaseline(
  deps: JudgeDeps,
  release: Release,
  signal: AbortSignal,
): Promise<ReleaseSites | null> {
  // A rollback or restore must not fail, so its sites count as new, and their errors are only warnings.
  if (isRollbackOrRestore(release))
    return { answered: [], succeeded: lastSucceeded(deps, release), errorShares: {}, isOpen: true };
  const all = await askBefore(deps, release, signal);
  if (all === null) return null;
  const shares = all.map(({ service: { id, spec } }) => {
    const seen = deps.traffic.of(id);
    // If the traffic is unknown, assume that all requests failed before, so that no error is blamed on the
    // release.
    return [spec.Name, seen === null ? 1 : knownShare(seen)];
  });
  const { view } = deps.store;
  const answering = all.flatMap(({ service, answers }) => answeredSites(view, service, answers));
  // Old tasks are asked for the page of their own version. If the release names another page, their 2xx
  // does not show that this page was open.
  const succeeding = all.flatMap(({ service, answers }) => {
    const isStillChecked = ({ site, path }: SiteCheck): boolean =>
      siteChecks(view, service.spec, [site]).some(check => check.path === path);
    const open = answers.filter(
      ({ check, status }) => isSuccessStatus(status) && isStillChecked(check),
    );
    return answeredSites(view, service, open);
  });
  // A release that has replaced an unfinished release is compared with the state before both.
  const releases = releasesOf(view, release.stack);
  const replaced = releases.at(-2);
  const inherited = replaced?.state === "replaced" ? replaced.sites : undefined;
  const answered = inherited?.answered ?? answeredBeforeDown(view, releases);
  const succeeded = inherited?.succeeded ?? [];
  // Sites that give no answer now, but whose last known answer was 2xx.
  const earlier = lastSucceeded(deps, release).filter(site => !answering.includes(site));
  // A maintenance whose end could still have rolled the previous release back passes on to this one.
  const { isOpen, unproven, inMaintenance: pending = [] } = replaced?.sites ?? {};
  const isDue = isOpen || deps.clock.nowMs() < (unproven?.untilMs ?? 0);
  const passedOn = isDue && replaced?.state !== "rolled back" ? pending : [];
  const inMaintenance = sitesInMaintenance(view, all, passedOn);
  return {
    ...(inMaintenance.length > 0 && { inMaintenance }),
    answered: [...new Set([...answered, ...answering])],
    succeeded: [...new Set([...succeeded, ...earlier, ...succeeding])],
    errorShares: Object.fromEntries(shares),
    isOpen: true,
  };
}

/** A site that fails now is not judged, so a single timeout or 502 of one that has worked is not believed. */
async function askBefore(
  deps: JudgeDeps,
  { stack }: Release,
  signal: AbortSignal,
): Promise<readonly ServiceAnswers[] | null> {
  const first = await askStack(deps, stack, signal);
  const isSurprise = ({ check, status }: CheckResult): boolean =>
    !isAnswer(status) && status !== UNAVAILABLE && deps.pages.hasSucceeded(stack, check.site);
  const isDoubtful = first?.some(({ answers }) => answers.some(isSurprise));
  return isDoubtful ? askStack(deps, stack, signal) : first;
}

/** The answers before a release are those of the previous one, whose maintenance may have just ended. */
function proofOfPrevious(
  view: StateView,
  { stack }: Release,
  { answered }: ReleaseSites,
): readonly Change[] {
  const previous = currentOf(releasesOf(view, stack).slice(0, -1));
  if (previous?.sites?.inMaintenance === undefined) return [];
  const sites = withOpened(previous.sites, answered, provenBefore(view, previous));
  return [{ op: "patch", table: "releases", id: previous.id, fields: { sites } }];
}

/** The sites whose last known answer was 2xx. It is the baseline for sites that give no answer now. */
function lastSucceeded(
  { store: { view }, pages }: JudgeDeps,
  { stack }: Release,
): readonly string[] {
  return sitesOfStack(view, stack)
    .flatMap(({ spec }) => siteKeys(view, spec))
    .filter(site => pages.hasSucceeded(stack, site));
}

/**
 * The sites that answered before a `compose down`. No task is left to ask, so the result of the last
 * judged release is used.
 */
function answeredBeforeDown(view: StateView, releases: readonly Release[]): readonly string[] {
  const downNumber = lastDownOf(releases)?.number ?? 0;
  // If a release since the `down` has worked, a rollback returns to that one, and the sites from before the
  // `down` do not matter.
  if ((fallbackOf(releases)?.number ?? downNumber) >= downNumber) return [];
  const judged = releases.findLast(
    ({ number, state, sites }) => number < downNumber && state === "deployed" && sites,
  );
  const { notes } = judged?.sites ?? {};
  if (judged === undefined || notes === undefined) return [];
  const present = currentOf(releases.slice(0, -1))?.services.map(({ Name }) => Name) ?? [];
  // Take the sites of the removed services, except those for which that release has noted a fault or
  // doubt.
  return judged.services
    .flatMap(spec => (present.includes(spec.Name) ? [] : siteKeys(view, spec)))
    .filter(site => !notes.some(note => note === SILENT_HOST_NOTE || isNoteOn(note, site)));
}
