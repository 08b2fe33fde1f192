import { isIn } from "../../base/lookups.ts";
import type { DiskAmount } from "../node/volume-work.ts";
import { readService } from "../service/read-service.ts";
import type { Task } from "../state/rows.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import type { MovePhase, VolumeMove } from "../state/volume-rows.ts";
import { namesOfSlot, withCompanions } from "./users.ts";

/** The records of one move change in one transaction. */
export const MOVED_AT_ONCE_MAX = 50;

interface KindRules {
  /**
   * - `new home`: the same data is on another node.
   * - `other data`: the tasks continue with data that they did not have, and all other copies are left.
   * - `in place`: no record changes.
   */
  readonly result: "new home" | "other data" | "in place";
  /** Until the target has the order to install. */
  readonly cancelableIn: readonly MovePhase[];
  /** Its tasks on the target go on, because their data does not change. */
  readonly sparesTarget?: true;
}

/** What each kind of move means for the state. `move-run.ts` has its steps. */
export const MOVE_KINDS: Readonly<Record<VolumeMove["kind"], KindRules>> = {
  move: { result: "new home", cancelableIn: ["copying", "stopping", "stopped"] },
  use: { result: "other data", cancelableIn: [], sparesTarget: true },
  import: { result: "other data", cancelableIn: [] },
  restore: { result: "other data", cancelableIn: ["copying"] },
  failover: { result: "other data", cancelableIn: [] },
  pool: { result: "in place", cancelableIn: [] },
  unpool: { result: "in place", cancelableIn: [] },
};

/** Whether the tasks have the right data already, so that the move is not urgent. */
export function isRoutine({ kind }: VolumeMove): boolean {
  return MOVE_KINDS[kind].result !== "other data";
}

/** Whether the move does no work at present. Its message says what it waits for. */
export function isWaiting({ phase, step, waitsFor }: VolumeMove): boolean {
  return phase === "copying" && (step === "filled" || Boolean(waitsFor));
}

/** Whether the move has not ended. */
export function isUnderWay({ phase }: VolumeMove): boolean {
  return phase !== "done" && phase !== "failed";
}

/** Whether no task of the move's volumes may run. */
export function isHolding({ phase }: VolumeMove): boolean {
  return phase === "stopping" || phase === "stopped";
}

/** The move that has not ended, and gives the volume other data or copies from it. */
export function moveOf(view: StateView, name: string): VolumeMove | undefined {
  const moves = view.table("moves").unordered();
  const concerns = ({ names, backups = [] }: VolumeMove): boolean =>
    isIn(names, name) || backups.some(({ copyOf }) => copyOf === name);
  return moves.find(move => isUnderWay(move) && concerns(move));
}

/** The refusal if one of the volumes has a move that has not ended. Else empty. */
export function whyMoving(view: StateView, names: readonly string[]): string {
  const name = names.find(one => moveOf(view, one) !== undefined);
  return name === undefined ? "" : `volume ${name} is being moved: see swarmd volume moves`;
}

/** What decides which tasks a move stops. */
export type MoveScope = Pick<VolumeMove, "kind" | "names" | "fromId" | "toId">;

/** Whether the task must not run while the move holds its volumes. */
export function isHeldBy(view: StateView, task: Task, move: MoveScope): boolean {
  const spec = specOfTask(view, task)?.spec;
  if (spec === undefined) return false;
  const isOnTarget = task.nodeId === move.toId;
  if (MOVE_KINDS[move.kind].sparesTarget && isOnTarget) return false;
  // An old copy leaves a pool, and the task uses another one.
  if (move.kind === "unpool" && !isOnTarget && task.nodeId !== "") return false;
  // Its copies on other nodes are its own.
  if (readService(spec).isGlobal && !isOnTarget && task.nodeId !== move.fromId) return false;
  return withCompanions(view, { id: task.serviceId, spec }).some(service => {
    return namesOfSlot(service, task.slot).some(name => isIn(move.names, name));
  });
}

/** The move for which the task must stop, or must not start. */
export function holdOn(view: StateView, task: Task): VolumeMove | undefined {
  const moves = view.table("moves");
  if (moves.size === 0) return undefined;
  return moves.unordered().find(move => isHolding(move) && isHeldBy(view, task, move));
}

/** What rsync needs to compare changed files (docs/design/volumes.md has a measured pause). */
const COMPARED_BYTES_PER_MS = 400_000;
const FILES_PER_MS = 22;

export function lastCopyMs({ bytes, files }: DiskAmount): number {
  return Math.ceil(bytes / COMPARED_BYTES_PER_MS + files / FILES_PER_MS);
}
