import { groupBy } from "../../../base/group-by.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import {
  FAILURES_OF_SITE_MAX,
  type Failure,
  isFailing,
  TRAFFIC_MINUTES,
  type Traffic,
} from "../../../model/node/edge-traffic.ts";
import type { SeenTraffic } from "./site-traffic.ts";

/** When the errors of visitors count, and when they count against a new version (docs/design/sites.md). */

const WINDOW_MS = TRAFFIC_MINUTES * MS_PER_MINUTE;
const FAILURES_MIN = 8;
/** With this cap, only three or more clients together reach `FAILURES_MIN`. */
const COUNTED_PER_CLIENT_MAX = 3;
/** An ordinary restart causes shorter bursts of errors. */
const DURATION_MIN_MS = 15_000;
/** Errors that have stopped for this long are over. */
const ENDED_AFTER_MS = 2 * MS_PER_MINUTE;
const RISE_FACTOR = 4;
/** A lower share of errors is never a problem. */
const SHARE_MIN = 0.02;
/** This share of errors is a problem even if it is usual for the site. */
const SHARE_ALWAYS = 0.1;
const PATHS_NAMED = 3;

export function shareOf({ requests, errors }: Traffic): number {
  return errors / Math.max(1, requests);
}

/** The share of errors before the last minutes. */
function usualShare({ total, requests, errors }: SeenTraffic): number {
  return shareOf({ requests: total.requests - requests, errors: total.errors - errors });
}

function isLasting(failures: readonly Failure[]): boolean {
  const ages = failures.map(({ agoMs }) => agoMs).sort((a, b) => a - b);
  const [newestMs = ENDED_AFTER_MS] = ages;
  return newestMs < ENDED_AFTER_MS && (ages.at(-1) ?? 0) - newestMs >= DURATION_MIN_MS;
}

/** The number of failures, in which each client counts only a few times. */
function cappedCount(failures: readonly Failure[]): number {
  const byClient = [...groupBy(failures, ({ client }) => client).values()];
  return byClient.reduce((sum, own) => sum + Math.min(own.length, COUNTED_PER_CLIENT_MAX), 0);
}

export function isFromSeveralClients(failures: readonly Failure[]): boolean {
  return cappedCount(failures) >= FAILURES_MIN && isLasting(failures);
}

/** A single client counts if it is the only one and mostly succeeds, as a proxy in front does. */
function isEvidence(failures: readonly Failure[], traffic: SeenTraffic): boolean {
  if (isFromSeveralClients(failures)) return true;
  return (
    !traffic.hasClients &&
    !isFailing(traffic) &&
    failures.length >= FAILURES_MIN &&
    isLasting(failures)
  );
}

export function hasRise(traffic: SeenTraffic): boolean {
  const limit = Math.min(SHARE_ALWAYS, Math.max(SHARE_MIN, RISE_FACTOR * usualShare(traffic)));
  return shareOf(traffic) >= limit && isEvidence(traffic.failures, traffic);
}

/**
 * The program's own failures since a version began, `ageMs` ago. None unless they are clearly more than the
 * site had before: `shareBefore` of its requests.
 */
export function addedFailures(
  traffic: SeenTraffic,
  ageMs: number,
  shareBefore: number,
): readonly Failure[] {
  const since = traffic.failures.filter(({ agoMs, isOfProxy }) => agoMs < ageMs && !isOfProxy);
  // One client's many errors must not count. But a full sample shows only a part of the errors.
  const isFull = since.length >= FAILURES_OF_SITE_MAX;
  const errors = isFull || !traffic.hasClients ? traffic.errors : cappedCount(since);
  const requests = traffic.requests * (isFull ? 1 : Math.min(1, ageMs / WINDOW_MS));
  const isMore = errors >= requests * Math.max(SHARE_MIN, RISE_FACTOR * shareBefore);
  return isMore ? since : [];
}

/** The added failures, if they are enough to blame the version. */
export function newFailures(
  traffic: SeenTraffic,
  ageMs: number,
  shareBefore: number,
): readonly Failure[] {
  const failures = addedFailures(traffic, ageMs, shareBefore);
  return isEvidence(failures, traffic) ? failures : [];
}

/** The larger of the recent share of errors and the usual one. */
export function knownShare(traffic: SeenTraffic): number {
  return Math.max(shareOf(traffic), usualShare(traffic));
}

/** Such as "/search, /cart". Visitors choose paths, so only plain characters are shown. */
export function failingPaths(failures: readonly Failure[]): string {
  return [...groupBy(failures, ({ path }) => path)]
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, PATHS_NAMED)
    .map(([path]) => path.replace(/[^\w/.%~-]/g, "?"))
    .join(", ");
}
