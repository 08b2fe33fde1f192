import { errorMessage, isSwarmError } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { againIfStale, type OperationContext } from "../../../control/context.ts";
import { oldDumpText, type ProjectVolume } from "../../../model/answers/project-data.ts";
import type { DownOutcome } from "../../../model/answers/project-plan.ts";
import { patchOf } from "../../../model/state/change.ts";
import { isAtLeast } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { oldDumpsOf } from "../../backups/core/project-record.ts";
import { unsavedOfProject } from "../../backups/core/projects.ts";
import { projectVolumes, requestProjectBackup } from "./backups.ts";

/**
 * The backup before `compose down`. Without its services, a project has no labels, dumps or releases, and
 * gets no backups. So this is the one that precedes the code of the next `up`. `down` waits only for the
 * local copies, and marks them, so that the leader uploads them whatever happens to the project.
 */

/** The project goes down without the backup after this time. */
const PATIENCE_MS = 30 * MS_PER_S;

/** Whether the project has had backups so far. */
export function hasBackups(view: StateView, stack: string): boolean {
  return projectVolumes(view, stack).some(({ last, state }) => last !== null || state !== "ended");
}

type Saved = Pick<DownOutcome, "warnings" | "backedUpAtMs" | "isUploading">;

export async function backUpBeforeDown(ctx: OperationContext, stack: string): Promise<Saved> {
  const { view } = ctx;
  const without = (why: readonly string[]): Saved => ({
    warnings: [`${stack} goes down without a backup of this moment: ${why.join("; ")}`],
  });
  try {
    await requestProjectBackup(ctx, { name: stack });
  } catch (error) {
    if (!isSwarmError(error) || ctx.signal.aborted) throw error;
    return without([errorMessage(error)]);
  }
  // A leader of 0.8 would remove the copy of a volume that is out of use.
  const isHeld = ({ state, copy, unsentAtMs }: ProjectVolume): boolean =>
    state !== "waiting" && copy !== null && copy.atMs === unsentAtMs && isAtLeast(view, "0.9");
  const isCopied = (): boolean =>
    projectVolumes(view, stack).every(volume => volume.state === "ended" || isHeld(volume));
  await ctx.waitFor(["backups"], isCopied, PATIENCE_MS);
  await againIfStale(async () => {
    const marks = projectVolumes(view, stack)
      .filter(isHeld)
      .flatMap(({ name }) => {
        const row = backupOf(view, name);
        if (!row?.unsent) return [];
        return patchOf("backups", row, { unsent: { ...row.unsent, isBeforeDown: true } });
      });
    if (marks.length > 0) await ctx.submit(marks);
  });
  const volumes = projectVolumes(view, stack);
  const held = volumes.filter(one => isHeld(one) && backupOf(view, one.name)?.unsent?.isBeforeDown);
  const faults = [
    ...volumes
      .filter(volume => !held.includes(volume))
      .flatMap(({ name, state, failure }) => {
        if (state !== "ended") return `that of ${name} takes more than ${PATIENCE_MS / MS_PER_S} s`;
        return failure === "" ? [] : `${name}: ${failure}`;
      }),
    ...oldDumpsOf(view, stack).map(oldDumpText),
    ...unsavedOfProject(view, stack).map(
      ({ place, reason }) => `${place} has no backup: ${reason}`,
    ),
  ];
  if (faults.length > 0) return without([...new Set(faults)]);
  const times = volumes.flatMap(({ copy }) => copy?.atMs ?? []);
  return {
    warnings: held
      .filter(({ failure }) => failure !== "")
      .map(({ name, failure }) => `the upload of ${name} has failed, and is repeated: ${failure}`),
    ...(held.length > 0 && { isUploading: true }),
    ...(times.length > 0 && { backedUpAtMs: Math.min(...times) }),
  };
}
