import { deepEqual } from "../../../base/deep-equal.ts";
import type { SeenTraffic } from "../../../model/node/edge-traffic.ts";
import { readService } from "../../../model/service/read-service.ts";
import { CONSEQUENCES, type Consequences } from "../../../model/sites/consequences.ts";
import {
  type Baseline,
  type Check,
  nextHealth,
  type SiteHealth,
  type SiteObservation,
} from "../../../model/sites/health.ts";
import { SILENT_HOST_MS, SLOW_ANSWER_MS } from "../../../model/sites/thresholds.ts";
import {
  errorsSince,
  presentErrors,
  type VisitorErrors,
  visitorErrorsText,
} from "../../../model/sites/visitor-errors.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import type { Service } from "../../../model/state/rows.ts";
import {
  answerText,
  CLOSURE_ADVICE,
  conditionOf,
  isAnswer,
  isClosure,
  NO_ANSWER,
  type ReleaseSites,
  showsLockout,
} from "../../../model/state/site-check.ts";
import type { StateView } from "../../../model/state/view.ts";
import { mayBeMigrating } from "../../../orchestrator/core/migrations.ts";
import { isDisturbed, lastStartMs } from "../../edge/core/disturbance.ts";
import { askLatestTraffic, type LatestTraffic, trafficOf } from "../../edge/core/site-traffic.ts";
import { askStack, type CheckResult, type ServiceAnswers, sitesInMaintenance } from "./answers.ts";
import { asUnproven, provenBefore } from "./core/maintenance.ts";
import type { JudgeDeps } from "./update-judge.ts";

/**
 * The last part of a release: when its services work, its sites are checked, and the results are compared
 * with those from before the release. Each result that matters is a `Finding`, whose effect is to `wait`,
 * to `warn`, to `fail` the release so that it is rolled back, or to `blame` it, which reports a failure
 * without a rollback (docs/design/sites.md).
 *
 * A site that misses its deadline while data may be migrating is `overdue`, and the release keeps waiting.
 */

const CHANGED_SUFFIX = ", unlike before the release";
export const SILENT_HOST_NOTE = "a host has not told whether the sites answer";

export function isRollbackOrRestore({ origin }: Release): boolean {
  return origin === "rollback" || origin === "restore";
}

/** Asks the sites at the end of one release, until none of them is starting. */
export class ReleaseEnding {
  readonly #deps: JudgeDeps;
  /** The health of each site's check, by site, and of each service's visitor traffic, by service id. */
  readonly #health = new Map<string, SiteHealth>();
  #sinceMs: number | null = null;
  #hasReadTraffic = false;
  #failedAtMs = 0;

  constructor(deps: JudgeDeps) {
    this.#deps = deps;
  }

