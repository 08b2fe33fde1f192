import { deepEqual } from "../../base/deep-equal.ts";
import type { NetworkAttachmentConfig, ServiceSpec } from "../api/service-spec.ts";
import { refusal } from "../api/validate-errors.ts";
import { localMounts } from "./local-volumes.ts";
import { hostRequirements } from "./options/container-options.ts";
import { AFTER_LABEL } from "./options/start-order.ts";
import { readService } from "./read-service.ts";
import { mostSlotsOf } from "./replicas.ts";

/**
 * Limits of lists in the spec of a service. The work or memory for such a list grows with the number
 * of tasks or nodes, so one small request could stop all managers.
 */
interface ListLimit {
  /** The start of the error message: the list's name and a verb. */
  readonly what: string;
  readonly max: number;
  readonly unit: string;
  readonly advice: string;
  /** The list itself, to tell whether an update has changed it. */
  readonly listOf: (spec: ServiceSpec) => unknown;
  readonly sizeOf: (spec: ServiceSpec) => number;
}

/**
 * Limits placement preferences. Each subdivides the groups of nodes that the one before has made, so after
 * this many, more would have no effect.
 */
export const PREFERENCES_MAX = 10;
const DEPENDENCIES_MAX = 100;
/** Limits the total length of aliases, because every task stores them. */
const ALIASES_LENGTH_MAX = 16 * 1024;

function attachmentsOf({
  TaskTemplate,
  Networks = [],
}: ServiceSpec): readonly NetworkAttachmentConfig[] {
  return [...(TaskTemplate?.Networks ?? []), ...Networks];
}

function aliasesOf(spec: ServiceSpec): readonly (readonly string[])[] {
  return attachmentsOf(spec).map(({ Aliases = [] }) => Aliases);
}

/** Limits required devices, because every node stores which of them it lacks. */
const REQUIREMENTS_MAX = 256;

/** Limits networks, because each task is attached to all of them. */
const NETWORKS_MAX = 1_000;

const LIMITS: readonly ListLimit[] = [
  {
    what: "TaskTemplate.Placement.Preferences has",
    max: PREFERENCES_MAX,
    unit: "entries",
    advice: "keep the first ones, which decide most",
    listOf: spec => spec.TaskTemplate?.Placement?.Preferences,
    sizeOf: spec => spec.TaskTemplate?.Placement?.Preferences?.length ?? 0,
  },
  {
    what: `label ${AFTER_LABEL} has`,
    max: DEPENDENCIES_MAX,
    unit: "services",
    advice: "name only those that start last",
    listOf: spec => readService(spec).startsAfter,
    sizeOf: spec => readService(spec).startsAfter.length,
  },
  {
    what: "TaskTemplate.Networks has",
    max: NETWORKS_MAX,
    unit: "entries",
    advice: "name each network once",
    listOf: attachmentsOf,
    sizeOf: spec => attachmentsOf(spec).length,
  },
  {
    what: "TaskTemplate.Networks has aliases of",
    max: ALIASES_LENGTH_MAX,
    unit: "characters",
    advice: "use fewer or shorter aliases, or several services",
    listOf: aliasesOf,
    sizeOf: spec => aliasesOf(spec).flat().join("").length,
  },
  {
    what: "the service asks for",
    max: REQUIREMENTS_MAX,
    unit: "devices",
    advice: "name fewer of them in its labels",
    listOf: spec => hostRequirements(readService(spec).hostOptions),
    sizeOf: spec => hostRequirements(readService(spec).hostOptions).length,
  },
];

/** A limit for the sum over all replicas of a service. */
interface TotalLimit {
  readonly unit: string;
  readonly max: number;
  /**
   * Up to this amount per replica, the limit does not apply, so ordinary services can have any number of
   * replicas.
   */
  readonly alwaysAllowed: number;
  readonly perReplica: (spec: ServiceSpec) => number;
}

const TOTAL_LIMITS: readonly TotalLimit[] = [
  {
    // Each volume of each replica takes a row in the state, and an entry in its task.
    unit: "local volumes",
    max: 20_000,
    alwaysAllowed: 0,
    perReplica: spec => localMounts(readService(spec), []).length,
  },
  {
    // Each attachment is an address, which is sent to all nodes of the network.
    unit: "networks",
    max: 20_000,
    alwaysAllowed: 4,
    perReplica: spec => attachmentsOf(spec).length,
  },
  {
    // A node gets the spec with each task.
    unit: "characters in their spec",
    max: 100_000_000,
    alwaysAllowed: 4_096,
    perReplica: spec => JSON.stringify(spec).length,
  },
];

function exceeds(spec: ServiceSpec, { max, alwaysAllowed, perReplica }: TotalLimit): boolean {
  const size = perReplica(spec);
  return size > alwaysAllowed && size * mostSlotsOf(spec) > max;
}

/**
 * Throws invalid_argument for a spec that exceeds a limit. Older releases had no limits, so a list that
 * is unchanged from `present`, the spec before an update, is accepted, and so is a total that `present`
 * already exceeds. Such a service can still be scaled and updated.
 */
export function checkSpecLimits(spec: ServiceSpec, present?: ServiceSpec): void {
  for (const { what, max, unit, advice, listOf, sizeOf } of LIMITS) {
    const size = sizeOf(spec);
    if (size <= max) continue;
    if (present !== undefined && deepEqual(listOf(spec), listOf(present))) continue;
    throw refusal(`${what} ${size} ${unit}, at most ${max} are allowed: ${advice}`);
  }
  for (const limit of TOTAL_LIMITS) {
    if (!exceeds(spec, limit)) continue;
    if (present !== undefined && exceeds(present, limit)) continue;
    const { unit, max, perReplica } = limit;
    const has = `${mostSlotsOf(spec)} replicas with ${perReplica(spec)} ${unit} each`;
    throw refusal(
      `the service has ${has}, at most ${max} are allowed together: use fewer replicas, or several services`,
    );
  }
}
