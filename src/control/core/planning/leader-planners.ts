import type { ReadDueTimes } from "../../../model/service/schedule.ts";
import type { Planner } from "../../../model/state/planner.ts";
import { newPlanners } from "../../../orchestrator/core/planners.ts";
import { ReleasePlanner } from "../releases/release-planner.ts";
import { RESTORE_PLANNERS } from "../releases/restore-planners.ts";

/** The planners of tasks, and those that change services as a user would. */
export function newLeaderPlanners(dueTimes: ReadDueTimes): readonly Planner[] {
  return [...newPlanners(dueTimes), ...RESTORE_PLANNERS, new ReleasePlanner()];
}
