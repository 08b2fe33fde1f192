import { isClosure, isRedirect, type SiteCondition } from "../state/site-check.ts";
import { ERRORS_AWAITED_MS, LASTING_ERRORS_MS, PAUSE_MS, RETURN_MS } from "./thresholds.ts";
import type { VisitorErrors } from "./visitor-errors.ts";

/**
 * Decides whether a site (a host name with an optional path) works, for updates, releases and `swarmd
 * status` (docs/design/sites.md). There are two sources of evidence: the *check*, a request that swarmd
 * sends itself, and the errors that visitors get. Visitors' errors count only if the check finds nothing
 * wrong. Callers pass each observation to `nextHealth`, and look up the result in consequences.ts.
 *
 * *The change* is the update or release that is being judged. Its question is whether the site has become
 * worse, so the same answer can be `broken` or `unknown`, depending on the site's `Baseline`.
 */

export type SiteState =
  | "healthy"
  /** It does not work, and still has time to recover. */
  | "starting"
  /** It answers, but fails a part of its visitors, or its checked page is closed. */
  | "degraded"
  | "broken"
  /** It may not work, but the change is not blamed: a host has not replied, or the evidence is too thin. */
  | "unknown";

/** What the site did before the change, which decides how much is expected of it. */
export type Baseline =
  /** It gave 2xx. */
  | "succeeded"
  /** It gave another answer, such as a redirect or 401. */
  | "answered"
  /** Its service did not run, so nobody knows whether it would have answered. */
  | "stopped"
  /** It failed in a different way than now, so the change may be an attempt to fix it. */
  | "changed"
  /** The change is a rollback or a restore. Those must not fail, so the site was not checked before. */
  | "returning"
  | "failed";

/** The result of swarmd's own request. */
export interface Check {
  readonly condition: SiteCondition;
  readonly status?: number;
  readonly baseline: Baseline;
  /** The time that the program has for its start. */
  readonly deadlineMs: number;
  /** When the deadline began to run. Default: when the site began to fail. */
  readonly startedAtMs?: number;
  /** Whether a lost host or a starting service may explain a failure. */
  readonly isDisturbed?: boolean;
  /** Whether the container's health check has failed too. Errors then count at once, however brief. */
  readonly isConfirmed?: boolean;
  /**
   * Whether a database migration may explain the lack of a response. The site is then not `broken` at the
   * deadline, but stays `starting` and becomes overdue.
   */
  readonly mayBeMigrating?: boolean;
}

export interface SiteObservation {
  readonly atMs: number;
  readonly check?: Check;
  readonly visitors?: VisitorErrors;
}

export interface SiteHealth {
  readonly state: SiteState;
  /** Since when the site is healthy, or since when it is not. */
  readonly sinceMs: number;
  /** Whether the state rests on the errors of visitors. */
  readonly isOfVisitors: boolean;
  /** It is still starting after its deadline. */
  readonly isOverdue: boolean;
  /** The current series of errors, in checks and for visitors. */
  readonly checkErrors: ErrorRun | null;
  readonly visitorErrors: (ErrorRun & { readonly paths: string }) | null;
}

/** An unbroken series of errors. */
interface ErrorRun {
  readonly firstMs: number;
  readonly lastMs: number;
}

type Judgement = SiteState | "overdue";

/** The health of a site after one more observation. The first one has no `last`. */
export function nextHealth(last: SiteHealth | undefined, seen: SiteObservation): SiteHealth {
  const { atMs, check, visitors } = seen;
  const failingSinceMs = last && last.state !== "healthy" ? last.sinceMs : atMs;
  const checkErrors =
    check && showsError(check)
      ? { firstMs: last?.checkErrors?.firstMs ?? atMs, lastMs: atMs }
      : null;
  const visitorErrors = nextVisitorErrors(last?.visitorErrors ?? null, seen);
  const ofCheck = check
    ? judgeCheck(check, checkErrors, atMs - (check.startedAtMs ?? failingSinceMs))
    : "healthy";
  const judgement = ofCheck === "healthy" ? judgeVisitors(visitors, visitorErrors, atMs) : ofCheck;
  const healthySinceMs = last?.state === "healthy" ? last.sinceMs : atMs;
  return {
    state: judgement === "overdue" ? "starting" : judgement,
    sinceMs: judgement === "healthy" ? healthySinceMs : failingSinceMs,
    isOfVisitors: judgement !== ofCheck,
    isOverdue: judgement === "overdue",
    checkErrors,
    visitorErrors,
  };
}

