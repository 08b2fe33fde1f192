import { boundedText, fieldsOf, timeOf } from "../api/untrusted.ts";

/**
 * Finds and copies the data of containers that `docker compose` has run on a node, so that a project keeps
 * that data when it moves to swarmd (docs/design/project-files.md).
 */

/** A writable, non-empty mount of a standalone container. */
export interface ComposeMount {
  readonly container: string;
  /** These four fields come from the labels of docker compose, and are empty without those labels. */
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

/** A job that copies a directory or file of the host into the volume `name`. */
export interface DirectoryCopy {
  /** The id of the job, and of its stage: the hidden volume that receives the data. */
  readonly id: string;
  readonly name: string;
  readonly path: string;
  /**
   * Whether this is the final copy, during which nothing may write to the path. Earlier copies only
   * shorten it.
   */
  readonly isLast: boolean;
  /** Whether deployments will update the volume's files. Otherwise the volume holds data. */
  readonly follows: boolean;
}
