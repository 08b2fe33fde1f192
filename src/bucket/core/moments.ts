import { MS_PER_S } from "../../base/units.ts";
import type { ListedBackup } from "../../model/answers/bucket-views.ts";

/** Which backups a restore takes. */

/**
 * The backups in the order in which a restore prefers them. `atMs`: the latest ones until then; null: the
 * newest. One of another cluster is taken only for its exact time, as `--list` prints it.
 */
export function preferred(
  backups: readonly ListedBackup[],
  atMs: number | null,
): readonly ListedBackup[] {
  if (atMs === null) return backups.filter(one => !one.isForeign);
  return backups
    .filter(one => one.atMs <= atMs && (!one.isForeign || atMs - one.atMs < MS_PER_S))
    .sort((a, b) => b.atMs - a.atMs);
}

export interface History {
  readonly name: string;
  /** Equal for volumes whose labels let them be copied together. */
  readonly policy: string;
  readonly all: readonly ListedBackup[];
  /** Those that may be restored, the best first. */
  readonly candidates: readonly ListedBackup[];
}

/** Splits the volumes into those that are copied together. */
export function copiedTogether(histories: readonly History[]): readonly (readonly History[])[] {
  const groups: History[][] = [];
  for (const history of histories) {
    const moments = new Set(history.all.map(({ atMs }) => atMs));
    const belongs = ({ policy, all }: History): boolean =>
      policy === history.policy && all.some(({ atMs }) => moments.has(atMs));
    const group = groups.find(members => members.some(belongs));
    if (group === undefined) groups.push([history]);
    else group.push(history);
  }
  return groups;
}

export type Chosen = ListedBackup & { readonly name: string };

/** The moments of which all the volumes have a backup, the best first. */
export function commonMoments(group: readonly History[]): readonly (readonly Chosen[])[] {
  const byTime = group.map(({ name, candidates }) => {
    return new Map(candidates.map(one => [one.atMs, { ...one, name }]));
  });
  return (group[0]?.candidates ?? [])
    .map(({ atMs }) => byTime.flatMap(backups => backups.get(atMs) ?? []))
    .filter(found => found.length === group.length);
}
