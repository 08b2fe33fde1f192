import { BOOL, map, STRING_MAP, STRINGS, struct, type TypeOf, UINT32 } from "../api/shape.ts";

/** The requests that stop, start, restart, scale and remove the services of a project, and their plans. */

const CHOICE = {
  /** The full names of the services that the user has named. Absent: the request is for the project. */
  Services: STRINGS,
  /** Limits a request for the project to the services of the user's files and profiles. */
  Selected: STRINGS,
  /** The seconds that containers get to stop, instead of their grace period. */
  Grace: UINT32,
};

export const LIFECYCLE_REQUEST_SHAPE = struct("request", {
  ...CHOICE,
  /** For `restart`, as in a deployment. Absent: what the last deployment has sent. */
  RestartsWith: STRING_MAP,
  /** For `scale`, by the full names of services. It takes the place of `Services`. */
  Replicas: map(UINT32),
});

export type LifecycleRequest = TypeOf<typeof LIFECYCLE_REQUEST_SHAPE>;

export const DOWN_REQUEST_SHAPE = struct("down", {
  ...CHOICE,
  /** Records no release, so that the project loses its releases with its last service. */
  Forget: BOOL,
  NoBackup: BOOL,
});

export type DownRequest = TypeOf<typeof DOWN_REQUEST_SHAPE>;

export type LifecycleAction = "stop" | "start" | "restart" | "scale";

/** What an operation does or would do, in the words that all clients show. */
export interface ProjectPlan {
  /** Such as `Stopping web`. */
  readonly changes: readonly string[];
  /** What is deleted for good. */
  readonly losses: readonly string[];
  readonly warnings: readonly string[];
  /** The full names of the services for which a client should wait. */
  readonly services: readonly string[];
}

export interface DownOutcome extends ProjectPlan {
  /** The ids of the removed services. */
  readonly removed: readonly string[];
  /** The time of the data in the backup that was made first. */
  readonly backedUpAtMs?: number;
  /** Only the hosts have that backup so far. */
  readonly isUploading?: boolean;
  /** What could not be removed, and why. */
  readonly failures: readonly string[];
}
