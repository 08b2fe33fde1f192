import * as json from "../api/decoders.ts";
import type { ProjectRecord } from "../state/data-history.ts";
import type { PooledStage } from "./standby-work.ts";

/**
 * The backup and restore jobs that the leader gives to nodes (docs/design/bucket.md).
 *
 * A backup of a whole project is a *joint* backup. It consists of several jobs, its *parts*, which must
 * pause their containers at the same instant. The leader coordinates the parts with *cues*: `pause` when
 * all are ready, and `resume` when all have paused (docs/design/undo.md).
 *
 * A node first makes a local *shadow copy* of each volume, and then uploads that as a restic *snapshot*. It
 * can *hold* the local copy afterwards, so that a restore needs no download. A *receipt* is a file with
 * which the leader marks a backup in the bucket as complete.
 */

/** One restic repository. Each has its own password. */
export interface Repository {
  readonly bucket: string;
  /** The path inside the bucket. */
  readonly path: string;
  readonly credentials: Readonly<Record<string, string>>;
  readonly password: string;
}

export interface VolumeInBucket {
  readonly name: string;
  readonly repository: Repository;
}

/** A volume or a directory that a job copies. */
export interface CopiedSource {
  readonly name: string;
  /** For a directory: the volumes through which services mount it, according to their specs. */
  readonly boundBy?: readonly string[];
  /** For a directory: the mounted paths below it, whose data its copy must have. */
  readonly inner?: readonly string[];
}

/** A job that copies volumes at the same instant. */
export interface MomentJob {
  readonly volumes: readonly CopiedSource[];
  /** The commands to run in containers before the copy, such as a database dump. */
  readonly before: readonly {
    readonly service: string;
    readonly containerId: string;
    readonly command: string;
  }[];
  /** The longest time for which containers may be paused. 0: they are not paused. */
  readonly pauseLimitMs: number;
}

/** Fills the stage of each name `as`, in place of a shadow copy. It follows the leader's cues like a part. */
export interface StageCopyJob extends MomentJob {
  readonly action: "copy-to-stages";
  readonly stageId: string;
  readonly volumes: readonly (CopiedSource & { readonly as: string })[];
}

export interface BackupJob extends MomentJob {
  readonly action: "backup";
  /** For `generation`, see `Snapshot`. */
  readonly volumes: readonly (CopiedSource & VolumeInBucket & { readonly generation: number })[];
  /** Identifies this cluster in the snapshot (`Snapshot.writer`). */
  readonly writer: number;
  /** Set if the job is one part of a project's backup, and waits for the leader's cues. */
  readonly isJoint?: true;
  /** Whether the node keeps its local copy until the leader releases it, or orders the next one. */
  readonly holdsCopy?: boolean;
  /**
   * If set, the job only uploads the held copy of this time. If that copy is gone, the result has no
   * volumes.
   */
  readonly heldAtMs?: number;
}

/** How far a part of a project's backup is (docs/design/undo.md). */
export const JOINT_STAGES = ["preparing", "ready", "paused", "copied"] as const;
export type JointStage = (typeof JOINT_STAGES)[number];

/** The longest time for which paused containers wait for those of other parts. */
export const HOLD_MS = 3_000;

export interface PauseCue {
  readonly kind: "pause";
  /** `moment`, `release` and `record` are stored as tags of the snapshot; see `Snapshot`. */
  readonly moment: number;
  readonly release: number;
  readonly record?: ProjectRecord;
  /**
   * How this part pauses its containers:
   * - `hold`: until the cue `resume`, so that all parts copy the same instant.
   * - `only`: by itself, because it is the whole project.
   * - `apart`: by itself, because another part is missing or not ready. The copies show different instants.
   */
  readonly way: "hold" | "only" | "apart";
  /** Set if the backup was prepared for a deployment that never came, so the job ends here. */
  readonly isDropped?: true;
}

/** `isTogether`: whether all parts were paused at once. */
export type Cue = PauseCue | { readonly kind: "resume"; readonly isTogether: boolean };

