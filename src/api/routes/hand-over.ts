import { type ApiRoute, operationRoute } from "../route.ts";

/** Routes of swarmd that help to move the tasks off a node before it is drained or rebooted. */
export const HAND_OVER_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/nodes/{ref}/hand-over",
    operation: "node.handOver",
    help: "Returns the replicas that must still be replaced before the node reboots, and any fault.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/nodes/{ref}/prepare-drain",
    page: "write",
    operation: "node.prepareDrain",
    help: "Has other nodes fetch the images of the node's tasks. Returns what they still lack.",
  }),
] as const satisfies readonly ApiRoute[];
