import { VIEWERS } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { findNode } from "../../core/lookup.ts";
import { handOverOf } from "../../core/tasks/hand-over.ts";
import { operation } from "../../operation.ts";
import type { Ref } from "../../views.ts";

export const HAND_OVER_OPERATIONS = {
  /** On the leader, because one of an earlier release replaces no tasks, and must say so. */
  "node.handOver": operation({
    kind: "leader",
    access: VIEWERS,
    run: ({ view }: OperationContext, { ref }: Ref) => handOverOf(view, findNode(view, ref).id),
  }),
};
