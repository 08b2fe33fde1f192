import type { LocalCopy } from "../state/bucket-rows.ts";
import type { BackupView } from "./bucket-views.ts";

/** The backups and restores of a compose project as users see them. */

export interface ProjectBackup {
  readonly atMs: number;
  /** The release that the project had. 0 if that is not known. */
  readonly release: number;
  /** The volumes that have earlier backups, and are not in this one. */
  readonly lacks: readonly string[];
  readonly isOneMoment: boolean;
}

export interface ListedProjectBackup extends ProjectBackup {
  readonly bytes: number;
  /** The release that it has preceded. 0: none. */
  readonly precedes: number;
}

export interface ProjectVolume extends Pick<BackupView, "name" | "last"> {
  /** `waiting`: a requested backup of the project has not begun. `running`: it copies or uploads. */
  readonly state: "waiting" | "running" | "ended";
  /** Of the backup that runs or has ended. After a failed backup, it is null until the next one has ended. */
  readonly copy: LocalCopy | null;
  /** Why the backup that has ended has failed. Else empty. */
  readonly failure: string;
}

export interface RestoreProgress {
  readonly id: string;
  /** As in the row of its moves. */
  readonly returnsTo?: number;
  /** `torn`: it has failed when some volumes may have had their new data, and the services are stopped. */
  readonly state: "running" | "done" | "failed" | "torn";
  /** What it does or waits for, or why it has failed. */
  readonly text: string;
  /** The release that it has made. 0: none. */
  readonly release: number;
  /** Whether `rollback --data` can undo it. */
  readonly isUndoable: boolean;
  /** The volumes with the earlier data, as `HOST/NAME`. */
  readonly keptAs: readonly string[];
}

export interface ProjectData {
  readonly volumes: readonly ProjectVolume[];
  /** Those of the last hour, the oldest first. */
  readonly restores: readonly RestoreProgress[];
}

/** A restore of a project that would start, or has started. */
export interface ProjectRestoreView {
  /** Empty if it was only planned. */
  readonly id: string;
  /** Writes since then are discarded. */
  readonly atMs: number;
  readonly isOneMoment: boolean;
  readonly volumes: readonly {
    readonly name: string;
    readonly host: string;
    readonly bytes: number;
    readonly atMs: number;
  }[];
  /** The newest release when it was planned. */
  readonly lastRelease: number;
  /** The release whose services return. 0: the present ones stay. */
  readonly returnsTo: number;
  /** As in `Release`. */
  readonly changes: readonly string[];
  /** What the user should know before it starts. */
  readonly notes: readonly string[];
  /** Hosts that are down, and may still run services of the project. */
  readonly silentHosts: readonly string[];
}
