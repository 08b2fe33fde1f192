import type { DataBefore, ReleaseFields } from "../state/release-rows.ts";
import { undoCommand } from "../text/compose-commands.ts";

/**
 * The command that takes back what a release did to the data that was saved before it, and what that leaves.
 * The code stays if the automatic rollback has skipped the release of that data, which was then never seen
 * working. But an image that the rollback has kept must go with the data, or it would convert it again.
 */
export function undoAdvice(
  stack: string,
  { state, returnsTo = 0, failure }: Pick<ReleaseFields, "state" | "returnsTo" | "failure">,
  { release, atMs }: Pick<DataBefore, "release" | "atMs">,
): { readonly command: string; readonly caveats: readonly string[] } {
  const isSkipped = state === "rolled back" && returnsTo < release;
  if (!isSkipped || failure?.keptImages?.length)
    return { command: undoCommand(stack, release, atMs), caveats: [] };
  const caveats = [`That keeps what release ${release} did to the data`];
  return { command: undoCommand(stack, undefined, atMs), caveats };
}
