/** What the plan tells users. Services have their names in the file. */

export interface PathNote {
  /** As users write it: `./data`. */
  readonly shown: string;
  readonly services: readonly string[];
  /**
   * - `sent`: read-only, and sent with each deployment.
   * - `missing`: read-only, but it does not exist, so services get an empty directory.
   * - `kept`: a kept volume.
   * - `filled`: a kept volume with the project's files. With `:ro`, its services could fail over.
   * - `seeded`: a kept volume that gets the project's files once, because git ignores them.
   */
  readonly is: "sent" | "missing" | "kept" | "filled" | "seeded";
  /** Null if it is sent or missing. */
  readonly volume: string | null;
}

export interface ServiceNote {
  readonly service: string;
  /** Continues a sentence that begins with the service: "uses the host's network". */
  readonly why: string;
}

export interface StopNote extends ServiceNote {
  /** The file does not prove that two tasks can run at once, but it looks that way. */
  readonly mayStartFirst?: true;
}

export interface Notes {
  readonly paths: readonly PathNote[];
  /** Services with data in local volumes, which wait for the host that has them. */
  readonly data: readonly { readonly service: string; readonly volumes: readonly string[] }[];
  /** Services that mean "this host". */
  readonly tied: readonly ServiceNote[];
  /** Services that take requests, and whose old task stops before the new one starts. */
  readonly stopping: readonly StopNote[];
  /** Everything that is ignored or differs from `docker compose`, as lines for users. */
  readonly differences: readonly string[];
}

/** Adds a line to the differences. */
export type Differ = (line: string) => void;
