import { MS_PER_DAY, MS_PER_HOUR } from "../../../base/units.ts";
import type { BackupJob } from "../../../model/node/backup-work.ts";
import { writtenPaths } from "../../../model/service/host-paths.ts";
import { BEFORE_LABEL, OFF } from "../../../model/service/options/backup.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { ReadDueTimes } from "../../../model/service/schedule.ts";
import type { Retention } from "../../../model/state/bucket-rows.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { isSkipped } from "../../../model/volumes/skipped.ts";
import type { VolumeUser } from "../../../model/volumes/users.ts";
import { tasksOfSources, usersOfSource } from "./sources.ts";

/** How the labels of services want a volume or a directory to be backed up. */

export interface BackupPolicy {
  /** The cron expressions that the volume's services ask for. Empty if it gets no backups. */
  readonly schedules: readonly string[];
  readonly keep: Retention;
  /** 0: no pause. */
  readonly pauseLimitMs: number;
}

export const DEFAULT_POLICY: BackupPolicy = {
  schedules: ["@hourly"],
  keep: { hours: 24, days: 14, weeks: 8 },
  pauseLimitMs: 5_000,
};

/**
 * The times at which `safestSchedule` compares schedules: each hour of the first week of 1970. With a fixed
 * week, its choice does not change from day to day.
 */
const HOURS_OF_A_WEEK = Array.from({ length: 7 * 24 }, (_, hour) => hour * MS_PER_HOUR);

export const CHECK_EVERY_MS = 7 * MS_PER_DAY;

function skips({ service, slot }: VolumeUser, name: string): boolean {
  if (!isDirectory(name)) return isSkipped(service, slot ?? 1, name);
  const { skipped } = readService(service.spec).backup;
  return writtenPaths(service.spec).some(
    ({ path, target }) => path === readDirectory(name).path && skipped.includes(target),
  );
}

/**
 * The policy from the labels of a volume's services. Where they disagree, the safer value wins: a
 * schedule over none, the longer pause, and more backups kept.
 */
export function backupPolicyOf(view: StateView, name: string): BackupPolicy {
  const users = usersOfSource(view, name);
  const labels = users.map(({ service }) => readService(service.spec).backup);
  const named = [...new Set(labels.flatMap(({ schedule }) => schedule ?? []))].sort();
  const keeps = labels.flatMap(({ keep }) => keep ?? []);
  const pauses = labels.flatMap(({ pauseMs }) => pauseMs ?? []);
  const most = (key: keyof Retention): number => Math.max(...keeps.map(keep => keep[key]));
  const schedules =
    named.length === 0 ? DEFAULT_POLICY.schedules : named.filter(schedule => schedule !== OFF);
  return {
    schedules: users.some(user => skips(user, name)) ? [] : schedules,
    keep:
      keeps.length === 0
        ? DEFAULT_POLICY.keep
        : { hours: most("hours"), days: most("days"), weeks: most("weeks") },
    pauseLimitMs: pauses.length === 0 ? DEFAULT_POLICY.pauseLimitMs : Math.max(...pauses),
  };
}

/** The longest pause for sources that are copied together. 0: they are not paused. */
export function pauseLimitOf(view: StateView, names: readonly string[]): number {
  return Math.max(...names.map(name => backupPolicyOf(view, name).pauseLimitMs));
}

export function isBackedUp(view: StateView, name: string): boolean {
  return backupPolicyOf(view, name).schedules.length > 0;
}

/** The schedule whose longest wait for a backup is the shortest, or `off`. */
export function safestSchedule(schedules: readonly string[], read: ReadDueTimes): string {
  const longestWaitMs = (schedule: string): number => {
    const times = read(schedule, "UTC");
    return Math.max(...HOURS_OF_A_WEEK.map(ms => (times.next(ms) ?? Number.MAX_SAFE_INTEGER) - ms));
  };
  return schedules.toSorted((a, b) => longestWaitMs(a) - longestWaitMs(b))[0] ?? OFF;
}

/** Whether the service makes a dump before each backup, but is stopped. */
export function cannotDump(view: StateView, { id, spec }: Service): boolean {
  return (
    readService(spec).backup.before !== null &&
    !view
      .tasksOfService(id)
      .some(task => isWanted(task.desiredState) && !task.status.isStoppedByHand)
  );
}

/**
 * The commands to run before a backup, such as a database dump: one for each service that has
 * `BEFORE_LABEL`. Returns a string with the reason if one cannot run. A stopped service is left out, so
 * that the other volumes still get their backups. Its dump then lacks the last writes (`cannotDump`).
 */
export function commandsBefore(
  view: StateView,
  nodeId: string,
  names: readonly string[],
): BackupJob["before"] | string {
  const tasks = tasksOfSources(view, nodeId, names).filter(
    task => isWanted(task.desiredState) && !task.status.isStoppedByHand,
  );
  const commands: BackupJob["before"][number][] = [];
  for (const serviceId of new Set(tasks.map(task => task.serviceId))) {
    const { name, backup } = readService(view.table("services").get(serviceId)?.spec);
    if (backup.before === null) continue;
    // During a release, the version that has the traffic is the one that fits the data.
    const running = tasks.filter(
      task => task.serviceId === serviceId && task.status.state === "running",
    );
    const task = running.find(({ isSpare }) => !isSpare) ?? running[0];
    if (task === undefined) return `${name} has no running task for ${BEFORE_LABEL}`;
    commands.push({ service: name, containerId: task.status.containerId, command: backup.before });
  }
  return commands;
}
