import { groupBy } from "../../../base/group-by.ts";
import type { SiteView } from "../../../model/answers/edge-view.ts";
import { askAll, type QuestionCarrier } from "../../../model/node/ask.ts";
import {
  addTraffic,
  errorShare,
  isFailing,
  NO_TRAFFIC,
  type SiteReport,
  TRAFFIC_KEY_MAX,
  TRAFFIC_MINUTES,
  type Traffic,
  type TrafficDetails,
  type TrafficQuestion,
} from "../../../model/node/edge-traffic.ts";
import { routeKey } from "../../../model/service/options/host-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { nodesOnEdge } from "./sites.ts";

/** The recent requests to a site or a service, on all hosts. */
export type SeenTraffic = Traffic & TrafficDetails;
/** By name and path. */
export type TrafficBySite = ReadonlyMap<string, SeenTraffic>;

const QUIET: SeenTraffic = {
  ...NO_TRAFFIC,
  total: NO_TRAFFIC,
  failures: [],
  hasClients: false,
  isPilingUp: false,
};

/** The reports of all hosts that answer, by node id. Only the leader can ask. */
export async function askReports(
  view: StateView,
  carrier: QuestionCarrier,
  signal: AbortSignal,
  question: TrafficQuestion = {},
): Promise<ReadonlyMap<string, readonly SiteReport[]>> {
  const ids = nodesOnEdge(view)
    .filter(({ status, description }) => status.state === "ready" && description?.siteRules)
    .map(({ id }) => id);
  const { answers } = await askAll(carrier, ids, { kind: "edge-traffic", ...question }, signal);
  return new Map([...answers].map(([id, { sites }]) => [id, sites]));
}

export async function askTraffic(
  view: StateView,
  carrier: QuestionCarrier,
  signal: AbortSignal,
  question: TrafficQuestion = {},
): Promise<TrafficBySite> {
  const reports = [...(await askReports(view, carrier, signal, question)).values()].flat();
  return new Map(
    [...groupBy(reports, ({ site }) => site)].map(([site, own]) => [site, joinTraffic(own)]),
  );
}

export function joinTraffic(parts: readonly (Traffic & Partial<TrafficDetails>)[]): SeenTraffic {
  return {
    ...parts.reduce(addTraffic, NO_TRAFFIC),
    total: parts.map(part => part.total ?? part).reduce(addTraffic, NO_TRAFFIC),
    failures: parts.flatMap(({ failures = [] }) => failures),
    hasClients: parts.some(({ hasClients }) => hasClients),
    isPilingUp: parts.some(({ isPilingUp }) => isPilingUp),
  };
}

export function trafficAt(site: Pick<SiteView, "host" | "path">, all: TrafficBySite): SeenTraffic {
  return all.get(routeKey(site).slice(0, TRAFFIC_KEY_MAX)) ?? QUIET;
}

/** Adds its traffic to a site. Mostly errors are a problem, unless another reason explains them. */
export function withTraffic(site: SiteView, all: TrafficBySite): SiteView {
  const { requests, errors } = trafficAt(site, all);
  const traffic = { requests, errors };
  if (site.problem !== "" || !isFailing(traffic)) return { ...site, traffic };
  const problem =
    `${errorShare(traffic)} of the responses in the last ${TRAFFIC_MINUTES} minutes were 5xx: ` +
    `see swarmd logs ${site.service}`;
  return { ...site, traffic, problem };
}
