import { MS_PER_DAY, MS_PER_HOUR } from "../../../base/units.ts";
import type { DigestReport, PoolReport } from "../../../model/node/standby-work.ts";
import type { CopyChain, Standby, StandbyCopy } from "../../../model/state/standby-rows.ts";
import { whyUnreliable } from "../../../model/volumes/standbys.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";

/**
 * Decides whether a standby's copy is known to equal its source (docs/design/standby.md).
 *
 * A *round* is a snapshot that the home has sent, usually as the changes since its *parent* round. Rounds
 * that build on each other form a *chain*, and one comparison verifies the whole chain. A node's *epoch*
 * changes when it boots after a crash, which may have lost writes and so starts a new chain.
 */

export const COMPARE_EVERY_MS = 7 * MS_PER_DAY;
/** The backoff after a failed comparison or repair, each of which reads all the data. */
export const RETRY_AFTER_MS = MS_PER_HOUR;

/** Chooses the parent of the next round among the rounds of both nodes. Null if a full copy is needed. */
export function parentAmong(shared: readonly string[], copy: StandbyCopy | null): string | null {
  // Fall back to any shared round: a restored state may name a round that has since been replaced.
  return shared.find(round => round === copy?.round) ?? shared[0] ?? null;
}

/**
 * Whether the home's data is at least as new as the copy, judged by the rounds that both nodes list. A
 * home keeps each round until a later one is recorded, so a home that lacks the recorded round has been
 * reset to an older disk. If the standby lacks it too, the cluster's state may be what was reset, and any
 * round that both nodes have is enough.
 */
export function homeHasCopy(
  { round }: StandbyCopy,
  home: readonly string[],
  standby: readonly string[],
): boolean {
  if (standby.includes(round)) return home.includes(round);
  return standby.length === 0 || standby.some(snapshot => home.includes(snapshot));
}

export interface RoundFacts {
  readonly nodeId: string;
  readonly round: string;
  readonly parent: string | null;
  /** The epochs of the home and of the standby's node. */
  readonly epochs: readonly string[];
}

/**
 * The chain of a new round. It continues the recorded round's chain, and so stays verified, only if it
 * builds on that round and neither node has a new epoch.
 */
export function chainOf(before: StandbyCopy | null, next: RoundFacts): CopyChain {
  // The epochs are sorted, so that the chain continues when a move swaps the roles of the two nodes.
  const epochs = next.epochs.toSorted().join();
  const buildsOn = before?.nodeId === next.nodeId && before.round === next.parent;
  return buildsOn && before.chain?.epochs === epochs ? before.chain : { id: next.round, epochs };
}

/** Whether a new round is needless: the home is unchanged, and both nodes have only the recorded round. */
export function isStillCurrent(copy: StandbyCopy, home: PoolReport, standby: PoolReport): boolean {
  const hasOnlyRecorded = ({ rounds }: PoolReport): boolean => rounds.join() === copy.round;
  return (
    home.isUnchanged === true &&
    home.omitted === "" &&
    [home, standby].every(hasOnlyRecorded) &&
    copy.chain?.epochs === [home.epoch, standby.epoch].toSorted().join()
  );
}

export function isComparisonDue({ copy, failedComparison }: Standby, nowMs: number): boolean {
  const { chain } = copy ?? {};
  if (chain === undefined || chain.differs) return false;
  const hasFailed = failedComparison?.chainId === chain.id;
  if (hasFailed && elapsedMs(nowMs, failedComparison.atMs) < RETRY_AFTER_MS) return false;
  const { verifiedAtMs } = chain;
  return verifiedAtMs === undefined || elapsedMs(nowMs, verifiedAtMs) >= COMPARE_EVERY_MS;
}

/** A node's digest of a round. */
export interface Reading extends DigestReport {
  readonly host: string;
}

export interface Comparison {
  /** Why the copy is not verified. Null if it equals the original. */
  readonly failure: string | null;
  /** Whether the copy differs from its source, and must be replaced. */
  readonly differs: boolean;
}

export function compare(original: Reading, copy: Reading): Comparison {
  // Do not mark the copy as different, because it would then be replaced. With an unreadable original, it
  // may be the only good data.
  if (original.state !== "done") {
    const failure = `the original on ${original.host} cannot be read: ${original.error}`;
    return { failure, differs: false };
  }
  const subject = `the copy on ${copy.host}`;
  if (copy.state !== "done")
    return { failure: `${subject} cannot be read: ${copy.error}`, differs: true };
  if (copy.entries !== original.entries)
    return { failure: `${subject} has other names, sizes, modes or owners`, differs: true };
  const differs = copy.contents !== original.contents;
  return { failure: differs ? `${subject} has files with other contents` : null, differs };
}

/** The fields that record a comparison's result in the row. None if the chain has changed meanwhile. */
export function afterComparison(
  { copy }: Standby,
  chainId: string,
  { failure, differs }: Comparison,
  nowMs: number,
): Partial<Standby> {
  if (copy?.chain?.id !== chainId) return {};
  if (failure === null) return { copy: { ...copy, chain: { ...copy.chain, verifiedAtMs: nowMs } } };
  const failedComparison = { chainId, atMs: nowMs, failure };
  if (!differs) return { failedComparison };
  const damaged = { ...copy, chain: { id: chainId, epochs: copy.chain.epochs, differs } };
  return { failedComparison, copy: damaged, isArmed: false, reason: whyUnreliable(damaged) ?? "" };
}
