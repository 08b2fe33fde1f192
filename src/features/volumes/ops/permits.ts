import type { OperationContext } from "../../../control/context.ts";
import { refuse } from "../../../control/core/errors.ts";
import type { StateView } from "../../../model/state/view.ts";
import { mayDestroy, type Permit, type Request } from "../core/guard.ts";

/** Returns the permit to destroy a copy's data (`mayDestroy`), or throws the reason for the refusal. */
export function permitOf(view: StateView, request: Request): Permit {
  const permit = mayDestroy(view, request);
  return typeof permit === "string" ? refuse(permit) : permit;
}

/**
 * Runs `work` under the locks that the start of a move needs. Meanwhile, no service can change its
 * volumes, and the named volumes cannot be removed.
 */
export function withVolumesLocked<T>(
  ctx: OperationContext,
  names: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  return ctx.exclusive(["volumes", ...names.map(name => `volume/${name}` as const)], work);
}
