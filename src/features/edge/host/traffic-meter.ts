import type { Clock } from "../../../base/clock.ts";
import {
  addTraffic,
  NO_TRAFFIC,
  type SiteReport,
  TRAFFIC_KEY_MAX,
  TRAFFIC_SITES_MAX,
  type TrafficQuestion,
} from "../../../model/node/edge-traffic.ts";
import { RequestCounter } from "../core/request-counter.ts";
import { readSample, type SampledRequest } from "../core/request-log.ts";
import { type SiteFigures, SiteMinute } from "../core/site-minute.ts";
import { readOpenRequests, readTraffic } from "../core/traffic.ts";
import { SLICE_MS, TrafficWindow } from "../core/traffic-window.ts";
import { readHandover, writeHandover } from "./handover.ts";
import type { Haproxy } from "./haproxy.ts";

/** The most failures in one report, which keeps it below the size limit of a message. */
const FAILURES_MAX = 600;

export interface TrafficMeterDeps {
  readonly proxy: Pick<Haproxy, "traffic" | "sample">;
  /** The site that gets the requests to this name and path; null if there is none. */
  readonly siteAt: (host: string, path: string) => string | null;
  /** The file in which the counts are saved, so that the next daemon can continue with them. */
  readonly handoverFile: string;
  readonly clock: Clock;
}

/**
 * Measures the requests to this host's sites. Counts come from HAProxy's counters, and details from a
 * sample of its log, so the daemon does no work per request. The proxy is read only on demand. The
 * requests between two readings, a *slice*, go to each site's `TrafficWindow`, by which releases are
 * judged, and to its `SiteMinute`, for the history.
 */
export class TrafficMeter {
  readonly #deps: TrafficMeterDeps;
  readonly #windows = new Map<string, TrafficWindow>();
  #minutes = new Map<string, SiteMinute>();
  #counter = new RequestCounter();
  #hasBegun = false;
  /** The open requests at the end of the last slice. */
  #open: ReadonlyMap<string, number> = new Map();
  #sampledUntilMs = 0;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #updating: Promise<void> | null = null;

  constructor(deps: TrafficMeterDeps) {
    this.#deps = deps;
  }

