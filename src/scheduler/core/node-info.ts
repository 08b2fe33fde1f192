import type { GenericResourceSpec } from "../../model/api/service-spec.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { Demand } from "./demand.ts";
import { consumeGeneric, type GenericPool, genericPool } from "./generic.ts";

/** Counts by key. Null if there are none, as on most nodes, because maps need much memory. */
export type Counts = Map<string, number> | null;

/**
 * A node as the scheduler sees it: its declared resources less the reservations of its tasks. A task that
 * was told to stop keeps its resources and ports until it has ended. But it is no longer "wanted", and
 * leaves the counts `tasks` and `tasksByService` at once.
 */
export interface NodeInfo {
  node: Node;
  /** Free amounts are negative if the node has fewer resources than its tasks reserve. */
  freeNanoCpus: number;
  freeMemoryBytes: number;
  generic: GenericPool;
  /** Number of tasks by host-mode port. */
  usedPorts: Counts;
  /** Tasks that should be alive. */
  tasks: number;
  tasksByService: Counts;
  /** The node's position among all nodes, sorted by id. `ClusterTracker` (cluster-info.ts) maintains it. */
  place: number;
}

/** The resources that a task uses on its node. */
export interface Claim {
  readonly serviceId: string;
  readonly demand: Demand;
  readonly assignedGeneric: readonly GenericResourceSpec[];
  readonly wanted: boolean;
}

export function claimOf(task: Task, demand: Demand): Claim {
  return {
    serviceId: task.serviceId,
    demand,
    assignedGeneric: task.assignedGeneric,
    wanted: isWanted(task.desiredState),
  };
}

/** The node without any task. */
export function emptyNodeInfo(node: Node): NodeInfo {
  const resources = node.description?.resources;
  return {
    node,
    freeNanoCpus: resources?.nanoCpus ?? 0,
    freeMemoryBytes: resources?.memoryBytes ?? 0,
    generic: genericPool(resources?.generic ?? []),
    usedPorts: null,
    tasks: 0,
    tasksByService: null,
    place: -1,
  };
}

/** Subtracts the task's resources from the node. */
export function addClaim(info: NodeInfo, claim: Claim): void {
  info.generic = consumeGeneric(info.generic, claim.assignedGeneric);
  count(info, claim, 1);
}

/**
 * Gives the task's resources back, except generic ones, such as GPUs. The caller must restore those, or
 * read the node from the state again.
 */
export function removeClaim(info: NodeInfo, claim: Claim): void {
  count(info, claim, -1);
}

function count(info: NodeInfo, { demand, serviceId, wanted }: Claim, sign: 1 | -1): void {
  info.freeNanoCpus -= sign * demand.nanoCpus;
  info.freeMemoryBytes -= sign * demand.memoryBytes;
  for (const port of demand.hostPorts) info.usedPorts = counted(info.usedPorts, port, sign);
  if (!wanted) return;
  info.tasks += sign;
  info.tasksByService = counted(info.tasksByService, serviceId, sign);
}

/** Adds `sign` to the count of the key. */
function counted(counts: Counts, key: string, sign: 1 | -1): Counts {
  const next = (counts?.get(key) ?? 0) + sign;
  if (next <= 0) counts?.delete(key);
  else if (counts === null) return new Map([[key, next]]);
  else counts.set(key, next);
  return counts;
}

/** Tasks of the service on the node that should be alive. */
export function serviceTasks(info: NodeInfo, serviceId: string): number {
  return info.tasksByService?.get(serviceId) ?? 0;
}
