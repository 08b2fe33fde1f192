import {
  addTraffic,
  NO_TRAFFIC,
  type Traffic,
  trafficSince,
} from "../../../model/node/edge-traffic.ts";
import { PlannedOutages } from "./planned-outages.ts";
import type { SiteCounters } from "./traffic.ts";

/** The counters of one worker of HAProxy. */
export interface WorkerCounts {
  readonly pid: number;
  readonly sites: readonly SiteCounters[];
}

/** Turns HAProxy's counters, which restart with each reload, into the requests since the last `take`. */
export class RequestCounter {
  readonly outages = new PlannedOutages();
  #last: WorkerCounts;
  #formerPid = 0;
  #grown = new Map<string, Traffic>();

  constructor(last: WorkerCounts = { pid: 0, sites: [] }) {
    this.#last = last;
  }

  get last(): WorkerCounts {
    return this.#last;
  }

  /** The requests since the last `take`, by site. */
  get grown(): ReadonlyMap<string, Traffic> {
    return this.#grown;
  }

  /** Adds what the counters have gained since the last reading. */
  see(counts: WorkerCounts, nowMs: number): void {
    // Ignores the previous worker, which may still answer for a moment during a reload.
    if (counts.pid === this.#formerPid) return;
    const isNew = counts.pid !== this.#last.pid;
    if (isNew) this.#formerPid = this.#last.pid;
    const before = new Map(isNew ? [] : this.#last.sites.map(row => [row.site, row]));
    for (const row of counts.sites) {
      const last = before.get(row.site);
      const planned = (row.planned ?? 0) - (last?.planned ?? 0);
      const all = trafficSince(last ?? NO_TRAFFIC, row);
      const more = this.outages.counted(row.site, all, Math.max(0, planned), nowMs);
      this.#grown.set(row.site, addTraffic(this.#grown.get(row.site) ?? NO_TRAFFIC, more));
    }
    this.#last = counts;
  }

  take(): ReadonlyMap<string, Traffic> {
    const taken = this.#grown;
    this.#grown = new Map();
    return taken;
  }
}
