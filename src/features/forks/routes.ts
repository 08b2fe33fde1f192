import { boolParam, textParam } from "../../api/http/query.ts";
import { type ApiRoute, operationRoutesOf } from "../../api/route.ts";
import { FORK_REQUEST_SHAPE } from "../../model/answers/fork-views.ts";
import type { ForkOperations } from "./operations.ts";

const operationRoute = operationRoutesOf<ForkOperations>();

/** Routes of swarmd for the sealed copies of projects. */
export const FORK_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/forks",
    page: "read",
    operation: "fork.list",
    help: "Returns the forks, each with its production, its state, and the time and size of its data.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/forks/{name}",
    operation: "fork.create",
    query: { plan: boolParam, user: textParam() },
    body: FORK_REQUEST_SHAPE,
    args: ({ params, query, body }, { deps }) => ({
      ...params,
      id: deps.ids.newId(),
      password: deps.ids.newId(),
      request: body,
      isPlan: query.plan,
      user: query.user,
    }),
    help:
      "Starts to make a sealed copy of the project `Of`, and returns its plan. It replaces an existing " +
      "one only with `Refreshes`. `?plan=true`: changes nothing. `?user=`: as for a deployment.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/forks/{name}/lookups",
    operation: "fork.lookups",
    help: "Returns the names outside that the tasks of a fork have recently tried to look up.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/forks/{name}/renew",
    operation: "fork.renew",
    help: "Keeps the fork of a rehearsal for another 10 minutes.",
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/forks/{name}",
    operation: "fork.remove",
    help: "Starts to remove a fork, with its services, networks, secrets, configs, releases and data.",
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/forks/{name}/name",
    operation: "fork.freeName",
    help: "Frees the name of a removed fork, under which nothing can be deployed until then.",
  }),
] as const satisfies readonly ApiRoute[];
