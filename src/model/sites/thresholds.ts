import { MS_PER_MINUTE } from "../../base/units.ts";

/** Every number by which a site is judged (docs/design/sites.md). */

// Checks by swarmd

/**
 * Errors are lasting after this time. A cold cache, or a database that has just restarted, recovers
 * sooner.
 */
export const LASTING_ERRORS_MS = 55_000;
/** After a rollback or a restore, a site has this long to accept connections. */
export const RETURN_MS = 120_000;
/** How long a task usually has for its answer. */
export const ANSWER_MS = 5_000;
/**
 * The longer timeout for a first request, which may fill caches or compile the program, and would start
 * over if it were cut short.
 */
export const SLOW_ANSWER_MS = 30_000;
/** A host that does not reply for this long is down, or too sick to be waited for. */
export const SILENT_HOST_MS = 30_000;

/**
 * The time until a site that does not answer yet is asked again. Most answer within seconds of their start,
 * and each request is a line in their log.
 */
export function siteRetryMs(waitedMs: number): number {
  return Math.min(2_000, Math.max(250, waitedMs / 8));
}

// Maintenance

/** For this long after a release, the errors of a site that leaves maintenance roll the release back. */
export const MAINTENANCE_MS = 60 * MS_PER_MINUTE;
/** For this long, a program's 503 with `Retry-After` is not an error. */
export const PLANNED_OUTAGE_MS = 10 * MS_PER_MINUTE;

// The errors of visitors

/** Hosts report the requests of this many minutes. */
export const TRAFFIC_MINUTES = 5;
export const TRAFFIC_MS = TRAFFIC_MINUTES * MS_PER_MINUTE;
/** The fewest requests from which a site can count as failing. A few failures of a quiet site say little. */
export const REQUESTS_MIN = 10;
/** The fewest failures that count as evidence. */
export const FAILURES_MIN = 8;
/** How many failures of one client count. So it takes at least three clients to reach `FAILURES_MIN`. */
export const COUNTED_PER_CLIENT_MAX = 3;
/** Errors must span this time to count, because an ordinary restart causes shorter bursts. */
export const BURST_MS = 15_000;
/** Errors that have stopped for this long are over. */
export const ENDED_AFTER_MS = 2 * MS_PER_MINUTE;
/** A share of errors has risen if it is this many times the earlier one. */
export const RISE_FACTOR = 4;
/** A lower share of errors is never a problem. */
export const SHARE_MIN = 0.02;
/** This share of errors is a problem even if it is usual for the site. */
export const SHARE_ALWAYS = 0.1;
/** Above this share of errors, a site is broken. */
export const SHARE_BROKEN = 0.5;

// The errors of visitors after a change

/** How long an old task still gets requests after its successor has started. */
export const HANDOVER_MS = 2_000;
/** How long errors are expected after a task's start, for example while a database recovers. */
export const SETTLING_MS = 15_000;
/** A series of errors is over after this time without one. The leader learns of errors up to 15 s late. */
export const PAUSE_MS = 25_000;
/** The longest wait for errors to end, even if hosts have stopped reporting. */
export const ERRORS_AWAITED_MS = 2 * LASTING_ERRORS_MS;
/** A release is suspected of the errors and crashes that begin within this time. */
export const SUSPECTED_MS = 60 * MS_PER_MINUTE;
/** An older release is suspected if its own share of errors is at least this part of the present one. */
export const SUSPECTED_SHARE = 0.5;

// Visitors who are locked out

/** A site is checked for a lockout if this share of its responses is 400 or a redirect. */
export const SHARE_UNSERVED = 0.9;
/** With this many refused clients, no check has to confirm the lockout: the checked path may be exempt. */
export const REFUSED_CLIENTS_MIN = 3;
