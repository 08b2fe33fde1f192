import { groupBy } from "../../base/group-by.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../../base/units.ts";
import type { ListedBackup } from "../../model/answers/bucket-views.ts";
import type { ProjectBackup } from "../../model/answers/project-data.ts";
import type { Chosen } from "./moments.ts";

/** The backups of a project, put together from those of its volumes. */

export type Listed = ProjectBackup & { readonly volumes: readonly Chosen[] };

/** COMPAT(0.4): it backed up one service after the other. Backups this close count as one. */
const NEAR_MS = 5 * MS_PER_MINUTE;

/** The newest first. `histories` has the backups of each volume, by its name. */
export function projectBackups(
  histories: ReadonlyMap<string, readonly ListedBackup[]>,
): readonly Listed[] {
  const all = [...histories]
    .flatMap(([name, backups]) =>
      backups.filter(one => !one.isForeign).map(one => ({ ...one, name })),
    )
    .sort((a, b) => a.atMs - b.atMs);
  const joint = [
    ...groupBy(
      all.filter(one => one.moment !== undefined),
      one => one.moment,
    ).values(),
  ];
  const parts = groupBy(
    all.filter(one => one.moment === undefined),
    one => one.atMs,
  );
  const firstOf = new Map(all.toReversed().map(({ name, atMs }) => [name, atMs]));
  const existingAt = (atMs: number): readonly string[] =>
    [...firstOf].flatMap(([name, sinceMs]) => (sinceMs <= atMs ? name : []));
  return withParts(joint, [...parts.values()])
    .map(volumes => backupOf(volumes, existingAt(volumes[0]?.atMs ?? 0)))
    .sort((a, b) => b.atMs - a.atMs);
}

type Group = readonly Chosen[];

/**
 * Adds the parts that have no moment. During an upgrade, the other nodes' parts of the same backup have
 * one. The nearest pairs are joined first, so that a part of the previous backup cannot take the place.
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

function fits(backup: Group, part: Group): boolean {
  return (
    gapMs(backup, part) < NEAR_MS &&
    part.every(({ name }) => backup.every(one => one.name !== name))
  );
}

function backupOf(volumes: readonly Chosen[], expected: readonly string[]): Listed {
  const atMs = Math.min(...volumes.map(one => one.atMs));
  const lacks = expected.filter(name => volumes.every(one => one.name !== name)).sort();
  const isStill =
    volumes.every(one => one.isTogether === true) ||
    volumes.every(one => one.atMs === atMs && !one.isLive);
  const release = volumes.find(one => one.release !== undefined)?.release ?? 0;
  return { atMs, release, volumes, lacks, isOneMoment: isStill && lacks.length === 0 };
}

/**
 * The last backup until that time that lacks no volume, unless the time is exactly that of another one.
 * What it lacks comes from earlier backups. Null: the newest.
 */
export function backupAt(backups: readonly Listed[], atMs: number | null): Listed | undefined {
  const earlier = backups.filter(one => atMs === null || one.atMs <= atMs);
  const exact = earlier.filter(one => atMs !== null && atMs - one.atMs < MS_PER_S);
  const candidates = exact.length > 0 ? exact : earlier;
  const chosen = candidates.find(({ lacks }) => lacks.length === 0) ?? candidates[0];
  if (chosen === undefined) return undefined;
  const older = earlier.slice(earlier.indexOf(chosen)).flatMap(({ volumes }) => volumes);
  const rest = chosen.lacks.flatMap(name => older.find(one => one.name === name) ?? []);
  return { ...chosen, volumes: [...chosen.volumes, ...rest] };
}