  /** Checks the sites once, and returns the release's new `sites`. Null if there is nothing new to record. */
  async judge(
    release: Release,
    before: ReleaseSites,
    signal: AbortSignal,
  ): Promise<ReleaseSites | null> {
    const { clock } = this.#deps;
    const startedAtMs = this.#sinceMs ?? clock.monoMs();
    this.#sinceMs = startedAtMs;
    // Notes mean that the previous check left the release waiting. Sites then get longer to answer, so that
    // one that has only become slower does not fail the release.
    const longerLimit = before.notes?.length ? { limitMs: SLOW_ANSWER_MS } : {};
    const all = await askStack({ ...this.#deps, ...longerLimit }, release.stack, signal);
    const waitedMs = clock.monoMs() - startedAtMs;
    // `all` is null while a host does not reply. Wait for it: for a while, or without limit once the
    // release is overdue.
    if (all === null && (before.overdue || waitedMs < SILENT_HOST_MS)) return null;
    const latest = all === null ? null : await this.#readTrafficOnce(signal);
    const findings = (all ?? []).flatMap(({ service, answers }) => {
      const own = answers.flatMap(
        answer => this.#checkFinding(release, service, answer, startedAtMs) ?? [],
      );
      // Judge the visitors only if all checks pass: an unchecked site may give errors on purpose, and a
      // failed check is already reported.
      const isFailing = !answers.every(({ status }) => isAnswer(status));
      if (isFailing) this.#failedAtMs = clock.nowMs();
      if (answers.length === 0 || isFailing) return own;
      return [own, this.#visitorFinding(before, service, latest) ?? []].flat();
    });
    const judged = withFindings(before, all === null ? [SILENT_HOST] : findings);
    const next =
      judged.isOpen || judged.failure ? judged : this.#withMaintenance(release, judged, all);
    return deepEqual(next, before) ? null : next;
  }

  /** Adds the sites that could not be judged, because they are in maintenance (core/maintenance.ts). */
  #withMaintenance(
    release: Release,
    { inMaintenance: earlier = [], ...sites }: ReleaseSites,
    all: readonly ServiceAnswers[] | null,
  ): ReleaseSites {
    const { store, clock } = this.#deps;
    const { view } = store;
    // A maintenance may end while the release is still deploying. Its site has no baseline for the errors.
    const inMaintenance = all ? sitesInMaintenance(view, all, earlier) : earlier;
    if (inMaintenance.length === 0) return sites;
    const next = { ...sites, inMaintenance };
    // If a rollback were unproven, the next failure would return to the release that the user has just left.
    if (isRollbackOrRestore(release)) return next;
    return asUnproven(next, provenBefore(view, release), clock.nowMs());
  }

  /**
   * Reads the latest traffic, but only once. Hosts keep just a few failures of each client, so frequent
   * readings would hide how long the failures last.
   */
  async #readTrafficOnce(signal: AbortSignal): Promise<LatestTraffic | null> {
    if (this.#hasReadTraffic) return null;
    this.#hasReadTraffic = true;
    return askLatestTraffic(this.#deps.store.view, this.#deps.carrier, signal);
  }

  /** Judges the errors that visitors get. A front page can work while the other pages are broken. */
  #visitorFinding(
    before: ReleaseSites,
    service: Service,
    latest: LatestTraffic | null,
  ): Finding | null {
    const { store, clock } = this.#deps;
    const { id, spec } = service;
    const shareBefore = before.errorShares[spec.Name];
    const traffic = latest
      ? trafficOf(store.view, service, latest.bySite)
      : this.#deps.traffic.of(id);
    // The errors from the time of a failed check are over, since a later check has passed.
    const ageMs =
      clock.nowMs() -
      Math.max(lastStartMs(store.view, service), before.failedTryAtMs ?? 0, this.#failedAtMs);
    const isExcused = isDisturbed(store.view, service);
    // A lost host is noticed late, and the errors until then must not begin a series.
    if (isExcused) this.#health.delete(id);
    const visitors = errorsOf(traffic, ageMs, isExcused ? undefined : shareBefore);
    const { effect, visitorErrors } = this.#observe(id, { visitors });
    const { paths } = visitorErrors ?? ("paths" in visitors ? visitors : {});
    if (effect !== "succeed" && paths !== undefined)
      return { effect, service: spec.Name, reason: visitorErrorsText(spec.Name, paths) };
    if (latest === null || latest.hasAllHosts) return null;
    const reason = `a host has not told whether visitors of ${spec.Name} get errors`;
    return { effect: "warn", service: spec.Name, reason };
  }

  /** Judges the answer to one check. Null if the user need not know about it. */
  #checkFinding(
    release: Release,
    service: Service,
    { check, status, location }: CheckResult,
    startedAtMs: number,
  ): Finding | null {
    const { view } = this.#deps.store;
    const seen = checkIn(view, release, service, { check, status });
    const { baseline } = seen;
    const { effect, state } = this.#observe(check.site, { check: { ...seen, startedAtMs } });
    const text = answerText(check, status, location);
    if (effect === "succeed" && showsLockout(service, check.site, status))
      return { effect: "warn", service: service.spec.Name, reason: text };
    // Nothing is reported for a site that did not answer before the release either, such as a new one.
    // `compose up` itself waits until that listens.
    if (effect === "succeed" || (baseline === "failed" && status === NO_ANSWER)) return null;
    const suffix = state === "broken" || isAnswer(status) ? CHANGED_SUFFIX : "";
    return { effect, service: service.spec.Name, reason: text + suffix, status };
  }

  #observe(key: string, seen: Omit<SiteObservation, "atMs">): SiteHealth & Pick<Finding, "effect"> {
    const health = nextHealth(this.#health.get(key), { ...seen, atMs: this.#deps.clock.monoMs() });
    this.#health.set(key, health);
    return { ...health, effect: health.isOverdue ? "overdue" : CONSEQUENCES[health.state].release };
  }
}

/** The errors that visitors get. Without `shareBefore`, they are reported but not blamed on the release. */
function errorsOf(traffic: SeenTraffic | null, ageMs: number, shareBefore?: number): VisitorErrors {
  if (traffic === null || traffic.requests === 0) return { extent: "unknown" };
  return shareBefore === undefined
    ? presentErrors(traffic, ageMs)
    : errorsSince(traffic, { ageMs, shareBefore });
}

/** An answer during a release, with all that the judge of sites needs to know about it. */
export function checkIn(
  view: StateView,
  release: Release,
  service: Service,
  { check, status }: CheckResult,
): Check {
  return {
    condition: conditionOf(status),
    status,
    baseline: baselineOf(release, check.site, status),
    deadlineMs: release.sites?.overdue ? 0 : readService(service.spec).updateDeadlineMs,
    isDisturbed: isDisturbed(view, service),
    mayBeMigrating: mayBeMigrating(view, release.stack),
  };
}

/**
 * How the site behaved before the release, which decides how bad its present answer is: it gave 2xx
 * (`succeeded`), gave another answer (`answered`), or gave none (`failed`). Before a rollback or a restore,
 * sites are not checked (`returning`).
 */
function baselineOf(release: Release, site: string, status: number): Baseline {
  const { answered = [], succeeded = [] } = release.sites ?? {};
  if (succeeded.includes(site) && isAnswer(status)) return "succeeded";
  if (answered.includes(site)) return "answered";
  return isRollbackOrRestore(release) ? "returning" : "failed";
}

/** What the answer of one site means for a release. */
interface Finding {
  readonly effect: Consequences["release"] | "overdue";
  readonly service: string;
  readonly reason: string;
  /** The HTTP status, if the finding comes from a check. */
  readonly status?: number;
}

const SILENT_HOST: Finding = {
  effect: "warn",
  service: "",
  reason: SILENT_HOST_NOTE,
};

/** Writes the findings into the release's `sites`. `isOpen` stays true while any finding says to wait. */
function withFindings(
  { overdue: _earlier, isClosing: _wasClosing, ...sites }: ReleaseSites,
  findings: readonly Finding[],
): ReleaseSites {
  const first = (wanted: Finding["effect"]): ReleaseSites["failure"] => {
    const found = findings.find(({ effect }) => effect === wanted);
    return found && { service: found.service, reason: found.reason };
  };
  const failure = first("fail");
  const overdue = first("overdue");
  const blame = first("blame");
  if (failure) return { ...sites, isOpen: false, notes: [], failure };
  const awaited = overdue ?? first("wait");
  if (awaited) {
    const isClosing = findings.every(
      ({ effect, status = NO_ANSWER }) =>
        (effect !== "wait" && effect !== "overdue") || isClosure(status),
    );
    return {
      ...sites,
      notes: [awaited.reason],
      ...(overdue && { overdue }),
      ...(isClosing && { isClosing }),
    };
  }
  const notes = findings.map(({ reason }) => reason);
  const isClosed = findings.some(
    ({ effect, status = NO_ANSWER }) => effect === "blame" && isClosure(status),
  );
  // A warning about a site that answers means a new redirect, or a new 401 or 429.
  const turnedAway = findings
    .filter(({ effect, status = NO_ANSWER }) => effect === "warn" && isAnswer(status))
    .map(({ service, reason }) => ({ service, reason }));
  return {
    ...sites,
    isOpen: false,
    notes,
    ...(blame && { blame: { ...blame, ...(isClosed && { advice: CLOSURE_ADVICE }) } }),
    ...(turnedAway.length > 0 && { turnedAway }),
  };
}
