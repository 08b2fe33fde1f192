import { MS_PER_MINUTE } from "../../../base/units.ts";
import {
  addTraffic,
  NO_TRAFFIC,
  type SiteReport,
  type Traffic,
  trafficSince,
} from "../../../model/node/edge-traffic.ts";
import { isFailing } from "../../../model/sites/visitor-errors.ts";

/** Observation starts anew after this time, because a host that fails its health path gets no requests. */
const RETRY_MS = 5 * MS_PER_MINUTE;

type Counts = Pick<SiteReport, "site" | "requests" | "errors" | "total">;

/**
 * Detects that a host without a leader can only answer with errors, as when it is cut off from its
 * databases. `EdgeProxy` then makes its health path fail, so that a load balancer avoids it. If even one
 * site works, it does not, because this may be the last host.
 */
export class Isolation {
  /** The request counts at the start of the observation. */
  #start: {
    readonly atMs: number;
    readonly totals: ReadonlyMap<string, Traffic>;
  } | null = null;

  /** Whether all sites have failed since the leader was lost. `reports` is null while there is a leader. */
  failsVisitors(reports: readonly Counts[] | null, monoMs: number): boolean {
    const hasExpired = this.#start !== null && monoMs - this.#start.atMs >= RETRY_MS;
    if (reports === null || hasExpired) this.#start = null;
    if (reports === null) return false;
    this.#start ??= {
      atMs: monoMs,
      totals: new Map(reports.map(({ site, total }) => [site, total])),
    };
    const { totals } = this.#start;
    // The traffic since the start. For a site that had no report then, its recent traffic stands in.
    const since = reports.map(report => {
      const before = totals.get(report.site);
      return before ? trafficSince(before, report.total) : report;
    });
    const hasWorkingSite = since.some(
      ({ requests, errors }) => errors === 0 || 2 * errors < requests,
    );
    return !hasWorkingSite && isFailing(since.reduce(addTraffic, NO_TRAFFIC));
  }
}
