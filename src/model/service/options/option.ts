import type { Labels } from "../../api/service-spec.ts";
import type { MinorVersion } from "../../state/versions.ts";
import type { Claim } from "../claim.ts";
import type { ConflictKind } from "../conflicts.ts";
import type { DockerSettings } from "../docker-settings.ts";

/** A row in the documentation's table of labels. */
export interface LabelRow {
  readonly key: string;
  /** Describes the allowed values. */
  readonly allowed: string;
  readonly effect: string;
}

interface LabelRule extends LabelRow {
  readonly accepts: (value: string) => boolean;
}

/** Labels with a part that the user chooses, such as `swarmd.network.NETWORK.ipv4`. */
interface LabelFamily {
  readonly rows: readonly LabelRow[];
  /** The keys to suggest instead of a misspelled one. */
  readonly keys: readonly string[];
  readonly has: (key: string) => boolean;
  /** Throws invalid_argument for an unknown label of the family, and for an invalid value. */
  readonly check: (key: string, value: string, labels: Labels) => void;
}

/** Values of an option that the previous release would ignore or misread. */
export interface Novelty<T> {
  /** A plural, which begins the message "… need swarmd VERSION". */
  readonly name: string;
  /** The release that brought them. */
  readonly version: MinorVersion;
  isUsed(value: T): boolean;
}

/** The settings of a service that an option's `refuse` may read. */
export interface CheckedService extends DockerSettings {
  /** For a companion (a sidecar): the name of the service that it accompanies. */
  readonly main: string | null;
  /** `isForeign`: the schedule comes only from the labels of the tool swarm-cronjob. */
  readonly schedule: { readonly isForeign: boolean } | null;
  readonly stateful: boolean;
}

/**
 * An option of services that Docker's API does not have. Most are set by labels. Validation, access
 * control and the documentation are all derived from these objects, so a new option needs only a file with
 * such an object, and an entry in all-options.ts. A field that does not apply to the option is null.
 */
export interface ServiceOption<T> {
  readonly labels: readonly LabelRule[];
  readonly family: LabelFamily | null;
  /**
   * Reads the value. Returns the default for absent or invalid labels, because stored labels may
   * predate validation.
   */
  readonly read: (labels: Labels, service: DockerSettings) => T;
  /**
   * Returns the resources and privileges that a value uses outside the service's containers, such as a
   * host name. Access control uses them to decide who may set the option. With `NO_CLAIMS`, anybody who
   * may deploy the service may set it.
   */
  claims(value: T, labels: Labels): readonly Claim[];
  /**
   * Returns the kinds of conflict that a value can have with the rest of the cluster, as when two services
   * want the same host name. For each kind, a write of the service takes a lock and runs a check, so that
   * two concurrent writes cannot both pass. `NO_CONFLICTS` if the value only concerns the service.
   */
  conflicts(value: T): readonly ConflictKind[];
  /** Throws invalid_argument for a service that cannot have the option. */
  readonly refuse: ((service: CheckedService) => void) | null;
  /** The labels on which a container depends. If one changes, the tasks are replaced. */
  readonly ofTasks: ((labels: Labels) => Labels) | null;
  /** Such values wait for the cluster's version, and their tasks avoid nodes of earlier releases. */
  readonly novelty: Novelty<T> | null;
}

export const NO_CLAIMS = (): readonly Claim[] => [];
export const NO_CONFLICTS = (): readonly ConflictKind[] => [];

/** Defaults for an option's fields. `claims` and `conflicts` have none, so that no option can forget them. */
export const OPTION_DEFAULTS = {
  family: null,
  refuse: null,
  ofTasks: null,
  novelty: null,
} as const;

/** Go's strconv.ParseBool reads these texts as true. */
export const GO_TRUE: readonly (string | undefined)[] = ["1", "t", "T", "TRUE", "true", "True"];

export function oneOf(...values: readonly string[]): Pick<LabelRule, "allowed" | "accepts"> {
  return { allowed: `one of ${values.join(", ")}`, accepts: value => values.includes(value) };
}

/** The labels whose keys pass the test. */
export function labelsWith(labels: Labels, test: (key: string) => boolean): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => test(key)));
}
