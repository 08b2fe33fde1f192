import type { ServiceSpec } from "../api/service-spec.ts";
import type { StateView } from "../state/view.ts";
import { toolIn, understands } from "./foreign-labels.ts";
import type { Schedule } from "./options/schedule.ts";
import { readService } from "./read-service.ts";

/** The due times of an expression in its time zone, in epoch milliseconds. */
export interface DueTimes {
  /** Returns the first due time after `ms`; null if there is none. */
  next(ms: number): number | null;
  /** Returns the last due time at or before `ms`; null if there is none. */
  latest(ms: number): number | null;
}

/**
 * Reads an expression. Throws invalid_argument for an invalid one, and for one that is never due.
 */
export type ReadDueTimes = (expression: string, timezone: string) => DueTimes;

/**
 * The schedule by which swarmd runs a service with this spec. Null if it has none, or if
 * swarm-cronjob handles it.
 */
export function scheduleIn(view: StateView, spec: ServiceSpec): Schedule | null {
  const schedule = knownSchedule(view, spec);
  const isRunByTool = schedule?.asksTool === true && toolIn(view, "cronjob") !== null;
  return isRunByTool ? null : schedule;
}

/** Like `scheduleIn`, but assumes that swarm-cronjob does not run. */
export function knownSchedule(view: StateView, spec: ServiceSpec): Schedule | null {
  const { schedule } = readService(spec);
  // A foreign schedule comes from the labels of swarm-cronjob, and counts only with `--foreign-labels`.
  const isIgnored = schedule?.isForeign === true && !understands(view, "cronjob");
  return isIgnored ? null : schedule;
}
