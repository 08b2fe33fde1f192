import { errorMessage, isSwarmError } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import type { OperationContext } from "../../../control/context.ts";
import { oldDumpText } from "../../../model/answers/project-data.ts";
import type { DownOutcome } from "../../../model/answers/project-plan.ts";
import type { StateView } from "../../../model/state/view.ts";
import { oldDumpsOf } from "../../backups/core/project-record.ts";
import { unsavedOfProject } from "../../backups/core/projects.ts";
import { projectVolumes, requestProjectBackup } from "./backups.ts";

/**
 * The backup before `compose down`. Without its services, a project has no labels, dumps or releases, and
 * gets no backups. So this is the one that precedes the code of the next `up`.
 */

/** The project goes down without the backup after this time. */
const PATIENCE_MS = 30 * MS_PER_S;

/** Whether the project has had backups so far. */
export function hasBackups(view: StateView, stack: string): boolean {
  return projectVolumes(view, stack).some(({ last, state }) => last !== null || state !== "ended");
}

export async function backUpBeforeDown(
  ctx: OperationContext,
  stack: string,
): Promise<Pick<DownOutcome, "warnings" | "backedUpAtMs">> {
  const { view } = ctx;
  const without = (why: readonly string[]): Pick<DownOutcome, "warnings"> => ({
    warnings: [`${stack} goes down without a backup of this moment: ${why.join("; ")}`],
  });
  try {
    await requestProjectBackup(ctx, { name: stack });
  } catch (error) {
    if (!isSwarmError(error) || ctx.signal.aborted) throw error;
    return without([errorMessage(error)]);
  }
  const hasEnded = (): boolean =>
    projectVolumes(view, stack).every(({ state }) => state === "ended");
  await ctx.waitFor(["backups"], hasEnded, PATIENCE_MS);
  const volumes = projectVolumes(view, stack);
  const faults = [
    ...volumes.flatMap(({ name, state, failure }) => {
      if (state !== "ended") return `that of ${name} takes more than ${PATIENCE_MS / MS_PER_S} s`;
      return failure === "" ? [] : `${name}: ${failure}`;
    }),
    ...unsavedOfProject(view, stack).map(
      ({ place, reason }) => `${place} has no backup: ${reason}`,
    ),
  ];
  if (faults.length > 0) return without([...new Set(faults)]);
  const times = volumes.flatMap(({ copy }) => copy?.atMs ?? []);
  return {
    warnings: oldDumpsOf(view, stack).map(oldDumpText),
    ...(times.length > 0 && { backedUpAtMs: Math.min(...times) }),
  };
}
