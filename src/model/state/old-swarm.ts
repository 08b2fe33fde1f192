import type { Labels } from "../api/service-spec.ts";

/**
 * The labels that record the progress of a takeover of a Docker swarm (docs/design/from-swarm.md). "The
 * swarm" is that old cluster, and "the switch" is the moment when its services move to swarmd.
 */

/**
 * Cluster label with the `Phase`. It exists from the cluster's creation until the Engines leave swarm
 * mode.
 */
export const PHASE_LABEL = "swarmd.from-swarm";
/** Cluster label with the fingerprint of the swarm's services at the switch. */
export const SERVICES_LABEL = "swarmd.from-swarm.services";
/** Cluster label with what later runs of the command must know, such as the user's decisions. */
export const MEMORY_LABEL = "swarmd.from-swarm.memory";
/** Cluster label with an `Alarm`, which the leader keeps up to date. */
export const ALARM_LABEL = "swarmd.from-swarm.alarm";
/** Node label with the node's id in the swarm, which constraints may still name. */
export const FORMER_ID_LABEL = "swarmd.former-id";
/** Node label with the availability that the node gets at the switch. */
export const AVAILABILITY_LABEL = "swarmd.from-swarm.availability";

/**
 * A takeover passes through `prepared`, `switching`, `switched` and `finishing`. With `--back`, it returns
 * through `holding` and `returning` to `prepared`.
 */
const PHASES = ["prepared", "switching", "switched", "holding", "returning", "finishing"] as const;
export type Phase = (typeof PHASES)[number];

/**
 * What has happened in the swarm since the switch: nothing (empty), its services have changed
 * (`deployed`), or one of its nodes takes tasks again (`active`).
 */
export type Alarm = "" | "deployed" | "active";

/** The phase of the takeover; null if none is in progress. */
export function phaseOf(labels: Labels | undefined): Phase | null {
  return PHASES.find(phase => phase === labels?.[PHASE_LABEL]) ?? null;
}

/**
 * The input of the fingerprint in `SERVICES_LABEL`. Versions are left out, because an election changes
 * them.
 */
export function specsById(
  services: readonly { readonly ID?: string; readonly Spec?: unknown }[],
): Readonly<Record<string, unknown>> {
  return Object.fromEntries(services.map(({ ID, Spec }) => [ID, Spec]));
}
