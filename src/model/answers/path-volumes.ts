import type { PathState, PathVolumeFacts } from "../node/path-volumes.ts";

/** The volume that holds a path which a compose project mounts, such as `./uploads`. */
export interface PathVolumeView {
  readonly name: string;
  readonly host: string;
  /** The version of the host's Docker Engine. */
  readonly engine: string;
  /** What the host knows about the volume, or why it has not answered. */
  readonly facts: PathVolumeFacts | string;
  /** The files in the volume. Present if requested, and if deployments update the volume's files. */
  readonly content?: readonly PathState[];
  /**
   * Subdirectories that have volumes of their own, but into which files were written in this volume, while
   * their own volumes were not mounted.
   */
  readonly occupied?: readonly string[];
}
