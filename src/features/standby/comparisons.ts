import { SwarmError } from "../../base/errors.ts";
import { Semaphore } from "../../base/semaphore.ts";
import type { Standby } from "../../model/state/standby-rows.ts";
import { hostOf, whyUnreliable } from "../../model/volumes/standbys.ts";
import { untilState } from "../../state/on-changes.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import { afterComparison, compare, isComparisonDue, type Reading } from "./core/evidence.ts";
import { type Lease, type StandbyDeps, standbyRow } from "./lease.ts";
import type { Rounds } from "./rounds.ts";

interface ComparisonsDeps extends StandbyDeps {
  readonly lease: Lease;
  readonly rounds: Rounds;
}

/**
 * Verifies a standby: has the home and the standby's node each compute a digest of the same round (a
 * snapshot that was sent), and records whether they are equal. Later rounds continue meanwhile. It runs
 * on the leader.
 */
export class Comparisons {
  readonly #id: string;
  readonly #deps: ComparisonsDeps;
  readonly #jobs: NodeJobs;
  readonly #lock = new Semaphore({ slots: 1 });

  constructor(id: string, deps: ComparisonsDeps) {
    this.#id = id;
    this.#deps = deps;
    this.#jobs = new NodeJobs({ ...deps, view: deps.store.view }, { awaitsLostNodes: false });
  }

  /** Waits until the copy is due to be compared with its source, and compares them. */
  async next(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const isDue = (): boolean => {
      const row = store.view.table("standbys").get(this.#id);
      return row !== undefined && isComparisonDue(row, clock.nowMs());
    };
    await untilState(store, ["standbys"], isDue, signal);
    await this.#lock.use(signal, async () => (isDue() ? this.#compare(signal) : undefined));
  }

  /** Throws unless the copy is known to equal its source. Compares them first if that has not been done. */
  async require(signal: AbortSignal): Promise<void> {
    const isUnknown = (): boolean => {
      const { chain } = this.#row.copy ?? {};
      return chain !== undefined && !chain.differs && chain.verifiedAtMs === undefined;
    };
    if (isUnknown())
      await this.#lock.use(signal, async () => (isUnknown() ? this.#compare(signal) : undefined));
    const { copy, failedComparison } = this.#row;
    const caveat = copy === null ? "it has no copy" : whyUnreliable(copy);
    if (caveat === null) return;
    const hasFailed = failedComparison && failedComparison.chainId === copy?.chain?.id;
    const why = hasFailed ? failedComparison.failure : caveat;
    throw new SwarmError("failed_precondition", `the standby cannot be used: ${why}`);
  }

  get #row(): Standby {
    return standbyRow(this.#deps, this.#id);
  }

  async #compare(signal: AbortSignal): Promise<void> {
    const { rounds, lease, clock, logger } = this.#deps;
    const startMs = clock.monoMs();
    // Start the digests while no round is being sent, because a new round removes the previous one. Once a
    // node has the request, it keeps that round until its digest is done.
    const { names, homeId, copy } = await rounds.between(async () => {
      const row = this.#row;
      const { nodeId = "", round = "" } = row.copy ?? {};
      await Promise.all([row.homeId, nodeId].map(id => this.#ask(id, round, signal)));
      return row;
    }, signal);
    // The result counts for the round's whole *chain*: a series of rounds, each sent as the changes since
    // the one before. If a new chain begins meanwhile, the result is worthless, and the loop below gives
    // up.
    if (copy?.chain === undefined) return;
    const { id: chainId } = copy.chain;
    // Poll until both digests are done. Each request waits on its node for a moment.
    for (;;) {
      const [original, copied] = await Promise.all([
        this.#ask(homeId, copy.round, signal),
        this.#ask(copy.nodeId, copy.round, signal),
      ]);
      if (this.#row.copy?.chain?.id !== chainId) return;
      if (original.state === "running" || copied.state === "running") continue;
      const result = compare(original, copied);
      const fields = (row: Standby): Partial<Standby> =>
        afterComparison(row, chainId, result, clock.nowMs());
      // Write between two rounds, because a running round would overwrite the result when it is recorded.
      await rounds.between(() => lease.write(fields, signal), signal);
      const facts = { volumes: names, tookMs: Math.round(clock.monoMs() - startMs) };
      if (result.failure === null) logger.info("a standby's copy equals the original", facts);
      else logger.warn("a standby's copy is not verified", { ...facts, error: result.failure });
      return;
    }
  }

  async #ask(nodeId: string, round: string, signal: AbortSignal): Promise<Reading> {
    const question = { kind: "round-digest", standbyId: this.#id, round } as const;
    const report = await this.#jobs.ask(nodeId, question, signal);
    return { ...report, host: hostOf(this.#deps.store.view, nodeId) };
  }
}
