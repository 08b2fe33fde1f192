import { sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import { stageOfFork } from "../../model/forks/own-volumes.ts";
import { askAll } from "../../model/node/ask.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { isUnderWay } from "../../model/volumes/moves.ts";
import { NodeJobs } from "./node-jobs.ts";
import type { MoverDeps } from "./open-move.ts";

/**
 * Removes *stages*, the temporary volumes in which a move collects its data. A node keeps them until the
 * leader says that the move has ended.
 */

/** The attempts to discard a stage take an hour together. After that, a sweep removes it. */
const DISCARDS_MAX = 120;
const DISCARD_RETRY_MS = 30_000;
const SWEEP_MS = 5 * MS_PER_MINUTE;

/**
 * Has the target remove a move's stages. Retries for a long time, because stages can be large, and the
 * fault that has ended the move may persist.
 */
export async function discardStage(
  { id, toId }: VolumeMove,
  deps: MoverDeps,
  signal: AbortSignal,
): Promise<void> {
  const { clock, store, logger } = deps;
  const jobs = new NodeJobs({ ...deps, view: store.view });
  for (let attempt = 0; attempt < DISCARDS_MAX; attempt += 1) {
    if (store.view.table("nodes").get(toId) === undefined) return;
    try {
      await jobs.run(toId, { action: "discard", stageId: id }, signal);
      return;
    } catch (error) {
      signal.throwIfAborted();
      if (attempt === 0)
        logger.warn("the node removes the rest of a move later", { error: errorMessage(error) });
    }
    await sleep(clock, DISCARD_RETRY_MS, signal);
  }
}

/**
 * Periodically removes the stages of nodes that were away when a move ended, and of imports that never
 * became a move. A silent node is asked again next time.
 */
export async function sweepStages(deps: MoverDeps, signal: AbortSignal): Promise<void> {
  const { clock, store, carrier } = deps;
  for (;;) {
    await sleep(clock, SWEEP_MS, signal);
    const moves = store.view.table("moves").unordered().filter(isUnderWay);
    const nodes = store.view.table("nodes").unordered();
    const ready = nodes.filter(({ status }) => status.state === "ready").map(({ id }) => id);
    const forks = store.view.table("forks").unordered();
    const ofForks = forks.filter(({ state }) => state === "copying").map(stageOfFork);
    const question = (nodeId: string) =>
      ({
        kind: "keep-stages",
        ids: [...moves.filter(({ toId }) => toId === nodeId).map(({ id }) => id), ...ofForks],
      }) as const;
    await askAll(carrier, ready, question, signal);
  }
}
