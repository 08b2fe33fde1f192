import type { ConflictKind } from "../../model/service/conflicts.ts";

/** Operations that hold the same lock run one after another. */
export type Lock =
  | ConflictKind
  | `${"secret" | "config" | "network" | "stack" | "version" | "volume"}/${string}`
  | "access"
  | "bucket"
  | "edge settings"
  | "mesh"
  | "network doctor"
  | "networks"
  | "plan"
  | "receivers"
  | "roles"
  | "swarm";
