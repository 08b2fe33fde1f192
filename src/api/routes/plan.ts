import { SERVICE_SPEC_SHAPE } from "../../model/api/api-shapes.ts";
import { textParam } from "../http/query.ts";
import { randomName } from "../names.ts";
import { type ApiRoute, operationRoute } from "../route.ts";
import { specOfVersion } from "../service-fields.ts";

/** Routes of swarmd that show the effect of a change before it is made. */
export const PLAN_ROUTES = [
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/plan",
    isLogged: false,
    page: "write",
    operation: "service.plan",
    query: { service: textParam() },
    body: SERVICE_SPEC_SHAPE,
    args: ({ query, body }, { deps, version, newestVersion }) => ({
      id: deps.ids.newId(),
      ref: query.service,
      spec: specOfVersion(body, version, newestVersion),
      fallbackName: randomName(deps.rng),
    }),
    help:
      "Takes a service's spec and returns where its tasks would run. " +
      "`?service=ID` plans an update of that service.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/nodes/{ref}/plan",
    isLogged: false,
    page: "write",
    operation: "node.plan",
    query: { availability: textParam("drain") },
    help:
      "Returns where the node's tasks would run if it were drained. " +
      "`?availability=active` plans its return.",
  }),
] as const satisfies readonly ApiRoute[];
