import type { ServiceSpec } from "../api/service-spec.ts";
import { isDatabaseDirectory } from "../service/database-servers.ts";
import { filesOf } from "../service/options/project-files.ts";
import { readService } from "../service/read-service.ts";
import { isSeed, PATH_LABEL } from "./file-traits.ts";

/** A mount of a project's path that has become a volume. */
export interface PathMount {
  /** As in the compose file, such as `./export`. */
  readonly shown: string;
  readonly target: string;
  readonly volume: string;
  readonly subpath: string;
  /** Whether deployments update the volume's files. */
  readonly followsProject: boolean;
  /** Whether a command may write results there for its user: the mount is writable, and not a database. */
  readonly takesOutput: boolean;
}

/** Joins a path of the compose file and a relative path. An empty `path` is the directory itself. */
export function shownBelow(directory: string, path: string): string {
  return path === "" ? directory : `${directory.replace(/\/$/, "")}/${path}`;
}

export function pathMountsOf(spec: ServiceSpec | undefined): readonly PathMount[] {
  return readService(spec).mounts.flatMap(mount => {
    const { Source: volume = "", Target: target = "", ReadOnly, VolumeOptions } = mount;
    const { Labels = {}, Subpath: subpath = "" } = VolumeOptions ?? {};
    const path = Labels[PATH_LABEL];
    if (path === undefined) return [];
    return {
      shown: shownBelow(path, subpath),
      target,
      volume,
      subpath,
      followsProject: filesOf(mount) !== null && !isSeed(Labels),
      takesOutput: !ReadOnly && !isDatabaseDirectory(target),
    };
  });
}
