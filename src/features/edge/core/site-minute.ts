import { addTraffic, FAILED_PATH_CHARS_MAX, NO_TRAFFIC } from "../../../model/node/edge-traffic.ts";
import type { Measured } from "../../../model/node/figures.ts";
import { commonPaths } from "../../../model/sites/visitor-errors.ts";
import type { TrafficSlice } from "./traffic-window.ts";

/** The most response times that are kept from each reading of the proxy. */
const TIMES_MAX = 200;
/** The status of a WebSocket, whose duration is not a response time. */
const SWITCHING_PROTOCOLS = 101;

export type SiteFigures = Pick<Measured, "values" | "slowPaths">;

/** The requests to one site that the history has not recorded yet. */
export class SiteMinute {
  traffic = NO_TRAFFIC;
  #clientErrors = 0;
  readonly #times: { readonly ms: number; readonly path: string }[] = [];

  add({ sample, ...more }: Omit<TrafficSlice, "open" | "endedAtMs">, clientErrors = 0): void {
    this.#clientErrors += clientErrors;
    this.traffic = addTraffic(this.traffic, more);
    const stride = Math.ceil(sample.length / TIMES_MAX);
    const kept = sample.filter(
      ({ status }, i) => i % stride === 0 && status !== SWITCHING_PROTOCOLS,
    );
    for (const { durationMs, path } of kept)
      this.#times.push({ ms: Math.max(0, durationMs), path: path.slice(0, FAILED_PATH_CHARS_MAX) });
  }

  /** The history's row: requests, errors, the median and 95th percentile of response times, and 4xx. */
  figures(): SiteFigures {
    const sorted = this.#times.sort((a, b) => a.ms - b.ms);
    const from = (share: number): typeof sorted =>
      sorted.slice(Math.ceil(share * sorted.length) - 1);
    const [median, slowest] = [from(0.5)[0], from(0.95)];
    const { requests, errors } = this.traffic;
    // A path that occurs only once may contain a secret, as a link to reset a password does.
    const byPath = Map.groupBy(sorted, ({ path }) => path);
    const repeated = slowest.filter(({ path }) => byPath.get(path)?.length !== 1);
    return {
      values: [requests, errors, median?.ms ?? null, slowest[0]?.ms ?? null, this.#clientErrors],
      slowPaths: commonPaths(repeated),
    };
  }
}
