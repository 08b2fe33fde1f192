import { STRINGS, struct } from "../../model/api/shape.ts";
import { textParam } from "../http/query.ts";
import { type ApiRoute, operationRoute, required } from "../route.ts";

/** Routes of swarmd for services on a schedule. */
export const CRON_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/cron",
    page: "read",
    operation: "cron.list",
    query: { service: textParam() },
    args: ({ query }) => ({ ref: query.service }),
    help: "Returns the services on a schedule with their last and next run. `?service=ID` selects one.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/cron/{ref}/run",
    page: "write",
    operation: "cron.run",
    args: ({ params }) => params,
    help: "Starts a run of a service on a schedule now.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/cron/{ref}/suspend",
    page: "write",
    operation: "cron.suspend",
    args: ({ params }) => ({ ...params, suspended: true }),
    help: "Starts no more runs of the service.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/cron/{ref}/resume",
    page: "write",
    operation: "cron.suspend",
    args: ({ params }) => ({ ...params, suspended: false }),
    help: "Starts runs of the service again, from the next due time on.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/labels",
    operation: "labels.understand",
    body: struct("labels", { Foreign: STRINGS }),
    args: ({ body }) => ({ foreign: required(body.Foreign, "Foreign") }),
    help:
      "Sets which tools' labels the cluster understands, for schedules and host names: " +
      '`{"Foreign": ["cronjob", "traefik"]}`, or an empty list.',
  }),
] as const satisfies readonly ApiRoute[];
