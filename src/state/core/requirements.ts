import { SwarmError } from "../../base/errors.ts";
import { PREVIOUS_FEATURES } from "../../model/previous-release/state-features.ts";
import type { Cluster } from "../../model/state/rows.ts";
import { compareVersions, minorOf, OWN_VERSION } from "../../model/state/versions.ts";

/**
 * What a log entry or a snapshot requires of its reader. It is a list of names in the field `features`,
 * because every release stops at a name there that it does not know.
 */

/** Followed by a minor release: only that release and later ones may read on. */
const VERSION_PREFIX = "swarmd ";

/** What a manager must know to read the state of this cluster. */
export function requirementsOf({
  clusterVersion,
}: Pick<Cluster, "clusterVersion">): readonly string[] {
  return clusterVersion === undefined ? PREVIOUS_FEATURES : [VERSION_PREFIX + clusterVersion];
}

/**
 * STORED(0.8): that release and earlier ones named kinds of data, such as "compose projects". Every later
 * release reads them all.
 */
function isMet(name: unknown): boolean {
  if (typeof name !== "string") return false;
  if (!name.startsWith(VERSION_PREFIX)) return true;
  const version = minorOf(name.slice(VERSION_PREFIX.length));
  return version !== null && compareVersions(version, OWN_VERSION) <= 0;
}

/** Throws failed_precondition if this manager is too old to read on. */
export function checkRequirements(names: unknown, where: string): void {
  const unmet = (Array.isArray(names) ? names.filter(name => !isMet(name)) : [names]).map(String);
  if (unmet.length === 0) return;
  throw new SwarmError(
    "failed_precondition",
    `${where} needs ${unmet.join(", ")}, but this is swarmd ${OWN_VERSION}: upgrade swarmd on this host`,
  );
}
