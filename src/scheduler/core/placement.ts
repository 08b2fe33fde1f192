import type { GenericResourceSpec } from "../../model/api/service-spec.ts";
import type { Task } from "../../model/state/rows.ts";
import type { ClusterTracker } from "./cluster-info.ts";
import { claimGeneric } from "./generic.ts";
import type { NodeInfo } from "./node-info.ts";
import type { Survey, TaskGroup } from "./survey.ts";

export interface Placement {
  readonly task: Task;
  readonly nodeId: string;
  readonly assignedGeneric: readonly GenericResourceSpec[];
}

export interface Placed {
  readonly placements: readonly Placement[];
  /** The number of nodes that were examined. */
  readonly visits: number;
  /** A limit was reached, so the next plan continues. */
  readonly unfinished: boolean;
}

export interface PlacingLimits {
  readonly tasks: number;
  readonly visits: number;
  readonly isTimeUp: () => boolean;
}

/** Nodes that are examined between two readings of the clock. */
const VISITS_AT_ONCE = 16;

/**
 * Chooses nodes for tasks and claims their resources in `cluster`, until a limit is reached. Stops at the
 * first task that finds no node, because the remaining tasks need the same resources. It always makes
 * some progress, even if the time is up.
 */
export function placeTasks(
  cluster: ClusterTracker,
  survey: Survey,
  tasks: Iterable<Task>,
  limits: PlacingLimits,
): Placed {
  const placements: Placement[] = [];
  let visits = 0;
  const isOver = (): boolean =>
    visits >= limits.visits || (visits + placements.length > 0 && limits.isTimeUp());
  for (const task of tasks) {
    if (placements.length === limits.tasks) return { placements, visits, unfinished: true };
    while (!survey.ready && !isOver()) {
      visits += survey.advance(Math.min(VISITS_AT_ONCE, limits.visits - visits));
    }
    if (!survey.ready || (placements.length > 0 && limits.isTimeUp())) {
      return { placements, visits, unfinished: true };
    }
    const info = survey.choose(task.id);
    if (info === null) break;
    placements.push(claimNode(cluster, survey.group, task, info));
    survey.refresh(info.node.id);
    // This placement changes what the affinity rules allow, so the next plan needs a new survey.
    if (survey.group.affinity?.isOutdatedBy(info)) return { placements, visits, unfinished: true };
  }
  return { placements, visits, unfinished: false };
}

/** Claims the resources of a task on its node, and also those of its companions, which are placed later. */
export function claimNode(
  cluster: ClusterTracker,
  { serviceId, demand }: TaskGroup,
  task: Task,
  info: NodeInfo,
): Placement {
  const nodeId = info.node.id;
  const [own = demand, ...companions] = demand.parts ?? [];
  const assignedGeneric = claimGeneric(info.generic, own.generic);
  cluster.claim(nodeId, { serviceId, demand: own, assignedGeneric, wanted: true });
  for (const other of companions) {
    const generic = claimGeneric(info.generic, other.generic);
    cluster.claim(nodeId, { serviceId, demand: other, assignedGeneric: generic, wanted: false });
  }
  return { task, nodeId, assignedGeneric };
}
