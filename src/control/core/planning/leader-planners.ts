import type { ReadDueTimes } from "../../../model/service/schedule.ts";
import type { Planner } from "../../../model/state/planner.ts";
import { newPlanners } from "../../../orchestrator/core/planners.ts";
import { ReleasePlanner } from "../releases/release-planner.ts";

/** The planners of tasks, and the one that changes services as a user would. */
export function newLeaderPlanners(dueTimes: ReadDueTimes): readonly Planner[] {
  return [...newPlanners(dueTimes), new ReleasePlanner()];
}
