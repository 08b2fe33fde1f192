import { SwarmError } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { againIfStale, type OperationContext, submitInParts } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { None } from "../../../control/views.ts";
import { type Change, patchOf } from "../../../model/state/change.ts";
import { hostnameOf, type Service } from "../../../model/state/rows.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import { isSupported, runsOlder } from "../../../model/state/versions.ts";

/** The longest grace period, a week. A limit is needed because the timers of nodes overflow at 24 days. */
const SECONDS_MAX = 604_800;

export interface GraceArgs {
  readonly name: string;
  /** Full names. */
  readonly services: readonly string[];
  readonly seconds: number;
}

/**
 * Gives the services' current tasks `seconds` to stop, instead of their usual grace period. A client calls
 * this just before the change that stops the tasks, to implement its flag `-t`.
 */
export async function giveGrace(
  ctx: OperationContext,
  { name: stack, services: names, seconds }: GraceArgs,
): Promise<None> {
  if (seconds < 0 || seconds > SECONDS_MAX)
    throw new SwarmError(
      "invalid_argument",
      `the time to stop must be 0 to ${SECONDS_MAX} seconds`,
    );
  const { view } = ctx;
  const changesOf = ({ id, specVersion }: Service): readonly Change[] => {
    const grace = { ms: seconds * MS_PER_S, sinceMs: ctx.nowMs, specVersion };
    return view
      .tasksOfService(id)
      .filter(({ status }) => !isTerminal(status.state))
      .map(task => {
        const node = view.table("nodes").get(task.nodeId);
        if (node !== undefined && !isSupported(node))
          refusePlainly(runsOlder(`node ${hostnameOf(node)}`));
        return patchOf("tasks", task, { grace });
      });
  };
  await againIfStale(() => {
    const services = servicesOfStack(view, stack).filter(({ spec }) => names.includes(spec.Name));
    return submitInParts(ctx, services.flatMap(changesOf));
  });
  return {};
}
