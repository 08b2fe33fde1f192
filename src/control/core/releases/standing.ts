import type { ServiceStanding } from "../../../model/answers/stack-views.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { verdictOf, works } from "../services/verdict.ts";

export interface Standing extends Omit<ServiceStanding, "name"> {
  readonly wakeAtMs?: number | undefined;
}

/** What the verdict of a service means for a release. */
export function standingOf(view: StateView, service: Service, nowMs: number): Standing {
  const verdict = verdictOf(view, service, nowMs);
  const { state, reason: text, isOverdue, wakeAtMs } = verdict;
  if (state === "failed" || state === "looping" || isOverdue) return { state: "failed", text };
  return { state: works(verdict) ? "ready" : "waiting", text, wakeAtMs };
}