  /** Reports on as many sites with recent requests as fit into a message, those with errors first. */
  async recent({ isUpToNow }: TrafficQuestion = {}): Promise<readonly SiteReport[]> {
    if (!this.#hasBegun) return [];
    await (isUpToNow ? this.#updateToNow() : this.#update());
    const { clock } = this.#deps;
    // `grown` has each site's requests since the last slice. They are included, so that users see their own
    // requests at once.
    const { grown } = this.#counter;
    // Creates a window for each new site, so that it is reported too.
    for (const site of grown.keys()) this.#windowOf(site);
    const reports = [...this.#windows]
      .map(([site, window]) => {
        const report = window.report(clock.monoMs());
        const more = grown.get(site) ?? NO_TRAFFIC;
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

  /** The sites with requests since the last call, the busiest first. Null before the proxy's first load. */
  async takeMinute(): Promise<readonly (readonly [string, SiteFigures])[] | null> {
    if (!this.#hasBegun) return null;
    await this.#updateToNow();
    const taken = [...this.#minutes].sort(
      ([, a], [, b]) => b.traffic.requests - a.traffic.requests,
    );
    this.#minutes = new Map();
    this.#handOver();
    return taken.map(([site, minute]) => [site, minute.figures()]);
  }

  /**
   * Reads and saves the counters. Call it before a reload and often during it, because the old worker's
   * counters are lost when the new one takes over.
   */
  async followLoad(): Promise<void> {
    await (this.#hasBegun ? this.#update() : this.#takeOver());
    this.#handOver();
  }

  #handOver(): void {
    const minutes = [...this.#minutes].map(([site, { traffic }]) => [site, traffic] as const);
    writeHandover(this.#deps.handoverFile, {
      atMs: this.#deps.clock.nowMs(),
      worker: this.#counter.last,
      sampledUntilMs: this.#sampledUntilMs,
      unrecorded: [...minutes, ...this.#counter.grown].filter(
        ([, traffic]) => traffic.requests + traffic.errors > 0,
      ),
    });
  }

  /** Continues with the counts of the previous daemon. */
  async #takeOver(): Promise<void> {
    const found = readHandover(this.#deps.handoverFile, this.#deps.clock.nowMs());
    this.#counter = new RequestCounter(found?.worker);
    this.#sampledUntilMs = found?.sampledUntilMs ?? 0;
    await this.#update(0);
    // The first reading has requests from before this daemon started, so it is not used to judge releases.
    // The history keeps it only if there is a handover: otherwise it may reach back any number of minutes.
    this.#windows.clear();
    if (found === null) this.#minutes.clear();
    for (const [site, traffic] of found?.unrecorded ?? [])
      this.#minuteOf(site).add({ ...traffic, sample: [] });
    this.#hasBegun = true;
  }

  #minuteOf(site: string): SiteMinute {
    return this.#minutes.getOrInsertComputed(site, () => new SiteMinute());
  }

  #windowOf(site: string): TrafficWindow {
    return this.#windows.getOrInsertComputed(site, () => new TrafficWindow());
  }

  /** Ends the current slice now. First waits for a running update, which may leave the slice open. */
  async #updateToNow(): Promise<void> {
    await this.#updating;
    await this.#update(0);
  }

  /** Reads the counters, and ends the slice if it is at least `sliceMs` old. */
  #update(sliceMs = SLICE_MS): Promise<void> {
    const update = async (): Promise<void> => {
      const { pid, table } = await this.#deps.proxy.traffic();
      if (pid !== 0)
        this.#counter.see({ pid, sites: readTraffic(table) }, this.#deps.clock.monoMs());
      if (this.#deps.clock.monoMs() - this.#readAtMs >= sliceMs)
        await this.#endSlice(readOpenRequests(table));
    };
    this.#updating ??= update().finally(() => {
      this.#updating = null;
    });
    return this.#updating;
  }

  /** Passes the requests since the last slice to the windows and minutes. `open` counts unfinished ones. */
  async #endSlice(open: ReadonlyMap<string, number>): Promise<void> {
    const { proxy, siteAt, clock } = this.#deps;
    const wasOpen = this.#open;
    const hasActivity = [...this.#counter.grown].some(
      ([site, { requests }]) => requests > 0 || open.get(site) !== wasOpen.get(site),
    );
    const sample = hasActivity
      ? readSample(await proxy.sample(), Math.min(this.#sampledUntilMs, clock.nowMs()))
      : [];
    const grown = this.#counter.take();
    this.#open = open;
    this.#sampledUntilMs = sample.at(-1)?.atMs ?? this.#sampledUntilMs;
    this.#readAtMs = clock.monoMs();
    const bySite = Map.groupBy(sample, ({ host, path }) =>
      siteAt(host, path)?.slice(0, TRAFFIC_KEY_MAX),
    );
    for (const [site, { requests, errors }] of grown) {
      const countsPlanned = this.#counter.outages.isOverdue(site);
      const own = (bySite.get(site) ?? []).filter(({ isPlanned }) => countsPlanned || !isPlanned);
      // The counters count a request when it begins, but the log has it only when it has ended.
      const ended = requests + (wasOpen.get(site) ?? 0) - (open.get(site) ?? 0);
      const slice = {
        requests,
        errors: errors + estimate(own, ended, request => request.failure === "abandoned"),
        sample: own,
        open: open.get(site) ?? 0,
        endedAtMs: clock.nowMs(),
      };
      // In the history, a visitor who gives up counts as an error after a shorter wait than for releases.
      const unanswered = estimate(own, ended, request => request.isUnanswered === true);
      // Takes only the last `ended` requests: the log may also have uncounted 404s from before the site
      // existed.
      const counted = own.slice(Math.max(0, own.length - ended));
      const clientErrors = estimate(counted, ended, isClientError);
      if (requests + slice.errors + own.length > 0)
        this.#minuteOf(site).add({ ...slice, errors: errors + unanswered }, clientErrors);
      this.#windowOf(site).add(slice, this.#readAtMs);
    }
    for (const [site, window] of this.#windows) {
      if (!grown.has(site) && window.report(this.#readAtMs).requests === 0)
        this.#windows.delete(site);
    }
  }
}

/** Whether the response was a 4xx, other than the 400 that HAProxy logs when a visitor gives up. */
function isClientError({ status, isUnanswered }: SampledRequest): boolean {
  return Math.floor(status / 100) === 4 && isUnanswered !== true;
}

/**
 * Estimates how many of the `ended` requests pass `counts`, from their share in the sample. This is for
 * what HAProxy does not count separately: abandoned requests and 4xx.
 */
function estimate(
  sample: readonly SampledRequest[],
  ended: number,
  counts: (request: SampledRequest) => boolean,
): number {
  const seen = sample.filter(counts).length;
  return seen === 0 ? 0 : Math.max(seen, Math.round((seen * ended) / sample.length));
}
