import type { PathState, PathVolumeFacts } from "../node/path-volumes.ts";

/** The volume of a path of a compose project. */
export interface PathVolumeView {
  readonly name: string;
  readonly host: string;
  /** The version of the host's Docker Engine. */
  readonly engine: string;
  /** Or why the host has not told them. */
  readonly facts: PathVolumeFacts | string;
  /** If it was asked for, and the volume follows the project. */
  readonly content?: readonly PathState[];
  /** The paths in it that have got files while their own volumes were not mounted. */
  readonly occupied?: readonly string[];
}
