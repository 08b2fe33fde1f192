import { MIB, MS_PER_DAY, MS_PER_S } from "../../../base/units.ts";
import type { ListedBackup } from "../../../model/answers/bucket-views.ts";
import type { ProjectBackup } from "../../../model/answers/project-data.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { hasShrunk } from "./snapshots.ts";

/** Which backup a restore takes, for some volumes or for a whole project. */

export type Chosen = ListedBackup & { readonly name: string };

/** The snapshots of several volumes that make one backup. */
export type Listed = ProjectBackup & { readonly volumes: readonly Chosen[] };

/**
 * If a volume lost data longer ago than this, the users are assumed to have accepted that, and the backup
 * from before the loss is not offered.
 */
const RECENT_LOSS_MS = 7 * MS_PER_DAY;

/** Combines snapshots into one backup. `expected` are the volumes that the backup should have. */
export function asOneBackup(volumes: readonly Chosen[], expected: readonly string[] = []): Listed {
  const atMs = Math.min(...volumes.map(volume => volume.atMs));
  const lacks = expected.filter(name => volumes.every(volume => volume.name !== name)).sort();
  const isConsistent =
    volumes.every(volume => volume.isTogether === true) ||
    volumes.every(volume => volume.atMs === atMs && !volume.isLive);
  const release = volumes.find(volume => volume.release !== undefined)?.release ?? 0;
  return { atMs, release, volumes, lacks, isOneMoment: isConsistent && lacks.length === 0 };
}

/**
 * Whether the value `atMs` of `--at` names exactly the backup made at `ownMs`. A time given in whole
 * seconds arrives as the last millisecond of that second, and matches the whole second.
 */
export function isNamedBy(atMs: number | null, ownMs: number): boolean {
  if (atMs === null) return false;
  const isWholeSecond = atMs % MS_PER_S === MS_PER_S - 1;
  return Math.floor(ownMs) <= atMs && atMs - ownMs < (isWholeSecond ? MS_PER_S : 1);
}

/**
 * The backups in the order in which a restore prefers them: the newest first, up to `atMs` if that is
 * set. Unless `atMs` names it exactly, a backup that lacks volumes comes last, and a backup of another
 * cluster is left out.
 */
export function preferred<T extends Pick<ListedBackup, "atMs"> & Partial<Listed & ListedBackup>>(
  backups: readonly T[],
  atMs: number | null,
): readonly T[] {
  const until =
    atMs === null
      ? backups
      : backups.filter(backup => backup.atMs <= atMs).sort((a, b) => b.atMs - a.atMs);
  const rank = (backup: T): number =>
    (isNamedBy(atMs, backup.atMs) ? 0 : 2) + (backup.lacks?.length ? 1 : 0);
  return until
    .filter(backup => !backup.isForeign || isNamedBy(atMs, backup.atMs))
    .sort((a, b) => rank(a) - rank(b));
}

/** The preferred backup, with the volumes that it lacks taken from earlier backups. */
export function backupAt(backups: readonly Listed[], atMs: number | null): Listed | undefined {
  const [chosen] = preferred(backups, atMs);
  if (chosen === undefined) return undefined;
  const older = backups.slice(backups.indexOf(chosen)).flatMap(({ volumes }) => volumes);
  const rest = chosen.lacks.flatMap(name => older.find(backup => backup.name === name) ?? []);
  return { ...chosen, volumes: [...chosen.volumes, ...rest] };
}

/** A reason to prefer another backup to the newest. */
export interface BackupWarning {
  readonly text: string;
  /** The last backup before a recent loss of data. The user may want this one instead. */
  readonly rival?: ListedBackup;
}

/** The reasons why the user may not want the chosen backup. `all` are its volume's, the newest first. */
export function warningsAbout(
  chosen: Chosen,
  all: readonly ListedBackup[],
): readonly BackupWarning[] {
  const { name, bytes, atMs, generation } = chosen;
  const earlier = all.filter(backup => backup.atMs < atMs);
  const warnings: BackupWarning[] = [];
  // Adds a warning about a loss of data. `rival` is the last backup before the loss, so the next newer
  // backup dates the loss. The rival is offered instead of the chosen one only if the loss is serious and
  // recent.
  const add = (text: string, rival: ListedBackup, isSerious: boolean): void => {
    const lostAtMs = (earlier[earlier.indexOf(rival) - 1] ?? chosen).atMs;
    warnings.push(isSerious && atMs - lostAtMs < RECENT_LOSS_MS ? { text, rival } : { text });
  };
  const larger = earlier.find(backup => hasShrunk(backup, chosen));
  if (larger !== undefined) {
    const sizes = `${formatBytes(bytes)}, and an earlier one has ${formatBytes(larger.bytes)}`;
    add(`this backup of ${name} has ${sizes}`, larger, larger.bytes > MIB);
  }
  // The size does not show every loss, because an empty database is hardly smaller than a small one. So
  // also look for a change of `generation`, which means that the volume's data was replaced.
  const replaced = earlier.find(backup => backup.generation !== generation);
  const successor = replaced && (earlier[earlier.indexOf(replaced) - 1] ?? chosen);
  if (replaced && isLastOfProject(replaced, successor))
    add(`${name} was removed with its project, and this backup is of a new volume`, replaced, true);
  if (all[0]?.isForeign)
    warnings.push({ text: `another cluster has made a later backup of ${name}` });
  return warnings;
}

/** Whether the volume was removed with its project between `backup` and the `next` one. */
function isLastOfProject(backup: ListedBackup, next: ListedBackup | undefined): boolean {
  // A project's history begins anew when it is deployed after its removal.
  const [before, after] = [backup, next].map(other => other?.record?.history?.beganAtMs);
  return Boolean(before && after) && before !== after && backup.generation !== next?.generation;
}

/** The backups since the volume was last removed with its project. `all` has the newest first. */
export function ofLastProject(all: readonly ListedBackup[]): readonly ListedBackup[] {
  const end = all.findIndex((backup, i) => isLastOfProject(backup, all[i - 1]));
  return end < 0 ? all : all.slice(0, end);
}

/** The backups of one volume. */
export interface History {
  readonly name: string;
  /** Equal for volumes whose labels let them be copied together. */
  readonly policy: string;
  readonly all: readonly ListedBackup[];
  /** The backups that may be restored, the best first. */
  readonly candidates: readonly ListedBackup[];
}

/**
 * Groups the volumes that are copied together: they have the same policy, and backups of the very same
 * time.
 */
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

/** The moments at which all the volumes have a backup, the best first. */
export function commonMoments(group: readonly History[]): readonly (readonly Chosen[])[] {
  const byTime = group.map(({ name, candidates }) => {
    return new Map(candidates.map(candidate => [candidate.atMs, { ...candidate, name }]));
  });
  return (group[0]?.candidates ?? [])
    .map(({ atMs }) => byTime.flatMap(backups => backups.get(atMs) ?? []))
    .filter(found => found.length === group.length);
}
