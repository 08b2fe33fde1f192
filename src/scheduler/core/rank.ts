import { fnvHash } from "../../base/hash.ts";
import { compareText } from "../../base/text.ts";
import type { Strategy } from "../../model/service/options/strategy.ts";
import type { NodeInfo } from "./node-info.ts";

/**
 * A node's ranking for a group of tasks. The numbers are a snapshot: code that changes the node must rank
 * it again.
 */
export interface Candidate {
  readonly nodeId: string;
  /** Tasks of the group's service on this node that should be alive. */
  own: number;
  /** All tasks on this node that should be alive. */
  tasks: number;
  /**
   * The larger of the reserved shares of CPU and memory, 0 to 1; above 1 if too much is reserved.
   */
  reserved: number;
  /**
   * A penalty: higher is worse. It is 0 for a good node, 1 for a full disk, the time of the last failure
   * for a last resort (failures.ts), and `SICK_RANK` for a sick host.
   */
  readonly penalty: number;
  /** The number of soft affinity rules that the node does not meet. */
  unmet: number;
}

/** `penalty` of a sick host. Only a node with an old copy of the task's data is worse. */
export const SICK_RANK = Number.MAX_SAFE_INTEGER - 2;

export type Compare = (a: Candidate, b: Candidate) => number;

/**
 * Orders nodes as swarm mode does. Last resorts come last, and among them the oldest failure comes first,
 * so that each gets its turn. Then soft affinity and the strategy decide, and the id breaks ties.
 */
export function comparatorFor(strategy: Strategy): Compare {
  const byStrategy = strategy === "binpack" ? fullestFirst : emptiestFirst;
  return (a, b) => compareFitness(a, b) || byStrategy(a, b) || compareText(a.nodeId, b.nodeId);
}

/**
 * The order of nodes for one task under the random strategy. A hash of task and node gives the same
 * order each time.
 */
export function randomComparator(taskId: string): Compare {
  return (a, b) =>
    compareFitness(a, b) ||
    hash(taskId, a.nodeId) - hash(taskId, b.nodeId) ||
    compareText(a.nodeId, b.nodeId);
}

function compareFitness(a: Candidate, b: Candidate): number {
  return a.penalty - b.penalty || a.unmet - b.unmet;
}

/** Fewest tasks of the service first, then fewest tasks. Reservations do not matter. */
function emptiestFirst(a: Candidate, b: Candidate): number {
  return a.own - b.own || a.tasks - b.tasks;
}

/** The largest reserved share first, then most tasks, so that whole nodes stay free. */
function fullestFirst(a: Candidate, b: Candidate): number {
  return b.reserved - a.reserved || b.tasks - a.tasks;
}

/** The larger of the reserved shares of CPU and memory, 0 to 1; above 1 if too much is reserved. */
export function reservedShare(info: NodeInfo): number {
  const total = info.node.description?.resources;
  if (total === undefined) return 0;
  return Math.max(
    share(info.freeNanoCpus, total.nanoCpus),
    share(info.freeMemoryBytes, total.memoryBytes),
  );
}

function share(free: number, total: number): number {
  return total > 0 ? 1 - free / total : 0;
}

/** 32-bit FNV-1a of both strings, mixed (MurmurHash3's finalizer) so that near ids differ widely. */
function hash(a: string, b: string): number {
  let h = fnvHash(a + b);
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}
