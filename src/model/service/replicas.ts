import type { ServiceSpec } from "../api/service-spec.ts";
import type { Service } from "../state/rows.ts";
import { SCALE_LABEL, type Scale } from "./options/scale.ts";
import { readService } from "./read-service.ts";

/**
 * The number of replicas of a service. With autoscaling, that number is in `Service.scaledTo` and not in
 * the spec, so deployments, rollbacks and releases neither see nor reset it.
 */

export function withinRange({ min, max }: Scale, replicas: number): number {
  return Math.min(max, Math.max(min, replicas));
}

/** The autoscaling settings. Null if the service has none, or was stopped by scaling it to 0. */
export function activeScale(spec: ServiceSpec): Scale | null {
  const { scale, replicas } = readService(spec);
  return replicas === 0 ? null : scale;
}

/** The replicas that a replicated service should have now. */
export function replicasOf({ spec, scaledTo }: Pick<Service, "spec" | "scaledTo">): number {
  const { replicas, main } = readService(spec);
  // A companion has the number of its main service.
  if (main !== null) return scaledTo ?? replicas;
  const scale = activeScale(spec);
  return scale === null ? replicas : withinRange(scale, scaledTo ?? replicas);
}

/**
 * The field `scaledTo` after an update. A service that turns autoscaling on keeps its replicas, within
 * the range.
 */
export function scaledAfter(service: Service, spec: ServiceSpec): Pick<Service, "scaledTo"> {
  const scale = activeScale(spec);
  const staysCompanion = readService(spec).main !== null && readService(service.spec).main !== null;
  // A companion's number follows its main service, so the update leaves it alone.
  if (staysCompanion) return {};
  // Without autoscaling, an earlier number is cleared.
  if (scale === null) return service.scaledTo ? { scaledTo: null } : {};
  // The replicas in the new spec count only in the update that turns autoscaling on.
  const turnsOn = activeScale(service.spec) === null;
  const given = turnsOn ? readService(spec).replicas : 0;
  return { scaledTo: withinRange(scale, Math.max(replicasOf(service), given)) };
}

/** Warns that a changed number of replicas has no effect, because the service is autoscaled. */
export function replicasWarnings(service: Service, spec: ServiceSpec): readonly string[] {
  const { name, replicas } = readService(spec);
  const present = replicasOf(service);
  const asksForChange = replicas !== present && replicas !== readService(service.spec).replicas;
  if (!asksForChange || activeScale(service.spec) === null || activeScale(spec) === null) return [];
  return [followsLoadText(name)];
}

export function followsLoadText(name: string): string {
  return `the replicas of ${name} follow its load: change label ${SCALE_LABEL} instead`;
}

/**
 * The most replicas that the spec can have, or a job's completions. At least 1, and 1 for a global
 * service.
 */
export function mostSlotsOf(spec: ServiceSpec): number {
  const { mode, startedReplicas, scale, completions, schedule } = readService(spec);
  const count =
    mode === "replicated" ? (schedule?.replicas ?? scale?.max ?? startedReplicas) : completions;
  return Math.max(1, count);
}
