import { SwarmError } from "../base/errors.ts";
import { TABLE_NAMES } from "../model/state/rows.ts";
import { applyTransaction } from "../state/core/apply.ts";
import type { OperationContext } from "./context.ts";
import { copyOfState } from "./core/planning/state-copy.ts";

/** A context in which operations change a copy of the state, and nothing else. */
export async function dryRunContext(ctx: OperationContext): Promise<OperationContext> {
  const tables = TABLE_NAMES.filter(name => name !== "tasks");
  const copy = await copyOfState(ctx, tables);
  return {
    ...ctx,
    view: copy,
    exclusive: (_locks, work) => work(),
    submit: async changes => {
      const { result } = applyTransaction(copy, { nowMs: ctx.nowMs, changes }, copy.index + 1);
      if (!result.ok) throw new SwarmError(result.code, result.message);
    },
  };
}
