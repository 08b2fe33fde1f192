import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { HostRoutes } from "../../../model/service/host-routes.ts";
import { routeKey } from "../../../model/service/options/host-names.ts";
import { readService } from "../../../model/service/read-service.ts";
import { EDGE_ID } from "../../../model/state/edge.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { rpcError } from "../errors.ts";
import { visibleServices } from "../lookup.ts";

/** A name counts once for each of its paths. */
export const CLUSTER_NAMES_MAX = 10_000;

/**
 * Refuses new host names that belong to other services, or while the edge is off. `present` is the
 * service's spec before an update. If several services change at the same time, `others` are the other
 * services as they will be.
 */
export function checkHostNames(
  view: StateView,
  { id, spec }: Pick<Service, "id" | "spec">,
  present: ServiceSpec = {},
  others?: readonly Service[],
): void {
  checkNameLimit(view, spec, present);
  const isOn = view.table("edge").get(EDGE_ID) !== undefined;
  const had = new Set(readService(present).hostRoutes.map(routeKey));
  const added = readService(spec).hostRoutes.filter(route => !had.has(routeKey(route)));
  if (added.length === 0) return;
  if (!isOn) throw rpcError("failed_precondition", "the edge is off: run `swarmd edge on` first");
  const routes = new HostRoutes(view);
  for (const route of added) {
    const owner = routes.ownerOf(routeKey(route), others);
    if (owner === undefined || owner.id === id) continue;
    const text = `${routeKey(route)} belongs to service ${owner.spec.Name}`;
    throw rpcError("already_exists", text);
  }
}

/** Refuses names beyond the cluster's limit. A cluster over the limit can still swap and remove names. */
function checkNameLimit(view: StateView, spec: ServiceSpec, present: ServiceSpec): void {
  const routes = new HostRoutes(view);
  const added = routes.all(spec).length - routes.all(present).length;
  if (added <= 0) return;
  const count = [...visibleServices(view)].reduce(
    (sum, service) => sum + routes.all(service.spec).length,
    0,
  );
  if (count + added <= CLUSTER_NAMES_MAX) return;
  const text =
    `a cluster has at most ${CLUSTER_NAMES_MAX} host names, and this one would have ${count + added}. ` +
    "Remove some, or use a wildcard such as *.example.com";
  throw rpcError("invalid_argument", text);
}
