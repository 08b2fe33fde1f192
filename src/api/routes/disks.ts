import { INT64, struct } from "../../model/api/shape.ts";
import { type ApiRoute, operationRoute, required } from "../route.ts";

export const DISK_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/disks",
    operation: "disks.get",
    help: "Returns the free space and inodes of each node, and the limit for logs of containers.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/disks/log-limit",
    operation: "disks.logLimit",
    body: struct("setting", { Bytes: INT64 }),
    args: ({ body }) => ({ bytes: required(body.Bytes, "Bytes") }),
    help: 'Sets the limit for the log of each new container: `{"Bytes": 30000000}`, or 0 for none.',
  }),
] as const satisfies readonly ApiRoute[];
