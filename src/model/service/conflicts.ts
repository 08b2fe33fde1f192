/**
 * What a service can disagree about with the rest of the cluster. Each kind has a check
 * (`src/control/core/conflicts/conflicts.ts`) and a lock of the same name. Every write that could change the
 * result of the check holds that lock.
 */
export type ConflictKind =
  | "privileged"
  | "platforms"
  | "ports"
  | "host names"
  | "addresses"
  | "volumes"
  | "standbys"
  | "affinity"
  | "start order";
