import type { Reading } from "../../../src/model/harms/inputs.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import type { Dict } from "../../compose-file/core/dict.ts";
import type { LookUp } from "../../compose-file/core/interpolate.ts";
import type { ComposeFile } from "../../compose-file/core/model.ts";
import { innerName } from "./names.ts";

/** What the cluster knows of a service, and the file does not say. */
export interface Seen {
  /** The order of updates in its spec. */
  readonly startsFirst: boolean;
  /** Its spec has a health check, and no restarts. */
  readonly isCheckedWithoutRestarts?: boolean;
  /** As in `ServiceProgress`. */
  readonly listening?: readonly number[] | undefined;
}

/** A project as `docker compose` reads it. */
export interface Project extends Reading {
  readonly name: string;
  /** Absolute. */
  readonly directory: string;
  /** The compose files and the files with variables that were read, as shown to users. */
  readonly files: readonly string[];
  readonly envFiles: readonly string[];
  /** One compose file with all the others, and with the services of active profiles only. */
  readonly resolved: Dict;
  /** The same, checked and decoded. */
  readonly file: ComposeFile;
  /** The services whose profiles are not active. They are not checked. */
  readonly unselected: Dict;
  /**
   * The services to deploy. The others in `file` still decide what these mean: one that writes to a path
   * makes it a volume, and one that awaits a service makes it a job.
   */
  readonly selected: ReadonlySet<string>;
  /** The caller's variables, and those of the env files. */
  readonly variable: LookUp;
  /** By the full names of deployed services: the names of their images' sources. */
  readonly deployedImages?: ReadonlyMap<string, string>;
  /** By the full names of deployed services, and of those that `down` has removed. */
  readonly seen?: ReadonlyMap<string, Seen>;
  /** The name without `-p` and `COMPOSE_PROJECT_NAME`. */
  readonly defaultName: string;
  /** The absolute paths that the files wrote as relative ones or with `~`, each in a form for users. */
  readonly localPaths: ReadonlyMap<string, string>;
}

/** The name in the cluster of a service of the file. */
export function fullName({ name: project }: Project, service: string): string {
  return scoped(project, innerName(project, service));
}
