import { sleep } from "../../../base/clock.ts";
import { deepEqual } from "../../../base/deep-equal.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { readService } from "../../../model/service/read-service.ts";
import { siteChecks } from "../../../model/service/site-checks.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import { CONSEQUENCES, type Consequences } from "../../../model/sites/consequences.ts";
import { nextHealth, type SiteHealth } from "../../../model/sites/health.ts";
import { SLOW_ANSWER_MS } from "../../../model/sites/thresholds.ts";
import { type Change, patchOf } from "../../../model/state/change.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import {
  answerText,
  type Blame,
  CLOSURE_ADVICE,
  conditionOf,
  isAnswer,
  type ReleaseSites,
  UNAVAILABLE,
} from "../../../model/state/site-check.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isDisturbed } from "../../edge/core/disturbance.ts";
import { outsideChanges } from "../core/history.ts";
import { askStack, type CheckResult, type SitesDeps } from "./answers.ts";
import {
  baselineBeforeMaintenance,
  provenBefore,
  sitesBehindPage,
  withOpened,
} from "./core/maintenance.ts";

/**
 * Judges the sites that were in maintenance when their release ended (core/maintenance.ts), by their first
 * other answers. One good answer is final, and visitors' errors play no part, so that nobody can bring about
 * a rollback of a release that has worked.
 */

const POLL_MS = 3_000;
/** For a site that stays in maintenance after the time in which its errors could cause a rollback. */
const SLOW_POLL_MS = 30_000;
const GATEWAY_TIMEOUT = 504;

/** Whether this is the newest release of its project, and one of its sites has yet to leave maintenance. */
export function awaitsMaintenanceEnd(
  view: StateView,
  { id, stack, state, sites }: Release,
): boolean {
  if (sites?.inMaintenance === undefined || sites.isOpen || sites.failure) return false;
  const isRunning = state === "deploying" || state === "deployed";
  return isRunning && releasesOf(view, stack).at(-1)?.id === id;
}

/** The answer of a site that has left maintenance. */
interface Finding {
  readonly service: Service;
  readonly site: string;
  readonly status: number;
  readonly health: SiteHealth;
  readonly effect: Consequences["release"];
  readonly blame: Blame;
}

/** Polls the release's sites in maintenance, and writes what they show into its `sites`. */
export async function judgeMaintenanceEnd(
  deps: SitesDeps,
  { id, stack }: Release,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = deps;
  const { view } = store;
  const awaited = (): Release | undefined => {
    const release = view.table("releases").get(id);
    return release && awaitsMaintenanceEnd(view, release) ? release : undefined;
  };
  let findings: readonly Finding[] = [];
  let pauseMs = POLL_MS;
  for (;;) {
    await sleep(clock, pauseMs, signal);
    if (awaited() === undefined) return;
    const all = await askStack({ ...deps, limitMs: SLOW_ANSWER_MS }, stack, signal);
    const release = awaited();
    if (all === null || release?.state !== "deployed" || release.sites === undefined) continue;
    const { sites } = release;
    const earlier = findings;
    findings = all.flatMap(({ service, answers }) =>
      answers.flatMap(answer => findingOf(deps, release, sites, service, answer, earlier) ?? []),
    );
    const isInTime = clock.nowMs() < (sites.unproven?.untilMs ?? 0);
    const hasWorkingSite = all.some(({ answers }) =>
      answers.some(({ status }) => isAnswer(status)),
    );
    const next = nextSites(view, release, sites, findings, { isInTime, hasWorkingSite });
    if (!deepEqual(next, sites))
      await store.submit(
        [patchOf("releases", release, { sites: next }), ...lockouts(view, findings)],
        signal,
      );
    pauseMs = isInTime || findings.some(({ effect }) => effect === "wait") ? POLL_MS : SLOW_POLL_MS;
  }
}

/** Null if the site is still in maintenance, or has been judged. A return to 503 ends a series of errors. */
function findingOf(
  { store: { view }, clock }: SitesDeps,
  release: Release,
  sites: ReleaseSites,
  service: Service,
  { check, status, location }: CheckResult,
  earlier: readonly Finding[],
): Finding | null {
  const { site } = check;
  if (status === UNAVAILABLE || !sites.inMaintenance?.includes(site)) return null;
  const health = nextHealth(earlier.find(finding => finding.site === site)?.health, {
    atMs: clock.monoMs(),
    check: {
      // A flood of requests can cause timeouts, so they do not count as errors of the program.
      condition: status === GATEWAY_TIMEOUT ? "unavailable" : conditionOf(status),
      status,
      baseline: baselineBeforeMaintenance(view, sites, provenBefore(view, release), site),
      deadlineMs: readService(service.spec).updateDeadlineMs,
      isDisturbed: isDisturbed(view, service),
    },
  });
  const reason = `${answerText(check, status, location)} after its maintenance`;
  const blame = { service: service.spec.Name, reason };
  return { service, site, status, health, effect: CONSEQUENCES[health.state].release, blame };
}

function nextSites(
  view: StateView,
  release: Release,
  { lateFault: _earlier, ...sites }: ReleaseSites,
  findings: readonly Finding[],
  { isInTime, hasWorkingSite }: { readonly isInTime: boolean; readonly hasWorkingSite: boolean },
): ReleaseSites {
  const broken = findings.filter(({ effect }) => effect === "fail");
  // Only the program's own errors roll back. 502 or silence may come from work that is still going on.
  const failure = broken.find(({ health }) => health.checkErrors !== null)?.blame;
  if (failure && isInTime && isUntouched(view, release)) return { ...sites, failure };
  // A closed page counts as an answer, so that no later rollback skips this release and reopens the page.
  const answering = findings.filter(({ status, effect }) => isAnswer(status) && effect !== "wait");
  const checked = servicesOfStack(view, release.stack).flatMap(service => [
    ...siteChecks(view, service.spec).map(({ site }) => site),
    ...sitesBehindPage(view, service),
  ]);
  const unchecked = (sites.inMaintenance ?? []).filter(site => !checked.includes(site));
  const opened = [...answering.map(({ site }) => site), ...unchecked];
  const { unproven, ...next } = withOpened(sites, opened, provenBefore(view, release));
  // If the project serves visitors while a site stays in maintenance, that site is parked from now on.
  const parks = !isInTime && hasWorkingSite && findings.length === 0;
  const closure = findings.find(({ effect }) => effect === "blame")?.blame;
  return {
    ...next,
    ...(unproven && !parks && { unproven }),
    ...(broken[0] && { lateFault: broken[0].blame }),
    ...(closure && {
      blame: { ...closure, advice: CLOSURE_ADVICE },
      notes: [...(next.notes ?? []), closure.reason],
    }),
  };
}

/** Whether the project is as `compose up` has left it. Otherwise errors may come from a user's later step. */
function isUntouched(view: StateView, { stack, origin, createdAtMs }: Release): boolean {
  const isStoppedSince = (service: Service): boolean =>
    isStopped(service) && service.updatedAtMs > createdAtMs;
  return (
    origin === "compose up" &&
    outsideChanges(view, stack) === null &&
    !servicesOfStack(view, stack).some(isStoppedSince)
  );
}

/** Records closed pages for `swarmd status`. `PageWatch` misses them, because no task has started. */
function lockouts(view: StateView, findings: readonly Finding[]): readonly Change[] {
  return findings.flatMap(({ service: { id }, site, status, effect }) => {
    const service = view.table("services").get(id);
    if (effect !== "blame" || service === undefined || service.lockout) return [];
    return { op: "patch", table: "services", id, fields: { lockout: { site, status } } } as const;
  });
}
