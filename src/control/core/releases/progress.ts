import type { ServiceProgress } from "../../../model/answers/stack-views.ts";
import type { PlanContext } from "../../../model/state/planner.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { verdictOf, works } from "../services/verdict.ts";

export interface ReleaseProgress extends Omit<ServiceProgress, "name"> {
  readonly wakeAtMs?: number | undefined;
}

/** What the verdict of a service means for a release. */
export function releaseProgressOf(
  view: StateView,
  service: Service,
  nowMs: number,
  watchedForMs?: PlanContext["watchedForMs"],
): ReleaseProgress {
  const verdict = verdictOf(view, service, nowMs, watchedForMs);
  const { state, reason: text, condition, wakeAtMs } = verdict;
  if (state === "failed" || state === "looping" || condition === "unhealthy")
    return { state: "failed", text };
  return { state: works(verdict) ? "ready" : "waiting", text, wakeAtMs };
}
