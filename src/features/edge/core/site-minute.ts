import { addTraffic, NO_TRAFFIC } from "../../../model/node/edge-traffic.ts";
import type { Values } from "../../../model/node/figures.ts";
import type { TrafficSlice } from "./traffic-window.ts";

/** The most response times that are kept from each reading of the proxy. */
const TIMES_MAX = 200;
/** The status of a WebSocket, whose duration is not a response time. */
const SWITCHING_PROTOCOLS = 101;

/** The requests to one site that the history has not recorded yet. */
export class SiteMinute {
  traffic = NO_TRAFFIC;
  #clientErrors = 0;
  readonly #timesMs: number[] = [];

  add({ sample, ...more }: Omit<TrafficSlice, "open" | "endedAtMs">, clientErrors = 0): void {
    this.#clientErrors += clientErrors;
    this.traffic = addTraffic(this.traffic, more);
    const stride = Math.ceil(sample.length / TIMES_MAX);
    const kept = sample.filter(
      ({ status }, i) => i % stride === 0 && status !== SWITCHING_PROTOCOLS,
    );
    this.#timesMs.push(...kept.map(({ durationMs }) => Math.max(0, durationMs)));
  }

  /** The history's row: requests, errors, the median and 95th percentile of response times, and 4xx. */
  values(): Values {
    const sorted = this.#timesMs.sort((a, b) => a - b);
    const at = (share: number): number | null =>
      sorted[Math.ceil(share * sorted.length) - 1] ?? null;
    return [this.traffic.requests, this.traffic.errors, at(0.5), at(0.95), this.#clientErrors];
  }
}
