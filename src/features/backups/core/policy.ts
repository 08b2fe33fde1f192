import { MIB, MS_PER_DAY, MS_PER_HOUR } from "../../../base/units.ts";
import type { BackupJob } from "../../../model/node/backup-work.ts";
import { BEFORE_LABEL, OFF } from "../../../model/service/options/backup.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { ReadDueTimes } from "../../../model/service/schedule.ts";
import type { Retention } from "../../../model/state/bucket-rows.ts";
import { CLUSTER_BACKUP } from "../../../model/state/bucket-rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { tasksMounting } from "../../../model/volumes/homes.ts";
import { isInUse } from "../../../model/volumes/listing.ts";
import { isSkipped } from "../../../model/volumes/skipped.ts";
import { isKept, usersOf, type VolumeUser } from "../../../model/volumes/users.ts";

/** Which volumes are backed up, and how. */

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
/** How much the weekly checks read in total. Free tiers allow downloads of 1 GB a day. */
const SAMPLE_BYTES = 200 * MIB;

/** How many bytes the check of one repository reads. Repositories of removed volumes are not checked. */
export function sampleBytes(view: StateView): number {
  return SAMPLE_BYTES / [CLUSTER_BACKUP, ...keptNames(view)].length;
}

function skips({ service, slot }: VolumeUser, name: string): boolean {
  return isSkipped(service, slot ?? 1, name);
}

/**
 * The policy from the labels of a volume's services. Where they disagree, the safer value wins: a
 * schedule over none, the longer pause, and more backups kept.
 */
export function backupPolicyOf(view: StateView, name: string): BackupPolicy {
  const users = usersOf(view, name);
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

/**
 * The sorted names of the *kept* volumes that services use: those whose tasks wait for their data instead
 * of starting empty. This includes volumes that no node has, and that wait for a restore (`isAwaited`).
 */
export function keptNames(view: StateView): readonly string[] {
  const homes = view
    .table("volumes")
    .unordered()
    .filter(row => isInUse(view, row));
  const awaited = view
    .table("backups")
    .unordered()
    .filter(({ isAwaited }) => isAwaited);
  const names = new Set([...homes.map(({ name }) => name), ...awaited.map(({ id }) => id)]);
  return [...names].filter(name => isKept(view, name)).sort();
}

/**
 * The commands to run before a backup, such as a database dump: one for each service that has
 * `BEFORE_LABEL`. Returns a string with the reason if one cannot run. A stopped service is left out: it
 * changes no data, so its last dump stays valid.
 */
export function commandsBefore(
  view: StateView,
  nodeId: string,
  names: readonly string[],
): BackupJob["before"] | string {
  const tasks = tasksMounting(view, nodeId, names).filter(task => isWanted(task.desiredState));
  const commands: BackupJob["before"][number][] = [];
  for (const serviceId of new Set(tasks.map(task => task.serviceId))) {
    const { name, backup } = readService(view.table("services").get(serviceId)?.spec);
    if (backup.before === null) continue;
    const task = tasks.find(
      task => task.serviceId === serviceId && task.status.state === "running",
    );
    if (task === undefined) return `${name} has no running task for ${BEFORE_LABEL}`;
    commands.push({ service: name, containerId: task.status.containerId, command: backup.before });
  }
  return commands;
}
