import { TaskGroup } from "../../base/async.ts";
import { inParts } from "../../model/state/change.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { isRoutine, isUnderWay, stopsTasks, stopsWorkers } from "../../model/volumes/moves.ts";
import { patchMove } from "../../orchestrator/core/move-planner.ts";
import { onChanges } from "../../state/on-changes.ts";
import { runMove } from "./move-run.ts";
import type { MoverDeps } from "./open-move.ts";
import { discardStage, sweepStages } from "./stage-removal.ts";

/**
 * How many moves may run at once, because a single move can saturate the disks or the network. Routine
 * moves, which keep the data as it is, and other moves, such as restores, each have this limit.
 */
const AT_ONCE = 2;
const QUEUED = { waitsFor: "turn", message: "waits for other moves" } as const;

/** Runs on the leader, until the signal aborts. It carries out the moves, also those of earlier leaders. */
export async function runMoves(deps: MoverDeps, signal: AbortSignal): Promise<void> {
  const { store, logger } = deps;
  const group = new TaskGroup(signal);
  const runs = new Map<string, AbortController>();
  const start = (move: VolumeMove): void => {
    const ended = new AbortController();
    runs.set(move.id, ended);
    group.start("move", async leading => {
      await runMove(move, deps, [ended.signal, leading]);
      leading.throwIfAborted();
      const { phase, message } = store.view.table("moves").get(move.id) ?? {};
      logger.info("a move of volumes has ended", { volumes: move.names, phase, message });
      await discardStage(move, deps, leading);
    });
  };
  // A part of a project's restore has a `step` once its download is done.
  const hasDownloaded = (move: VolumeMove): boolean => move.step !== undefined;
  // A move does not count against the limit while it waits for tasks, or for the rest of its project.
  const isAtWork = (move: VolumeMove): boolean =>
    runs.has(move.id) &&
    !hasDownloaded(move) &&
    move.waitsFor !== "job" &&
    move.waitsFor !== "workers";
  const step = async (inner: AbortSignal): Promise<null> => {
    const moves = store.view.table("moves").unordered().filter(isUnderWay);
    for (const [id, ended] of runs) {
      if (moves.some(move => move.id === id)) continue;
      ended.abort();
      runs.delete(id);
    }
    for (const move of moves.toSorted((a, b) => a.createdAtMs - b.createdAtMs)) {
      if (runs.has(move.id)) continue;
      const rivals = moves.filter(other => isAtWork(other) && isRoutine(other) === isRoutine(move));
      // Tasks that have stopped must not wait for other moves.
      const hasStopped = stopsTasks(move) || stopsWorkers(move);
      if (rivals.length < AT_ONCE || hasStopped || hasDownloaded(move)) start(move);
    }
    const queued = moves.filter(({ id, waitsFor }) => !runs.has(id) && waitsFor !== "turn");
    for (const part of inParts(queued.map(move => patchMove(move, QUEUED))))
      await store.submit(part, inner);
    return null;
  };
  // Discard the stages of ended moves, because the previous leader may have died before doing so.
  for (const move of store.view.table("moves").unordered()) {
    if (!isUnderWay(move)) group.start("stage", inner => discardStage(move, deps, inner));
  }
  const duty = { tables: ["moves"], failure: "cannot start the moves of volumes", step } as const;
  group.start("moves", inner => onChanges(duty, deps, inner));
  group.start("stages", inner => sweepStages(deps, inner));
  await group.ended().finally(() => group.close());
}
