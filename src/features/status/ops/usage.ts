import type { Asked } from "../../../control/access/powers.ts";
import { sees } from "../../../control/access/sight.ts";
import { ofAnyProject } from "../../../control/access/subjects.ts";
import { askNodes, type OperationContext } from "../../../control/context.ts";
import { operation } from "../../../control/operation.ts";
import type { ClusterUsage } from "../../../model/node/usage.ts";

async function readUsage(ctx: OperationContext): Promise<ClusterUsage> {
  const answers = await askNodes(ctx, ctx.view.table("nodes").all(), { kind: "usage" });
  return { nodes: Object.fromEntries(answers) };
}

export const USAGE_OPERATIONS = {
  /** The load of hosts and tasks. The leader asks the nodes. */
  "usage.get": operation({
    kind: "leader",
    access: { role: "view", on: ofAnyProject, show: shownUsage },
    run: readUsage,
  }),
};

function shownUsage(asked: Asked, { nodes }: ClusterUsage): ClusterUsage {
  const isOwn = ({ taskId }: { readonly taskId: string }): boolean =>
    sees(asked, asked.view.table("tasks").get(taskId)?.serviceName ?? "");
  const shown = Object.entries(nodes).map(
    ([id, usage]) => [id, { ...usage, tasks: usage.tasks.filter(isOwn) }] as const,
  );
  return { nodes: Object.fromEntries(shown) };
}
