import { SwarmError } from "../../base/errors.ts";
import { isId } from "../../base/ids.ts";
import type { PastTask } from "../../control/core/tasks/past-tasks.ts";
import {
  CONFIG_SPEC_SHAPE,
  NETWORK_SPEC_SHAPE,
  PORT,
  SECRET_SPEC_SHAPE,
  SERVICE_SPEC_SHAPE,
} from "../../model/api/api-shapes.ts";
import {
  BOOL,
  list,
  type Shape,
  STRING,
  struct,
  type TypeOf,
  UINT32,
} from "../../model/api/shape.ts";
import type { Exchange } from "../exchange.ts";
import { registryAuth } from "../images/distribution.ts";
import { type ApiRoute, ownRoute, required } from "../route.ts";

const TASK = struct("task", { Slot: UINT32, NodeID: STRING, State: STRING, Continues: BOOL });
const END_STATES = ["complete", "failed", "shutdown"] as const;

function checkedId(id: string): string {
  if (isId(id)) return id;
  throw new SwarmError(
    "invalid_argument",
    `${id} is not a valid id: it must have 25 letters and digits`,
  );
}

/**
 * Converts a task of the old swarm to an ended task. If it `Continues`, an id for its successor is added.
 */
function pastTask({ deps }: Exchange, task: TypeOf<typeof TASK>): PastTask {
  const state = END_STATES.find(end => end === task.State);
  if (state === undefined) {
    throw new SwarmError("invalid_argument", `State must be one of ${END_STATES.join(", ")}`);
  }
  return {
    id: deps.ids.newId(),
    slot: task.Slot ?? 0,
    nodeId: task.NodeID ?? "",
    state,
    ...(task.Continues === true && { nextId: deps.ids.newId() }),
  };
}

function objectRoute<const Kind extends "network" | "secret" | "config">(kind: Kind, body: Shape) {
  return ownRoute({
    method: "PUT",
    pattern: `/swarmd/v1/from-swarm/${kind}s/{id}`,
    access: "admin",
    body,
    status: 204,
    answer: async ({ body: spec }, exchange) => {
      const args = { id: checkedId(exchange.param("id")), spec };
      await exchange.control().call(`${kind}.create`, args, exchange.signal);
    },
    help: `Creates a ${kind} with the id that it has in a Docker swarm, unless it exists.`,
  });
}

/** The routes with which `swarmd up --from-swarm` copies objects. Their ids stay, so specs need no change. */
export const FROM_SWARM_ROUTES = [
  objectRoute("network", NETWORK_SPEC_SHAPE),
  objectRoute("secret", SECRET_SPEC_SHAPE),
  objectRoute("config", CONFIG_SPEC_SHAPE),
  ownRoute({
    method: "PUT",
    pattern: "/swarmd/v1/from-swarm/services/{id}",
    access: "admin",
    body: struct("service", { Spec: SERVICE_SPEC_SHAPE, Ports: list(PORT), Tasks: list(TASK) }),
    answer: async ({ params, body: { Spec, Ports: ports = [], Tasks = [] } }, exchange) => {
      const past = { ports, tasks: Tasks.map(task => pastTask(exchange, task)) };
      const args = { id: checkedId(params.id), spec: required(Spec, "Spec"), past };
      const sent = { fallbackName: "", registryAuth: registryAuth(exchange) };
      const { warnings = [] } = await exchange.run("service.create", { ...args, ...sent });
      return { Warnings: warnings };
    },
    help:
      'The same for a service. Takes `{"Spec": …, "Ports": […], "Tasks": [{"Slot": 1, "NodeID": …, ' +
      '"State": "shutdown", "Continues": true}]}`. These become its ended tasks, and those that continue ' +
      "get a successor on their node.",
  }),
] as const satisfies readonly ApiRoute[];
