import * as json from "../api/decoders.ts";
import type { Labels } from "../api/service-spec.ts";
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

export const COMPOSE_MOUNTS_MAX = 500;
export const PATH_CHARS_MAX = 4_096;
const text = json.text(PATH_CHARS_MAX);

/** A writable, non-empty mount of a standalone container. */
export interface ComposeMount extends json.Decoded<typeof decodeComposeMount> {}
export const decodeComposeMount = json.object({
  container: text,
  /** These four fields come from the labels of docker compose, and are empty without those labels. */
  project: text,
  service: text,
  number: text,
  directory: text,
  /** The path on the host. */
  source: text,
  /** Empty for a bind mount. */
  volume: text,
  target: text,
  isRunning: json.boolean,
  /** The last time at which the container is known to have run. */
  ranAtMs: json.time,
});

/** A container of a service of docker compose. */
export interface ComposeContainer extends json.Decoded<typeof decodeComposeContainer> {}
export const decodeComposeContainer = json.object({
  id: engineName,
  name: engineName,
  /** These four fields are as in `ComposeMount`. */
  project: text,
  service: text,
  directory: text,
  isRunning: json.boolean,
  /** Whether the Engine starts it after a reboot, although a user has stopped it. */
  startsByItself: json.boolean,
  /** The writable ones. */
  mounts: json.list(COMPOSE_MOUNTS_MAX, json.object({ source: text, volume: text, target: text })),
});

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
