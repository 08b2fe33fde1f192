import { isDnsName } from "../../../src/model/api/validate-names.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { HASH_DIGITS, SLUG_MAX, slug, uniqueName } from "../../../src/model/text/made-up-names.ts";

/** Names that `swarmd compose` makes up. Volumes have them, so they must never change. */

const NAME_MAX = 63;

export function mayBeVolumeOfPath(name: string): boolean {
  return /-[0-9a-f]{6}$/.test(name);
}

/** Whether a project's path that ends with this name has such a volume. */
export function isVolumeOfFile(volume: string, name: string): boolean {
  return new RegExp(`[_-]${slug(name, SLUG_MAX)}-[0-9a-f]{6}$`).test(volume);
}

/** The name itself if the cluster accepts it for a service or network of the project, else a valid one. */
export function innerName(project: string, name: string): string {
  if (isDnsName(name) && isDnsName(scoped(project, name))) return name;
  const room = NAME_MAX - scoped(project, "-").length - HASH_DIGITS;
  return uniqueName(name, Math.max(1, Math.min(SLUG_MAX, room)));
}

/** Names of images allow fewer forms than those of projects and services. */
export function repositoryName(project: string, name: string): string {
  const full = scoped(project, name).toLowerCase();
  const isValid = /^[a-z0-9]+(?:(?:__?|-+)[a-z0-9]+)*$/.test(full) && name === name.toLowerCase();
  return isValid ? full : scoped(slug(project, NAME_MAX), uniqueName(name));
}

/** The tag by which `run` and `up --no-build` find what `swarmd compose build` has built. */
export function nextBuildTag(project: string, [tag = ""]: readonly string[]): string {
  return `${repositoryName(project, uniqueName(tag))}:swarmd-next`;
}

/** The name of a service's first container under `docker compose`, unless it has `container_name`. */
export function containerName(project: string, service: string): string {
  return `${project}-${service}-1`;
}
