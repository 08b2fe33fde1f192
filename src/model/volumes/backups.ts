import { type Backup, BUCKET_ID, type Bucket } from "../state/bucket-rows.ts";
import type { Change } from "../state/change.ts";
import type { StateView } from "../state/view.ts";
import { homesOf } from "./homes.ts";
import { moveOf } from "./moves.ts";

/**
 * What backups mean for the tasks of a volume. Once a volume has a backup, it is *awaited*: if no node has
 * it, its tasks wait for a restore instead of starting with an empty volume.
 */

export function bucketOf(view: StateView): Bucket | undefined {
  return view.table("bucket").get(BUCKET_ID);
}

export function backupOf(view: StateView, name: string): Backup | undefined {
  return view.table("backups").get(name);
}

/** Whether no task may start with a new, empty volume of this name. */
export function isAwaited(view: StateView, name: string): boolean {
  return backupOf(view, name)?.isAwaited === true;
}

/** Whether only the bucket has the volume. */
export function awaitsRestore(view: StateView, name: string): boolean {
  return isAwaited(view, name) && homesOf(view, name).length === 0;
}

/**
 * Records that the volumes' data was replaced, which begins a new generation of their backups. With
 * `isAwaited: false`, their tasks may start with empty volumes.
 */
export function newGeneration(
  view: StateView,
  names: readonly string[],
  nowMs: number,
  fields: Pick<Partial<Backup>, "isAwaited" | "last" | "order" | "removedAtMs"> = {},
): readonly Change[] {
  return names.flatMap((id): readonly Change[] => {
    const row = backupOf(view, id);
    if (row === undefined) return [];
    const generation = Math.max(nowMs, row.generation + 1);
    return [
      { op: "patch", table: "backups", id, fields: { ...fields, generation, failure: null } },
    ];
  });
}

/** The changes when a user gives up the data of these volumes. Their backups stay in the bucket. */
export function giveUpData(
  view: StateView,
  names: readonly string[],
  nowMs: number,
): readonly Change[] {
  return newGeneration(view, names, nowMs, { isAwaited: false });
}

/**
 * Like `giveUpData`, for a volume that is removed. Also records the time, because the name may go to
 * another owner, and keeps the earlier times that existing access keys still need.
 */
export function removeData(view: StateView, name: string, nowMs: number): readonly Change[] {
  const needed = new Set(
    view
      .table("access")
      .unordered()
      .map(key => lastRemoval(view, name, key.createdAtMs)),
  );
  const earlier = backupOf(view, name)?.removedAtMs?.filter(atMs => needed.has(atMs)) ?? [];
  return newGeneration(view, [name], nowMs, { isAwaited: false, removedAtMs: [...earlier, nowMs] });
}

/** When the volume was last removed, at or before `untilMs`. */
export function lastRemoval(view: StateView, name: string, untilMs: number): number | undefined {
  return backupOf(view, name)?.removedAtMs?.findLast(atMs => atMs <= untilMs);
}

/** Whether a restore still has to read the local backup copy that the volume's node holds. */
export function isCopyInUse(view: StateView, name: string): boolean {
  const { step, names = [], backups = [] } = moveOf(view, name) ?? {};
  const readsHeldCopy = backups[names.indexOf(name)]?.heldAtMs !== undefined;
  // The restore records its first step after it has fetched the data.
  const isFetching = step === undefined;
  return isFetching && readsHeldCopy;
}
