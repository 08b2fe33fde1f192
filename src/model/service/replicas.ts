import type { ServiceSpec } from "../api/service-spec.ts";
import type { Service } from "../state/rows.ts";
import { SCALE_LABEL, type Scale } from "./options/scale.ts";
import { readService } from "./read-service.ts";
import type { Intent } from "./stopped-spec.ts";
import { isStopped } from "./stopping.ts";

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

/** The autoscaling that is in effect now. */
export function scaleOf(service: Intent): Scale | null {
  return isStopped(service) ? null : activeScale(service.spec);
}

/** The replicas that a replicated service should have now. */
export function replicasOf(service: Intent & Pick<Service, "scaledTo">): number {
  const { spec, scaledTo } = service;
  const { mode, replicas, main } = readService(spec);
  if (isStopped(service) && mode === "replicated") return 0;
  // A companion has the number of its main service.
  if (main !== null) return scaledTo ?? replicas;
  const scale = activeScale(spec);
  return scale === null ? replicas : withinRange(scale, scaledTo ?? replicas);
}

/**
 * The field `scaledTo` after an update. A service that turns autoscaling on keeps its replicas, within
 * the range.
 */
export function scaledAfter(service: Service, intent: Intent): Pick<Service, "scaledTo"> {
  const { spec } = intent;
  const scale = scaleOf(intent);
  const staysCompanion = readService(spec).main !== null && readService(service.spec).main !== null;
  // A companion's number follows its main service, so the update leaves it alone.
  if (staysCompanion) return {};
  // Without autoscaling, an earlier number is cleared.
  if (scale === null) return service.scaledTo ? { scaledTo: null } : {};
  // The replicas in the new spec count only in the update that turns autoscaling on.
  const turnsOn = scaleOf(service) === null;
  const given = turnsOn ? readService(spec).replicas : 0;
  return { scaledTo: withinRange(scale, Math.max(replicasOf(service), given)) };
}

/** Warns that a changed number of replicas has no effect, because the service is autoscaled. */
export function replicasWarnings(service: Service, spec: ServiceSpec): readonly string[] {
  const { name, replicas } = readService(spec);
  const present = replicasOf(service);
  const asksForChange = replicas !== present && replicas !== readService(service.spec).replicas;
  if (!asksForChange || scaleOf(service) === null || activeScale(spec) === null) return [];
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
