import type { NamedSpec, ServiceSpec } from "../api/service-spec.ts";
import type { Service } from "../state/rows.ts";
import type { NodeTest } from "./constraint.ts";
import { withForceUpdateOf, withLabel } from "./edit-spec.ts";
import { PULLED_LABEL } from "./options/compose.ts";
import { readService } from "./read-service.ts";
import { sameService } from "./spec-equality.ts";
import { type Intent, stoppedPart } from "./stopped-spec.ts";

/**
 * The *state* of a service makes no new *version* of it, so the rollback of a project does not undo it. A
 * stop is a field of the row. Two other parts of the state are in the spec: `ForceUpdate`, and the
 * `PULLED_LABEL` of `compose pull`.
 */

export function isStopped(service: Intent): boolean {
  return service.isStopped === true;
}

/** Whether a stop keeps this global service off all nodes. */
export function isStoppedOnNodes(service: Intent): boolean {
  return isStopped(service) && stoppedPart(service.spec) === "nodes";
}

/** Tests whether the service may have a task on a node now. */
export function nodeTestOf(service: Intent): NodeTest {
  return isStoppedOnNodes(service) ? () => false : readService(service.spec).placement.meets;
}

/** The completions that a job needs now. Only `compose create` stops a job, to hold back its first run. */
export function completionsOf(service: Intent): number {
  const isHeld = isStopped(service) && stoppedPart(service.spec) === "completions";
  return isHeld ? 0 : readService(service.spec).completions;
}

/** What a rollback of the service returns to. */
export function previousIntent({
  previousSpec,
  wasStopped,
}: Pick<Service, "previousSpec" | "wasStopped">): Intent<NamedSpec> | null {
  return previousSpec && { spec: previousSpec, isStopped: wasStopped === true };
}

/** Whether an update from one to the other changes nothing. */
export function sameIntent(a: Intent, b: Intent): boolean {
  return isStopped(a) === isStopped(b) && sameService(a.spec, b.spec);
}

/** The spec as a release stores it: without the label of `compose pull`. */
export function asReleased<S extends ServiceSpec>(spec: S): S {
  const isPulled = spec.Labels?.[PULLED_LABEL] !== undefined;
  return isPulled ? withLabel(spec, PULLED_LABEL, undefined) : spec;
}

/** Whether the specs are equal, apart from their state. */
export function sameVersion(a: ServiceSpec, b: ServiceSpec): boolean {
  return sameService(withForceUpdateOf(asReleased(a), b), asReleased(b));
}

/** Gives a release's spec the state of the current one, so that deploying it causes no restart. */
export function withStateOf<S extends ServiceSpec>(spec: S, present: ServiceSpec): S {
  const restartsOf = (version: ServiceSpec): number => version.TaskTemplate?.ForceUpdate ?? 0;
  const pulled = present.Labels?.[PULLED_LABEL];
  const counted = restartsOf(present) > restartsOf(spec) ? withForceUpdateOf(spec, present) : spec;
  return pulled === undefined ? counted : withLabel(counted, PULLED_LABEL, pulled);
}
