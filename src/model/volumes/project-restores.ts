import { type Change, patchOf } from "../state/change.ts";
import type { StateView } from "../state/view.ts";
import type { MovePhase, ProjectRestore, RestorePhase, VolumeMove } from "../state/volume-rows.ts";
import { undoCommand } from "../text/compose-commands.ts";
import { isUnderWay } from "./moves.ts";

/**
 * A restore of a whole project consists of one move for each node, its *parts*. They succeed or fail
 * together, and the state of the restore is derived from them. A restore is *partial* (`isTorn` in the
 * rows) if it has failed after it began to replace data (docs/design/undo.md).
 */

/** One restore, as derived from its moves. */
export interface Restore extends ProjectRestore {
  readonly phase: RestorePhase;
  /** The moves of the restore. The first one records the services that are stopped. */
  readonly parts: readonly [VolumeMove, ...VolumeMove[]];
}

/** The stack's restores, the oldest first. */
export function readRestores(view: StateView, stack: string): readonly Restore[] {
  const moves = restoreMovesOf(view, stack).toSorted((a, b) => a.createdAtMs - b.createdAtMs);
  return [...Map.groupBy(moves, ({ project }) => project?.id).values()].flatMap(
    ([first, ...others]) => {
      if (first?.project === undefined) return [];
      const parts = [first, ...others] as const;
      return { ...first.project, parts, phase: phaseOf(parts) };
    },
  );
}

function phaseOf(parts: readonly VolumeMove[]): RestorePhase {
  const isAny = (phase: MovePhase): boolean => parts.some(move => move.phase === phase);
  if (parts.some(({ isTorn }) => isTorn)) return "torn";
  if (parts.some(({ acceptedBy }) => acceptedBy !== undefined)) return "accepted";
  if (isAny("failed")) return "failed";
  // All moves have ended. `stopped` lists the services that are still to be started.
  if (!parts.some(isUnderWay))
    return parts.some(({ stopped }) => stopped?.length) ? "starting" : "done";
  // A move records its first step after it has fetched its data.
  if (parts.some(({ step }) => step === undefined)) return "fetching";
  // phase === "copying")) => All have their data, but a move stays in the phase `copying` until it begins
  // to stop its tasks.
  if (parts.every(({ phase }) => phase === "copying")) return "waiting";
  return isAny("copying") || isAny("stopping") ? "stopping" : "replacing";
}

/** Records that a user accepts the half-replaced data, so that the restore no longer counts as partial. */
export function acceptPartialRestore(move: VolumeMove, acceptedBy: string): Change {
  return patchOf("moves", move, { isTorn: false, stopped: [], acceptedBy });
}

/** All moves of the restore with this id, also those that have ended. */
export function partsOf(view: StateView, id: string): readonly VolumeMove[] {
  return [...view.table("moves").all()].filter(({ project }) => project?.id === id);
}

/** The moves of the stack's restores. At most one of those restores is in progress. */
export function restoreMovesOf(view: StateView, stack: string): readonly VolumeMove[] {
  return [...view.table("moves").all()].filter(({ project }) => project?.stack === stack);
}

/** The refusal of a change while the stack is being restored. Else null. */
export function whyRestoring(view: StateView, stack: string): string | null {
  const isOpen = restoreMovesOf(view, stack).some(isUnderWay) || stopsServices(view, stack);
  return isOpen ? `the data of ${stack} is being restored: see swarmd volume moves` : null;
}

/** Whether a restore has stopped services of the stack, and is going to start them. */
export function stopsServices(view: StateView, stack: string): boolean {
  return restoreMovesOf(view, stack).some(
    ({ stopped = [], isTorn }) => stopped.length > 0 && !isTorn,
  );
}

/** The services that restores have stopped, and have not started after their failure. */
export function leftStopped(view: StateView, stack: string): readonly string[] {
  return restoreMovesOf(view, stack)
    .filter(({ isTorn }) => isTorn)
    .flatMap(({ stopped }) => stopped ?? []);
}

/** The restore that has left the stack's volumes half replaced, if there is one. */
export function partialRestoreOf(view: StateView, stack: string): ProjectRestore | undefined {
  return readRestores(view, stack).findLast(({ phase }) => phase === "torn");
}

/** The command that repeats a restore with the same data. */
export function commandToRepeat({ stack, returnsTo, atMs }: ProjectRestore): string {
  return undoCommand(stack, returnsTo, atMs);
}

/**
 * Whether any part has got the order to *install*, which replaces its volumes' data with the fetched data.
 * From then on, the volumes may not fit each other until all have their data.
 */
export function isIrreversible(parts: readonly VolumeMove[]): boolean {
  return parts.some(({ asideNames }) => asideNames !== undefined);
}

/**
 * Marks the running parts of a restore as failed. The changes are refused if a part has changed
 * meanwhile, as by the order to install. After an earlier partial restore, this one counts as partial
 * too.
 */
export function failParts(
  view: StateView,
  parts: readonly VolumeMove[],
  message: string,
): readonly Change[] {
  const wasPartial = partialRestoreOf(view, parts[0]?.project?.stack ?? "") !== undefined;
  const fields = { phase: "failed", message, isTorn: wasPartial || isIrreversible(parts) } as const;
  return parts.filter(isUnderWay).map(move => patchOf("moves", move, fields));
}
