import type { OperationContext } from "../../../control/context.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import type { RecoveryView } from "../../../model/answers/bucket-views.ts";
import type { Node } from "../../../model/state/rows.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { isDirectory, nodeOfDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { reportsOf } from "../../volumes/ops/volume-reports.ts";
import { isLeftOut, sourceNames } from "../core/coverage.ts";
import { isBackedUp } from "../core/policy.ts";
import { writerOf } from "../core/receipts.ts";
import { theBucket } from "./bucket.ts";

/** The directories that a restored cluster has yet to get from the bucket. */
export async function lostDirectories(ctx: OperationContext): Promise<RecoveryView["directories"]> {
  const { view } = ctx;
  const restoredAtMs = writerOf(theBucket(view));
  const lost: RecoveryView["directories"][number][] = [];
  for (const name of sourceNames(view).filter(isDirectory)) {
    const { last = null, generation = 0 } = backupOf(view, name) ?? {};
    const hasNoBackups = !isBackedUp(view, name) || (isLeftOut(view, name) && last === null);
    const node = nodeOfDirectory(view, name);
    const isReady = node?.status.state === "ready";
    // A host that has outlived the old managers has newer data than the bucket.
    const hasSurvived = isReady && node.createdAtMs < restoredAtMs;
    const isRestored = generation >= restoredAtMs;
    if (hasNoBackups || hasSurvived || isRestored) continue;
    const obstacle = isReady
      ? await obstacleOn(ctx, node, name)
      : "no node has the name of its host. Join one, or change the constraint node.hostname of its services";
    lost.push({ name, obstacle });
  }
  return lost;
}

/** Why the directory is not restored without a user's choice. Empty if the node says that it is empty. */
async function obstacleOn(ctx: OperationContext, node: Node, name: string): Promise<string> {
  const host = nodeHostname(ctx.view, node.id);
  const report = (await reportsOf(ctx, [node], [name], 0)).get(node.id);
  if (typeof report !== "object") return `no answer from node ${host}: ${report}`;
  if (report.volumes[0]?.isEmpty) return "";
  return (
    report.volumes[0]?.obstacle ||
    `it is not empty on ${host}, and may be newer than the backup. To replace its content: ` +
      composeCommand(readDirectory(name).stack, "restore")
  );
}
