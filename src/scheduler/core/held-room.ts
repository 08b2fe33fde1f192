import type { Standby } from "../../model/state/standby-rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { groupOf } from "../../model/volumes/users.ts";
import type { ClusterTracker } from "./cluster-info.ts";
import { type Demand, demandOf } from "./demand.ts";
import { filtersFor, isInterrupted, refusedBy } from "./filters.ts";

/**
 * Reserves room for the tasks of a standby failover. The other tasks of a lost host are replaced before
 * the failover, and would otherwise take that room.
 */

/** A task that will come to the node together with its volumes. */
export interface ComingTask {
  readonly nodeId: string;
  readonly serviceId: string;
  readonly demand: Demand;
}

/** The tasks that a failover of this standby would bring to the node, one per slot. */
export function comingTo(
  view: StateView,
  nodeId: string,
  { names }: Standby,
): readonly ComingTask[] {
  // Only the users of these volumes count, so no other volume joins the group.
  return groupOf(view, names, () => false).users.flatMap(({ service: { id, spec } }) => {
    const coming = view
      .tasksOfService(id)
      .filter(
        task =>
          isWanted(task.desiredState) && task.status.state !== "complete" && task.nodeId !== nodeId,
      );
    // During an update, a slot has a second task.
    const slots = new Set(coming.map(task => task.slot || task.id));
    return [...slots].map(() => ({ nodeId, serviceId: id, demand: demandOf(spec) }));
  });
}

/** The tasks of imminent failovers, and tasks that have not yet reached their new home after a failover. */
export function failoverTasks(view: StateView): readonly ComingTask[] {
  return view
    .table("standbys")
    .unordered()
    .flatMap(row => {
      const home = view.table("nodes").get(row.homeId);
      const isHomeUp = home !== undefined && home.status.state !== "down" && !isInterrupted(home);
      if (isHomeUp) {
        const hasTakenOver = row.failover?.toId === row.homeId;
        return hasTakenOver ? comingTo(view, row.homeId, row) : [];
      }
      // An armed standby takes over automatically, on the node with its copy.
      return row.isArmed && row.copy !== null ? comingTo(view, row.copy.nodeId, row) : [];
    });
}

/**
 * Claims the tasks' resources until the end of the plan. Skips a task that does not fit on its node anyway.
 */
export function holdRoom(cluster: ClusterTracker, tasks: readonly ComingTask[]): void {
  for (const { nodeId, serviceId, demand } of tasks) {
    const info = cluster.get(nodeId);
    if (info !== undefined && refusedBy(filtersFor(demand), info, demand, serviceId) === null)
      cluster.claim(nodeId, { serviceId, demand, assignedGeneric: [], wanted: false });
  }
}
