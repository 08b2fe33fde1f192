import { MS_PER_MINUTE } from "../../base/units.ts";
import { type Change, patchOf, type RowEvent } from "../../model/state/change.ts";
import { earliest, type Plan, type PlanContext, type Planner } from "../../model/state/planner.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { awaitsEnds, downSinceMs, isGone, nodeOf } from "./nodes.ts";

/** Tasks of a node that is down are given up after this time (SwarmKit dispatcher: 24 h). */
const ORPHAN_AFTER_MS = 24 * 3_600_000;
/**
 * After a start of the whole cluster, tasks wait this long for a missing host that has their volumes. It may
 * still be booting, for example because it checks its disks.
 */
const BOOT_WAIT_MS = 10 * MS_PER_MINUTE;

/**
 * Marks the tasks of lost nodes as orphaned: at once if the node was removed, after a day if it is down.
 * The day starts at the last change of the task or, for a task that should be alive, when its node went
 * down if that is later.
 *
 * The planner also clears a node's `mayBeBooting` after `BOOT_WAIT_MS`, which ends that wait. Its keys are
 * node ids.
 */
export const nodeHealthPlanner: Planner = {
  name: "node-health",
  keysAreIndependent: true,
  keysOf,
  allKeys,
  plan: planNode,
};

function allKeys(view: StateView): Iterable<string> {
  const keys = new Set<string>();
  for (const node of view.table("nodes").all()) if (isGone(node)) keys.add(node.id);
  for (const task of view.table("tasks").all()) {
    if (task.nodeId !== "" && nodeOf(view, task.nodeId) === undefined) keys.add(task.nodeId);
  }
  return keys;
}

function keysOf(event: RowEvent, view: StateView): Iterable<string> {
  if (event.table === "nodes") {
    return event.after === null || event.after.status.state === "down" ? [event.id] : [];
  }
  if (event.table !== "tasks" || event.after === null || event.after.nodeId === "") return [];
  return isGone(nodeOf(view, event.after.nodeId)) ? [event.after.nodeId] : [];
}

function planNode(view: StateView, nodeId: string, ctx: PlanContext): Plan {
  const plan = planOrphans(view, nodeId, ctx);
  const node = nodeOf(view, nodeId);
  if (node?.status.mayBeBooting !== true) return plan;
  const sinceMs = downSinceMs(node);
  // A clock that was far ahead must not prolong the wait.
  if (Math.abs(ctx.nowMs - sinceMs) < BOOT_WAIT_MS)
    return { ...plan, wakeAtMs: earliest(plan.wakeAtMs, sinceMs + BOOT_WAIT_MS) };
  const { mayBeBooting: _, ...status } = node.status;
  return { ...plan, changes: [...plan.changes, patchOf("nodes", node, { status })] };
}

function planOrphans(view: StateView, nodeId: string, ctx: PlanContext): Plan {
  const node = nodeOf(view, nodeId);
  const changes: Change[] = [];
  let wakeAtMs: number | null = null;
  if (!isGone(node)) return { changes, wakeAtMs, notes: [] };
  for (const task of view.tasksOfNode(nodeId)) {
    const service = view.table("services").get(task.serviceId);
    const needsProofOfEnd =
      task.stateful === true || (service !== undefined && awaitsEnds(view, service));
    // The container may still run on a node that is only down. Marking its task as orphaned would let a
    // second container use the same data, so such a task is orphaned only when the node is removed.
    if (node !== undefined && needsProofOfEnd) continue;
    if (isTerminal(task.status.state)) {
      // The reaper deletes only tasks of services. This task held the address of a standalone container.
      if (task.serviceId === "") changes.push({ op: "delete", table: "tasks", id: task.id });
      continue;
    }
    const dueMs = node === undefined ? ctx.nowMs : lostAtMs(task, node) + ORPHAN_AFTER_MS;
    if (dueMs <= ctx.nowMs) changes.push(orphan(task, node, ctx.nowMs));
    else wakeAtMs = earliest(wakeAtMs, dueMs);
  }
  return { changes, wakeAtMs, notes: [] };
}

function lostAtMs(task: Task, node: Node): number {
  return isWanted(task.desiredState)
    ? Math.max(task.updatedAtMs, downSinceMs(node))
    : task.updatedAtMs;
}

function orphan(task: Task, node: Node | undefined, nowMs: number): Change {
  const err =
    node === undefined
      ? "its node was removed from the cluster"
      : "its node has been down for 24 hours";
  const status = {
    ...task.status,
    state: "orphaned",
    timestampMs: nowMs,
    message: "task orphaned",
    err,
  } as const;
  return { op: "taskStatus", id: task.id, status };
}
