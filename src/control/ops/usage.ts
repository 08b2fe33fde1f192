import { askNodes, type OperationContext } from "../context.ts";
import type { OperationResult } from "../operations.ts";

export async function readUsage(ctx: OperationContext): Promise<OperationResult<"usage.get">> {
  const answers = await askNodes(ctx, ctx.view.table("nodes").all(), { kind: "usage" });
  return { nodes: Object.fromEntries(answers) };
}
