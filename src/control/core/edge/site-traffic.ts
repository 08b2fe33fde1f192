import type { SiteView } from "../../../model/answers/edge-view.ts";
import { askAll, type QuestionCarrier } from "../../../model/node/ask.ts";
import {
  errorShare,
  isFailing,
  TRAFFIC_KEY_MAX,
  TRAFFIC_MINUTES,
  type Traffic,
} from "../../../model/node/edge-traffic.ts";
import { routeKey } from "../../../model/service/options/host-names.ts";
import { EDGE_ID } from "../../../model/state/edge.ts";
import type { StateView } from "../../../model/state/view.ts";

const QUIET: Traffic = { requests: 0, errors: 0 };

/** The recent requests to all hosts that answer, by name and path. Only the leader can ask. */
export async function askTraffic(
  view: StateView,
  carrier: QuestionCarrier,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Traffic>> {
  const sums = new Map<string, Traffic>();
  if (view.table("edge").get(EDGE_ID) === undefined) return sums;
  const ids = [...view.table("nodes").all()]
    .filter(({ status, description }) => status.state === "ready" && description?.siteRules)
    .map(({ id }) => id);
  const { answers } = await askAll(carrier, ids, { kind: "edge-traffic" }, signal);
  for (const { site, requests, errors } of [...answers.values()].flatMap(({ sites }) => sites)) {
    const sum = sums.get(site) ?? QUIET;
    sums.set(site, { requests: sum.requests + requests, errors: sum.errors + errors });
  }
  return sums;
}

/** Adds its traffic to a site. Mostly errors are a problem, unless another reason explains them. */
export function withTraffic(site: SiteView, all: ReadonlyMap<string, Traffic>): SiteView {
  const traffic = all.get(routeKey(site).slice(0, TRAFFIC_KEY_MAX)) ?? QUIET;
  if (site.problem !== "" || !isFailing(traffic)) return { ...site, traffic };
  const problem =
    `${errorShare(traffic)} of the responses in the last ${TRAFFIC_MINUTES} minutes were 5xx: ` +
    `see swarmd service logs ${site.service}`;
  return { ...site, traffic, problem };
}
