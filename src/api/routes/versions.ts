import { type ApiRoute, operationRoute } from "../route.ts";

export const VERSION_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/versions",
    operation: "versions.get",
    help: "Returns the cluster's version, and the version of swarmd that each node last ran.",
  }),
] as const satisfies readonly ApiRoute[];
