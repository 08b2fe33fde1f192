import type { Dict } from "../../compose/core/dict.ts";
import type { LookUp } from "../../compose/core/interpolate.ts";
import type { ComposeFile } from "../../compose/core/model.ts";

/** A project as `docker compose` reads it. */
export interface Project {
  readonly name: string;
  /** Absolute. */
  readonly directory: string;
  /** The compose files and the files with variables that were read, as shown to users. */
  readonly files: readonly string[];
  readonly envFiles: readonly string[];
  /** One compose file with all the others, and with the selected services only. */
  readonly resolved: Dict;
  /** The same, checked and decoded. */
  readonly file: ComposeFile;
  /** The services that profiles or the command line leave out. They are not checked. */
  readonly unselected: Dict;
  /** The caller's variables, and those of the env files. */
  readonly variable: LookUp;
  /** The absolute paths that the files wrote as relative ones or with `~`, each in a form for users. */
  readonly localPaths: ReadonlyMap<string, string>;
}
