import { aborted, TaskGroup } from "../base/async.ts";
import { MS_PER_HOUR } from "../base/units.ts";
import { isHolding, isUnderWay } from "../model/volumes/moves.ts";
import { onChanges } from "../state/on-changes.ts";
import { MoveRun, type MoverDeps } from "./move-run.ts";

/** Moves that copy at the same time. Each is as fast as the disks or the network allow. */
const AT_ONCE = 2;

/** Runs on the leader, until the signal aborts. It carries out the moves, also those of earlier leaders. */
export async function runMoves(deps: MoverDeps, signal: AbortSignal): Promise<void> {
  const { store } = deps;
  const group = new TaskGroup(signal);
  const runs = new Map<string, AbortController>();
  const step = async (): Promise<null> => {
    const moves = store.view.table("moves").unordered().filter(isUnderWay);
    for (const [id, ended] of runs) {
      if (moves.some(move => move.id === id)) continue;
      ended.abort();
      runs.delete(id);
    }
    for (const move of moves.toSorted((a, b) => a.createdAtMs - b.createdAtMs)) {
      // Tasks that have stopped must not wait for other moves.
      if (runs.has(move.id) || (runs.size >= AT_ONCE && !isHolding(move))) continue;
      const ended = new AbortController();
      runs.set(move.id, ended);
      group.start("move", inner => new MoveRun(move, deps).run(ended.signal, inner));
    }
    return null;
  };
  // The last leader may have died before it had these removed.
  for (const move of store.view.table("moves").unordered()) {
    if (isUnderWay(move) || deps.clock.nowMs() - move.updatedAtMs > MS_PER_HOUR) continue;
    group.start("stage", inner => new MoveRun(move, deps).discardStage(inner));
  }
  const duty = { tables: ["moves"], failure: "cannot start the moves of volumes", step } as const;
  group.start("moves", inner => onChanges(duty, deps, inner));
  await Promise.race([group.done, aborted(signal)]).finally(() => group.close());
}
