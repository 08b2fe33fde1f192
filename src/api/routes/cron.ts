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
    help: "Returns the scheduled services with their last and next run. `?service=ID` selects one.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/cron/{ref}/run",
    page: "write",
    operation: "cron.run",
    help: "Starts a run of a scheduled service now.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/cron/{ref}/suspend",
    page: "write",
    operation: "cron.suspend",
    args: ({ params }) => ({ ...params, suspended: true }),
    help: "Suspends the schedule of the service.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/cron/{ref}/resume",
    page: "write",
    operation: "cron.suspend",
    args: ({ params }) => ({ ...params, suspended: false }),
    help: "Resumes the schedule of the service at its next due time.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/labels",
    operation: "labels.understand",
    body: struct("labels", { Foreign: STRINGS }),
    args: ({ body }) => ({ foreign: required(body.Foreign, "Foreign") }),
    help:
      'Sets which tools\' labels the cluster supports, for schedules and host names: `{"Foreign": ' +
      '["cronjob", "traefik"]}`, or an empty list.',
  }),
] as const satisfies readonly ApiRoute[];
