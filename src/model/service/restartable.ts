import type { NamedSpec } from "../api/service-spec.ts";
import { readService } from "./read-service.ts";
import { declaredRole, runsContinuously } from "./role.ts";
import { isPlacedNowhere, showsStop } from "./stopped-spec.ts";

/** Which services `compose restart` and `up --force-recreate` change. */

/** A companion stops and starts with its main service, so it is left out if that is in the list. */
export function withoutCompanions(specs: readonly NamedSpec[]): readonly NamedSpec[] {
  const names = new Set(specs.map(({ Name }) => Name));
  return specs.filter(spec => !names.has(readService(spec).main ?? ""));
}

/** A rollback leaves a job without runs. Only the compose file knows how many it had. */
export function isDisabledJob(spec: NamedSpec): boolean {
  if (declaredRole(spec) !== "step" || showsStop(spec)) return false;
  const { mode, completions } = readService(spec);
  return mode === "replicated-job" ? completions === 0 : isPlacedNowhere(spec);
}

export function isRestartable(spec: NamedSpec, withJobs: boolean): boolean {
  const isRepeated = withJobs && declaredRole(spec) === "step" && !isDisabledJob(spec);
  return runsContinuously(spec) || isRepeated;
}
