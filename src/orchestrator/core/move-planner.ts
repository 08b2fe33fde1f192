import type { Change, RowEvent } from "../../model/state/change.ts";
import { patchOf } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import { hostnameOf, type Node, type Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import type { StateView } from "../../model/state/view.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { isInterruptedBy, isUnderWay, type MoveScope } from "../../model/volumes/moves.ts";
import { elapsedMs } from "./elapsed.ts";
import { isGone, nodeOf } from "./nodes.ts";

/** An ended move is kept this long, so that clients can ask for its result. */
const ENDED_KEPT_MS = 3_600_000;

/**
 * A *move* stops the services that use some volumes, and then transfers or restores the data. This planner
 * records when the tasks have stopped, fails moves whose nodes are lost, and deletes old ones. Its keys are
 * move ids. Planners never run while a plan of the scheduler is being committed, so this one cannot miss a
 * task that is just getting a node.
 */
export const movePlanner: Planner = {
  name: "moves",
  keysAreIndependent: true,
  keysOf,
  allKeys,
  plan: planMove,
};

function allKeys(view: StateView): readonly string[] {
  return [...view.table("moves").all()].map(({ id }) => id);
}

function keysOf({ table }: RowEvent, view: StateView): Iterable<string> {
  if (table === "moves") return allKeys(view);
  const moves = view.table("moves");
  if (moves.size === 0 || (table !== "nodes" && table !== "tasks")) return [];
  return moves
    .unordered()
    .filter(isUnderWay)
    .map(({ id }) => id);
}

function planMove(view: StateView, id: string, { nowMs }: PlanContext): Plan {
  const move = view.table("moves").get(id);
  if (move === undefined) return EMPTY_PLAN;
  if (isUnderWay(move)) return { ...EMPTY_PLAN, changes: stepOf(view, move) };
  // A restore has failed after it began to replace data. Keep its row, which explains why the services are
  // stopped.
  if (move.isTorn) return EMPTY_PLAN;
  const source = nodeOf(view, move.fromId);
  // `drains` asks to drain the source node afterwards. `drainAfter` decides that and clears the flag. Only
  // then may the row expire.
  if (move.drains && source) return { ...EMPTY_PLAN, changes: drainAfter(view, move, source) };
  const leftMs = ENDED_KEPT_MS - elapsedMs(nowMs, move.updatedAtMs);
  if (leftMs > 0) return { ...EMPTY_PLAN, wakeAtMs: nowMs + leftMs };
  return { ...EMPTY_PLAN, changes: [{ op: "delete", table: "moves", id }] };
}

/** Says which node of the move is down or removed. Null if neither is. */
export function lossOf(view: StateView, move: VolumeMove): string | null {
  const lost = [move.fromId, move.toId].find(id => id !== "" && isGone(nodeOf(view, id)));
  if (lost === undefined) return null;
  const node = nodeOf(view, lost);
  return `node ${node === undefined ? `${lost} was removed` : `${hostnameOf(node)} is down`}`;
}

function stepOf(view: StateView, move: VolumeMove): readonly Change[] {
  // A move that belongs to a whole compose project is failed by another planner, together with the project's
  // other moves.
  const message = move.project ? null : lossOf(view, move);
  if (message !== null) return [patchMove(move, { phase: "failed", message })];
  const hasStopped = move.phase === "stopping" && interruptedTasks(view, move).length === 0;
  return hasStopped ? [patchMove(move, { phase: "stopped" })] : [];
}

/**
 * Drains the node once all moves of a `swarmd node drain --move-data` are done, even if the client has
 * gone. A failed move prevents the drain.
 */
function drainAfter(view: StateView, move: VolumeMove, node: Node): readonly Change[] {
  // The moves of one command were created in one transaction, so they have the same time.
  const batch = [...view.table("moves").all()].filter(({ fromId, createdAtMs }) => {
    return fromId === move.fromId && createdAtMs === move.createdAtMs;
  });
  // The first move decides for all, so that only one plan has these changes.
  if (batch.some(isUnderWay) || batch[0] !== move) return [];
  const spec = { ...node.spec, Availability: "drain" } as const;
  const drain = patchOf("nodes", node, { spec });
  const isDone = batch.every(({ phase }) => phase === "done");
  return [...(isDone ? [drain] : []), ...batch.map(other => patchMove(other, { drains: false }))];
}

/** Cancels the drain that would follow the node's moves. The moves continue. */
export function withoutDrain(view: StateView, nodeId: string): readonly Change[] {
  const moves = [...view.table("moves").all()].filter(
    move => move.drains && move.fromId === nodeId,
  );
  return moves.map(({ id }) => ({ op: "patch", table: "moves", id, fields: { drains: false } }));
}

export type MoveStep = Partial<
  Pick<
    VolumeMove,
    | "phase"
    | "message"
    | "flushedAtMs"
    | "asideNames"
    | "drains"
    | "step"
    | "stopped"
    | "isTorn"
    | "waitsFor"
  >
>;

/** A patch that is refused if the move has changed meanwhile, for example because it was canceled. */
export function patchMove({ id, version }: VolumeMove, fields: MoveStep): Change {
  return { op: "patch", table: "moves", id, fields, ifVersion: version };
}

/** The tasks that may still use the move's volumes. Tasks on down nodes use other copies, and are omitted. */
export function interruptedTasks(view: StateView, move: MoveScope): readonly Task[] {
  const nodes = [...view.table("nodes").all()].filter(node => !isGone(node));
  const tasks = nodes.flatMap(({ id }) => view.tasksOfNode(id));
  return tasks.filter(task => occupiesNode(task) && isInterruptedBy(view, task, move));
}
