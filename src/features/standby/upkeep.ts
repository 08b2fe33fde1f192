import { isSwarmError, SwarmError } from "../../base/errors.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import { askAll } from "../../model/node/ask.ts";
import type { PoolReport } from "../../model/node/standby-work.ts";
import { patchOf } from "../../model/state/change.ts";
import type { Standby } from "../../model/state/standby-rows.ts";
import {
  MOVED_AT_ONCE_MAX,
  moveOf,
  servicesToResume,
  stopsTasks,
} from "../../model/volumes/moves.ts";
import {
  detached,
  hasAllWrites,
  hostOf,
  whyNoStandbySupport,
} from "../../model/volumes/standbys.ts";
import { usersOf } from "../../model/volumes/users.ts";
import { elapsedMs } from "../../orchestrator/core/elapsed.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import { isInQuestion } from "./core/arming.ts";
import { homeHasCopy } from "./core/evidence.ts";
import { type Purpose, purposeOf } from "./core/purpose.ts";
import { type Lease, type StandbyDeps, standbyRow } from "./lease.ts";
import { OldCopies } from "./old-copies.ts";
import { PoolMoves } from "./pool-moves.ts";
import type { Rounds } from "./rounds.ts";

/** How long a home with a full pool keeps its last snapshot for an absent standby, to avoid a full copy. */
const PINNED_MS = 2 * MS_PER_MINUTE;
/** How long a standby stays while only some of its volumes are used. The removal of a stack takes less. */
const PARTLY_USED_MS = 10 * MS_PER_MINUTE;
/** The longest time for which the start of restored services delays a round. */
const START_WAIT_MS = 20_000;

interface UpkeepDeps extends StandbyDeps {
  readonly lease: Lease;
  readonly rounds: Rounds;
}

/**
 * Manages the life cycle of one standby on the leader: it moves the volumes into the pool, has `Rounds`
 * send their snapshots, and removes the standby when no service wants it. Before each round it makes sure
 * that the home still has its data, so that an empty or outdated home never overwrites the copy.
 *
 * The *pool* is a node's btrfs file system, which can take snapshots. A *round* sends one snapshot from the
 * volumes' home to the standby's node.
 */
export class Upkeep {
  readonly #id: string;
  readonly #deps: UpkeepDeps;
  readonly #jobs: NodeJobs;
  readonly #moves: PoolMoves;
  readonly #old: OldCopies;
  #wasUnwanted = false;
  /** Whether this leader has checked with both nodes that the home is not older than the copy. */
  #isConfirmed = false;
  #partlyUsedSinceMs: number | null = null;

  constructor(id: string, deps: UpkeepDeps) {
    this.#id = id;
    this.#deps = deps;
    this.#jobs = new NodeJobs({ ...deps, view: deps.store.view }, { awaitsLostNodes: false });
    this.#moves = new PoolMoves(deps);
    this.#old = new OldCopies(id, deps, this.#jobs);
  }

