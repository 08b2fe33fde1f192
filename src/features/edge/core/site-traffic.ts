import { nodesOnEdge } from "../../../control/core/services/sites.ts";
import type { SiteView } from "../../../model/answers/edge-view.ts";
import { type AllAnswers, askAll, type QuestionCarrier } from "../../../model/node/ask.ts";
import {
  addTraffic,
  errorShare,
  NO_TRAFFIC,
  type SeenTraffic,
  type SiteReport,
  TRAFFIC_KEY_MAX,
} from "../../../model/node/edge-traffic.ts";
import { HostRoutes } from "../../../model/service/host-routes.ts";
import { routeKey } from "../../../model/service/options/host-names.ts";
import { TRAFFIC_MINUTES } from "../../../model/sites/thresholds.ts";
import { isFailing } from "../../../model/sites/visitor-errors.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isSupported } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";

/** Collects the recent traffic of sites from all proxies, for `swarmd edge ls` and to judge releases. */

/** Keyed by host name and path. */
export type TrafficBySite = ReadonlyMap<string, SeenTraffic>;

/** How long `askLatestTraffic` waits for each host. */
const BUSY_HOST_MS = 5_000;

const QUIET: SeenTraffic = {
  ...NO_TRAFFIC,
  total: NO_TRAFFIC,
  failures: [],
  hasClients: false,
  isPilingUp: false,
};

/** By node id. */
type Reports = ReadonlyMap<string, readonly SiteReport[]>;

/** Asks all proxies for their traffic, and returns the reports of those that answer. Runs on the leader. */
export async function askReports(
  view: StateView,
  carrier: QuestionCarrier,
  signal: AbortSignal,
): Promise<Reports> {
  return reportsOf(await askAll(carrier, countingHosts(view), { kind: "edge-traffic" }, signal));
}

export async function askTraffic(
  view: StateView,
  carrier: QuestionCarrier,
  signal: AbortSignal,
): Promise<TrafficBySite> {
  return joinBySite(await askReports(view, carrier, signal));
}

export interface LatestTraffic {
  readonly bySite: TrafficBySite;
  readonly hasAllHosts: boolean;
}

/** Like `askTraffic`, but includes the last seconds, and waits longer for hosts that a release keeps busy. */
export async function askLatestTraffic(
  view: StateView,
  carrier: QuestionCarrier,
  signal: AbortSignal,
): Promise<LatestTraffic> {
  const question = { kind: "edge-traffic", isUpToNow: true } as const;
  const all = await askAll(carrier, countingHosts(view), question, signal, BUSY_HOST_MS);
  return { bySite: joinBySite(reportsOf(all)), hasAllHosts: all.silent.size === 0 };
}

function countingHosts(view: StateView): readonly string[] {
  return nodesOnEdge(view)
    .filter(node => node.status.state === "ready" && isSupported(node))
    .map(({ id }) => id);
}

function reportsOf({ answers }: AllAnswers<"edge-traffic">): Reports {
  return new Map([...answers].map(([id, { sites }]) => [id, sites]));
}

function joinBySite(reports: Reports): TrafficBySite {
  const groups = Map.groupBy([...reports.values()].flat(), ({ site }) => site);
  return new Map([...groups].map(([site, own]) => [site, joinTraffic(own)]));
}

export function joinTraffic(parts: readonly SeenTraffic[]): SeenTraffic {
  return {
    ...parts.reduce(addTraffic, NO_TRAFFIC),
    total: parts.map(({ total }) => total).reduce(addTraffic, NO_TRAFFIC),
    failures: parts.flatMap(({ failures }) => failures),
    hasClients: parts.some(({ hasClients }) => hasClients),
    isPilingUp: parts.some(({ isPilingUp }) => isPilingUp),
  };
}

/** The traffic of one host name and path. The key is cut off as the proxies cut it off. */
export function trafficAt(site: Pick<SiteView, "host" | "path">, all: TrafficBySite): SeenTraffic {
  return all.get(routeKey(site).slice(0, TRAFFIC_KEY_MAX)) ?? QUIET;
}

/** The traffic of all sites of a service. */
export function trafficOf(view: StateView, { spec }: Service, all: TrafficBySite): SeenTraffic {
  return joinTraffic(new HostRoutes(view).served(spec).map(route => trafficAt(route, all)));
}

/** Adds the traffic to a site's view, and reports mostly failing traffic if it has no other problem. */
export function withTraffic(site: SiteView, all: TrafficBySite): SiteView {
  const { requests, errors } = trafficAt(site, all);
  const traffic = { requests, errors };
  if (site.problem !== "" || !isFailing(traffic)) return { ...site, traffic };
  const problem =
    `${errorShare(traffic)} of the responses in the last ${TRAFFIC_MINUTES} minutes were 5xx: ` +
    `see swarmd logs ${site.service}`;
  return { ...site, traffic, problem };
}
