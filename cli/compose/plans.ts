import type { LifecycleRequest, ProjectPlan } from "../../src/model/answers/project-plan.ts";
import type { CliContext } from "../context.ts";
import type { StopFlags } from "./grace.ts";
import type { Deployed } from "./selection.ts";

/** What the commands share that ask the daemon for an operation on a project. */

export interface PlanFlags extends StopFlags {
  readonly dryRun?: boolean;
}

export function requestFor(
  { all, chosen, isNamed }: Deployed,
  { grace }: StopFlags,
): Pick<LifecycleRequest, "Services" | "Selected" | "Grace"> {
  const names = chosen.map(({ Name }) => Name);
  return {
    ...(isNamed ? { Services: names } : chosen.length < all.length && { Selected: names }),
    ...(grace !== undefined && { Grace: grace }),
  };
}

export function printPlan(context: CliContext, plan: ProjectPlan, { dryRun }: PlanFlags): void {
  if (dryRun) context.out("This is a dry run, so nothing is changed.\n");
  for (const line of [...plan.changes, ...plan.losses]) context.out(`${line}\n`);
  for (const line of plan.warnings) context.warn(`warning: ${line}`);
}
