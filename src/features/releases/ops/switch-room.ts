import { MIB } from "../../../base/units.ts";
import { askerOf, type OperationContext } from "../../../control/context.ts";
import { askAll } from "../../../model/node/ask.ts";
import type { NodeUsage } from "../../../model/node/usage.ts";
import { hostnameOf, type Node, type Task } from "../../../model/state/rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { bytes } from "../../../model/text/amounts.ts";

/** A new version may need more memory than the old one, above all while it starts. */
const GROWTH = 1.25;
/** What must remain for the host's other programs. */
const RESERVE_BYTES = 128 * MIB;

/**
 * Why the hosts have no memory for a second copy of the running tasks of these services, as a sentence for
 * the plan. Null if they have. Most services reserve no memory, so the hosts are asked what the tasks use.
 */
export async function lackOfRoom(
  ctx: Pick<OperationContext, "view" | "asker" | "signal">,
  serviceNames: readonly string[],
): Promise<string | null> {
  const { view, signal } = ctx;
  const byService = serviceNames.flatMap(name => runningTasks(view, name));
  // A rolling update also needs room for one more task of each service.
  if (byService.every(tasks => tasks.length <= 1)) return null;
  const byNode = Map.groupBy(byService.flat(), ({ nodeId }) => nodeId);
  const question = { kind: "usage", onlyMemory: true } as const;
  const { answers } = await askAll(askerOf(ctx), [...byNode.keys()], question, signal);
  for (const [nodeId, tasks] of byNode) {
    const node = view.table("nodes").get(nodeId);
    const lack = node && lackOn(node, tasks, answers.get(nodeId));
    if (lack) return lack;
  }
  return null;
}

/** One list for the service, and one for each of its companions, which are copied with it. */
export function runningTasks(view: StateView, name: string): readonly (readonly Task[])[] {
  const service = view.serviceByName(name);
  if (service === undefined) return [];
  return [service, ...view.companionsOf(name)].map(({ id }) =>
    view
      .tasksOfService(id)
      .filter(
        task => task.status.state === "running" && isWanted(task.desiredState) && !task.isSpare,
      ),
  );
}

function lackOn(node: Node, tasks: readonly Task[], usage: NodeUsage | undefined): string | null {
  const host = hostnameOf(node);
  const ids = new Set(tasks.map(({ id }) => id));
  const measured = usage?.tasks.filter(({ taskId }) => ids.has(taskId)) ?? [];
  if (usage === undefined || measured.length < ids.size)
    return `${host} does not say whether it has memory for old and new tasks side by side`;
  const used = measured.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
  const shortage = memoryShortage(node, usage.host.memoryBytes, used);
  return (
    shortage &&
    `${host} has ${bytes(shortage.available)} of memory available, ` +
      `and old and new tasks side by side need ${bytes(shortage.needed)} more`
  );
}

/** Null if a host that uses `hostBytes` has memory for further tasks of `taskBytes`, with a margin. */
export function memoryShortage(
  node: Node,
  hostBytes: number,
  taskBytes: number,
): { readonly available: number; readonly needed: number } | null {
  const needed = taskBytes * GROWTH + RESERVE_BYTES;
  const available = Math.max(0, (node.description?.resources.memoryBytes ?? 0) - hostBytes);
  return needed <= available ? null : { available, needed };
}
