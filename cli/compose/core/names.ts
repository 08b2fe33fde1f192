import { fnvHash } from "../../../src/base/hash.ts";
import { isDnsName } from "../../../src/model/api/validate-names.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";

/** Names that `swarmd compose` makes up. Volumes have them, so they must never change. */

const SLUG_MAX = 30;
const HASH_DIGITS = 6;
const NAME_MAX = 63;

/** Lower-case letters and digits with single dashes between them, as all kinds of names allow. */
function slug(text: string, max: number): string {
  const words = text.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
  return words.slice(-max).replaceAll(/^-|-$/g, "");
}

/** A readable name that differs for different texts. */
export function uniqueName(text: string, max = SLUG_MAX): string {
  const hash = fnvHash(text).toString(16).padStart(HASH_DIGITS, "0").slice(-HASH_DIGITS);
  return `${slug(text, max) || "root"}-${hash}`;
}

/** The name of a service's anonymous volume at `target`. */
export function anonymousVolume(
  project: string,
  service: string,
  target: string,
  slot: string,
): string {
  return scoped(project, `${uniqueName(`${service} ${target}`)}-${slot}`);
}

export function mayBeVolumeOfPath(name: string): boolean {
  return /-[0-9a-f]{6}$/.test(name);
}

/** Such a name ends with a hash and a slot. That of a project's path ends with the hash. */
export function isAnonymousVolume(name: string): boolean {
  return /-[0-9a-f]{6}-\d{1,5}$/.test(name);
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
