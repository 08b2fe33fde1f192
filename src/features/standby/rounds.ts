import { startDeadline } from "../../base/deadline.ts";
import { deepEqual } from "../../base/deep-equal.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { Semaphore } from "../../base/semaphore.ts";
import { listed } from "../../base/text.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import { askAll } from "../../model/node/ask.ts";
import type { JobOnNode } from "../../model/node/volume-work.ts";
import { patchOf } from "../../model/state/change.ts";
import { hostnameOf, type Node } from "../../model/state/rows.ts";
import type { Standby } from "../../model/state/standby-rows.ts";
import { duration } from "../../model/text/durations.ts";
import { whyIrreplaceable } from "../../model/volumes/lost-writes.ts";
import { hostOf, roundId, sentTo, whyUnreliable } from "../../model/volumes/standbys.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import { isReplaceable, mayDropRounds } from "../volumes/core/guard.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import {
  chainOf,
  homeHasCopy,
  isStillCurrent,
  parentAmong,
  RETRY_AFTER_MS,
} from "./core/evidence.ts";
import { roundInterval } from "./core/interval.ts";
import { Places } from "./core/places.ts";
import { StandbyImages } from "./images.ts";
import { type Lease, type StandbyDeps, standbyRow } from "./lease.ts";

/** After so many failed rounds in a row, other nodes are tried first. */
const FAILURES_MAX = 3;
/** A round fails if no byte arrives for this long. Each consecutive stall doubles the time. */
const STALL_MS = MS_PER_MINUTE;
/** The limit of that doubling, and the timeout of first copies and moves, which cost more to restart. */
const LONG_STALL_MS = 5 * MS_PER_MINUTE;
/** Matches an error of btrfs, other than a broken stream or a full disk. */
const REFUSED = /\bERROR: (?!.*(stream|pipe|No space))/;
const MEASURE_WAIT_MS = 10_000;
/**
 * After this many rounds without a change, a snapshot is sent anyway. That proves that the standby can
 * still receive one, and gives the next comparison a new snapshot to read.
 */
const UNCHANGED_ROUNDS_MAX = 60;
/**
 * After a change was found, this many rounds are sent without checking for changes. The check flushes the
 * pool, which would slow a busy database down in every round.
 */
const ROUNDS_AFTER_CHANGE = 2;

interface Round {
  readonly toId: string;
  readonly names: readonly string[];
  /** Whether this is the final round of a move, for which the containers have stopped. */
  readonly isLast: boolean;
}

class Stall extends SwarmError {}

function homeIsBehind(): SwarmError {
  return new SwarmError(
    "failed_precondition",
    "the standby has data that its home lacks: see swarmd status",
  );
}

/**
 * Sends the *rounds* of one standby: snapshots that go from the volumes' home to another node. It runs on
 * the leader, which chooses that node, connects the two, and has `Lease` record the result. A round
 * contains only the changes since its *parent*, an earlier round that both nodes have.
 *
 * Rounds that build on each other form a *chain*. A node's *epoch* changes when it boots after a crash,
 * which begins a new chain. Before each snapshot, the leader gets a *ticket* with the home's time. From
 * that time counts the lease, for which the home may go on answering clients.
 */
export class Rounds {
  readonly #id: string;
  readonly #deps: StandbyDeps & { readonly lease: Lease };
  readonly #jobs: NodeJobs;
  readonly #lock = new Semaphore({ slots: 1 });
  /** By node id: the failed rounds since the last good one. */
  readonly #failures = new Map<string, number>();
  readonly #images: StandbyImages;
  /** A parent round to which btrfs could not apply the changes. A full copy is sent instead. */
  #badParent: string | null = null;
  /** The last full copy that was sent to replace a copy that differed from its source. */
  #repair: { readonly chainId: string; readonly atMs: number } | null = null;
  /** The last snapshot that this leader has sent, and how often it was recorded again. */
  #sent: { readonly round: string | null; repeats: number } = { round: null, repeats: 0 };
  /** How many more rounds send a snapshot without checking for changes. */
  #busyRounds = 0;
  /** The rounds that have stalled since the last good one. */
  #stalls = 0;
  /** The bytes that were sent since the last call of `intervalAfter`. Null if no snapshot was sent. */
  #sentBytes: number | null = null;

