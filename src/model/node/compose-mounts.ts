import type { Labels } from "../api/service-spec.ts";
import { boundedText, fieldsOf, itemsOf, timeOf } from "../api/untrusted.ts";
import { engineName } from "../state/stray-containers.ts";

/**
 * Finds and copies the data of containers that `docker compose` has run on a node, so that a project keeps
 * that data when it moves to swarmd (docs/design/project-files.md).
 */

/** The beginning of the labels that docker compose gives its containers. */
export const DOCKER_COMPOSE_LABEL = "com.docker.compose";

/**
 * The service for which docker compose has created a container. Null for one of `docker compose run`, and
 * for one that has the labels only from its image, as after a build or a `docker commit`.
 */
export function composeServiceOf(
  labels: Labels,
  ofImage: Labels = {},
): Pick<ComposeMount, "project" | "service"> | null {
  const label = (key: string): string => labels[`${DOCKER_COMPOSE_LABEL}.${key}`] ?? "";
  const hasOwn = Object.entries(labels).some(
    ([key, value]) => key.startsWith(DOCKER_COMPOSE_LABEL) && ofImage[key] !== value,
  );
  if (!hasOwn || label("oneoff") !== "False") return null;
  return { project: label("project"), service: label("service") };
}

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

/** A container of a service of docker compose. */
export interface ComposeContainer
  extends Pick<ComposeMount, "project" | "service" | "directory" | "isRunning"> {
  readonly id: string;
  readonly name: string;
  /** Whether the Engine starts it after a reboot, although a user has stopped it. */
  readonly startsByItself: boolean;
  /** The writable ones. */
  readonly mounts: readonly Pick<ComposeMount, "source" | "volume" | "target">[];
}

export function decodeComposeContainer(value: unknown): ComposeContainer {
  const { id, name, startsByItself, mounts } = fieldsOf(value);
  const { project, service, directory, isRunning } = decodeComposeMount(value);
  return {
    id: engineName(id),
    name: engineName(name),
    project,
    service,
    directory,
    isRunning,
    startsByItself: startsByItself === true,
    mounts: itemsOf(mounts, COMPOSE_MOUNTS_MAX, item => {
      const { source, volume, target } = decodeComposeMount(item);
      return { source, volume, target };
    }),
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
