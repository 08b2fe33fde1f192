import type { ServiceSpec } from "../api/service-spec.ts";
import {
  withConstraint,
  withForceUpdateOf,
  withLabel,
  withoutConstraint,
  withReplicas,
} from "./edit-spec.ts";
import { PULLED_LABEL, STOPPED_LABEL } from "./options/compose.ts";
import { readService } from "./read-service.ts";
import { sameService } from "./spec-equality.ts";

/**
 * Stops and starts a service by editing its spec, for `swarmd compose stop` and `start`. A stopped service
 * has `STOPPED_LABEL` with its former number of replicas.
 *
 * Two other commands edit the spec too: `compose restart` raises `ForceUpdate`, and `compose pull` sets
 * `PULLED_LABEL`. All three edits are the service's *state*, and make no new *version* of it, so a rollback
 * does not undo them.
 */

/** A constraint that no node meets. It stops a global service, which has no replicas to set to 0. */
const NOWHERE = "node.id==stopped";

export function placedNowhere<S extends ServiceSpec>(spec: S): S {
  return withConstraint(spec, NOWHERE);
}

export function isPlacedNowhere(spec: ServiceSpec): boolean {
  return spec.TaskTemplate?.Placement?.Constraints?.includes(NOWHERE) === true;
}

/** Whether the service is stopped. One that was scaled up since then runs, whatever its label says. */
export function isStopped(spec: ServiceSpec): boolean {
  if (spec.Labels?.[STOPPED_LABEL] === undefined) return false;
  const { mode, replicas } = readService(spec);
  return mode !== "replicated" || replicas === 0;
}

/**
 * Returns the spec of the stopped service. A job without a schedule gets 0 completions; only `compose
 * create` stops such a job, to hold back its first run.
 */
export function stopped<S extends ServiceSpec>(spec: S): S {
  if (isStopped(spec)) return spec;
  const { mode, replicas, completions, schedule } = readService(spec);
  if (mode === "replicated-job" && schedule === null)
    return withCompletions(withLabel(spec, STOPPED_LABEL, String(completions)), 0);
  const marked = withLabel(spec, STOPPED_LABEL, String(mode === "replicated" ? replicas : 0));
  if (mode === "replicated") return withReplicas(marked, 0);
  // A job on a schedule needs only the label, which suspends its schedule.
  const isOnEachNode = mode === "global" || (mode === "global-job" && schedule === null);
  return isOnEachNode ? placedNowhere(marked) : marked;
}

function withCompletions<S extends ServiceSpec>(spec: S, TotalCompletions: number): S {
  return { ...spec, Mode: { ReplicatedJob: { ...spec.Mode?.ReplicatedJob, TotalCompletions } } };
}

/** The reverse of `stopped`. */
export function started<S extends ServiceSpec>(spec: S): S {
  const replicas = spec.Labels?.[STOPPED_LABEL];
  if (replicas === undefined) return spec;
  const unmarked = withoutConstraint(withLabel(spec, STOPPED_LABEL, undefined), NOWHERE);
  const { mode, completions } = readService(spec);
  if (mode === "replicated-job" && completions === 0)
    return withCompletions(unmarked, Number(replicas));
  const hasNoReplicas = isStopped(spec) && mode === "replicated";
  return hasNoReplicas ? withReplicas(unmarked, Number(replicas)) : unmarked;
}

/** The spec as a release stores it: started, and without the label of `compose pull`. */
export function asReleased<S extends ServiceSpec>(spec: S): S {
  const isPulled = spec.Labels?.[PULLED_LABEL] !== undefined;
  return started(isPulled ? withLabel(spec, PULLED_LABEL, undefined) : spec);
}

/** Whether the specs are equal, apart from the effects of `compose stop`, `restart` and `pull`. */
export function sameVersion(a: ServiceSpec, b: ServiceSpec): boolean {
  return sameService(withForceUpdateOf(asReleased(a), b), asReleased(b));
}

/**
 * Gives a release's spec the state of the current service, so that deploying it causes no start or
 * restart.
 */
export function withStateOf<S extends ServiceSpec>(spec: S, present: ServiceSpec): S {
  // `compose restart` increases `ForceUpdate`.
  const restartsOf = (version: ServiceSpec): number => version.TaskTemplate?.ForceUpdate ?? 0;
  const pulled = present.Labels?.[PULLED_LABEL];
  const counted = restartsOf(present) > restartsOf(spec) ? withForceUpdateOf(spec, present) : spec;
  const marked = pulled === undefined ? counted : withLabel(counted, PULLED_LABEL, pulled);
  return isStopped(present) ? stopped(marked) : marked;
}
