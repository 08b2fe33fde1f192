import { MS_PER_MINUTE } from "../../../base/units.ts";
import {
  type BackupView,
  NOT_IN_USE,
  type UnsavedData,
} from "../../../model/answers/bucket-views.ts";
import { OFF } from "../../../model/service/options/backup.ts";
import type { ReadDueTimes } from "../../../model/service/schedule.ts";
import { currentNumber, savedData } from "../../../model/state/releases.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import {
  hasNoData,
  isLeftOut,
  PROJECT_VOLUMES_MAX,
  projectOf,
  sourceNames,
  unsavedData,
} from "./coverage.ts";
import { isBackedUp } from "./policy.ts";
import { backupSource, isAtRest, type WorkItem } from "./schedule.ts";
import { pausedTogether, usersOfSource } from "./sources.ts";

/** Which volumes of a compose project are backed up together, and when (docs/design/undo.md). */

/** Due volumes wait this long for a volume of their project that is being uploaded, checked or moved. */
const BUSY_VOLUME_WAIT_MS = 5 * MS_PER_MINUTE;

/** The project's volumes and directories that get backups, or would if they could be copied. Sorted. */
function sourcesOfProject(view: StateView, stack: string): readonly string[] {
  return sourceNames(view).filter(
    name => projectOf(view, name) === stack && isBackedUp(view, name),
  );
}

/** The volumes and directories that the project's next backup has. */
export function volumesOfProject(view: StateView, stack: string): readonly string[] {
  return sourcesOfProject(view, stack).filter(name => !isLeftOut(view, name));
}

/** `volumesOfProject`, and the directories that had backups before they were left out. */
export function restorableOf(view: StateView, stack: string): readonly string[] {
  return sourcesOfProject(view, stack).filter(
    name => !isLeftOut(view, name) || backupOf(view, name)?.last,
  );
}

/** The project's data that its next backup lacks. */
export function unsavedOfProject(view: StateView, stack: string): readonly UnsavedData[] {
  const leftOut = sourcesOfProject(view, stack)
    .filter(name => isLeftOut(view, name) && !hasNoData(view, name))
    .map(name => ({
      service: usersOfSource(view, name)[0]?.service.spec.Name ?? "",
      place: readDirectory(name).path,
      reason: backupOf(view, name)?.failure?.message ?? "",
      ...(backupOf(view, name)?.last && { hadBackups: true as const }),
    }));
  const isOwn = ({ service }: UnsavedData): boolean =>
    stackOf(view.serviceByName(service)?.spec.Labels) === stack;
  return [...leftOut, ...unsavedData(view).filter(isOwn)];
}

/** The times of the volume's backups that releases need. */
export function pinnedBackups(view: StateView, name: string): readonly number[] {
  return view
    .table("releases")
    .unordered()
    .flatMap(savedData)
    .flatMap(({ volumes }) => volumes)
    .flatMap(volume => (volume.name === name && "atMs" in volume ? volume.atMs : []));
}

export interface ProjectWork {
  readonly stack: string;
  /** The release that was current when the work started. */
  readonly release: number;
  /** Whether a user or a release waits for this backup. */
  readonly isRequested: boolean;
  /** The backup was prepared ahead of a release. It pauses no container until that release asks for it. */
  readonly needsClaim?: boolean;
  /** Some volumes of the project are left out, because they are not due or are busy. */
  readonly isPartial?: boolean;
  /** The volumes, split into parts so that no container mounts volumes of two parts. */
  readonly parts: readonly WorkItem[];
}

interface DueContext {
  readonly nowMs: number;
  readonly read: ReadDueTimes;
  /** Whether the leader is working on the volume's repository. */
  readonly isInProgress: (name: string) => boolean;
}

export function hasSchedule({ schedule }: BackupView): boolean {
  return schedule !== OFF && schedule !== NOT_IN_USE;
}

