import { sees } from "../../../control/access/sight.ts";
import { ofAnyProject } from "../../../control/access/subjects.ts";
import { askNodes, type OperationContext } from "../../../control/context.ts";
import { rpcError } from "../../../control/core/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import { operation } from "../../../control/operation.ts";
import { EDGE_REQUESTS_MAX, type SeenRequest } from "../../../model/node/edge-requests.ts";
import { HostRoutes, mostSpecific } from "../../../model/service/host-routes.ts";
import { hostName, routeKey } from "../../../model/service/options/host-names.ts";
import { isWildcard } from "../../../model/state/edge.ts";
import type { StateView } from "../../../model/state/view.ts";
import { noHostName, routesOfName, servicesAt } from "../core/name-lookup.ts";

interface ReadEdgeRequestsArgs {
  readonly name: string;
  readonly afterMs: number;
  readonly count: number;
  /** Only requests to the paths of these services. Absent: all. */
  readonly serviceIds?: readonly string[];
}

async function readEdgeRequests(
  ctx: OperationContext,
  args: ReadEdgeRequestsArgs,
): Promise<readonly SeenRequest[]> {
  if (isWildcard(args.name)) {
    throw rpcError("invalid_argument", `name one of the hosts that ${args.name} stands for`);
  }
  const host = hostName(args.name) ?? "";
  if (servicesAt(ctx.view, host).length === 0) throw noHostName(args.name);
  const count = Math.min(args.count, EDGE_REQUESTS_MAX);
  const nodes = [...ctx.view.table("nodes").all()].filter(
    ({ description }) => description?.edge !== undefined,
  );
  const { afterMs, serviceIds } = args;
  // To filter by service, fetch the maximum: nodes do not know which service a request belongs to.
  const asked = serviceIds === undefined ? count : EDGE_REQUESTS_MAX;
  const question = { kind: "edge-requests", host, afterMs, count: asked } as const;
  const requests = [...(await askNodes(ctx, nodes, question))].flatMap(([id, answer]) => {
    const hostname = nodeHostname(ctx.view, id);
    return answer.requests.map((request): SeenRequest => ({ ...request, hostname }));
  });
  const shown =
    serviceIds === undefined ? requests : requestsTo(ctx.view, host, serviceIds, requests);
  const sorted = shown.sort((a, b) => a.atMs - b.atMs);
  return count === 0 ? [] : sorted.slice(-count);
}

/** The requests to the paths that these services have now. */
function requestsTo(
  view: StateView,
  host: string,
  serviceIds: readonly string[],
  requests: readonly SeenRequest[],
): SeenRequest[] {
  const all = new HostRoutes(view);
  const routes = routesOfName(view, host).map(route => ({
    path: route.path,
    id: all.ownerOf(routeKey(route))?.id,
  }));
  return requests.filter(({ path }) => serviceIds.includes(mostSpecific(routes, path)?.id ?? ""));
}

export const EDGE_REQUEST_OPERATIONS = {
  /** The newest requests to a host name, the oldest first. The leader asks the nodes. */
  "edge.requests": operation({
    kind: "leader",
    access: {
      role: "view",
      on: ofAnyProject,
      check: (asked, args) => {
        const services = servicesAt(asked.view, args.name);
        const own = services.filter(({ spec }) => sees(asked, spec.Name));
        if (own.length === services.length) return args;
        if (own.length === 0) throw noHostName(args.name);
        return { ...args, serviceIds: own.map(({ id }) => id) };
      },
    },
    run: readEdgeRequests,
  }),
};