  /** Does what is due now. The messages of its errors are shown to users. */
  async step(signal: AbortSignal): Promise<void> {
    const { store, lease, rounds } = this.#deps;
    await this.#followRejoin(signal);
    const row = this.#row;
    const { state, names } = this.#purpose();
    // Wait one step, because a stack is redeployed service by service, and may ask for it again soon.
    const mayBeBrief = state === "unwanted" && !this.#wasUnwanted;
    this.#wasUnwanted = state === "unwanted";
    if (mayBeBrief) return;
    if (state === "stale") return this.#old.removeAll(signal);
    // The home has sent its last round at a shutdown, so the copy has all writes. Another round could only
    // disarm the standby, and so prevent the failover.
    if (hasAllWrites(row)) return;
    const home = nodeOf(store.view, row.homeId);
    const moves = names.flatMap(name => moveOf(store.view, name) ?? []);
    // Wait while the home is away, or a restore, failover or move may give the volumes another one.
    if (home?.status.state !== "ready" || isInQuestion(store.view, row) || moves.some(stopsTasks))
      return;
    const question = { kind: "pool", standbyId: this.#id, names } as const;
    const report = await this.#jobs.ask(row.homeId, question, signal);
    const { pooled } = report;
    const whyNoData = report.lack || null;
    const isOlder = whyNoData === null && (await this.#isHomeOlder(report.rounds, signal));
    await this.#protectCopy(whyNoData, isOlder, signal);
    if (state === "merged" || state === "unwanted") {
      await lease.disarm(signal);
      const mustLeave = state === "unwanted" && pooled !== "none";
      return mustLeave ? this.#leavePool(names, pooled, signal) : this.#old.removeAll(signal);
    }
    await this.#recordExitBlocker(null, signal);
    if (names.length > MOVED_AT_ONCE_MAX)
      refuse(`at most ${MOVED_AT_ONCE_MAX} volumes fail over together`);
    if (pooled !== "all") {
      const unsupported = whyNoStandbySupport(home);
      return unsupported ? refuse(unsupported) : this.#startMove("pool", names, signal);
    }
    if (!this.#isResuming(names)) await rounds.next(names, signal);
  }

  /** Whether restored services are still starting. The first round, a full copy, would slow them down. */
  #isResuming(names: readonly string[]): boolean {
    const { store, clock } = this.#deps;
    return store.view
      .table("moves")
      .unordered()
      .filter(
        move =>
          move.kind === "restore" &&
          move.phase === "done" &&
          move.names.some(name => names.includes(name)),
      )
      .some(
        move =>
          elapsedMs(clock.nowMs(), move.updatedAtMs) < START_WAIT_MS &&
          servicesToResume(store.view, move).length > 0,
      );
  }

  /** Cleans up old copies and snapshots. That can wait, so it must not delay a round. */
  async tidy(signal: AbortSignal): Promise<void> {
    const { store, rounds } = this.#deps;
    if (purposeOf(store.view, this.#row).state === "stale") return;
    await this.#old.setAside(signal);
    const { copy, homeId, nodeIds } = this.#row;
    if (isGone(nodeOf(store.view, homeId))) return;
    if (copy === null) {
      // The first round to a node may be waiting until that node's old rounds are saved.
      for (const id of nodeIds.filter(nodeId => !isGone(nodeOf(store.view, nodeId))))
        await rounds.between(() => this.#old.rescueRounds(id, signal), signal);
      return;
    }
    const former = nodeIds.filter(id => id !== copy.nodeId);
    if (former.length > 0) await rounds.between(() => this.#old.dropRounds(former, signal), signal);
    if (this.#isPinningHome()) await rounds.between(() => this.#unpinHome(signal), signal);
  }

  get #row(): Standby {
    return standbyRow(this.#deps, this.#id);
  }

  /**
   * What the standby is for now:
   * - `wanted`: services ask for it.
   * - `unused`: its services were removed, and may return. If only some were, it is `unwanted` after a
   *   while.
   * - `unwanted`: its services no longer ask for it.
   * - `merged`: its volumes belong to another standby now.
   * - `stale`: its volumes were removed, or have another home.
   */
  #purpose(): Purpose {
    const { store, clock } = this.#deps;
    const purpose = purposeOf(store.view, this.#row);
    const isPartlyUsed =
      purpose.state === "unused" &&
      purpose.names.some(name => usersOf(store.view, name).length > 0);
    this.#partlyUsedSinceMs = isPartlyUsed ? (this.#partlyUsedSinceMs ?? clock.monoMs()) : null;
    const forMs = clock.monoMs() - (this.#partlyUsedSinceMs ?? clock.monoMs());
    return forMs < PARTLY_USED_MS ? purpose : { ...purpose, state: "unwanted" };
  }

  /** Finds the copy again after its host has rejoined: the host is then a new node with the same pool. */
  async #followRejoin(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const row = this.#row;
    const { copy, homeId, nodeIds } = row;
    if (copy === null || !isGone(nodeOf(store.view, copy.nodeId))) return;
    const question = { kind: "pool", standbyId: this.#id, names: [] } as const;
    for (const node of store.view.nodesByHostname(copy.hostname)) {
      const { id, status } = node;
      if (
        // Skip nodes that cannot hold a copy now, or that the row already knows.
        status.state !== "ready" ||
        whyNoStandbySupport(node) ||
        [homeId, ...nodeIds].includes(id)
      )
        continue;
      if ((await this.#jobs.ask(id, question, signal)).rounds.length === 0) continue;
      const fields = { copy: { ...copy, nodeId: id }, nodeIds: [...nodeIds, id], isArmed: false };
      await store.submit([patchOf("standbys", row, fields)], signal);
      return;
    }
  }

  /** Whether the home, which has the rounds `present`, is older than the copy, as on a restored disk. */
  async #isHomeOlder(present: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { store, rounds, carrier } = this.#deps;
    if (this.#isConfirmed && present.includes(this.#row.copy?.round ?? "")) return false;
    return rounds.between(async () => {
      const { copy, homeId, isHomeEmpty = false } = this.#row;
      const standbyNode = nodeOf(store.view, copy?.nodeId ?? "");
      if (copy === null || copy.isDetached || standbyNode === undefined) return false;
      const question = { kind: "pool", standbyId: this.#id, names: [] } as const;
      const homePool = await this.#jobs.ask(homeId, question, signal);
      const { answers, silent } = await askAll(
        carrier,
        isGone(standbyNode) ? [] : [standbyNode.id],
        question,
        signal,
      );
      const standbyPool = answers.get(standbyNode.id);
      // With a single manager, require the standby's answer: the row may be as old as the home's disk.
      if (silent.size > 0 && store.view.table("members").size < 2)
        refuse(`node ${copy.hostname}: ${silent.get(standbyNode.id)}`);
      // Without the standby's answer, judge by the row alone.
      if (standbyPool === undefined) return isHomeEmpty || !homePool.rounds.includes(copy.round);
      this.#isConfirmed = homeHasCopy(copy, homePool.rounds, standbyPool.rounds);
      return !this.#isConfirmed;
    }, signal);
  }

  /**
   * If the home's data is missing or older than the copy, records that and throws, so that no round
   * replaces the copy. When the home has data again, that may be an older backup or an empty volume, so
   * the copy is first saved as volumes.
   */
  async #protectCopy(missing: string | null, isOlder: boolean, signal: AbortSignal): Promise<void> {
    const { copy, homeId, names, isHomeEmpty = false, isHomeOlder = false } = this.#row;
    // If the home has older data, its services stop (`isHomeOlder`) until the user chooses between it and
    // the copy. That wait begins only while the standby's node is up, because otherwise there is no choice.
    const mustWait =
      isOlder && (isHomeOlder || !isGone(nodeOf(this.#deps.store.view, copy?.nodeId ?? "")));
    const keep = `swarmd volume use ${hostOf(this.#deps.store.view, homeId)}/${names[0]}`;
    const whyNoData = isOlder
      ? `its disk has gone back in time (to continue with that older data: ${keep})`
      : missing;
    // The home has data again. In the row, `isHomeEmpty` stands for both missing and older data.
    if (isHomeEmpty && whyNoData === null && copy !== null) {
      if (nodeOf(this.#deps.store.view, copy.nodeId))
        await this.#old.keepAsVolumes(this.#row, copy, signal);
    }
    if (isHomeEmpty !== (whyNoData !== null) || isHomeOlder !== mustWait) {
      const change = patchOf("standbys", this.#row, {
        isHomeEmpty: whyNoData !== null,
        isHomeOlder: mustWait,
        ...(missing !== null && detached(this.#row)),
      });
      await this.#deps.store.submit([change], signal);
    }
    if (whyNoData !== null) refuse(whyNoData);
  }

  /** Starts the move out of the pool. Rounds continue until it is done, as it may be blocked for long. */
  async #leavePool(
    names: readonly string[],
    pooled: PoolReport["pooled"],
    signal: AbortSignal,
  ): Promise<void> {
    let blocker: string | null = null;
    try {
      await this.#startMove("unpool", names, signal);
    } catch (error) {
      if (!isSwarmError(error, "failed_precondition")) throw error;
      blocker = error.message;
    }
    await this.#recordExitBlocker(blocker, signal);
    if (pooled === "all" && this.#row.copy !== null) await this.#deps.rounds.next(names, signal);
  }

  /** Records why the volumes cannot leave the pool. */
  async #recordExitBlocker(blocker: string | null, signal: AbortSignal): Promise<void> {
    const exitObstacle = blocker ?? "";
    if (exitObstacle !== (this.#row.exitObstacle ?? ""))
      await this.#deps.lease.write(() => ({ exitObstacle }), signal);
  }

  /**
   * Whether the home's pool is full, and an old snapshot may be what fills it: the snapshot keeps the
   * blocks of deleted files while the standby is away.
   */
  #isPinningHome(): boolean {
    const { store, clock } = this.#deps;
    const { copy, homeId, names } = this.#row;
    return (
      nodeOf(store.view, homeId)?.description?.pool?.shortage === "full" &&
      copy !== null &&
      !this.#row.isHomeEmpty &&
      clock.nowMs() - copy.atMs > PINNED_MS &&
      names.every(name => moveOf(store.view, name) === undefined)
    );
  }

  /** Removes the home's snapshots to make room for live data. The next round is then a whole copy. */
  async #unpinHome(signal: AbortSignal): Promise<void> {
    const { homeId } = this.#row;
    const standbyId = this.#id;
    const question = { kind: "pool", standbyId, names: this.#row.names } as const;
    const { rounds, lack: whyNoData } = await this.#jobs.ask(homeId, question, signal);
    if (rounds.length === 0 || whyNoData !== "") return;
    // Record first that the home will lack the copy's round, so that this is not mistaken for an older
    // disk. The commit also proves that no later leader has recorded one of these rounds as the copy.
    await this.#deps.lease.write(detached, signal);
    if (this.#row.homeId === homeId && this.#isPinningHome())
      await this.#jobs.run(homeId, { action: "drop-rounds", standbyId, rounds }, signal);
  }

  /** Starts a move of the volumes into the pool or out of it. */
  async #startMove(
    kind: "pool" | "unpool",
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const { store } = this.#deps;
    const { view } = store;
    const toId = this.#row.homeId;
    if (this.#moves.isBusy(toId, names)) return;
    const services = names.flatMap(name => usersOf(view, name)).map(({ service }) => service);
    // Identifies the attempt. The sum changes with each update of one of the services.
    const triedFor = `${kind} ${services.reduce((sum, { specVersion }) => sum + specVersion, 0)}`;
    // Each attempt may restart the services, so it is repeated only after a user has updated one of them.
    if (this.#row.triedFor === triedFor) {
      const moves = view.table("moves").unordered();
      const failed = moves.find(
        move => move.kind === kind && move.message && move.names[0] === names[0],
      );
      const remedy = `To try again: swarmd service update --force ${services[0]?.spec.Name}`;
      const failure = failed && `its data could not be copied (${failed.message}). ${remedy}`;
      const recorded = kind === "pool" ? this.#row.reason : this.#row.exitObstacle;
      refuse(failure ?? (recorded || remedy));
    }
    const row = await this.#moves.plan(kind, toId, names, signal);
    // Check again: measuring takes time, in which a rollback may have undone the change of the label.
    const isUnwanted = this.#purpose().state === "unwanted";
    if (row === null || isUnwanted !== (kind === "unpool")) return;
    const fence = patchOf("standbys", this.#row, { reason: "", triedFor });
    await store.submit([fence, { op: "create", table: "moves", row }], signal);
  }
}

function refuse(reason: string): never {
  throw new SwarmError("failed_precondition", reason);
}
