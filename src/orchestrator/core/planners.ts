import { newAllocators } from "../../allocator/core/allocator.ts";
import { nodeIndexPlanner } from "../../allocator/core/node-index.ts";
import type { ReadDueTimes } from "../../model/service/schedule.ts";
import type { Planner } from "../../model/state/planner.ts";
import { Scheduler } from "../../scheduler/core/scheduler.ts";
import { AffinityEnforcer } from "./affinity-enforcer.ts";
import { companionPlanner } from "./companions.ts";
import { constraintEnforcer } from "./constraint-enforcer.ts";
import { newCronPlanner } from "./cron-planner.ts";
import { gracePlanner } from "./grace-planner.ts";
import { movePlanner } from "./move-planner.ts";
import { nodeHealthPlanner } from "./node-health.ts";
import { OneOffPlanner } from "./one-off-planner.ts";
import { reaperPlanner } from "./reaper.ts";
import { RemovalOrderPlanner } from "./removal-order-planner.ts";
import { servicePlanner } from "./service-planner.ts";
import { StartOrderPlanner } from "./start-order-planner.ts";
import { versionPlanner } from "./version-planner.ts";
import { volumeRecorder } from "./volume-records.ts";

/** All planners, in the order of a task's life. The leader and `swarmd plan` run them. */
export function newPlanners(dueTimes: ReadDueTimes): readonly Planner[] {
  const allocators = newAllocators();
  return [
    versionPlanner,
    nodeIndexPlanner,
    allocators.services,
    allocators.attachments,
    nodeHealthPlanner,
    constraintEnforcer,
    new AffinityEnforcer(),
    newCronPlanner(dueTimes),
    new StartOrderPlanner(),
    new RemovalOrderPlanner(),
    volumeRecorder,
    servicePlanner,
    companionPlanner,
    gracePlanner,
    allocators.tasks,
    new Scheduler(),
    movePlanner,
    new OneOffPlanner(),
    reaperPlanner,
  ];
}
