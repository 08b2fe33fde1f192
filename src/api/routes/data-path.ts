import { BOOL, struct } from "../../model/api/shape.ts";
import { type ApiRoute, operationRoute, required } from "../route.ts";

/**
 * Routes of swarmd for the state of networks on all nodes, tests between nodes, and encryption
 * keys.
 */
export const DATA_PATH_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/networks/{ref}",
    page: "read",
    operation: "network.status",
    help: "Returns a network as every node sees it.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/network-doctor",
    isLogged: false,
    page: "read",
    operation: "network.doctor",
    help: "Tests the connections between all hosts and returns the results.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/mesh",
    operation: "mesh.get",
    help: "Returns the generation of the keys of encrypted networks, and the nodes that do not use it yet.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/mesh/rotate",
    operation: "mesh.rotate",
    status: 202,
    help: "Starts a rotation of the keys of encrypted networks and returns the new generation.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/mesh/encrypt-all",
    operation: "mesh.encrypt",
    body: struct("setting", { On: BOOL, Undo: BOOL }),
    args: ({ body }) => ({ isOn: required(body.On, "On"), isUndo: body.Undo === true }),
    help:
      'Encrypts all networks (`{"On": true}`), or only those that ask for it. It does not test ' +
      'whether firewalls let WireGuard pass. `"On": false` counts as the choice of unencrypted ' +
      'traffic, unless `"Undo": true` says that it follows a failed test.',
  }),
] as const satisfies readonly ApiRoute[];
