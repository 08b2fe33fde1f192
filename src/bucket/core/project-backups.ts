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
  ].map(volumes => [...volumes]);
  const loose: Chosen[][] = [];
  for (const volumes of groupBy(
    all.filter(one => one.moment === undefined),
    one => one.atMs,
  ).values()) {
    const fits = (open: readonly Chosen[]): boolean =>
      Math.abs((volumes[0]?.atMs ?? 0) - (open[0]?.atMs ?? 0)) < NEAR_MS &&
      volumes.every(({ name }) => open.every(one => one.name !== name));
    // During an upgrade, the other nodes' parts of the same backup have a moment.
    const open = joint.find(fits) ?? loose.slice(-1).find(fits);
    if (open === undefined) loose.push(volumes);
    else open.push(...volumes);
  }
  const firstOf = new Map(all.toReversed().map(({ name, atMs }) => [name, atMs]));
  const existingAt = (atMs: number): readonly string[] =>
    [...firstOf].flatMap(([name, sinceMs]) => (sinceMs <= atMs ? name : []));
  return [...joint, ...loose]
    .map(volumes => backupOf(volumes, existingAt(volumes[0]?.atMs ?? 0)))
    .sort((a, b) => b.atMs - a.atMs);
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
