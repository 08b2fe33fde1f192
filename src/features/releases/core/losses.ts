import { holdsKeptContainer, sameContainers } from "../../../model/service/kept-containers.ts";
import { readService } from "../../../model/service/read-service.ts";
import { unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { Step } from "./steps.ts";

/** How many of the containers that the service's replicas keep are removed or replaced by the step. */
function lostContainers(view: StateView, { before, after }: Step): number {
  if (before === undefined) return 0;
  const holders = view.tasksOfService(before.id).filter(task => holdsKeptContainer(view, task));
  const fitting = holders.filter(({ slot }) => sameContainers(before.spec, after, slot)).length;
  const { mode, main, scale, replicas } = readService(after);
  const hasFixedCount = mode === "replicated" && main === null && !(scale && replicas > 0);
  return holders.length - (hasFixedCount ? Math.min(fitting, replicas) : fitting);
}

/** Says which containers take their files with them. Empty if none does. */
export function lossesOf(
  view: StateView,
  stack: string,
  steps: readonly Step[],
): readonly string[] {
  const parts = steps.flatMap(step => {
    const count = lostContainers(view, step);
    const name = unscoped(stack, step.before?.spec.Name ?? "");
    return count === 0 ? [] : `${count} ${count === 1 ? "container" : "containers"} of ${name}`;
  });
  return parts.length === 0
    ? []
    : [`The files outside volumes are deleted with ${parts.join(", ")}`];
}
