import { MS_PER_S } from "../../base/units.ts";
import type { Snapshot } from "../node/backup-work.ts";
import type { StartCheck, StartResult } from "../state/bucket-rows.ts";
import { duration } from "../text/durations.ts";

/**
 * The API's answers about backups and restores (docs/design/bucket.md). The *bucket* is the storage outside
 * the cluster that has the backups. A *check* restores a backup as a test.
 */

/** The schedule of data that gets no further backups, as after `compose down`. */
export const NOT_IN_USE = "not in use";

/** The backup schedule of one volume, and its last results. */
export interface BackupView {
  /** The name of a volume, `PROJECT:PATH` for a directory, or `(cluster)` for the state and images. */
  readonly name: string;
  /** One of the services that use the volume. */
  readonly service: string;
  /** A cron expression, `off`, or `not in use` while only the upload of its last copy is left. */
  readonly schedule: string;
  /** The longest time for which a backup may pause containers. 0: no pause. */
  readonly pauseLimitMs: number;
  readonly last: {
    readonly atMs: number;
    readonly bytes: number;
    readonly pauseMs: number;
    /** A service that makes a dump before each backup did not run, so the data is older than `atMs`. */
    readonly hasOldDump?: true;
  } | null;
  /** The last attempt, if it has failed. */
  readonly failure: { readonly atMs: number; readonly message: string } | null;
  /** Only with the schedule `not in use`: the time of the copy that the bucket does not have yet. */
  readonly unsentAtMs?: number;
  /** When the next attempt starts. Null: none will. */
  readonly dueMs: number | null;
  /** When the backup counts as late, because two due times have passed without one. Null: never. */
  readonly lateAtMs: number | null;
  /** Whether a backup is running, or was requested. */
  readonly isBusy: boolean;
  readonly isChecking: boolean;
  /** The last check. `problem` is empty if it passed. */
  readonly check: { readonly atMs: number; readonly problem: string } | null;
  /** When the weekly check starts. Null: none will. */
  readonly checkDueMs: number | null;
  /** Whether the volume is missing from all nodes that are up. */
  readonly isLost: boolean;
  /** What needs a user's attention; empty if nothing does. */
  readonly problem: string;
}

/** Data that a service writes, and that gets no backups. */
export interface UnsavedData {
  readonly service: string;
  /** A volume, a path of the host, or `the database of SERVICE` if that is in neither. */
  readonly place: string;
  readonly reason: string;
  /** Its user relies on backups, because it has had some. */
  readonly hadBackups?: true;
}

/** The last backup of data that no service uses now, as after `compose down`. It gets no further ones. */
export type UnusedBackup = Pick<BackupView, "name" | "service" | "last">;

/** What lists show of a backup. */
export type BackupRow = UnusedBackup & Partial<BackupView>;

/** The planned backups, and then those of unused data. */
export function backupRows({ backups, unused = [] }: BucketView): readonly BackupRow[] {
  return [...backups, ...unused.map(backup => ({ ...backup, schedule: NOT_IN_USE }))];
}

export interface BucketView {
  /** Empty if no bucket is set. */
  readonly address: string;
  /** The cluster writes nothing to the bucket, for example because it was restored. */
  readonly isPaused: boolean;
  readonly backups: readonly BackupView[];
  /** The data of which no backup is tried, although no label excludes it. Only in the API's answer. */
  readonly unsaved?: readonly UnsavedData[];
  /** Only in the API's answer, and absent if there are none. */
  readonly unused?: readonly UnusedBackup[];
  /** Only in the API's answer, and absent if it is false. */
  readonly startsWeekly?: true;
  /** Only in the API's answer, and absent if no project has had one. */
  readonly startChecks?: readonly StartCheckView[];
}

export interface StartCheckView extends StartCheck {
  /** What its fork is doing, as `Fork.state`. Empty if it has none. */
  readonly phase: string;
}

/** A result of a start check for users: a sentence, and the facts behind it. */
export function startResultText(
  project: string,
  { verdict, atMs, durationMs, backupAtMs, text, notes }: StartResult,
  nowMs: number,
): { readonly text: string; readonly detail: string } {
  const when = nowMs - atMs < MS_PER_S ? "just now" : `${duration(nowMs - atMs)} ago`;
  const backup =
    backupAtMs > 0 ? [`The backup was ${duration(atMs - durationMs - backupAtMs)} old`] : [];
  const sentences = {
    proven: `${project} started from its backup ${when}, in ${duration(durationMs)}`,
    failed: `${project} did not start from its backup`,
    unproven: `The backup of ${project} is not proven`,
  };
  const tried = verdict === "proven" ? [] : [`It was tried ${when}`];
  return { text: sentences[verdict], detail: [text, ...notes, ...tried, ...backup].join(". ") };
}

export interface ListedBackup extends Snapshot {
  /** Whether another cluster made this backup after this cluster got the bucket. */
  readonly isForeign: boolean;
  /**
   * The sequence number in the backup's receipt, the file that marks it as complete. STORED(0.3): backups
   * of that release have none.
   */
  readonly order?: number;
}

/** A restore that would start, or has started. */
export interface RestoreView {
  /** A restore is stored like a move of volumes, and this is that row's id. Empty if it was only planned. */
  readonly id: string;
  /** The host that gets the data. */
  readonly to: string;
  readonly volumes: readonly (Snapshot & {
    readonly name: string;
    /** The volume in which the node's current data is set aside. Empty if there is no such data. */
    readonly keptAs: string;
  })[];
  /** The times of the last backups before a recent loss of data, which the user may prefer to this one. */
  readonly rivals: readonly number[];
  /** The services that restart. */
  readonly services: readonly string[];
  /** Hosts that are down, and may still run the services. */
  readonly silentHosts: readonly string[];
}

export interface RestoredCluster {
  readonly nodeId: string;
  /** When its state was backed up. */
  readonly atMs: number;
  readonly warnings: readonly string[];
}

/** What remains to be done in a restored cluster. */
export interface RecoveryView {
  /** The hosts that have not come back. */
  readonly removed: readonly string[];
  /** The volumes of those hosts whose tasks wait for their data, instead of starting without it. */
  readonly lost: readonly {
    readonly name: string;
    /** False if labels exclude the volume from backups. */
    readonly isBackedUp: boolean;
    /** Set if the volume's data is not in a folder of the Engine, so that it has no backup of its own. */
    readonly hasDriver?: true;
    /** Hosts that have data under this name, which may be newer than the backup. */
    readonly foundOn: readonly string[];
  }[];
  /** The directories of hosts that are not restored yet. `obstacle` says why one cannot be, or is empty. */
  readonly directories: readonly { readonly name: string; readonly obstacle: string }[];
  /** Services that no node can run. */
  readonly unmet: readonly { readonly service: string; readonly constraints: readonly string[] }[];
}
