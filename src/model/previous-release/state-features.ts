/**
 * COMPAT(0.8): the *state features* of that release, which are names for kinds of stored data. Its leader
 * stores such data only if every manager has reported the name. Its followers skip a log entry that has
 * such data without naming it, so until the cluster is 0.9, each entry names them all. A manager of an
 * even older release stops at these names, instead of misreading the entry.
 */
export const PREVIOUS_FEATURES: readonly string[] = [
  "root certificates of users",
  "access for people",
  "releases of stacks",
  "proxies in front of the edge",
  "maintenance of host names",
  "notifications",
  "encryption of all networks",
  "moving tasks to other nodes",
  "restores of projects",
  "the order of compose stop",
  "services that start after others",
  "affinity between services",
  "replicas by load",
  "host names of services",
  "redirects and wildcards",
  "waits before a failover",
  "protected host names",
  "allow-lists and redirects of Traefik",
  "stateful services",
  "homes of volumes",
  "standby copies of volumes",
  "backups in a bucket",
  "services on a schedule",
  "schedules with steps from a number",
  "compose projects",
  "compose stop and pull",
  "hooks of compose services",
  "exposed ports",
  "container options by label",
  "companions of services",
  "one-off jobs in the network of a service",
  "images without a registry",
];

/** Whether a manager that joins without a version runs 0.8, and not an older release. */
export function knowsPreviousFeatures(reported: readonly string[]): boolean {
  return PREVIOUS_FEATURES.every(name => reported.includes(name));
}
