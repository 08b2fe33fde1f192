import { SwarmError } from "../base/errors.ts";
import { fetchImages } from "../images/before-stop.ts";
import type { ImageNeed } from "../images/core/needs.ts";
import { askAll, type QuestionCarrier } from "../model/node/ask.ts";
import type { ImageStatus } from "../model/node/image-status.ts";
import { askerOf, type OperationContext } from "./context.ts";
import { refusePlainly } from "./core/errors.ts";

/** What to do if a node does not answer. Rollbacks and drains continue: that node may be their reason. */
type IfSilent = "refuse" | "continue";

/** Asks nodes to pull the images that a change needs, and returns which are still missing. */
export function prepareImages(
  ctx: Pick<OperationContext, "view" | "signal"> & { readonly asker: QuestionCarrier | null },
  needs: readonly ImageNeed[],
  ifSilent: IfSilent,
): Promise<ImageStatus> {
  return fetchImages(ctx.view, needs, async (nodeId, question) => {
    const { answers, silent } = await askAll(askerOf(ctx), [nodeId], question, ctx.signal);
    // `lack` says why the node lacks the image. An empty one lets the change continue.
    const reason = ifSilent === "refuse" ? `it does not answer (${silent.get(nodeId)})` : "";
    return answers.get(nodeId) ?? { lack: reason };
  });
}

/** Throws unless the nodes have the images after some seconds. Their pulls continue. */
export async function requireImages(
  ctx: OperationContext,
  needs: readonly ImageNeed[],
  ifSilent: IfSilent,
): Promise<void> {
  const { lack: reason, isPulling } = await prepareImages(ctx, needs, ifSilent);
  if (reason === "") return;
  const text = `nothing was changed, because ${reason}. Try again when the node has it`;
  if (isPulling) throw new SwarmError("failed_precondition", text, { refusal: "image-coming" });
  refusePlainly(text);
}
