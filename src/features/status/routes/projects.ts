import { type ApiRoute, operationRoutesOf } from "../../../api/route.ts";
import type { StatusOperations } from "../operations.ts";

const operationRoute = operationRoutesOf<StatusOperations>();

export const PROJECT_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks",
    page: "read",
    operation: "project.list",
    help:
      "Returns the stacks, and the compose projects that are down, with their newest release and how " +
      "their data is protected.",
  }),
] as const satisfies readonly ApiRoute[];
