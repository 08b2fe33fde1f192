import {
  FAILURES_OF_SITE_MAX,
  type Failure,
  type SeenTraffic,
  type Traffic,
} from "../node/edge-traffic.ts";
import {
  BURST_MS,
  COUNTED_PER_CLIENT_MAX,
  ENDED_AFTER_MS,
  FAILURES_MIN,
  HANDOVER_MS,
  PAUSE_MS,
  REQUESTS_MIN,
  RISE_FACTOR,
  SHARE_ALWAYS,
  SHARE_BROKEN,
  SHARE_MIN,
  TRAFFIC_MS,
} from "./thresholds.ts";

/**
 * Judges the errors that real visitors of a site get, for `nextHealth`. Visitors find broken pages that
 * swarmd's own check does not request. The rules keep one misbehaving client, or the short burst of errors
 * during a restart, from counting as a fault. Their numbers are in thresholds.ts.
 *
 * A *change* is an update or release of the site's service. `requests` and `errors` are counts of the last
 * few minutes, and a *share* is their ratio. `failures` is a sample of those errors, each with its client,
 * path and age.
 */

const PATHS_NAMED = 3;

export type VisitorErrors =
  /** `unknown`: there is no traffic to judge. `possible`: earlier errors may not have ended. */
  | { readonly extent: "none" | "unknown" | "possible" }
  /** Clearly more errors than usual (`many`), or more errors than successes (`most`). */
  | { readonly extent: "many" | "most" }
  /** Visitors get errors, but not clearly more than before a change. */
  | ({ readonly extent: "usual" } & LatestErrors)
  /**
   * The errors began with a change, and may just belong to its start. With `isProven`, the change is to
   * blame.
   */
  | ({ readonly extent: "new"; readonly isProven: boolean } & LatestErrors);

interface LatestErrors {
  readonly agoMs: number;
  readonly paths: string;
}

/** A change of a site, with which its traffic is compared. */
export interface SiteChange {
  readonly ageMs: number;
  /** The share of errors before it. */
  readonly shareBefore: number;
}

/** Compares the last minutes with what is usual for the site. */
export function recentErrors(traffic: SeenTraffic): VisitorErrors {
  if (isFailing(traffic)) return { extent: "most" };
  const limit = Math.min(SHARE_ALWAYS, Math.max(SHARE_MIN, RISE_FACTOR * usualShare(traffic)));
  const hasRisen = shareOf(traffic) >= limit && isEvidence(traffic.failures, traffic);
  return { extent: hasRisen ? "many" : "none" };
}

/**
 * Whether a site's earlier errors have ended (`none`), or may remain (`possible`). Only successful requests
 * show an end, because visitors who have given up cause no errors either.
 */
export function remainingErrors(traffic: Traffic): VisitorErrors {
  return { extent: traffic.requests > 0 && shareOf(traffic) < SHARE_MIN ? "none" : "possible" };
}

/** Compares the errors since a change with those before it. */
export function errorsSince(traffic: SeenTraffic, change: SiteChange): VisitorErrors {
  const failures = addedFailures(traffic, change);
  if (failures.length === 0) return presentErrors(traffic, change.ageMs);
  return { extent: "new", isProven: isEvidence(failures, traffic), ...latestOf(failures) };
}

/**
 * The errors of the last seconds, without comparing them to earlier ones. `ageMs` is the time since the
 * newest task started. Errors within `HANDOVER_MS` of that start are left out, because they may be the old
 * task's.
 */
export function presentErrors(traffic: SeenTraffic, ageMs: number): VisitorErrors {
  const failures = failuresWithin(traffic, Math.min(PAUSE_MS, ageMs - HANDOVER_MS));
  return failures.length === 0 ? { extent: "none" } : { extent: "usual", ...latestOf(failures) };
}

function latestOf(failures: readonly Failure[]): LatestErrors {
  const agoMs = failures.map(failure => failure.agoMs).reduce((a, b) => Math.min(a, b));
  return { agoMs, paths: commonPaths(failures) };
}

export function visitorErrorsText(service: string, paths: string): string {
  return `visitors of ${service} get errors, most at ${paths}`;
}

/**
 * The errors since the start of a *canary*, the one task with which an update tries a new version. They
 * fail that update, so those of a single client never count.
 */
export function errorsOfCanary(traffic: SeenTraffic, change: SiteChange): VisitorErrors {
  return { extent: isFromSeveralClients(addedFailures(traffic, change)) ? "many" : "none" };
}

