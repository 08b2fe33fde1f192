import { STRINGS, struct } from "../../model/api/shape.ts";
import { textParam } from "../http/query.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

/** Routes of swarmd for autoscaling, and for rebalancing tasks between nodes. */
export const POOL_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/scaling",
    page: "read",
    operation: "scaling.list",
    query: { service: textParam() },
    args: ({ query }) => ({ ref: query.service }),
    help: "Returns the load of the services whose replicas follow it. `?service=ID` selects one.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/rebalance",
    operation: "rebalance.plan",
    query: { services: textParam() },
    args: ({ query }) => ({ refs: query.services.split(",").filter(ref => ref !== "") }),
    help:
      "Returns the moves that would spread tasks more evenly, and those that are in progress. " +
      "`?services=a,b` selects services.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/rebalance",
    operation: "rebalance.start",
    body: struct("rebalance", { Services: STRINGS }),
    args: ({ body }) => ({ refs: body.Services ?? [] }),
    help: 'Starts these moves and returns them. `{"Services": ["a", "b"]}` selects services.',
  }),
] as const satisfies readonly ApiRoute[];
