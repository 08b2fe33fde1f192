import { countParam } from "../http/query.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

/** Routes of swarmd for the logs that nodes keep after they have removed the container of a task. */
export const KEPT_LOG_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/kept-logs/{service}",
    page: "read",
    operation: "keptLog.list",
    help: "Lists the logs that nodes keep of the removed tasks of a service, by its name.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/kept-logs/{service}/{nodeId}/{taskId}",
    page: "read",
    operation: "keptLog.read",
    isLogged: true,
    query: { offset: countParam(0) },
    help:
      "Returns a part of such a log from the byte `offset` on, in base64. Each line of the log is JSON: " +
      "`[nanoseconds, stream, text]`.",
  }),
] as const satisfies readonly ApiRoute[];
