import { boolParam, textParam } from "../../../api/http/query.ts";
import { type ApiRoute, operationRoutesOf, ownRoute } from "../../../api/route.ts";
import type { VolumeDetails, VolumeView } from "../../../model/answers/slot-views.ts";
import type { VolumeOperations } from "../operations.ts";

const operationRoute = operationRoutesOf<VolumeOperations>();

/** Routes of swarmd for local volumes, their moves, and the ties between replicas and nodes. */
export const VOLUME_ROUTES = [
  ownRoute({
    method: "GET",
    pattern: "/swarmd/v1/volumes",
    page: "read",
    access: "operations",
    query: { all: boolParam, quick: boolParam, name: textParam() },
    help:
      "Returns the volumes of stateful services and the kept ones, with their node, service and slot. " +
      "`?all=true`: those of all services, with users and sizes; of one `name`; or `quick`, " +
      "without asking the nodes.",
    answer: async (
      { query },
      exchange,
    ): Promise<readonly (VolumeView & Partial<VolumeDetails>)[]> => {
      if (!query.all) return exchange.of<VolumeOperations>().run("volume.list", {});
      if (!query.quick)
        return exchange.of<VolumeOperations>().run("volume.survey", { name: query.name });
      const volumes = await exchange.of<VolumeOperations>().run("volume.records", {});
      return volumes.filter(({ name }) => query.name === "" || name === query.name);
    },
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/volumes/{node}/{name}/move",
    operation: "volume.move",
    query: { to: textParam(), plan: boolParam },
    args: ({ params, query }, { deps }) => ({
      ...params,
      to: query.to,
      isPlan: query.plan,
      id: deps.ids.newId(),
    }),
    help:
      "Starts to move a volume, with the other volumes of its services, to node `?to=` or one that the " +
      "scheduler chooses. Returns the move in a list. `?plan=true`: starts nothing.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/nodes/{ref}/move-data",
    page: "write",
    operation: "node.moveData",
    query: { plan: boolParam },
    args: ({ params, query }, { deps }) => ({
      ...params,
      isPlan: query.plan,
      id: deps.ids.newId(),
    }),
    help:
      "Starts to move all volumes of a node, and returns the moves. When they are done, the node is " +
      "drained. `?plan=true`: starts nothing.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/volumes/{node}/{name}/use",
    operation: "volume.use",
    query: { force: boolParam, ifOff: boolParam },
    args: ({ params, query }, { deps }) => ({ ...params, ...query, id: deps.ids.newId() }),
    help:
      "Returns a move that makes this copy the home of the volume. `?force=true`: also if a node that " +
      "is down may still use another copy, with `?ifOff=true` unless other nodes reach its host.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/moves",
    page: "read",
    operation: "move.list",
    help: "Returns the moves of volumes that are in progress, or have ended in the last hour.",
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/moves/{name}",
    operation: "move.cancel",
    help: "Cancels the move of the volume with this name. Its tasks continue where they were.",
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/volumes/{node}/{name}",
    operation: "volume.remove",
    help: "Removes a volume from its node. Refused while it is in use.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/replicas/{ref}/tie",
    operation: "slot.get",
    help: "Returns the node that a replica (`SERVICE.SLOT`) waits for, and its volumes there.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/replicas/{ref}/release",
    operation: "slot.release",
    query: { force: boolParam },
    help:
      "Lets a replica that waits for its node run on another one. Its volumes stay behind. " +
      "`?force=true`: also if the node is down.",
  }),
] as const satisfies readonly ApiRoute[];
