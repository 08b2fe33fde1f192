import { isSwarmError, SwarmError } from "../../base/errors.ts";
import * as json from "../api/decoders.ts";
import type { VolumeMark } from "../state/volume-rows.ts";
import {
  BACKED_UP_AT_ONCE,
  type BackupPart,
  type BucketJob,
  decodeBackupResult,
} from "./backup-work.ts";
import type { Permitted } from "./permitted.ts";
import type { PooledStage, RoundJob, StandbyJob } from "./standby-work.ts";

/**
 * The requests and jobs that managers send to nodes about their volumes (docs/design/volumes.md). New data
 * is first written to a *stage*, a hidden volume. A later job *installs* it: it swaps the stage with the
 * real volume in one step.
 *
 * A move copies a volume while its tasks run, and then stops them for the *last copy*, which sends the
 * rest.
 */

const decodeMark: json.Decoder<VolumeMark | null> = json.object({
  isLeft: json.required(json.strictBoolean),
  index: json.count(),
});

/** A volume on the Engine that was asked. */
export interface FoundVolume extends json.Decoded<typeof decodeFoundVolume> {}
export const decodeFoundVolume = json.object({
  name: json.text(),
  /** When its data was last changed, in epoch milliseconds of that host. 0 if it is empty. */
  changedAtMs: json.time,
  /** Whether every node reaches the same data, because its driver has global scope. */
  isGlobal: json.flag,
  /** Whether its options mount a remote file system, or a tmpfs. */
  isRemote: json.flag,
  /** The note beside the data that says whether this copy is the current one, or was left by its tasks. */
  mark: json.optional(decodeMark),
});

/** Disk space, and the number of files and directories. */
export interface DiskAmount extends json.ObjectOf<typeof DISK_AMOUNT> {}
const DISK_AMOUNT = {
  bytes: json.count(),
  files: json.count(),
};

export interface VolumeSize extends json.Decoded<typeof decodeSize> {}
const decodeSize = json.object({ ...DISK_AMOUNT, changedAtMs: json.time });

/** The most volumes in one request, so that the answer fits into a message. */
export const MEASURED_AT_ONCE = 200;
const LABELS_MAX = 100;
const CONTAINERS_MAX = 10;

export interface MeasuredVolume extends json.Decoded<typeof decodeMeasured> {}
const decodeMeasured = json.object({
  name: json.text(),
  /** Why swarmd cannot read or replace its data; empty if it can. */
  obstacle: json.text(),
  isEmpty: json.boolean,
  /** Null if `obstacle` is set, or if the node is still measuring. */
  size: json.nullable(decodeSize, Boolean),
  labels: json.textMap(LABELS_MAX),
  /** Names of running containers that mount it and belong to no task. */
  containers: json.names(CONTAINERS_MAX),
});

export interface VolumeReport extends json.Decoded<typeof decodeVolumeReport> {}
export const decodeVolumeReport = json.object({
  /** Those of the requested volumes that exist. */
  volumes: json.list(MEASURED_AT_ONCE, decodeMeasured),
  /** What is free for new volumes. Null if the node cannot tell. */
  room: json.nullable(json.object(DISK_AMOUNT), Boolean),
  hasRsync: json.boolean,
});

/**
 * A job that sends or receives a volume's data through a tunnel. A stage is identified by `stageId` and
 * the volume's name. With `isLast`, this is the final copy, and no container may be running on the volume.
 */
