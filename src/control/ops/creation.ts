import { isSwarmError, SwarmError } from "../../base/errors.ts";
import type { Labels } from "../../model/api/service-spec.ts";
import type { Change } from "../../model/state/change.ts";
import { checkNewStack } from "../../model/state/subprojects.ts";
import type { OperationContext } from "../context.ts";

/** An object with an id that the caller chose, so that the request can be sent again. */
export interface NewObject {
  readonly table: "services" | "secrets" | "configs" | "networks";
  readonly id: string;
  readonly spec: { readonly Name: string; readonly Labels?: Labels };
}

/**
 * Creates the object, unless an earlier try of the same request has done so. If that try is committed
 * only after the check, the state refuses the second creation, which counts as success.
 */
export async function createOnce(
  ctx: OperationContext,
  object: NewObject,
  changes: () => readonly Change[],
): Promise<void> {
  if (exists(ctx, object)) return;
  checkNewStack(ctx.view, object.spec.Labels);
  try {
    await ctx.submit(changes());
  } catch (error) {
    if (!isSwarmError(error, "already_exists") || !exists(ctx, object)) throw error;
  }
}

/** Whether the object exists. Throws already_exists if another object has its id. */
function exists({ view }: OperationContext, { table, id, spec }: NewObject): boolean {
  const existing = view.table(table).get(id);
  if (existing === undefined) return false;
  if (existing.spec.Name === spec.Name) return true;
  throw new SwarmError("already_exists", `an object with id ${id} already exists`);
}
