import { boundedText, fieldsOf, timeOf } from "../api/untrusted.ts";

/** What nodes know of the data that `docker compose` has used (docs/design/project-files.md). */

/** A writable mount with content, of a container that belongs to no task. */
export interface ComposeMount {
  readonly container: string;
  /** These four are from the labels of docker compose, and empty without them. */
  readonly project: string;
  readonly service: string;
  readonly number: string;
  readonly directory: string;
  /** The path on the host. */
  readonly source: string;
  /** Empty for a bind mount. */
  readonly volume: string;
  readonly target: string;
  readonly isRunning: boolean;
  /** The last time at which the container is known to have run. */
  readonly ranAtMs: number;
}

export const COMPOSE_MOUNTS_MAX = 500;
export const PATH_CHARS_MAX = 4_096;

export function decodeComposeMount(value: unknown): ComposeMount {
  const fields = fieldsOf(value);
  const text = (key: keyof ComposeMount): string => boundedText(fields[key], PATH_CHARS_MAX);
  return {
    container: text("container"),
    project: text("project"),
    service: text("service"),
    number: text("number"),
    directory: text("directory"),
    source: text("source"),
    volume: text("volume"),
    target: text("target"),
    isRunning: fields["isRunning"] === true,
    ranAtMs: timeOf(fields["ranAtMs"]),
  };
}

/** Copies a directory or file of the host for a volume. */
export interface DirectoryCopy {
  /** Of the job, and of the stage that the last copy completes. */
  readonly id: string;
  readonly name: string;
  readonly path: string;
  /** Nothing may write to the path. Earlier copies only make this one short. */
  readonly isLast: boolean;
  /** The volume will follow its project. Otherwise it is data. */
  readonly follows: boolean;
}
