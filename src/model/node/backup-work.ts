import { countOf, fieldsOf, itemsOf, textOf, timeOf } from "../api/untrusted.ts";
import type { Retention } from "../state/bucket-rows.ts";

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
}

export type BucketJob =
  | BackupJob
  /** Fills the stage of each volume from a snapshot. */
  | {
      readonly action: "restore";
      readonly stageId: string;
      readonly volumes: readonly (VolumeInBucket & { readonly snapshot: string })[];
    }
  /** Restores the newest snapshot into a stage, compares the files with it, and removes them. */
  | ({ readonly action: "verify"; readonly stageId: string } & VolumeInBucket)
  | { readonly action: "expire"; readonly repository: Repository; readonly keep: Retention }
  /** Removes the stills of all other volumes. */
  | { readonly action: "keep-stills"; readonly names: readonly string[] };

type Job<Action extends BucketJob["action"]> = Extract<BucketJob, { readonly action: Action }>;
export type RestoreJob = Job<"restore">;
export type UpkeepJob = Job<"verify" | "expire" | "keep-stills">;

export interface BackupResult {
  readonly pauseMs: number;
  /** In the order of the job's volumes. */
  readonly bytes: readonly number[];
}

/** The volumes of one job. */
export const BACKED_UP_AT_ONCE = 50;

export function decodeBackupResult(value: unknown): BackupResult {
  const { pauseMs, bytes } = fieldsOf(value);
  return {
    pauseMs: countOf(pauseMs),
    bytes: itemsOf(bytes, BACKED_UP_AT_ONCE, one => countOf(one)),
  };
}

/** One backup in a repository. */
export interface Snapshot {
  readonly id: string;
  /** The moment of its data. */
  readonly atMs: number;
  readonly bytes: number;
  readonly generation: number;
  /** It was copied while containers could write. */
  readonly isLive: boolean;
}

/** The newest snapshots that fit into one answer. */
export const SNAPSHOTS_MAX = 2_500;

export function decodeSnapshot(value: unknown): Snapshot | null {
  const { id, atMs, bytes, generation, isLive } = fieldsOf(value);
  if (!/^[0-9a-f]{64}$/.test(textOf(id))) return null;
  return {
    id: textOf(id),
    atMs: timeOf(atMs),
    bytes: countOf(bytes),
    generation: countOf(generation),
    isLive: isLive === true,
  };
}
