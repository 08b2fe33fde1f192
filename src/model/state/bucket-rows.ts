import type { RowMeta } from "./row-meta.ts";

/**
 * The stored rows about backups: the bucket, and one row for each volume (docs/design/bucket.md). A backup
 * counts as complete only with its *receipt*, a file in the bucket that has a sequence number, its
 * `order`.
 *
 * The *bucket* is the storage outside the cluster that has the backups. A *check* restores a backup as a
 * test. A *start check* also starts a compose project with the restored data, in a fork.
 */

/** All that is needed to read and write a bucket. The recovery file has the same. */
export interface BucketAccess {
  /** As restic takes it: `s3:…`, `sftp:…` or an absolute path. */
  readonly address: string;
  /** Variables for restic's environment. */
  readonly credentials: Readonly<Record<string, string>>;
  /** The master password, from which each repository's password is derived. Only managers have it. */
  readonly password: string;
}

/** The only row of its table. It exists while a bucket is set (docs/design/bucket.md). */
export interface Bucket extends RowMeta, BucketAccess {
  /**
   * Whether the cluster writes nothing to the bucket, because it was restored or found another
   * cluster's backups there.
   */
  readonly isPaused: boolean;
  /**
   * Identifies this cluster in its backups: the time when it was created or restored. So a restored
   * cluster can tell its own backups from those of the original. STORED(0.3): if absent, `createdAtMs`
   * counts.
   */
  readonly writer?: number;
  /** A user has accepted that backups whose receipts have a lower number than this may be gone. */
  readonly acceptedOrder?: number;
  /**
   * When this cluster last declared itself the valid one: the time of its recovery from a manager's data or
   * a backup, or the `replacedAtMs` that a user has overruled. No replacement up to this time counts.
   */
  readonly recoveredAtMs?: number;
  /**
   * Set if another cluster was restored from this one's backups while this one was off: the time of that
   * restore. This cluster's volumes are then outdated.
   */
  readonly replacedAtMs?: number | null;
  /** An outage for which the bucket has not yet shown whether another cluster replaced this one. */
  readonly openOutage?: Outage | null;
  /** Whether each compose project with backups gets a start check once a week. */
  readonly startsWeekly?: boolean;
  readonly startChecks?: readonly StartCheck[];
}

export interface StartCheck {
  readonly project: string;
  /** A user has requested a check that has not ended. */
  readonly isRequested: boolean;
  /** The last success, and the last result of each other verdict since then. The oldest comes first. */
  readonly results: readonly StartResult[];
}

export interface StartResult {
  /** `unproven`: the attempt says nothing about the backup, for example because the fork did not fit. */
  readonly verdict: "proven" | "failed" | "unproven";
  /** When the attempt ended. */
  readonly atMs: number;
  /** Including the download. */
  readonly durationMs: number;
  /** The time of the backup. 0 if the attempt did not get to use one. */
  readonly backupAtMs: number;
  /** What has worked, or why the backup is not proven. */
  readonly text: string;
  /** What the attempt did not cover, and the look-ups that the seal has refused. */
  readonly notes: readonly string[];
  /** The end of the log of the service that did not work. */
  readonly log: readonly string[];
}

/** A time in which the cluster had no leader. */
export interface Outage {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Which backups are kept: all of the last `hours`, and one for each of the last `days` and `weeks`. */
export interface Retention {
  readonly hours: number;
  readonly days: number;
  readonly weeks: number;
}

export const BUCKET_ID = "bucket";
/** The id of the row for the cluster's state and images. No volume can have this name. */
export const CLUSTER_BACKUP = "(cluster)";

/** The backups of the volume or directory that the id names. Times are start times, by the leader's clock. */
export interface Backup extends RowMeta {
  /**
   * When the volume's data was last replaced, by a restore or by an empty start. That begins a new
   * generation of backups, and the last backup of each generation is kept.
   */
  readonly generation: number;
  /**
   * When users removed the volume, the oldest first. Access keys that were created later cannot read
   * the backups from before.
   */
  readonly removedAtMs?: readonly number[];
  /** Whether tasks wait for a restore if no node has the volume. False after a user gave up the data. */
  readonly isAwaited: boolean;
  readonly last: {
    readonly atMs: number;
    readonly bytes: number;
    readonly pauseMs: number;
    readonly generation: number;
    /** The order number in the backup's receipt. STORED(0.3): its backups have none. */
    readonly order?: number;
    /** A service that makes a dump before each backup did not run, so the data is older than `atMs`. */
    readonly hasOldDump?: true;
  } | null;
  /** The last attempt, if it has failed. `count` is the number of failures in a row. */
  readonly failure: {
    readonly atMs: number;
    readonly message: string;
    readonly count: number;
    /** As in `JobReport`. */
    readonly isDisturbed?: boolean;
    /** Set for a directory of a host that cannot be copied. `no data`: it is a socket, for example. */
    readonly leftOut?: "data" | "no data";
  } | null;
  /** The order number of the volume's last receipt. It is stored before the receipt is written. */
  readonly order?: number;
  /** The job that is running, so that another leader can wait for it. */
  readonly run: { readonly id: string; readonly nodeId: string; readonly atMs: number } | null;
  /** A user has requested a backup that has not started. */
  readonly isRequested: boolean;
  /** Like `isRequested`, for a backup of the volume's whole project. */
  readonly isProjectRequested?: boolean;
  /**
   * The project's backup was requested ahead of a deployment. It gets ready, but pauses no container until
   * the deployment asks for it.
   */
  readonly isUnclaimed?: boolean;
  /** For a project's backup: the local copy that the current job has made, or else the last one. */
  readonly copy?: LocalCopy | null;
  /** A copy that its node holds, and that the bucket does not have yet. */
  readonly unsent?: UnsentCopy | null;
  /** A user has requested a check that has not ended. */
  readonly isCheckRequested: boolean;
  /** The last check. `problem` is empty if it passed. */
  readonly check: { readonly atMs: number; readonly problem: string } | null;
  /** When expired backups were last removed, and why that has failed since. */
  readonly cleanUp: { readonly atMs: number; readonly problem: string };
}

export interface UnsentCopy {
  readonly nodeId: string;
  readonly atMs: number;
  /** `compose down` has relied on this copy, so it must reach the bucket although no release names it. */
  readonly isBeforeDown?: true;
  /** As in `Backup.last`. */
  readonly hasOldDump?: true;
}

/** The copy of a volume that a backup makes on its node, before it uploads that to the bucket. */
export interface LocalCopy {
  /** The `atMs` of its snapshot. */
  readonly atMs: number;
  /** When the leader began the project's backup. It is the same for all volumes of that backup. */
  readonly moment: number;
  /** The release that the project had then. */
  readonly release: number;
  /** Whether all volumes of that backup were paused at the same instant. */
  readonly isTogether: boolean;
}

export type BackupFields = Omit<Backup, "version" | "createdAtMs" | "updatedAtMs">;
