import { SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { type Change, isStale } from "../../model/state/change.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { isUnderWay, stopsWorkers } from "../../model/volumes/moves.ts";
import { type MoveStep, patchMove } from "../../orchestrator/core/move-planner.ts";
import { untilState } from "../../state/on-changes.ts";
import type { StateStore } from "../../state/ports.ts";
import { NodeJobs, type NodeJobsDeps } from "./node-jobs.ts";

export interface MoverDeps extends Omit<NodeJobsDeps, "view"> {
  readonly store: StateStore;
  readonly logger: Logger;
  /** Sends a round of the standby to that node, and records it. `isLast`: no container may be running. */
  readonly sendRound: (
    round: { readonly standbyId: string; readonly toId: string; readonly isLast: boolean },
    signal: AbortSignal,
  ) => Promise<void>;
}

/** A step of a move. It must be safe to run twice, because a new leader repeats the current phase. */
export type Step = (move: OpenMove) => Promise<void>;

/** The context that the steps of one move share. */
export class OpenMove {
  readonly id: string;
  readonly deps: MoverDeps;
  readonly jobs: NodeJobs;
  /** Aborts when the move or the leader's term ends. */
  readonly signal: AbortSignal;

  constructor(id: string, deps: MoverDeps, signal: AbortSignal) {
    this.id = id;
    this.deps = deps;
    this.jobs = new NodeJobs({ ...deps, view: deps.store.view });
    this.signal = signal;
  }

  /** Throws if the move has ended, for example because it was canceled. */
  get row(): VolumeMove {
    const move = this.deps.store.view.table("moves").get(this.id);
    if (move !== undefined && isUnderWay(move)) return move;
    throw new SwarmError("canceled", "the move has ended");
  }

  patch(fields: MoveStep): Promise<void> {
    return this.write(() => [patchMove(this.row, fields)]);
  }

  /** Submits the changes. After a version conflict, computes them again and retries. */
  async write(changes: () => readonly Change[]): Promise<void> {
    for (;;) {
      try {
        await this.deps.store.submit(changes(), this.signal);
        return;
      } catch (error) {
        if (!isStale(error)) throw error;
      }
    }
  }

  /** Waits until the move's row passes the test, or the move has ended. */
  until(isSo: (move: VolumeMove) => boolean): Promise<void> {
    const { store } = this.deps;
    const isOver = (): boolean => {
      const move = store.view.table("moves").get(this.id);
      return move === undefined || !isUnderWay(move) || isSo(move);
    };
    return untilState(store, ["moves", "tasks", "nodes"], isOver, this.signal);
  }
}

/** Clears the move's `waitsFor` and its message. */
export async function endWait(move: OpenMove): Promise<void> {
  // Keep the stopped workers stopped: if they started again, they would take new jobs.
  if (stopsWorkers(move.row)) return;
  if (move.row.waitsFor || move.row.message !== "")
    await move.patch({ waitsFor: null, message: "" });
}
