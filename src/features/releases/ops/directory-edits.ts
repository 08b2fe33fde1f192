import { errorMessage } from "../../../base/errors.ts";
import { askerOf, type OperationContext } from "../../../control/context.ts";
import { nodeHostname, servicesOfStack } from "../../../control/core/lookup.ts";
import type { DirectoryEdits } from "../../../model/answers/stack-views.ts";
import { askNode } from "../../../model/node/ask.ts";
import { readyNodes } from "../../volumes/ops/volume-reports.ts";
import { keptVolumesOf } from "./data-places.ts";

/** What has been edited in the directories of `docker compose` since they were copied into these volumes. */
export async function directoryEdits(
  ctx: OperationContext,
  volumes: readonly string[],
): Promise<readonly DirectoryEdits[]> {
  const answers = readyNodes(ctx).flatMap(({ id, description }) =>
    (description?.copiedVolumes ?? [])
      .filter(volume => volumes.includes(volume))
      .map(async volume => {
        const question = { kind: "directory-edits", volume } as const;
        const edits = await askNode(askerOf(ctx), id, question, ctx.signal).then(
          answer => answer.edits,
          errorMessage,
        );
        return { host: nodeHostname(ctx.view, id), volume, edits };
      }),
  );
  return (await Promise.all(answers)).filter(({ edits }) => edits.length > 0);
}

export function directoryEditsOfStack(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<readonly DirectoryEdits[]> {
  const volumes = servicesOfStack(ctx.view, name).flatMap(({ spec }) => keptVolumesOf(spec));
  return directoryEdits(ctx, volumes);
}