export type CopyJob = {
  readonly id: string;
  readonly name: string;
  /** Set in both jobs of a move's round if both nodes can shorten the last round with a journal. */
  readonly usesJournal?: boolean;
} & (
  | { readonly action: "send"; readonly isLast: false }
  | {
      readonly action: "send";
      readonly isLast: true;
      /** No container may have run on any of these volumes since `sinceMs` (the node's clock). */
      readonly unused: { readonly names: readonly string[]; readonly sinceMs?: number };
    }
  | {
      readonly action: "receive";
      readonly stageId: string;
      /**
       * When the sender wrote the volume's cached data to disk, by its clock. Files that changed later are
       * compared again in the next copy. Null in the last copy.
       */
      readonly flushedAtMs: number | null;
      readonly pooled?: PooledStage | undefined;
    }
  /** Sends a complete stage, like `send`. */
  | { readonly action: "send-stage"; readonly stageId: string }
  /** Sends the volume's files as an archive. `import` receives such an archive into a stage. */
  | { readonly action: "export" }
  /** Downloads files of a backup into the stage, and sends them from there like `export`. */
  | { readonly action: "export-backup"; readonly stageId: string; readonly part: BackupPart }
  | { readonly action: "import"; readonly stageId: string }
);

export type StreamJob = CopyJob | RoundJob;

/** A volume that gets the data of its stage. */
export interface Installation {
  readonly name: string;
  /** The labels to use if the volume does not exist yet. */
  readonly labels: Readonly<Record<string, string>>;
  /** Whether to refuse a volume that has data. */
  readonly needsEmpty: boolean;
  /** A new volume in which the current data is set aside, if there is any. */
  readonly keptAs?: string;
}

/** `Permitted` is the name of a volume that has passed the check that its data may be destroyed. */
export type PermittedInstallation = Installation & { readonly name: Permitted };

/** A job that needs no tunnel. */
export type LocalJob =
  | BucketJob
  | StandbyJob
  /** Renames the volume to `keptAs`. */
  | { readonly action: "set-aside"; readonly name: Permitted; readonly keptAs: string }
  /** Writes the volumes' cached data to disk. */
  | { readonly action: "flush"; readonly names: readonly string[] }
  | {
      readonly action: "install";
      readonly stageId: string;
      readonly volumes: readonly PermittedInstallation[];
    }
  /** Removes a stage without installing it. */
  | { readonly action: "discard"; readonly stageId: string };

/** Directories of a host that cannot be copied, and whether users would miss their content. */
export interface LeftOut extends json.Decoded<typeof decodeLeftOut> {}
const decodeLeftOut = json.object({
  names: json.list(BACKED_UP_AT_ONCE, json.text()),
  hasData: json.oneOf([false], true),
});

export interface JobReport extends json.Decoded<typeof decodeJobReport> {}
export const decodeJobReport = json.object({
  /** `unknown`: it was never started, or the daemon has restarted since. */
  state: json.required(json.oneOf(["running", "done", "failed", "unknown"])),
  error: json.text(),
  /** Whether a container started or stopped during the job, so that another attempt may succeed. */
  isDisturbed: json.oneOf<boolean>([true]),
  /** Set if a backup has failed only because of these directories. */
  leftOut: json.optional(decodeLeftOut, Boolean),
  /** When it started, on the node's clock. */
  startedAtMs: json.time,
  /** The bytes that have passed through its tunnel. */
  bytes: json.count(),
  /** The result, for a backup that is done. */
  result: json.optional(decodeBackupResult),
});

/** The error of a job that failed because a container started or stopped. It sets `isDisturbed`. */
export function disturbance(text: string): SwarmError {
  return new SwarmError("unavailable", text, { isDisturbed: true });
}

export function isDisturbance(error: unknown): boolean {
  return isSwarmError(error) && error.details["isDisturbed"] === true;
}

/** The error of a job that would succeed without some directories. It sets `leftOut`. */
export class LeftOutError extends SwarmError {
  readonly leftOut: LeftOut;

  constructor(names: readonly string[], text: string, hasData = true) {
    super("failed_precondition", text);
    this.leftOut = { names, hasData };
  }
}

export function leftOutBy(error: unknown): LeftOut | null {
  return error instanceof LeftOutError ? error.leftOut : null;
}

export interface JobOnNode {
  readonly nodeId: string;
  readonly job: StreamJob;
}
