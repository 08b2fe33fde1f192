import type { Clock } from "../base/clock.ts";
import { groupBy } from "../base/group-by.ts";
import { remembered } from "../base/lookups.ts";
import {
  NO_TRAFFIC,
  type SiteReport,
  TRAFFIC_KEY_MAX,
  TRAFFIC_SITES_MAX,
  type Traffic,
  trafficSince,
} from "../model/node/edge-traffic.ts";
import { readSample, type SampledRequest } from "./core/request-log.ts";
import { readOpenRequests, readTraffic } from "./core/traffic.ts";
import { TrafficWindow } from "./core/traffic-window.ts";
import type { Haproxy } from "./haproxy.ts";

/** Failures in one answer, which keeps it below the limit of a message. */
const FAILURES_MAX = 600;
/** A reading at once after another would split a burst, and hide that requests pile up. */
const SLICE_MS = 5_000;

export interface TrafficMeterDeps {
  readonly proxy: Pick<Haproxy, "traffic" | "sample" | "workerPid">;
  /** The site that gets the requests to this name and path; empty if there is none. */
  readonly siteAt: (host: string, path: string) => string;
  readonly clock: Clock;
}

/**
 * Follows the requests to this host's sites. HAProxy's counters give the numbers, and a sample of its log
 * the rest, so that the daemon has no work for each request. It reads the proxy only when it is asked.
 */
export class TrafficMeter {
  readonly #deps: TrafficMeterDeps;
  readonly #windows = new Map<string, TrafficWindow>();
  /** The process whose counts were read last. */
  #pid = 0;
  #counts = new Map<string, Traffic>();
  #open: ReadonlyMap<string, number> = new Map();
  #sampledUntilMs = 0;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> | null = null;

  constructor(deps: TrafficMeterDeps) {
    this.#deps = deps;
  }

  /** The sites with recent requests that fit into an answer. Those with errors come first. */
  async recent(): Promise<readonly SiteReport[]> {
    const { clock } = this.#deps;
    if (clock.monoMs() - this.#readAtMs >= SLICE_MS) await this.read();
    const reports = [...this.#windows]
      .map(([site, window]) => ({ site, ...window.report(clock.monoMs()) }))
      .filter(({ requests, errors }) => requests + errors > 0)
      .sort((a, b) => b.errors - a.errors || b.requests - a.requests)
      .slice(0, TRAFFIC_SITES_MAX);
    let room = FAILURES_MAX;
    return reports.map(report => {
      room -= report.failures.length;
      return room >= 0 ? report : { ...report, failures: [] };
    });
  }

  read(): Promise<void> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = null;
    });
    return this.#reading;
  }

  async #read(): Promise<void> {
    const { proxy, siteAt, clock } = this.#deps;
    // The counts of an earlier daemon's proxy are not recent.
    if (proxy.workerPid === 0) return;
    if (proxy.workerPid !== this.#pid) this.#counts = new Map();
    this.#pid = proxy.workerPid;
    const table = await proxy.traffic();
    const rows = readTraffic(table);
    const [before, wasOpen] = [this.#counts, this.#open];
    const open = readOpenRequests(table);
    const grown = rows.map(row => ({
      site: row.site,
      ...trafficSince(before.get(row.site) ?? NO_TRAFFIC, row),
    }));
    const hasNews = grown.some(
      ({ site, requests }) => requests > 0 || open.get(site) !== wasOpen.get(site),
    );
    const sample = hasNews
      ? readSample(await proxy.sample(), Math.min(this.#sampledUntilMs, clock.nowMs()))
      : [];
    this.#counts = new Map(rows.map(row => [row.site, row]));
    this.#open = open;
    this.#sampledUntilMs = sample.at(-1)?.atMs ?? this.#sampledUntilMs;
    this.#readAtMs = clock.monoMs();
    const bySite = groupBy(sample, ({ host, path }) =>
      siteAt(host, path).slice(0, TRAFFIC_KEY_MAX),
    );
    for (const { site, requests, errors } of grown) {
      const own = bySite.get(site) ?? [];
      const ended = requests + (wasOpen.get(site) ?? 0) - (open.get(site) ?? 0);
      const slice = {
        requests,
        errors: errors + abandonedAmong(own, ended),
        sample: own,
        open: open.get(site) ?? 0,
      };
      remembered(this.#windows, site, () => new TrafficWindow()).add(slice, this.#readAtMs);
    }
    for (const [site, window] of this.#windows) {
      if (!this.#counts.has(site) && window.report(this.#readAtMs).requests === 0)
        this.#windows.delete(site);
    }
  }
}

/** HAProxy does not count these requests as failed. Their share of the sample gives their number. */
function abandonedAmong(sample: readonly SampledRequest[], ended: number): number {
  const seen = sample.filter(({ failure }) => failure === "abandoned").length;
  return seen === 0 ? 0 : Math.max(seen, Math.round((seen * ended) / sample.length));
}
