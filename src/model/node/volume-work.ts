import { isSwarmError, SwarmError } from "../../base/errors.ts";
import { boundedText, countOf, fieldsOf, itemsOf, textMapOf, timeOf } from "../api/untrusted.ts";
import type { VolumeMark } from "../state/volume-rows.ts";
import {
  BACKED_UP_AT_ONCE,
  type BackupPart,
  type BackupResult,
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

/** A volume on the Engine that was asked. */
export interface FoundVolume {
  readonly name: string;
  /** When its data was last changed, in epoch milliseconds of that host. 0 if it is empty. */
  readonly changedAtMs: number;
  /** Whether every node reaches the same data, because its driver has global scope. */
  readonly isGlobal?: true;
  /** Whether its options mount a remote file system, or a tmpfs. */
  readonly isRemote?: true;
  /** The note beside the data that says whether this copy is the current one, or was left by its tasks. */
  readonly mark?: VolumeMark;
}

/** Null if the value is not a mark. */
export function decodeMark(value: unknown): VolumeMark | null {
  const { isLeft, index } = fieldsOf(value);
  return typeof isLeft === "boolean" ? { isLeft, index: countOf(index) } : null;
}

export function decodeFoundVolume(value: unknown): FoundVolume {
  const { name, changedAtMs, isGlobal, isRemote } = fieldsOf(value);
  const mark = decodeMark(fieldsOf(value)["mark"]);
  return {
    name: boundedText(name),
    changedAtMs: timeOf(changedAtMs),
    ...(isGlobal === true && { isGlobal }),
    ...(isRemote === true && { isRemote }),
    ...(mark !== null && { mark }),
  };
}

/** Disk space, and the number of files and directories. */
export interface DiskAmount {
  readonly bytes: number;
  readonly files: number;
}

export interface VolumeSize extends DiskAmount {
  readonly changedAtMs: number;
}

export interface MeasuredVolume {
  readonly name: string;
  /** Why swarmd cannot read or replace its data; empty if it can. */
  readonly obstacle: string;
  readonly isEmpty: boolean;
  /** Null if `obstacle` is set, or if the node is still measuring. */
  readonly size: VolumeSize | null;
  readonly labels: Readonly<Record<string, string>>;
  /** Names of running containers that mount it and belong to no task. */
  readonly containers: readonly string[];
}

export interface VolumeReport {
  /** Those of the requested volumes that exist. */
  readonly volumes: readonly MeasuredVolume[];
  /** What is free for new volumes. Null if the node cannot tell. */
  readonly room: DiskAmount | null;
  readonly hasRsync: boolean;
}

/** The most volumes in one request, so that the answer fits into a message. */
export const MEASURED_AT_ONCE = 200;
const LABELS_MAX = 100;
const CONTAINERS_MAX = 10;

function decodeAmount(value: unknown): DiskAmount {
  const { bytes, files } = fieldsOf(value);
  return { bytes: countOf(bytes), files: countOf(files) };
}

function decodeMeasured(value: unknown): MeasuredVolume {
  const { name, obstacle, isEmpty, size, labels, containers } = fieldsOf(value);
  return {
    name: boundedText(name),
    obstacle: boundedText(obstacle),
    isEmpty: isEmpty === true,
    size: size
      ? { ...decodeAmount(size), changedAtMs: timeOf(fieldsOf(size)["changedAtMs"]) }
      : null,
    labels: textMapOf(labels, LABELS_MAX),
    containers: itemsOf(containers, CONTAINERS_MAX, item => boundedText(item) || null),
  };
}

export function decodeVolumeReport(value: unknown): VolumeReport {
  const { volumes, room, hasRsync } = fieldsOf(value);
  return {
    volumes: itemsOf(volumes, MEASURED_AT_ONCE, decodeMeasured),
    room: room ? decodeAmount(room) : null,
    hasRsync: hasRsync === true,
  };
}

/**
 * A job that sends or receives a volume's data through a tunnel. A stage is identified by `stageId` and
 * the volume's name. With `isLast`, this is the final copy, and no container may be running on the volume.
 */
export type CopyJob = { readonly id: string; readonly name: string } & (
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
export interface LeftOut {
  readonly names: readonly string[];
  readonly hasData: boolean;
}

export interface JobReport {
  /** `unknown`: it was never started, or the daemon has restarted since. */
  readonly state: "running" | "done" | "failed" | "unknown";
  readonly error: string;
  /** Whether a container started or stopped during the job, so that another attempt may succeed. */
  readonly isDisturbed?: boolean;
  /** Set if a backup has failed only because of these directories. */
  readonly leftOut?: LeftOut;
  /** When it started, on the node's clock. */
  readonly startedAtMs: number;
  /** The bytes that have passed through its tunnel. */
  readonly bytes: number;
  /** The result, for a backup that is done. */
  readonly result?: BackupResult;
}

const JOB_STATES: readonly JobReport["state"][] = ["running", "done", "failed", "unknown"];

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

function decodeLeftOut(value: unknown): LeftOut | null {
  if (!value) return null;
  const { names, hasData } = fieldsOf(value);
  return {
    names: itemsOf(names, BACKED_UP_AT_ONCE, name => boundedText(name)),
    hasData: hasData !== false,
  };
}

export function decodeJobReport(value: unknown): JobReport | null {
  const fields = fieldsOf(value);
  const state = JOB_STATES.find(known => known === fields["state"]);
  if (state === undefined) return null;
  const { error, isDisturbed, startedAtMs, bytes, result } = fields;
  const leftOut = decodeLeftOut(fields["leftOut"]);
  return {
    state,
    error: boundedText(error),
    ...(isDisturbed === true && { isDisturbed }),
    ...(leftOut && { leftOut }),
    startedAtMs: timeOf(startedAtMs),
    bytes: countOf(bytes),
    ...(result !== undefined && { result: decodeBackupResult(result) }),
  };
}

export interface JobOnNode {
  readonly nodeId: string;
  readonly job: StreamJob;
}
