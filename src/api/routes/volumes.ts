import { boolParam } from "../http/query.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

/**
 * Routes of swarmd for volumes of stateful services, and for the ties between replicas and nodes.
 */
export const VOLUME_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/volumes",
    page: "read",
    operation: "volume.list",
    help: "Returns the volumes of stateful services with their node, service and slot.",
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/volumes/{node}/{name}",
    operation: "volume.remove",
    args: ({ params }) => params,
    help: "Removes such a volume from its node. Refused while a replica uses it.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/replicas/{ref}/tie",
    operation: "slot.get",
    args: ({ params }) => params,
    help: "Returns the node that a replica (`SERVICE.SLOT`) waits for, and its volumes there.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/replicas/{ref}/release",
    operation: "slot.release",
    query: { force: boolParam },
    args: ({ params, query }) => ({ ...params, ...query }),
    help:
      "Lets a replica that waits for its node run on another one. Its volumes stay behind. " +
      "`?force=true`: also if the node is down.",
  }),
] as const satisfies readonly ApiRoute[];