export function isFailing({ requests, errors }: Traffic): boolean {
  return requests >= REQUESTS_MIN && errors > SHARE_BROKEN * requests;
}

export function shareOf({ requests, errors }: Traffic): number {
  return errors / Math.max(1, requests);
}

/** The share of errors from the daemon's start until the last few minutes. */
function usualShare({ total, requests, errors }: SeenTraffic): number {
  return shareOf({ requests: total.requests - requests, errors: total.errors - errors });
}

/**
 * The share of errors before a change, with which the errors after it are compared: the recent one, or the
 * usual one if that is larger. After an outage, that share may be so high that no release could exceed it
 * `RISE_FACTOR` times. So once the errors have ended, it is capped such that a share of `SHARE_ALWAYS`
 * still counts as a rise.
 */
export function knownShare(traffic: SeenTraffic): number {
  const share = Math.max(shareOf(traffic), usualShare(traffic));
  const haveEnded = failuresWithin(traffic, PAUSE_MS).length === 0;
  return haveEnded ? Math.min(share, SHARE_ALWAYS / RISE_FACTOR) : share;
}

/** Whether the failures are still going on, and span more time than those of a restart. */
function isMoreThanBurst(failures: readonly Failure[]): boolean {
  const ages = failures.map(({ agoMs }) => agoMs).sort((a, b) => a - b);
  const [newestMs = ENDED_AFTER_MS] = ages;
  return newestMs < ENDED_AFTER_MS && (ages.at(-1) ?? 0) - newestMs >= BURST_MS;
}

/** The number of failures, in which each client counts only a few times. */
function cappedCount(failures: readonly Failure[]): number {
  const byClient = [...Map.groupBy(failures, ({ client }) => client).values()];
  return byClient.reduce((sum, own) => sum + Math.min(own.length, COUNTED_PER_CLIENT_MAX), 0);
}

function isFromSeveralClients(failures: readonly Failure[]): boolean {
  // The client with the oldest failure is left out when the duration is measured. If it fails all the time,
  // it would make a short burst of the others look long.
  const [oldest] = failures.toSorted((a, b) => b.agoMs - a.agoMs);
  const others = failures.filter(({ client }) => client !== oldest?.client);
  return cappedCount(failures) >= FAILURES_MIN && isMoreThanBurst(others);
}

/**
 * Whether the failures show a real fault. They must come from several clients. But behind another proxy,
 * all visitors look like one client, so one suffices if it is the only one and most of its requests
 * succeed.
 */
function isEvidence(failures: readonly Failure[], traffic: SeenTraffic): boolean {
  if (isFromSeveralClients(failures)) return true;
  const hasOneClient = !traffic.hasClients;
  return (
    hasOneClient &&
    !isFailing(traffic) &&
    failures.length >= FAILURES_MIN &&
    isMoreThanBurst(failures)
  );
}

/** The program's own failures in the last `ageMs`. */
export function failuresWithin({ failures }: SeenTraffic, ageMs: number): readonly Failure[] {
  return failures.filter(({ agoMs, isOfProxy }) => agoMs < ageMs && !isOfProxy);
}

/** The failures since a change. None unless they are clearly more than the site had before. */
function addedFailures(
  traffic: SeenTraffic,
  { ageMs, shareBefore }: SiteChange,
): readonly Failure[] {
  const since = failuresWithin(traffic, ageMs);
  // `failures` is a sample of limited size. If it is full, it lacks some, so the totals are compared.
  const isFull = since.length >= FAILURES_OF_SITE_MAX;
  // Each client's errors are capped, unless all requests seem to come from one client, such as a proxy.
  const hasSeveralClients = traffic.hasClients;
  const canCap = !isFull && hasSeveralClients;
  const errors = canCap ? cappedCount(since) : traffic.errors;
  // The totals cover `TRAFFIC_MS`, so only a part of the requests came after a younger change.
  const requests = traffic.requests * (isFull ? 1 : Math.min(1, ageMs / TRAFFIC_MS));
  const share = Math.max(SHARE_MIN, RISE_FACTOR * shareBefore);
  // `requests` is only an estimate, and there cannot be more errors than requests.
  return share <= 1 && errors >= requests * share ? since : [];
}

/**
 * The most frequent paths, such as "/search, /cart". Visitors choose paths, so unusual
 * characters are replaced.
 */
export function commonPaths(requests: readonly { readonly path: string }[]): string {
  return [...Map.groupBy(requests, ({ path }) => path)]
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, PATHS_NAMED)
    .map(([path]) => path.replace(/[^\w/.%~-]/g, "?"))
    .join(", ");
}
