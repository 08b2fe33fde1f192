import { sleep } from "../../base/clock.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { bucketOf } from "../../model/volumes/backups.ts";
import { resticRepository } from "../../recovery/repositories.ts";
import { pooledStageOf } from "./core/pooled-stage.ts";
import type { OpenMove, Step } from "./open-move.ts";

/**
 * The steps of a move that bring the data into the *stages*, the temporary volumes on the target. A
 * *round* is one pass of copying. move-run.ts puts the steps in order.
 */

/** A round that took longer is repeated while the tasks run, so that less is left for their downtime. */
const LONG_ROUND_MS = 10_000;
const LIVE_ROUNDS_MAX = 3;
/** A copy breaks when one of the daemons restarts. The next attempt resumes it. */
const ATTEMPTS_MAX = 3;
const RETRY_MS = 1_000;

/** One round of copying. `isLast` means that the tasks have stopped. */
type Copy = (move: OpenMove, isLast: boolean) => Promise<void>;

/** Fills the stages for a restore. The node's job continues while the leader changes. */
export async function download({ id, row, jobs, deps, signal }: OpenMove): Promise<void> {
  const bucket = bucketOf(deps.store.view);
  if (bucket === undefined) throw new SwarmError("failed_precondition", "no bucket is set");
  const volumes = row.names.map((name, i) => {
    const { snapshot = "", length, copyOf, heldAtMs } = row.backups?.[i] ?? {};
    const repository = resticRepository(bucket, name);
    const pooled = pooledStageOf(deps.store.view, row, name);
    return { name, repository, snapshot, length, copyOf, heldAtMs, pooled };
  });
  await jobs.run(row.toId, { action: "restore", stageId: id, volumes }, signal, `${id}-restore`);
}

/**
 * Flushes the source to disk once, and records when. Files that were written after that time are compared
 * again in the next round.
 */
export async function flushSource(move: OpenMove): Promise<void> {
  const { fromId, toId, names, flushedAtMs } = move.row;
  if (flushedAtMs !== undefined) return;
  // A move without a `fromId` copies within its target node.
  const flush = await move.jobs.run(fromId || toId, { action: "flush", names }, move.signal);
  await move.patch({ flushedAtMs: flush.startedAtMs });
}

/** The step that copies while the tasks still run, until a round is short or the limit is reached. */
export function inRounds(copy: Copy): Step {
  return async move => {
    const { clock } = move.deps;
    for (let round = 1; round <= LIVE_ROUNDS_MAX; round += 1) {
      const startMs = clock.monoMs();
      await copy(move, false);
      if (clock.monoMs() - startMs < LONG_ROUND_MS) break;
    }
  };
}

/** One round to another node. If the target has the volumes' standby, a round of the standby does it. */
export async function copyToTarget(move: OpenMove, isLast: boolean): Promise<void> {
  const { standbyId, toId, names } = move.row;
  if (standbyId !== undefined)
    return withRetries(move, () => move.deps.sendRound({ standbyId, toId, isLast }, move.signal));
  // The last copies of all volumes must show the same moment, so they are retried together.
  for (const part of isLast ? [names] : names.map(name => [name]))
    await withRetries(move, () => copyVolumes(move, part, isLast));
}

/**
 * Copies the volumes in turn. In the last round, no container may use any of them from the start of the
 * first copy on. `sinceMs` passes that start to the later copies.
 */
async function copyVolumes(
  move: OpenMove,
  names: readonly string[],
  isLast: boolean,
): Promise<void> {
  const { id, jobs, deps, signal } = move;
  let sinceMs: number | undefined;
  for (const name of names) {
    const { row } = move;
    const onProgress = async (bytes: number): Promise<void> => {
      const fields = { copiedBytes: row.copiedBytes + bytes };
      await deps.store.submit([{ op: "patch", table: "moves", id, fields }], signal);
    };
    const flushedAtMs = isLast ? null : (row.flushedAtMs ?? 0);
    const end = await jobs.copy({ move: row, name, flushedAtMs, sinceMs, onProgress }, signal);
    if (!isLast) await onProgress(end.bytes);
    sinceMs = end.sinceMs;
  }
}

async function withRetries(move: OpenMove, copy: () => Promise<void>): Promise<void> {
  const { deps, signal } = move;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await copy();
    } catch (error) {
      if (signal.aborted || attempt === ATTEMPTS_MAX) throw error;
      const fields = { volumes: move.row.names, error: errorMessage(error) };
      deps.logger.info("the copy of volumes is repeated", fields);
    }
    await sleep(deps.clock, RETRY_MS, signal);
  }
}

/**
 * Copies volumes into or out of their node's *pool*, the btrfs file system for standbys. The last job also
 * installs the copy. It has a fixed id, so that a new leader waits for it instead of starting another.
 */
export function copyInPlace(isPooled: boolean): Copy {
  return async ({ id, row, jobs, signal }, isLast) => {
    const { toId, names, flushedAtMs = 0 } = row;
    const job = { action: "pool", stageId: id, names, isPooled, flushedAtMs, isLast } as const;
    await jobs.run(toId, job, signal, isLast ? `${id}-install` : undefined);
  };
}
