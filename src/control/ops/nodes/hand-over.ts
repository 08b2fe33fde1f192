import { needsOfDrain } from "../../../images/core/needs.ts";
import { ADMINS, VIEWERS } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { findNode } from "../../core/lookup.ts";
import { handOverOf } from "../../core/tasks/hand-over.ts";
import { prepareImages } from "../../needed-images.ts";
import { operation } from "../../operation.ts";
import type { Ref } from "../../views.ts";

/** Several nodes may be asked for an image, one after the other. */
const IMAGES_TIMEOUT_MS = 60_000;

export const HAND_OVER_OPERATIONS = {
  /** Reports how far the node's tasks are replaced before its reboot. */
  "node.handOver": operation({
    kind: "leader",
    access: VIEWERS,
    run: ({ view }: OperationContext, { ref }: Ref) => handOverOf(view, findNode(view, ref).id),
  }),
  "node.prepareDrain": operation({
    kind: "leader",
    timeoutMs: IMAGES_TIMEOUT_MS,
    access: ADMINS,
    run: (ctx: OperationContext, { ref }: Ref) =>
      prepareImages(ctx, needsOfDrain(ctx.view, findNode(ctx.view, ref).id), "continue"),
  }),
};
