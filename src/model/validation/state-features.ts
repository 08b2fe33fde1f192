import { ALL_OPTIONS } from "../service/options/all-options.ts";
import { namesTarget } from "../service/options/publish-address.ts";
import { readService } from "../service/read-service.ts";
import type { Change } from "../state/change.ts";
import { NOTIFICATIONS_FEATURE } from "../state/receiver-rows.ts";
import { RELEASES_FEATURE } from "../state/release-rows.ts";
import { hostnameOf, type Node } from "../state/rows.ts";
import { fieldsFor, type StateFeature } from "../state/state-feature.ts";
import type { StateView } from "../state/view.ts";
import { PROJECT_RESTORE_FEATURE } from "../state/volume-rows.ts";

/**
 * A *state feature* is a kind of stored data that managers of an earlier release would misread. The leader
 * stores it only when all managers can read it (docs/design/state.md). The comment on each feature says
 * what an earlier release would do wrong.
 */

/** An earlier release would accept every request without checking the user's rights. */
export const ACCESS_FEATURE = "access for people";

/** An earlier release would stop the new task instead of the old one. */
export const RELOCATION_FEATURE = "moving tasks to other nodes";

/** An earlier release would stop a service while its dependents are still ending. */
export const STOP_ORDER_FEATURE = "the order of compose stop";

/** An earlier release would not keep to the safe defaults. */
export const SAFE_DEFAULTS_FEATURE = "safe defaults";

/** All features of this release. A feature is never removed. */
export const STATE_FEATURES: readonly StateFeature[] = [
  {
    // An earlier release reads only P-256 keys, and identifies roots by its own hash of the key.
    name: "root certificates of users",
    isIn: change => fieldsFor("cluster", change)?.nextRoot?.isGiven === true,
  },
  { name: ACCESS_FEATURE, tables: ["access"] },
  { name: RELEASES_FEATURE, tables: ["releases"] },
  {
    // An earlier release would serve everybody, and order certificates.
    name: "proxies in front of the edge",
    isIn: change => (fieldsFor("edge", change)?.front ?? null) !== null,
  },
  { name: "maintenance of host names", tables: ["maintenance"] },
  { name: NOTIFICATIONS_FEATURE, tables: ["receivers"] },
  {
    // An earlier release would tell the nodes to send without encryption.
    name: "encryption of all networks",
    isIn: change => fieldsFor("cluster", change)?.encryptsAll === true,
  },
  { name: RELOCATION_FEATURE, isIn: change => Boolean(fieldsFor("tasks", change)?.relocation) },
  { name: PROJECT_RESTORE_FEATURE, isIn: change => Boolean(fieldsFor("moves", change)?.project) },
  // No change is detected as this feature. Its users ask `managerWithout`.
  { name: STOP_ORDER_FEATURE },
  {
    name: SAFE_DEFAULTS_FEATURE,
    // An earlier release would open what these labels close. Other users ask `managerWithout`.
    isIn: change => {
      const { isInternal, publishAddresses } = readService(fieldsFor("services", change)?.spec);
      return isInternal || namesTarget(publishAddresses);
    },
  },
  ...ALL_OPTIONS.flatMap(({ features }) => features),
];

/** The names of the features that a manager of this release reports to the leader. */
export const OWN_FEATURES: readonly string[] = STATE_FEATURES.map(({ name }) => name);

/** Names of the features that the changes store. */
export function featuresIn(
  changes: readonly Change[],
  features: readonly StateFeature[] = STATE_FEATURES,
): readonly string[] {
  // Most changes are states of tasks, which belong to no feature.
  const rows = changes.filter(change => change.op !== "taskStatus");
  return features
    .filter(({ tables = [], isIn }) =>
      rows.some(change => tables.includes(change.table) || isIn?.(change)),
    )
    .map(({ name }) => name);
}

/** The first of the names that is not in `known`; null if there is none. */
export function firstUnknown(names: readonly string[], known: readonly string[]): string | null {
  return names.find(name => !known.includes(name)) ?? null;
}

/**
 * The name of a manager that cannot read the feature. Null if all can. Planners must call this
 * before they store a feature, because the leader refuses such changes until all managers can read
 * it.
 */
export function managerWithout(view: StateView, feature: string): string | null {
  for (const { nodeId } of view.table("members").all()) {
    const node = view.table("nodes").get(nodeId);
    if (knowsFeature(node, feature)) continue;
    return (node === undefined ? "" : hostnameOf(node)) || nodeId;
  }
  return null;
}

export function knowsFeature(node: Node | undefined, feature: string): boolean {
  return node?.stateFeatures?.includes(feature) ?? false;
}
