import { countOf, fieldsOf, itemsOf, timeOf } from "../api/untrusted.ts";

/** What managers order nodes to do with the bucket (docs/design/bucket.md). */

/** One repository of restic. Its password opens no other. */
export interface Repository {
  readonly bucket: string;
  /** Below the bucket. */
  readonly path: string;
  readonly credentials: Readonly<Record<string, string>>;
  readonly password: string;
}

export interface VolumeInBucket {
  readonly name: string;
  readonly repository: Repository;
}

export interface BackupJob {
  readonly action: "backup";
  /** They are copied at the same moment. */
  readonly volumes: readonly (VolumeInBucket & { readonly generation: number })[];
  readonly before: readonly {
    readonly service: string;
    readonly containerId: string;
    readonly command: string;
  }[];
  /** 0: no pause. */
  readonly pauseLimitMs: number;
  /** For the tags, as in `Snapshot`. COMPAT(0.3): such a leader sends none, and writes no receipt. */
  readonly writer?: number;
}

/** Some files of a backup, or all if there are no `paths`. The sizes are those of the whole backup. */
export interface BackupPart extends Pick<Snapshot, "bytes" | "length"> {
  readonly repository: Repository;
  readonly snapshot: string;
  readonly paths: readonly string[];
}

export type BucketJob =
  | BackupJob
  /** Fills the stage of each volume from a snapshot. */
  | {
      readonly action: "restore";
      readonly stageId: string;
      readonly volumes: readonly (VolumeInBucket & Pick<BackupPart, "snapshot" | "length">)[];
    }
  /** Restores the newest snapshot into a stage, compares the files with it, and removes them. */
  | ({ readonly action: "verify"; readonly stageId: string } & VolumeInBucket)
  /** COMPAT(0.3): only such a leader leaves the removal of old backups to nodes. */
  | { readonly action: "expire" }
  /** Removes the shadow copies of all other volumes. */
  | { readonly action: "keep-stills"; readonly names: readonly string[] };

type Job<Action extends BucketJob["action"]> = Extract<BucketJob, { readonly action: Action }>;
export type RestoreJob = Job<"restore">;
export type UpkeepJob = Job<"verify" | "expire" | "keep-stills">;

export interface BackupResult {
  readonly pauseMs: number;
  /** In the order of the job's volumes. */
  readonly bytes: readonly number[];
  /** The moment of the data. COMPAT(0.3): such a node does not tell, and its backups get no receipt. */
  readonly atMs?: number;
}

/** The volumes of one job. */
export const BACKED_UP_AT_ONCE = 50;

export function decodeBackupResult(value: unknown): BackupResult {
  const { pauseMs, bytes, atMs } = fieldsOf(value);
  return {
    pauseMs: countOf(pauseMs),
    bytes: itemsOf(bytes, BACKED_UP_AT_ONCE, one => countOf(one)),
    ...(atMs !== undefined && { atMs: timeOf(atMs) }),
  };
}

/** One backup in a repository. */
export interface Snapshot {
  readonly id: string;
  /** The moment of its data. */
  readonly atMs: number;
  /** Its disk space. */
  readonly bytes: number;
  /** The sum of the lengths of its files, with their holes. COMPAT(0.3): its backups have none. */
  readonly length?: number | undefined;
  readonly generation: number;
  /** It was copied while containers could write. */
  readonly isLive: boolean;
  /** When the cluster that wrote it got the bucket. COMPAT(0.3): its backups have none. */
  readonly writer?: number;
}