export interface JointReport extends json.Decoded<typeof decodeJointReport> {}
export const decodeJointReport = json.object({
  stage: json.required(json.oneOf(JOINT_STAGES)),
  /** `atMs` and `isTogether` are set once the stage is `copied`. */
  atMs: json.time,
  isTogether: json.boolean,
  /** Set if the node keeps its local copy (`holdsCopy`). */
  isHeld: json.flag,
});

/**
 * Selects files of one snapshot, or all if there are no `paths`. The sizes are those of the whole snapshot.
 * This is unrelated to the parts of a joint backup.
 */
export interface BackupPart extends Pick<Snapshot, "bytes" | "length"> {
  readonly repository: Repository;
  readonly snapshot: string;
  readonly paths: readonly string[];
}

export type BucketJob =
  | BackupJob
  | StageCopyJob
  /**
   * Fills each volume's stage (a hidden volume for new data) from a snapshot. With `copyOf` or `heldAtMs`,
   * the data comes from another volume or from the node's local copy instead.
   */
  | {
      readonly action: "restore";
      readonly stageId: string;
      /** Set if the restore must prove that the bucket alone is enough. */
      readonly skipsCache?: boolean;
      readonly volumes: readonly (VolumeInBucket &
        Pick<BackupPart, "snapshot" | "length"> & {
          readonly copyOf?: string | undefined;
          readonly heldAtMs?: number | undefined;
          readonly pooled?: PooledStage | undefined;
        })[];
    }
  /** Restores the newest snapshot into a stage, compares the files with it, and removes them. */
  | ({ readonly action: "verify"; readonly stageId: string } & VolumeInBucket)
  /** Releases the held copies of that time, because the bucket has them now. */
  | { readonly action: "release-copies"; readonly names: readonly string[]; readonly atMs: number }
  /** Removes the shadow copies (called "stills" in messages) of all volumes except these. */
  | { readonly action: "keep-stills"; readonly names: readonly string[] };

type Job<Action extends BucketJob["action"]> = Extract<BucketJob, { readonly action: Action }>;
export type RestoreJob = Job<"restore">;
export type UpkeepJob = Job<"verify" | "keep-stills" | "release-copies">;

/** The most volumes in one backup job. */
export const BACKED_UP_AT_ONCE = 50;

export interface BackupResult extends json.Decoded<typeof decodeBackupResult> {}
export const decodeBackupResult = json.object({
  pauseMs: json.count(),
  /** In the order of the job's volumes. */
  bytes: json.list(BACKED_UP_AT_ONCE, json.count()),
  /** The time of the data. Absent if the job has found no held copy to upload. */
  atMs: json.optional(json.time),
  /** For a copy to stages: set if all parts were paused at once. */
  isTogether: json.flag,
});

/** One backup in a repository. */
export interface Snapshot {
  readonly id: string;
  /** The moment of its data. */
  readonly atMs: number;
  /** Its disk space. */
  readonly bytes: number;
  /**
   * The total length of its files, including the holes of sparse files. STORED(0.3): backups of that
   * release have none.
   */
  readonly length?: number | undefined;
  /**
   * The time when the volume's data had last been replaced, by a restore or an empty start. Backups with
   * the same value form a *generation*, and the last backup of each generation is kept.
   */
  readonly generation: number;
  /** Whether it was copied while containers could write. */
  readonly isLive: boolean;
  /**
   * Identifies the cluster that wrote it, by the time when that cluster got the bucket.
   * STORED(0.3): its backups have none.
   */
  readonly writer?: number;
  /** When the leader began the project's backup. It is the same for all volumes of that backup. */
  readonly moment?: number;
  /** The release that the project had then. */
  readonly release?: number;
  /** Whether all volumes of that backup were paused at the same instant, as far as this node knows. */
  readonly isTogether?: boolean;
  /** What the snapshot says about the whole project. STORED(0.5): its backups have none. */
  readonly record?: ProjectRecord;
}
