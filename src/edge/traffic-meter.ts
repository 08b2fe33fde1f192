import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import type { Clock } from "../base/clock.ts";
import { groupBy } from "../base/group-by.ts";
import { remembered } from "../base/lookups.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import { jsonOf } from "../model/api/untrusted.ts";
import {
  addTraffic,
  NO_TRAFFIC,
  type SiteReport,
  TRAFFIC_KEY_MAX,
  TRAFFIC_SITES_MAX,
  type Traffic,
  trafficSince,
} from "../model/node/edge-traffic.ts";
import type { Values } from "../model/node/figures.ts";
import { readSample, type SampledRequest } from "./core/request-log.ts";
import { SiteMinute } from "./core/site-minute.ts";
import { readOpenRequests, readTraffic } from "./core/traffic.ts";
import { TrafficWindow } from "./core/traffic-window.ts";
import type { Haproxy } from "./haproxy.ts";

/** Failures in one answer, which keeps it below the limit of a message. */
const FAILURES_MAX = 600;
/** A reading at once after another would split a burst, and hide that requests pile up. */
const SLICE_MS = 5_000;
/** Requests of a longer time without a daemon belong to no known minute. */
const HANDOVER_MS = 5 * MS_PER_MINUTE;

export interface TrafficMeterDeps {
  readonly proxy: Pick<Haproxy, "traffic" | "sample" | "workerPid">;
  /** The site that gets the requests to this name and path; empty if there is none. */
  readonly siteAt: (host: string, path: string) => string;
  /** Lets the next daemon continue to count. It is in memory, like the counters of the proxy. */
  readonly handoverFile: string;
  readonly clock: Clock;
}

interface Handover {
  readonly atMs: number;
  readonly pid: number;
  readonly sampledUntilMs: number;
  readonly counts: readonly (readonly [string, Traffic])[];
  readonly unrecorded: readonly (readonly [string, Traffic])[];
}

/**
 * Follows the requests to this host's sites. HAProxy's counters give the numbers, and a sample of its log
 * the rest, so that the daemon has no work for each request. It reads the proxy only when it is asked.
 */
export class TrafficMeter {
  readonly #deps: TrafficMeterDeps;
  readonly #windows = new Map<string, TrafficWindow>();
  #minutes = new Map<string, SiteMinute>();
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
    const { clock, proxy } = this.#deps;
    const isDue = clock.monoMs() - this.#readAtMs >= SLICE_MS || proxy.workerPid !== this.#pid;
    if (isDue) await this.read();
    const unread = isDue ? null : await this.#unread();
    const reports = [...this.#windows]
      .map(([site, window]) => {
        const [report, more] = [window.report(clock.monoMs()), unread?.get(site) ?? NO_TRAFFIC];
        return {
          site,
          ...report,
          ...addTraffic(report, more),
          total: addTraffic(report.total, more),
        };
      })
      .filter(({ requests, errors }) => requests + errors > 0)
      .sort((a, b) => b.errors - a.errors || b.requests - a.requests)
      .slice(0, TRAFFIC_SITES_MAX);
    let room = FAILURES_MAX;
    return reports.map(report => {
      room -= report.failures.length;
      return room >= 0 ? report : { ...report, failures: [] };
    });
  }

  /** The requests since the last slice, so that users see their own at once. */
  async #unread(): Promise<ReadonlyMap<string, Traffic>> {
    const unread = new Map<string, Traffic>();
    for (const row of readTraffic(await this.#deps.proxy.traffic())) {
      const before = this.#counts.get(row.site) ?? NO_TRAFFIC;
      // Another reading may have overtaken this one.
      if (row.requests < before.requests || row.errors < before.errors) continue;
      remembered(this.#windows, row.site, () => new TrafficWindow());
      unread.set(row.site, trafficSince(before, row));
    }
    return unread;
  }

  /** The figures of each site with requests since the last call, the busiest first. */
  async takeMinute(): Promise<readonly (readonly [string, Values])[]> {
    await this.read();
    const taken = [...this.#minutes].sort(
      ([, a], [, b]) => b.traffic.requests - a.traffic.requests,
    );
    this.#minutes = new Map();
    await this.#handOver();
    return taken.map(([site, minute]) => [site, minute.values()]);
  }

  /** A reload ends the counters. `earlierPid` is the worker of an earlier daemon, or 0. */
  async beforeReload(earlierPid: number): Promise<void> {
    if (earlierPid === 0) await this.read();
    else if (await this.#takeOver()) await this.#read(earlierPid);
    // What the earlier daemon has reported must not be reported again.
    if (earlierPid !== 0) this.#windows.clear();
    await this.#handOver();
  }

  #handOver(): Promise<void> {
    const handover: Handover = {
      atMs: this.#deps.clock.nowMs(),
      pid: this.#pid,
      sampledUntilMs: this.#sampledUntilMs,
      counts: [...this.#counts],
      unrecorded: [...this.#minutes].map(([site, { traffic }]) => [site, traffic]),
    };
    return writeFile(this.#deps.handoverFile, JSON.stringify(handover));
  }

  async #takeOver(): Promise<boolean> {
    const { handoverFile, clock } = this.#deps;
    // COMPAT(0.5): such a daemon leaves no file.
    const found =
      existsSync(handoverFile) &&
      (jsonOf(await readFile(handoverFile, "utf8")) as Handover | undefined);
    if (!found || clock.nowMs() - found.atMs > HANDOVER_MS) return false;
    [this.#pid, this.#sampledUntilMs, this.#counts] = [
      found.pid,
      found.sampledUntilMs,
      new Map(found.counts),
    ];
    this.#minutes.clear();
    for (const [site, traffic] of found.unrecorded)
      this.#minuteOf(site).add({ ...traffic, sample: [] });
    return true;
  }

  #minuteOf(site: string): SiteMinute {
    return remembered(this.#minutes, site, () => new SiteMinute());
  }

  read(): Promise<void> {
    this.#reading ??= this.#read(this.#deps.proxy.workerPid).finally(() => {
      this.#reading = null;
    });
    return this.#reading;
  }

  async #read(pid: number): Promise<void> {
    const { proxy, siteAt, clock } = this.#deps;
    if (pid === 0) return;
    if (pid !== this.#pid) this.#counts = new Map();
    this.#pid = pid;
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
      if (requests + slice.errors + own.length > 0) this.#minuteOf(site).add(slice);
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
