import type { LocalCopy } from "../state/bucket-rows.ts";
import type { RestorePhase } from "../state/volume-rows.ts";
import type { BackupView, UnsavedData } from "./bucket-views.ts";

/**
 * The API's answers about the backups and restores of a whole compose project (docs/design/undo.md). A
 * backup first copies each volume on its own host, and then uploads that local copy to the bucket.
 */

export interface ProjectBackup {
  readonly atMs: number;
  /** The release that the project had. 0 if that is not known. */
  readonly release: number;
  /** The project's volumes of that time that are missing from this backup. */
  readonly lacks: readonly string[];
  /** Whether all volumes were copied at the same instant, so that their data is consistent. */
  readonly isOneMoment: boolean;
}

export interface ListedProjectBackup extends ProjectBackup {
  readonly bytes: number;
  /** If the backup was made just before a deployment, the number of that release. Otherwise 0. */
  readonly precedes: number;
}

export interface ProjectVolume extends Pick<BackupView, "name" | "last"> {
  /** `waiting`: a requested backup of the project has not begun. `running`: it copies or uploads. */
  readonly state: "waiting" | "running" | "ended";
  /** The local copy of the current or last backup. After a failure, null until the next backup has ended. */
  readonly copy: LocalCopy | null;
  /** Why the last backup failed. Empty if it did not. */
  readonly failure: string;
  /** The time of a local copy that has not been uploaded yet. */
  readonly unsentAtMs?: number;
}

export interface RestoreProgress {
  readonly id: string;
  /** The number of the release whose services are restored together with the data. */
  readonly returnsTo?: number;
  /** `torn`: the restore failed after it may have replaced some volumes, and the services are stopped. */
  readonly state: "running" | "done" | "failed" | "torn";
  readonly phase: RestorePhase;
  /** The time of the restored data. */
  readonly atMs: number;
  /** The release and the data to which `rollback --data` returns, if it can undo this restore. */
  readonly undo?: { readonly release: number; readonly atMs: number };
  /** What the restore does or waits for, or why it failed. */
  readonly text: string;
  /** The release that the restore has created. 0: none. */
  readonly release: number;
  /** The volumes in which the restore has set aside the data that it replaced, as `HOST/NAME`. */
  readonly keptAs: readonly string[];
}

export interface ProjectData {
  readonly volumes: readonly ProjectVolume[];
  /** The restores of the last hour, the oldest first. */
  readonly restores: readonly RestoreProgress[];
  /**
   * The services whose command before a backup, such as a database dump, cannot run because they have no
   * running task. The backup then has an old dump.
   */
  readonly oldDumps: readonly string[];
  /** The project's data that its backups lack. */
  readonly unsaved: readonly UnsavedData[];
}

/** A restore of a project that would start, or has started. */
export interface ProjectRestoreView {
  /** Empty if it was only planned. */
  readonly id: string;
  /** The time of the data. */
  readonly atMs: number;
  /** The restore discards no write from before this time. */
  readonly discardsSinceMs: number;
  readonly isOneMoment: boolean;
  readonly volumes: readonly {
    readonly name: string;
    readonly host: string;
    readonly bytes: number;
    readonly atMs: number;
  }[];
  /** The newest release at the time of planning. */
  readonly lastRelease: number;
  /** The release whose services are restored too. 0: the current services stay. */
  readonly returnsTo: number;
  /** What changes in the services, for users: `web: image, variable PORT`. */
  readonly changes: readonly string[];
  /** What the user should know before it starts. */
  readonly notes: readonly string[];
  /** Hosts that are down, and may still run services of the project. */
  readonly silentHosts: readonly string[];
  /** Whether the user asks for a `rollback --data` that has already been done, so nothing starts. */
  readonly isDone: boolean;
  /** The volumes and paths of the services that keep their present data. */
  readonly staying: readonly string[];
  /** The jobs, such as migrations, whose work the restored data may lack. The next deployment runs them. */
  readonly unseenJobs: readonly string[];
  /** Set if the code of another release than the restored one had run on the data, such as `release 4`. */
  readonly otherCode?: string;
}

export function oldDumpText(service: string): string {
  return `${service} does not run, so this backup has only its previous dump`;
}
