import type { ClusterUsage } from "../../../model/node/usage.ts";
import { shownUsage } from "../../access/sight.ts";
import { ofAnyProject } from "../../access/subjects.ts";
import { askNodes, type OperationContext } from "../../context.ts";
import { operation } from "../../operation.ts";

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