  constructor(id: string, deps: StandbyDeps & { readonly lease: Lease }) {
    this.#id = id;
    this.#deps = deps;
    this.#images = new StandbyImages(deps);
    this.#jobs = new NodeJobs({ ...deps, view: deps.store.view }, { awaitsLostNodes: false });
  }

  /** The time from the start of one regular round to the start of the next. */
  intervalAfter(tookMs: number): number {
    const intervalMs = roundInterval(tookMs, this.#sentBytes);
    this.#sentBytes = null;
    return intervalMs;
  }

  /** Sends the regular round to the best node. */
  async next(names: readonly string[], signal: AbortSignal): Promise<void> {
    const toId = await this.#choose(names, signal);
    const isFirst = toId !== this.#row.copy?.nodeId;
    const stallMs = isFirst ? LONG_STALL_MS : Math.min(LONG_STALL_MS, STALL_MS * 2 ** this.#stalls);
    try {
      const isRepeated = await this.between(() => this.#repeat(toId, names, signal), signal);
      if (!isRepeated) await this.send({ toId, names, isLast: false }, signal, stallMs);
      this.#stalls = 0;
      this.#failures.delete(toId);
    } catch (error) {
      const isStall = error instanceof Stall;
      if (isStall) this.#stalls += 1;
      // A stall counts as one failure for each minute that it took.
      const weight = isStall ? Math.min(FAILURES_MAX, stallMs / STALL_MS) : 1;
      if (!this.#isLost(this.#row.homeId))
        this.#failures.set(toId, (this.#failures.get(toId) ?? 0) + weight);
      throw error;
    }
  }

  /** Sends a round, and resolves when it is recorded. */
  send(round: Round, signal: AbortSignal, stallMs = LONG_STALL_MS): Promise<void> {
    const { store, clock } = this.#deps;
    return this.#lock.use(signal, async () => {
      using deadline = startDeadline(clock, "the copy", stallMs, signal);
      try {
        await this.#send(round, deadline.extend, deadline.signal);
      } catch (error) {
        signal.throwIfAborted();
        if (!deadline.signal.aborted) throw error;
        const [from, to] = [this.#row.homeId, round.toId].map(id => hostOf(store.view, id));
        throw new Stall(
          "deadline_exceeded",
          `no data from ${from} has arrived on ${to} for ${duration(stallMs)}: ` +
            "check the disks of both hosts, and run swarmd network doctor",
        );
      }
    });
  }

  /** Runs `work` while no round is in progress. */
  between<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#lock.use(signal, work);
  }

  get #row(): Standby {
    return standbyRow(this.#deps, this.#id);
  }

  #isLost(nodeId: string): boolean {
    return isGone(nodeOf(this.#deps.store.view, nodeId));
  }

  /** The node that gets the next round. Throws with the reasons if no node can. */
  async #choose(names: readonly string[], signal: AbortSignal): Promise<string> {
    const row = this.#row;
    const places = new Places(this.#deps.store.view, names);
    if (row.copy !== null && places.isAwaited(row.copy, this.#deps.clock.nowMs()))
      throw new SwarmError(
        "failed_precondition",
        `its standby is down: node ${row.copy.hostname} keeps the copy if it returns within minutes`,
      );
    // A node goes to the back of the list with every few failures.
    const penaltyOf = ({ id }: Node): number =>
      Math.floor((this.#failures.get(id) ?? 0) / FAILURES_MAX);
    const objections: string[] = [];
    for (const node of places.ranked(row).toSorted((a, b) => penaltyOf(a) - penaltyOf(b))) {
      const hasCopy = node.id === row.copy?.nodeId;
      if (hasCopy && places.isAwayBriefly(node.id)) return node.id;
      const objection =
        places.objection(node.id) ?? (hasCopy ? null : await this.#conflictOn(node, names, signal));
      if (objection === null) return node.id;
      objections.push(objection);
    }
    throw new SwarmError("failed_precondition", listed(objections) || "there is no other node");
  }

  /** Refuses a node with another volume of the same name: `swarmd volume use` could not tell them apart. */
  async #conflictOn(
    node: Node,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<string | null> {
    const { store, carrier } = this.#deps;
    const host = hostnameOf(node) || node.id;
    const question = { kind: "measure-volumes", names, waitMs: 0 } as const;
    const report = (await askAll(carrier, [node.id], question, signal)).answers.get(node.id);
    if (report === undefined) return `node ${host} does not answer`;
    const other = report.volumes.find(
      volume => !isReplaceable(store.view, this.#row.homeId, node.id, volume),
    );
    if (other === undefined) return null;
    return (
      whyIrreplaceable(store.view, node.id, other.name) ??
      `node ${host} has another volume ${other.name} (swarmd volume rm ${host}/${other.name})`
    );
  }

  /** If nothing was written since the last round, records it again with a new time, and returns true. */
  async #repeat(toId: string, names: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { clock, lease } = this.#deps;
    const { homeId, copy, names: recorded } = this.#row;
    // Only a reliable copy of the same volumes on the same node can be recorded again.
    if (copy?.nodeId !== toId || !deepEqual(names, recorded) || whyUnreliable(copy) !== null)
      return false;
    // This leader must have sent it, and not have repeated it too often.
    if (copy.round !== this.#sent.round || this.#sent.repeats >= UNCHANGED_ROUNDS_MAX) return false;
    if (this.#busyRounds > 0) {
      this.#busyRounds -= 1;
      return false;
    }
    const ticket = await lease.ticket(signal);
    const atMs = clock.nowMs();
    // `Lease` sees that a snapshot was recorded again only by its later `atMs`. If the clock has not
    // advanced, as after it was set back, send a new snapshot instead.
    if (atMs <= copy.atMs) return false;
    const question = { kind: "pool", standbyId: this.#id, names: [] } as const;
    const [homePool, standbyPool] = await Promise.all([
      this.#jobs.ask(homeId, { ...question, names, isSource: true, since: copy.round }, signal),
      this.#jobs.ask(toId, question, signal),
    ]);
    if (!isStillCurrent(copy, homePool, standbyPool)) {
      this.#busyRounds = ROUNDS_AFTER_CHANGE;
      return false;
    }
    const missingImage = await this.#images.whyMissingOn(toId, names, signal);
    await lease.record({ homeId, names, ticket, missingImage, copy: { ...copy, atMs } }, signal);
    this.#sent.repeats += 1;
    return true;
  }

  /** Checks that the round overwrites no newer data, transfers and records it, and drops the older rounds. */
  async #send(
    { toId, names, isLast }: Round,
    onProgress: () => void,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, ids, lease } = this.#deps;
    const standbyId = this.#id;
    const before = this.#row;
    const { homeId, nodeIds } = before;
    if (toId === homeId) throw new SwarmError("canceled", "the volumes have another home");
    if (before.isHomeEmpty && before.copy !== null) throw homeIsBehind();
    if (!nodeIds.includes(toId))
      await store.submit([patchOf("standbys", before, { nodeIds: [...nodeIds, toId] })], signal);
    const question = { kind: "pool", standbyId, names: [] } as const;
    const homePool = await this.#jobs.ask(homeId, { ...question, names, isSource: true }, signal);
    const standbyPool = await this.#jobs.ask(toId, question, signal);
    await this.#checkHome(before, homePool.rounds, signal);
    const round = roundId(store.view.index, ids.newId());
    // A new node may have rounds from earlier, which this round would replace.
    if (toId !== before.copy?.nodeId) {
      const candidate = { nodeId: toId, rounds: standbyPool.rounds };
      if (!mayDropRounds(store.view, before, candidate, homePool.rounds))
        throw new SwarmError(
          "failed_precondition",
          `node ${hostOf(store.view, toId)} has a copy that may be newer, which is kept first`,
        );
      await lease.write(row => sentTo(store.view, row, [toId], round), signal);
    }
    const shared = homePool.rounds.filter(roundOfHome => standbyPool.rounds.includes(roundOfHome));
    const isRepair = this.#needsRepair(before);
    const best = parentAmong(shared, before.copy);
    const parent = isRepair || best === this.#badParent ? null : best;
    const recorded = before.copy?.round ?? "";
    const bytes = parent === null ? await this.#bytesOf(homeId, names, signal) : 0;
    const ticket = await lease.ticket(signal);
    const atMs = clock.nowMs();
    const job = { id: ids.newId(), standbyId, round };
    const from = {
      nodeId: homeId,
      job: { ...job, action: "send-round", names, parent: parent ?? "", recorded, isLast },
    } as const;
    const to = { nodeId: toId, job: { ...job, action: "receive-round", bytes } } as const;
    await this.#transfer({ from, to }, parent, onProgress, signal);
    // Ask again, because either host may have rebooted meanwhile, with a damaged or older disk.
    const [home, standby] = await Promise.all([
      this.#jobs.ask(homeId, question, signal),
      this.#jobs.ask(toId, question, signal),
    ]);
    if (homePool.rounds.includes(recorded) && !home.rounds.includes(recorded)) throw homeIsBehind();
    const arrived = { nodeId: toId, round: job.round };
    const chain = chainOf(before.copy, { ...arrived, parent, epochs: [home.epoch, standby.epoch] });
    const copy = {
      ...arrived,
      hostname: hostOf(store.view, toId),
      atMs,
      chain,
      ...(homePool.omitted !== "" && { omitted: homePool.omitted }),
    };
    const missingImage = await this.#images.whyMissingOn(toId, names, signal);
    await lease.record({ homeId, names, ticket, copy, missingImage }, signal);
    this.#sent = { round: job.round, repeats: 0 };
    if (isRepair) this.#repair = { chainId: job.round, atMs: clock.monoMs() };
    // Drop only the rounds that were listed before the commit: a later leader may have recorded others.
    const drop = { action: "drop-rounds", standbyId } as const;
    for (const [nodeId, { rounds }] of [
      [toId, standbyPool],
      [homeId, homePool],
    ] as const)
      if (rounds.length > 0) await this.#jobs.run(nodeId, { ...drop, rounds }, signal);
  }

  /**
   * Throws if the home is older than the copy, which the round would replace. The home may have booted
   * from an older disk since `Upkeep` last checked.
   */
  async #checkHome(
    { copy }: Standby,
    ofHome: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    // A *detached* copy is one whose round the home lacks for a known reason.
    if (copy === null || copy.isDetached || ofHome.includes(copy.round)) return;
    if (nodeOf(this.#deps.store.view, copy.nodeId) === undefined) return;
    const question = { kind: "pool", standbyId: this.#id, names: [] } as const;
    const { rounds } = await this.#jobs.ask(copy.nodeId, question, signal);
    if (!homeHasCopy(copy, ofHome, rounds)) throw homeIsBehind();
  }

  /**
   * Whether to send a full copy, because a comparison has shown that the copy differs from its source. If
   * the copy from such a repair differs too, the next repair waits for `RETRY_AFTER_MS`. Changes are sent
   * meanwhile, because a damaged copy may still be better than none.
   */
  #needsRepair({ copy }: Standby): boolean {
    if (copy?.chain?.differs !== true) return false;
    if (copy.chain.id !== this.#repair?.chainId) return true;
    return this.#deps.clock.monoMs() - this.#repair.atMs >= RETRY_AFTER_MS;
  }

  async #transfer(
    ends: { readonly from: JobOnNode; readonly to: JobOnNode },
    parent: string | null,
    onProgress: () => void,
    signal: AbortSignal,
  ): Promise<void> {
    // The receiver comes first in the message, because it fails more often.
    const nodeIds = [ends.to.nodeId, ends.from.nodeId];
    let arrived = 0;
    const watch = async (total: number): Promise<void> => {
      if (nodeIds.some(id => this.#isLost(id)))
        throw new SwarmError("unavailable", "a node went down during the copy");
      if (total > arrived) onProgress();
      arrived = Math.max(arrived, total);
    };
    const endOn = await this.#jobs.connect(ends, watch, signal);
    // Wait for both ends: a failure at one breaks the other too, and either may report the cause.
    const results = await Promise.allSettled(nodeIds.map(endOn));
    const failed = results.filter(end => end.status === "rejected");
    const errors = failed.map(({ reason }) => errorMessage(reason));
    if (parent !== null && errors.some(text => REFUSED.test(text))) this.#badParent = parent;
    if (errors.length > 0)
      throw new SwarmError("failed_precondition", listed([...new Set(errors)]));
    this.#sentBytes = Math.max(
      ...results.map(end => (end.status === "fulfilled" ? end.value.bytes : 0)),
    );
  }

  async #bytesOf(nodeId: string, names: readonly string[], signal: AbortSignal): Promise<number> {
    const question = { kind: "measure-volumes", names, waitMs: MEASURE_WAIT_MS } as const;
    const { volumes } = await this.#jobs.ask(nodeId, question, signal);
    return volumes.reduce((sum, { size }) => sum + (size?.bytes ?? 0), 0);
  }
}
