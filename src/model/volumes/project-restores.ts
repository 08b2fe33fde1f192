import { type Change, patchOf } from "../state/change.ts";
import type { StateView } from "../state/view.ts";
import type { ProjectRestore, VolumeMove } from "../state/volume-rows.ts";
import { isUnderWay } from "./moves.ts";

/** The restore of a project has a move for each node. They end together (docs/design/undo.md). */

/** With a message, a move gives its place to the next one. */
export const WAITS_FOR_PARTS = "waits for the other volumes";

/** All moves of the restore with this id, also those that have ended. */
export function partsOf(view: StateView, id: string): readonly VolumeMove[] {
  return [...view.table("moves").all()].filter(({ project }) => project?.id === id);
}

/** The moves of the stack's restores, of which one at most is under way. */
export function restoreMovesOf(view: StateView, stack: string): readonly VolumeMove[] {
  return [...view.table("moves").all()].filter(({ project }) => project?.stack === stack);
}

/** The refusal of a change while the stack is being restored. Else empty. */
export function whyRestoring(view: StateView, stack: string): string {
  const isOpen = restoreMovesOf(view, stack).some(isUnderWay) || stopsServices(view, stack);
  return isOpen ? `the data of ${stack} is being restored: see swarmd volume moves` : "";
}

/** Whether a restore has stopped services of the stack, and is going to start them. */
export function stopsServices(view: StateView, stack: string): boolean {
  return restoreMovesOf(view, stack).some(
    ({ stopped = [], isTorn }) => stopped.length > 0 && !isTorn,
  );
}

/** The services that restores have stopped, and have not started after their failure. */
export function leftStopped(view: StateView, stack: string): readonly string[] {
  return restoreMovesOf(view, stack).flatMap(move => (move.isTorn && move.stopped) || []);
}

/** The restore that has left the stack's volumes half replaced, if there is one. */
export function tornRestoreOf(view: StateView, stack: string): ProjectRestore | undefined {
  return restoreMovesOf(view, stack).findLast(({ isTorn }) => isTorn)?.project;
}

/** The command that repeats a restore with the same data. */
export function commandToRepeat({ stack, returnsTo, atMs }: ProjectRestore): string {
  // Swedish dates are those of ISO 8601.
  const format = new Intl.DateTimeFormat("sv", {
    timeZone: "UTC",
    dateStyle: "short",
    timeStyle: "medium",
  });
  const at = `${format.format(atMs).replace(" ", "T")}Z`;
  const words = returnsTo ? `rollback --data ${returnsTo}` : `restore --at ${at}`;
  return `swarmd compose -p ${stack} ${words}`;
}

/** The refusal of what would run code on half replaced volumes, or back them up. Else empty. */
export function whyTorn(view: StateView, stack: string): string {
  const torn = tornRestoreOf(view, stack);
  if (torn === undefined) return "";
  return (
    `a restore of ${stack} has failed half-way, so its volumes may not fit each other. ` +
    `Finish it: ${commandToRepeat(torn)}. Or accept the data as it is: swarmd compose -p ${stack} start`
  );
}

/** From the first order to install on, the volumes may not fit each other until all have their data. */
export function isPastReturn(parts: readonly VolumeMove[]): boolean {
  return parts.some(({ asideNames }) => asideNames !== undefined);
}

/** Fails if a part has got its order meanwhile. Data that an earlier restore has torn stays so. */
export function failParts(
  view: StateView,
  parts: readonly VolumeMove[],
  message: string,
): readonly Change[] {
  const wasTorn = restoreMovesOf(view, parts[0]?.project?.stack ?? "").some(({ isTorn }) => isTorn);
  const fields = { phase: "failed", message, isTorn: wasTorn || isPastReturn(parts) } as const;
  return parts.filter(isUnderWay).map(move => patchOf("moves", move, fields));
}
