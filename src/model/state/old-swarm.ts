import type { Labels } from "../api/service-spec.ts";

/** The labels of a cluster that takes over a Docker swarm (docs/design/from-swarm.md). */

/** Of the cluster, from its first moment until the Engines have left swarm mode. */
export const PHASE_LABEL = "swarmd.from-swarm";
/** Of the cluster: the fingerprint of the swarm's services at the switch. */
export const SERVICES_LABEL = "swarmd.from-swarm.services";
/** Of the cluster: what later runs of the command must know, such as the user's decisions. */
export const MEMORY_LABEL = "swarmd.from-swarm.memory";
/** Of the cluster: an `Alarm`, which the leader keeps up to date. */
export const ALARM_LABEL = "swarmd.from-swarm.alarm";
/** Of a node: its id in the swarm, which constraints may still name. */
export const FORMER_ID_LABEL = "swarmd.former-id";
/** Of a node that waits for the switch: the availability that it gets then. */
export const AVAILABILITY_LABEL = "swarmd.from-swarm.availability";

const PHASES = ["prepared", "switching", "switched", "holding", "returning", "finishing"] as const;
export type Phase = (typeof PHASES)[number];

/** What has happened in the swarm since the switch. */
export type Alarm = "" | "deployed" | "active";

/** Null if no swarm waits. */
export function phaseOf(labels: Labels | undefined): Phase | null {
  return PHASES.find(phase => phase === labels?.[PHASE_LABEL]) ?? null;
}

/** What the fingerprint is made of. Versions are left out, because an election changes them. */
export function specsById(
  services: readonly { readonly ID?: string; readonly Spec?: unknown }[],
): Readonly<Record<string, unknown>> {
  return Object.fromEntries(services.map(({ ID, Spec }) => [ID, Spec]));
}
