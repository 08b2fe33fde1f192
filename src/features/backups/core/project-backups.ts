import { deepEqual } from "../../../base/deep-equal.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import type { ListedBackup } from "../../../model/answers/bucket-views.ts";
import type { ProjectRecord } from "../../../model/state/data-history.ts";
import type { Chosen, Listed } from "./choice.ts";
import { asOneBackup } from "./choice.ts";

/**
 * Puts the backups of a project together from the snapshots of its volumes. In a *joint* backup, the leader
 * has all volumes copied together, and their snapshots get the same tag `moment`. Older snapshots lack that
 * tag. Those with the same time form a *part*, and parts that are close in time count as one backup.
 */

/** STORED(0.4): that release backed up one service after another. Backups this close count as one. */
const NEAR_MS = 5 * MS_PER_MINUTE;

/** The project's backups, the newest first. `histories` has the backups of each volume, by name. */
export function projectBackups(
  histories: ReadonlyMap<string, readonly ListedBackup[]>,
): readonly Listed[] {
  const all = [...histories]
    .flatMap(([name, backups]) =>
      backups.filter(backup => !backup.isForeign).map(backup => ({ ...backup, name })),
    )
    .sort((a, b) => a.atMs - b.atMs);
  const joint = [
    ...Map.groupBy(
      all.filter(backup => backup.moment !== undefined),
      backup => backup.moment,
    ).values(),
  ];
  const parts = Map.groupBy(
    all.filter(backup => backup.moment === undefined),
    backup => backup.atMs,
  );
  // By name: the time of the volume's first backup.
  const firstOf = new Map(all.toReversed().map(({ name, atMs }) => [name, atMs]));
  const existingAt = (atMs: number): readonly string[] =>
    [...firstOf].filter(([, sinceMs]) => sinceMs <= atMs).map(([name]) => name);
  const expectedIn = (volumes: Group): readonly string[] =>
    recordOf(volumes)?.volumes.filter(name => histories.has(name)) ??
    // STORED(0.5): backups of that release do not say which volumes the project had.
    existingAt(volumes[0]?.atMs ?? 0);
  // Sort by the order of the receipts if possible, because it depends on no clock.
  const isOrdered = all.every(({ order }) => order !== undefined);
  const rank = ({ volumes, atMs }: Listed): number =>
    isOrdered ? Math.min(...volumes.map(({ order = 0 }) => order)) : atMs;
  return withParts(joint, [...parts.values()])
    .map(volumes => asOneBackup(volumes, expectedIn(volumes)))
    .sort((a, b) => rank(b) - rank(a));
}

type Group = readonly Chosen[];

/**
 * Merges the parts without a `moment` into the joint backups. The nearest pairs are merged first, so that a
 * part of the previous backup cannot take the place of the right part.
 * STORED(0.4): its nodes wrote no `moment`, also in a project's backup during their upgrade.
 */
function withParts(joint: readonly Group[], parts: readonly Group[]): readonly Group[] {
  const backups = joint.map(volumes => [...volumes]);
  const pairs = backups
    .flatMap(backup => parts.filter(part => fits(backup, part)).map(part => ({ backup, part })))
    .sort((a, b) => gapMs(a.backup, a.part) - gapMs(b.backup, b.part));
  const left = new Set(parts);
  for (const { backup, part } of pairs) {
    if (fits(backup, part) && left.delete(part)) backup.push(...part);
  }
  // Parts that fit no joint backup form backups of their own.
  const loose: Chosen[][] = [];
  for (const part of left) {
    const last = loose.at(-1);
    if (last !== undefined && fits(last, part)) last.push(...part);
    else loose.push([...part]);
  }
  return [...backups, ...loose];
}

function gapMs(backup: Group, part: Group): number {
  return Math.abs((backup[0]?.atMs ?? 0) - (part[0]?.atMs ?? 0));
}

/** Whether the part can belong to the backup: it is close in time, and has only other volumes. */
function fits(backup: Group, part: Group): boolean {
  return (
    gapMs(backup, part) < NEAR_MS &&
    part.every(({ name }) => backup.every(volume => volume.name !== name))
  );
}

/**
 * The project's record in these snapshots: which volumes it had, and which code had run on its data
 * (`history`). The history is left out unless all snapshots have the same one.
 */
export function recordOf(volumes: Group): ProjectRecord | undefined {
  const record = volumes.find(volume => volume.record !== undefined)?.record;
  const isAgreed = volumes.every(volume => deepEqual(volume.record?.history, record?.history));
  return record && (isAgreed ? record : { ...record, history: undefined });
}
