import { type SiteTraffic, TRAFFIC_KEY_MAX } from "../../../model/node/edge-traffic.ts";

/** HAProxy counts the requests of each site in a stick table. A reload begins a new one. */

export const TRAFFIC_TABLE = "traffic";

export const TRAFFIC_SECTION = [
  `backend ${TRAFFIC_TABLE}`,
  `  stick-table type string len ${TRAFFIC_KEY_MAX} size 100k store conn_cur,http_req_cnt,http_fail_cnt,gpc0`,
] as const;

export interface SiteCounters extends SiteTraffic {
  /** How many of the errors were planned (planned-outages.ts). Absent: none. */
  readonly planned?: number;
}

/** Reads the answer to `show table`. */
export function readTraffic(table: string): readonly SiteCounters[] {
  return [...table.matchAll(/^\S+ key=(\S+)(.*)$/gm)].map(([, key = "", counters = ""]) => {
    const planned = Number(/ gpc0=(\d+)/.exec(counters)?.[1] ?? 0);
    return {
      site: key.replaceAll("\\", ""),
      requests: Number(/ http_req_cnt=(\d+)/.exec(counters)?.[1] ?? 0),
      errors: Number(/ http_fail_cnt=(\d+)/.exec(counters)?.[1] ?? 0),
      ...(planned > 0 && { planned }),
    };
  });
}

/** The number of open requests to each site. */
export function readOpenRequests(table: string): ReadonlyMap<string, number> {
  const rows = [...table.matchAll(/^\S+ key=(\S+).* conn_cur=(\d+)/gm)];
  return new Map(rows.map(([, key = "", open]) => [key.replaceAll("\\", ""), Number(open)]));
}