/** The volumes that are backed up together, by the name of their project. */
export function jointVolumes(
  view: StateView,
  backups: readonly BackupView[],
): ReadonlyMap<string, readonly BackupView[]> {
  const byStack = Map.groupBy(
    backups.filter(backup => hasSchedule(backup) && !isLeftOut(view, backup.name)),
    ({ name }) => projectOf(view, name),
  );
  const projects = new Map<string, readonly BackupView[]>();
  for (const [stack, all] of byStack)
    if (stack !== null && all.length <= PROJECT_VOLUMES_MAX) projects.set(stack, all);
  return projects;
}

/**
 * The project backups to start now. While one of a project's volumes is being uploaded, checked or moved,
 * the others wait for it, so that the backup has them all. If one of those is urgent, they go ahead without
 * it.
 */
export function dueProjects(
  view: StateView,
  projects: ReturnType<typeof jointVolumes>,
  context: DueContext,
): readonly ProjectWork[] {
  const isFree = ({ name }: BackupView): boolean =>
    isAtRest(view, name) && !backupOf(view, name)?.run && !context.isInProgress(name);
  // A backup is urgent if it was requested (`isBusy`), is the volume's first, or has waited long enough.
  const isUrgent = ({ isBusy, dueMs, last }: BackupView): boolean =>
    isBusy || (dueMs !== null && (last === null || dueMs + BUSY_VOLUME_WAIT_MS <= context.nowMs));
  return [...projects].flatMap(([stack, all]) => {
    const free = all.filter(isFree);
    const isWhole = free.length === all.length;
    if (!isWhole && !free.some(isUrgent)) return [];
    const isRequested = isWhole && all.some(({ name }) => backupOf(view, name)?.isProjectRequested);
    const due = isRequested ? all : dueAmong(free, context);
    if (due.length === 0) return [];
    const parts = inParts(view, due, free);
    const isPartial = parts.flatMap(({ names }) => names).length < all.length;
    const needsClaim = isRequested && all.every(({ name }) => backupOf(view, name)?.isUnclaimed);
    return {
      stack,
      release: currentNumber(view, stack),
      isRequested,
      needsClaim,
      isPartial,
      parts,
    };
  });
}

/**
 * The volumes to back up now. When a volume is due, those with the same or a shorter interval join it.
 * For example, a daily volume takes the hourly ones along, so that one backup a day has all volumes, but
 * an hourly volume never pauses the daily ones.
 */
function dueAmong(
  volumes: readonly BackupView[],
  { nowMs, read }: DueContext,
): readonly BackupView[] {
  const isDue = ({ dueMs }: BackupView): boolean => dueMs !== null && dueMs <= nowMs;
  const periodOf = ({ schedule }: BackupView): number => {
    const times = read(schedule, "UTC");
    const next = times.next(nowMs) ?? nowMs;
    return (times.next(next) ?? Number.POSITIVE_INFINITY) - next;
  };
  // A first backup or a retry takes no other volumes along.
  const regular = volumes.filter(
    volume => isDue(volume) && volume.last !== null && volume.failure === null,
  );
  const longestMs = Math.max(...regular.map(periodOf));
  return volumes.filter(
    volume =>
      volume.isBusy || isDue(volume) || (regular.length > 0 && periodOf(volume) <= longestMs),
  );
}

/** Splits the due volumes into parts: volumes on one node that the same containers mount. */
function inParts(
  view: StateView,
  due: readonly BackupView[],
  free: readonly BackupView[],
): readonly WorkItem[] {
  const left = new Map(free.map(backup => [backup.name, backup]));
  const directories = [...left.keys()].filter(isDirectory);
  return due.flatMap(first => {
    if (!left.has(first.name)) return [];
    const place = backupSource(view, first.name);
    const joins = (name: string): boolean => {
      const other = left.get(name);
      if (other === undefined) return false;
      // Volumes that are copied without a pause never share a part with those that need one.
      if ((other.pauseLimitMs === 0) !== (first.pauseLimitMs === 0)) return false;
      // A volume that is not due comes along if it has the same schedule.
      const isIncluded = due.includes(other) || other.schedule === first.schedule;
      return isIncluded && backupSource(view, name).nodeId === place.nodeId;
    };
    const names = pausedTogether(view, first.name, directories, joins);
    for (const name of names) left.delete(name);
    return { kind: "backup", names, ...place };
  });
}
