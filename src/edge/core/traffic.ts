import {
  type SiteTraffic,
  TRAFFIC_KEY_MAX,
  TRAFFIC_MINUTES,
  TRAFFIC_SITES_MAX,
} from "../../model/node/edge-traffic.ts";

/** HAProxy counts the requests of each site in a stick table. A reload begins a new one. */

export const TRAFFIC_TABLE = "traffic";

export const TRAFFIC_SECTION = [
  `backend ${TRAFFIC_TABLE}`,
  `  stick-table type string len ${TRAFFIC_KEY_MAX} size 100k store http_req_cnt,http_fail_cnt,` +
    `http_req_rate(${TRAFFIC_MINUTES}m),http_fail_rate(${TRAFFIC_MINUTES}m)`,
] as const;

/** Reads the answer to `show table`. `cnt`: since the start; `rate`: in the last minutes. */
export function readTraffic(table: string, kind: "cnt" | "rate"): readonly SiteTraffic[] {
  const [requests, errors] = ["req", "fail"].map(
    counter => new RegExp(` http_${counter}_${kind}(?:\\(\\d+\\))?=(\\d+)`),
  );
  return [...table.matchAll(/^\S+ key=(\S+)(.*)$/gm)].map(([, key = "", counters = ""]) => ({
    site: key.replaceAll("\\", ""),
    requests: Number(requests?.exec(counters)?.[1] ?? 0),
    errors: Number(errors?.exec(counters)?.[1] ?? 0),
  }));
}

/** The recent traffic that fits into an answer. Sites with errors come first. */
export function recentTraffic(table: string): readonly SiteTraffic[] {
  return readTraffic(table, "rate")
    .filter(({ requests, errors }) => requests + errors > 0)
    .sort((a, b) => b.errors - a.errors || b.requests - a.requests)
    .slice(0, TRAFFIC_SITES_MAX);
}