/** Whether the errors have lasted longer than those of a normal start. */
function haveLasted(errors: ErrorRun | null): boolean {
  return errors !== null && errors.lastMs - errors.firstMs >= LASTING_ERRORS_MS;
}

/** Whether the check got an error or a new closure that nothing else explains. */
function showsError(check: Check): boolean {
  return (check.condition === "error" || isPageClosed(check)) && !check.isDisturbed;
}

function isPageClosed({ status, baseline }: Check): boolean {
  return status !== undefined && isClosure(status) && baseline === "succeeded";
}

/** Judges the site by the check alone. `waitedMs` is the time since its deadline began to run. */
function judgeCheck(check: Check, errors: ErrorRun | null, waitedMs: number): Judgement {
  const { condition, status, baseline } = check;
  const areErrorsProven = check.isConfirmed === true || haveLasted(errors);
  if (isPageClosed(check)) {
    // Some application servers give 403 or 404 until their application has started.
    if (areErrorsProven) return "degraded";
    return check.isDisturbed && waitedMs >= check.deadlineMs ? "unknown" : "starting";
  }
  if (condition === "working" || condition === "refusing") {
    // The check follows redirects within the site, so a remaining redirect sends visitors elsewhere.
    const turnsAway = condition === "refusing" || (status !== undefined && isRedirect(status));
    return turnsAway && baseline === "succeeded" ? "unknown" : "healthy";
  }
  const hasWorked = baseline === "succeeded" || baseline === "answered";
  // An error of the program itself needs no deadline once it is proven, even if the site was stopped before.
  if (condition === "error" && (hasWorked || baseline === "stopped")) {
    if (areErrorsProven) return "broken";
    if (!hasWorked) return "starting";
  }
  // The change cannot be blamed if the site is not known to have worked, or if its nodes have not replied.
  if (!hasWorked || condition === "unknown")
    return waitedMs < graceMs(check) ? "starting" : "unknown";
  // The site has worked before, and now has until the deadline to work again.
  if (waitedMs < check.deadlineMs) return "starting";
  if (check.mayBeMigrating) return "overdue";
  return check.isDisturbed ? "unknown" : "broken";
}

/** How long to wait for a site whose failure would prove nothing about the change, before it is `unknown`. */
function graceMs({ baseline, condition }: Check): number {
  if (baseline === "returning") return condition === "silent" ? RETURN_MS : 0;
  return baseline === "failed" ? 0 : LASTING_ERRORS_MS;
}

/** Starts or extends the series of visitors' errors, and ends it after `PAUSE_MS` without any. */
function nextVisitorErrors(
  last: SiteHealth["visitorErrors"],
  { atMs, visitors }: SiteObservation,
): SiteHealth["visitorErrors"] {
  // Hosts that are silent report no errors, which does not show that the errors have ended.
  if (visitors === undefined || visitors.extent === "unknown") return last;
  let errors = last;
  // Errors that began with the change (`new`) start a series. Errors at the site's earlier rate (`usual`)
  // only extend one.
  if (visitors.extent === "new" || (visitors.extent === "usual" && last !== null)) {
    errors = {
      firstMs: last?.firstMs ?? atMs,
      lastMs: Math.max(last?.lastMs ?? Number.NEGATIVE_INFINITY, atMs - visitors.agoMs),
      paths: visitors.paths,
    };
  }
  return errors !== null && atMs - errors.lastMs < PAUSE_MS ? errors : null;
}

/**
 * Judges the site by what visitors get now, and by `errors`, their series of errors since the change.
 * `most` means that most requests fail, and `many` that clearly more fail than usual. Anything less
 * degrades the site only if the series has lasted, and is proven to come from the change.
 */
function judgeVisitors(
  visitors: VisitorErrors | undefined,
  errors: ErrorRun | null,
  atMs: number,
): SiteState {
  if (visitors?.extent === "most") return "broken";
  if (visitors?.extent === "many") return "degraded";
  // Without a series, errors that are usual for the site or may not have ended prove nothing either way.
  if (errors === null)
    return visitors?.extent === "usual" || visitors?.extent === "possible" ? "unknown" : "healthy";
  // A short series may belong to the start, so its end is awaited for a while.
  if (!haveLasted(errors))
    return atMs - errors.firstMs < ERRORS_AWAITED_MS ? "starting" : "unknown";
  return visitors?.extent === "new" && visitors.isProven ? "degraded" : "unknown";
}
