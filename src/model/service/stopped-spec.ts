import type { ServiceSpec } from "../api/service-spec.ts";
import { withConstraint, withLabel, withoutConstraint, withReplicas } from "./edit-spec.ts";
import { STOPPED_LABEL } from "./options/compose.ts";
import { readService } from "./read-service.ts";

/**
 * Docker's API has no field for a stop, so clients see and send it inside the spec: `STOPPED_LABEL` has the
 * number of replicas, and the rest asks for no tasks. `apiSpecOf` and `intentOf` translate that form.
 */

/** What a user wants of a service. The spec is the one with which it runs, even while it is stopped. */
export interface Intent<S extends ServiceSpec = ServiceSpec> {
  readonly spec: S;
  readonly isStopped?: boolean | undefined;
}

export function apiSpecOf<S extends ServiceSpec>({ spec, isStopped }: Intent<S>): S {
  return isStopped ? stopped(spec) : spec;
}

export function intentOf<S extends ServiceSpec>(apiSpec: S): { spec: S; isStopped: boolean } {
  return { spec: started(apiSpec), isStopped: showsStop(apiSpec) };
}

/** A constraint that no node meets, for a global service, which has no number to set to 0. */
const NOWHERE = "node.id==stopped";

export function placedNowhere<S extends ServiceSpec>(spec: S): S {
  return withConstraint(spec, NOWHERE);
}

export function isPlacedNowhere(spec: ServiceSpec): boolean {
  return spec.TaskTemplate?.Placement?.Constraints?.includes(NOWHERE) === true;
}

/** What a stop sets to nothing. Null for a job on a schedule, because a stop only suspends the schedule. */
export function stoppedPart(spec: ServiceSpec): "replicas" | "completions" | "nodes" | null {
  const { mode, isJob, schedule } = readService(spec);
  if (isJob && schedule !== null) return null;
  if (mode === "replicated") return "replicas";
  return mode === "replicated-job" ? "completions" : "nodes";
}

/** Whether the spec is that of a stopped service. One that asks for tasks runs, whatever its label says. */
export function showsStop(spec: ServiceSpec): boolean {
  if (spec.Labels?.[STOPPED_LABEL] === undefined || readService(spec).main !== null) return false;
  const part = stoppedPart(spec);
  if (part === "nodes") return isPlacedNowhere(spec);
  return part === null || readService(spec)[part] === 0;
}

export function stopped<S extends ServiceSpec>(spec: S): S {
  if (showsStop(spec)) return spec;
  const part = stoppedPart(spec);
  if (part === "replicas" || part === "completions")
    return withCount(withLabel(spec, STOPPED_LABEL, String(readService(spec)[part])), 0);
  const marked = withLabel(spec, STOPPED_LABEL, "0");
  return part === "nodes" ? placedNowhere(marked) : marked;
}

/** The reverse of `stopped`. */
export function started<S extends ServiceSpec>(spec: S): S {
  const count = spec.Labels?.[STOPPED_LABEL];
  if (count === undefined) return spec;
  const unmarked = withoutConstraint(withLabel(spec, STOPPED_LABEL, undefined), NOWHERE);
  const { mode, replicas, completions } = readService(spec);
  const isEmptied =
    (mode === "replicated" && replicas === 0) || (mode === "replicated-job" && completions === 0);
  return isEmptied ? withCount(unmarked, Number(count)) : unmarked;
}

/** Sets the replicas of a service, or the completions of a job. */
function withCount<S extends ServiceSpec>(spec: S, count: number): S {
  const job = spec.Mode?.ReplicatedJob;
  if (job === undefined) return withReplicas(spec, count);
  return { ...spec, Mode: { ReplicatedJob: { ...job, TotalCompletions: count } } };
}
