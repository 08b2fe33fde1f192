import {
  decodeEdgeRequests,
  EDGE_REQUESTS_MAX,
  type EdgeRequest,
  type EdgeRequestsQuestion,
  isFullPage,
  type SeenRequest,
} from "../../model/node/edge-requests.ts";
import { HostRoutes, mostSpecific } from "../../model/service/host-routes.ts";
import { hostName } from "../../model/service/options/host-names.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { askerOf, type OperationContext } from "../context.ts";
import { noHostName, servicesAt } from "../core/host-names.ts";
import type { OperationArgs, OperationResult } from "../operations.ts";

const ANSWER_TIMEOUT_MS = 3_000;

/** Asks all nodes of the edge. Leaves out those that do not answer. */
export async function readEdgeRequests(
  ctx: OperationContext,
  args: OperationArgs<"edge.requests">,
): Promise<OperationResult<"edge.requests">> {
  const asker = askerOf(ctx);
  const host = hostName(args.name) ?? "";
  if (servicesAt(ctx.view, host).length === 0) throw noHostName(args.name);
  const count = Math.min(args.count, EDGE_REQUESTS_MAX);
  const nodes = [...ctx.view.table("nodes").all()].filter(
    ({ status, description }) => status.state === "ready" && description?.edge !== undefined,
  );
  const { afterMs, serviceIds } = args;
  // Nodes do not know whose a request is, so they send all.
  const asked = serviceIds === undefined ? count : EDGE_REQUESTS_MAX;
  const question = { kind: "edge-requests", host, afterMs, count: asked } as const;
  const answers = await Promise.allSettled(
    nodes.map(({ id }) =>
      readPages(question, next => asker.ask(id, next, ANSWER_TIMEOUT_MS, ctx.signal)),
    ),
  );
  const requests = nodes.flatMap((node, i): readonly SeenRequest[] => {
    const answer = answers[i];
    if (answer?.status !== "fulfilled") return [];
    const hostname = hostnameOf(node);
    return answer.value.map(request => ({ ...request, hostname }));
  });
  const shown =
    serviceIds === undefined ? requests : requestsTo(ctx.view, host, serviceIds, requests);
  return shown.sort((a, b) => a.atMs - b.atMs).slice(-count || shown.length);
}

/** The requests to the paths that these services have now. */
function requestsTo(
  view: StateView,
  host: string,
  serviceIds: readonly string[],
  requests: readonly SeenRequest[],
): SeenRequest[] {
  const routes = [...new HostRoutes(view).owners()]
    .filter(([key]) => `${key}/`.startsWith(`${host}/`))
    .map(([key, { id }]) => ({ path: key.slice(host.length), id }));
  return requests.filter(({ path }) => serviceIds.includes(mostSpecific(routes, path)?.id ?? ""));
}

/** Reads a node's requests from the newest page to the oldest. */
async function readPages(
  first: EdgeRequestsQuestion,
  ask: (question: EdgeRequestsQuestion) => Promise<unknown>,
): Promise<readonly EdgeRequest[]> {
  let all: readonly EdgeRequest[] = [];
  for (let question = first; ; ) {
    const page = decodeEdgeRequests(await ask(question));
    // COMPAT(0.2): nodes of release 0.2 know no pages, and repeat their answer.
    if (page.some(({ atMs }) => atMs > (question.until?.atMs ?? atMs))) return all;
    all = [...page, ...all];
    if (!isFullPage(page) || all.length >= first.count) return all;
    const atMs = all[0]?.atMs ?? 0;
    const skip = all.filter(request => request.atMs === atMs).length;
    question = { ...first, count: first.count - all.length, until: { atMs, skip } };
  }
}
