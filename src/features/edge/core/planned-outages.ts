import type { Traffic } from "../../../model/node/edge-traffic.ts";
import { ENDED_AFTER_MS, PLANNED_OUTAGE_MS } from "../../../model/sites/thresholds.ts";

/**
 * Notices how long each site has been giving *planned* responses: 503 with `Retry-After`, from the program
 * itself. At first they are not counted at all. Later they are errors, because somebody may have forgotten
 * to end the maintenance, or the program may be overloaded.
 */
export class PlannedOutages {
  readonly #bySite = new Map<string, { readonly firstMs: number; readonly lastMs: number }>();

  /** Takes a site's requests since the last reading, and returns those that count. */
  counted(site: string, more: Traffic, planned: number, nowMs: number): Traffic {
    const known = this.#bySite.get(site);
    const firstMs = known && nowMs - known.lastMs < ENDED_AFTER_MS ? known.firstMs : undefined;
    if (planned > 0) this.#bySite.set(site, { firstMs: firstMs ?? nowMs, lastMs: nowMs });
    else if (firstMs === undefined) this.#bySite.delete(site);
    if (this.isOverdue(site)) return more;
    // A request is counted when it begins, which may have been before the last reading.
    return {
      requests: Math.max(0, more.requests - planned),
      errors: Math.max(0, more.errors - planned),
    };
  }

  isOverdue(site: string): boolean {
    const outage = this.#bySite.get(site);
    return outage !== undefined && outage.lastMs - outage.firstMs >= PLANNED_OUTAGE_MS;
  }
}
