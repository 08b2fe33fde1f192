import { sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { isIrreversible, partsOf } from "../../model/volumes/project-restores.ts";
import { download } from "./move-copy.ts";
import { install, replacingPresentData } from "./move-install.ts";
import type { OpenMove, Step } from "./open-move.ts";
import { endWait } from "./open-move.ts";

/**
 * The restore of a project consists of one move, called a *part*, for each node. These are the steps of a
 * part: download the data, wait until the services have stopped, and install the data. The planners in
 * `restore-planners.ts` stop the services and end all parts together (docs/design/undo.md).
 */

const RETRY_MS = 5_000;

export function allPartsOf({ deps, row }: OpenMove): readonly VolumeMove[] {
  return partsOf(deps.store.view, row.project?.id ?? "");
}

async function fill(move: OpenMove): Promise<void> {
  // The download is done, for example under an earlier leader.
  if (move.row.step !== undefined) return;
  await endWait(move);
  await download(move);
  await move.patch({ step: "filled", message: "waits for the other volumes" });
}

function awaitAllStopped(move: OpenMove): Promise<void> {
  return move.until(() => allPartsOf(move).every(({ phase }) => phase === "stopped"));
}

/**
 * Installs the volumes. Once any node may have its new data, errors are retried, because finishing is
 * then the only way to consistent data.
 */
async function installWithRetries(move: OpenMove): Promise<void> {
  for (let attempt = 1; move.row.step === "filled"; attempt += 1) {
    try {
      await install(replacingPresentData, `install-${attempt}`)(move);
      await move.patch({ step: "installed", message: "" });
    } catch (error) {
      if (move.signal.aborted || !isIrreversible(allPartsOf(move))) throw error;
      const message = errorMessage(error);
      if (message !== move.row.message) await move.patch({ message });
      await sleep(move.deps.clock, RETRY_MS, move.signal);
    }
  }
}

export const PROJECT_STEPS: readonly Step[] = [
  fill,
  awaitAllStopped,
  installWithRetries,
  // Wait until all parts have ended, because the stages are discarded when the steps return.
  move => move.until(() => false),
];
