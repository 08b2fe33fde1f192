import { SwarmError } from "../../base/errors.ts";
import { patchOf } from "../../model/state/change.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import type { Standby, StandbyCopy } from "../../model/state/standby-rows.ts";
import type { LostWrites } from "../../model/state/volume-rows.ts";
import { isHome, recordOn, tasksMounting } from "../../model/volumes/homes.ts";
import { lostWritesOf } from "../../model/volumes/lost-writes.ts";
import { indexOfRound, sentTo } from "../../model/volumes/standbys.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import { fenced, mayDestroy, mayDropRounds } from "../volumes/core/guard.ts";
import { recordReplaced } from "../volumes/core/move-end.ts";
import type { NodeJobs } from "../volumes/node-jobs.ts";
import { replacedName } from "../volumes/replaced-name.ts";
import { type StandbyDeps, standbyRow } from "./lease.ts";

/** The number of the step `lostWrites` in src/migrations/rows. */
const LOST_WRITES_MIGRATION = 4;

/**
 * Cleans up after one standby, on the leader: the volumes on the old home of a failover, and the
 * snapshots on nodes that no longer hold the copy. Data is removed only if that is provably safe.
 * Otherwise it is kept as ordinary volumes under a new name.
 *
 * A *round* is a snapshot that the volumes' home has sent to the standby. `mayDestroy` gives a *permit* to
 * replace data, and `fenced` makes a commit fail if the rows behind that permit have changed.
 */
export class OldCopies {
  readonly #id: string;
  readonly #deps: StandbyDeps;
  readonly #jobs: NodeJobs;
  /** When `rescueRounds` first found rounds to save. A retry then gives their volumes the same names. */
  #foundAtMs: number | null = null;

  constructor(id: string, deps: StandbyDeps, jobs: NodeJobs) {
    this.#id = id;
    this.#deps = deps;
    this.#jobs = jobs;
  }

  get #row(): Standby {
    return standbyRow(this.#deps, this.#id);
  }

  /** Renames the volumes on the old home of a failover, to preserve the writes that the standby lacked. */
  async setAside(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const { view } = store;
    const { failover, names } = this.#row;
    for (const record of names.flatMap(name => view.volumesNamed(name))) {
      const { nodeId, name } = record;
      const lost = lostWritesOf(recordOn(view, nodeId, name));
      const isFree =
        nodeOf(view, nodeId)?.status.state === "ready" &&
        !tasksMounting(view, nodeId, names).some(occupiesNode);
      if (lost === undefined || !isFree) continue;
      const permit = mayDestroy(view, { action: "replace", nodeId, name, force: true });
      // A string is the reason for a refusal.
      if (typeof permit === "string") continue;
      const volume = { name: permit.name, keptAs: replacedName(name, lost.atMs) };
      await store.submit(fenced([permit], [recordReplaced(view, nodeId, volume)]), signal);
      // Rename the volume, and then delete the record of its old name.
      await this.#jobs.run(nodeId, { action: "set-aside", ...volume }, signal);
      const left = recordOn(view, nodeId, name);
      if (left === undefined || isHome(left)) continue;
      const removal = {
        op: "delete",
        table: "volumes",
        id: left.id,
        ifVersion: left.version,
      } as const;
      await store.submit([removal], signal);
    }
    if (failover === undefined || failover.keptAs !== undefined) return;
    // STORED(0.4): its records get `lostWrites` from a migration, and would look done until then.
    const [cluster] = view.table("cluster").all();
    if (cluster && (cluster.lastMigration ?? 0) < LOST_WRITES_MIGRATION) return;
    // `keptAs` tells that the old home no longer needs the names of these volumes.
    const isDone = failover.names.every(
      name => !lostWritesOf(recordOn(view, failover.fromId, name)),
    );
    if (!isDone || this.#row.failover?.atMs !== failover.atMs) return;
    const keptAs = failover.names.map(name => replacedName(name, failover.atMs));
    await store.submit(
      [patchOf("standbys", this.#row, { failover: { ...failover, keptAs } })],
      signal,
    );
  }

  /** Whether the home still has the data. */
  async #isOnHome({ names, homeId, isHomeEmpty }: Standby, signal: AbortSignal): Promise<boolean> {
    const { view } = this.#deps.store;
    if (isHomeEmpty || nodeOf(view, homeId)?.status.state !== "ready") return false;
    const question = { kind: "measure-volumes", names, waitMs: 0 } as const;
    const { volumes } = await this.#jobs.ask(homeId, question, signal);
    const has = (name: string): boolean =>
      volumes.some(volume => volume.name === name && volume.obstacle === "");
    return names.every(has);
  }

  /** Turns a standby's copy into ordinary volumes, because it may be all that is left of the data. */
  async keepAsVolumes(
    row: Standby,
    { nodeId, round, atMs }: Pick<StandbyCopy, "nodeId" | "round" | "atMs">,
    signal: AbortSignal,
    lost?: Omit<LostWrites, "name">,
  ): Promise<void> {
    const { store, ids, logger } = this.#deps;
    const volumes = row.names.map(name => ({ name, as: replacedName(name, atMs) }));
    const records = volumes.map(({ name, as }) =>
      recordReplaced(store.view, nodeId, { name, keptAs: as }, lost && { ...lost, name }),
    );
    await store.submit(records, signal);
    const question = {
      kind: "measure-volumes",
      names: volumes.map(({ as }) => as),
      waitMs: 0,
    } as const;
    const { volumes: made } = await this.#jobs.ask(nodeId, question, signal);
    const toCreate = volumes.flatMap(({ name, as }) => {
      const found = made.find(volume => volume.name === as);
      // Skip a volume that an earlier attempt has created: users may have changed it since.
      if (found?.isEmpty === false) return [];
      const permit = mayDestroy(store.view, {
        action: "replace",
        nodeId,
        name: as,
        found,
        force: false,
      });
      if (typeof permit === "string") throw new SwarmError("failed_precondition", permit);
      return { name, permit };
    });
    if (toCreate.length === 0) return;
    // This commit changes nothing, but fails if the rows on which the permits rest have changed.
    const permits = toCreate.map(({ permit }) => permit);
    await store.submit(fenced(permits, []), signal);
    const missing = toCreate.map(({ name, permit }) => ({ name, as: permit.name }));
    const job = { stageId: ids.newId(), standbyId: row.id, round, volumes: missing };
    await this.#jobs.run(nodeId, { action: "promote", ...job }, signal);
    await this.#jobs.run(nodeId, { action: "discard", stageId: job.stageId }, signal);
    logger.info("the last copy of a standby is kept", { volumes: volumes.map(({ as }) => as) });
  }

  /**
   * Returns the ids of the standby's rounds on a node, before they are dropped. If they may have writes
   * that the home lacks, as after the cluster was reset to older disks, it first saves the newest round
   * as volumes.
   */
  async rescueRounds(nodeId: string, signal: AbortSignal): Promise<readonly string[]> {
    const { store, clock } = this.#deps;
    const question = { kind: "pool", standbyId: this.#id, names: [] } as const;
    const { rounds } = await this.#jobs.ask(nodeId, question, signal);
    const row = this.#row;
    const isInUse = nodeId === row.homeId || nodeId === row.copy?.nodeId;
    // The rounds can go if the cluster's state shows that they were sent to this node, or if the home has
    // one of them too. The first test needs no request, so it is tried first, with an empty list for the
    // home.
    if (isInUse || mayDropRounds(store.view, row, { nodeId, rounds }, [])) return rounds;
    const home = isGone(nodeOf(store.view, row.homeId))
      ? null
      : await this.#jobs.ask(row.homeId, question, signal);
    if (
      row.names.length === 0 ||
      mayDropRounds(store.view, row, { nodeId, rounds }, home?.rounds ?? [])
    )
      return rounds;
    const [round = ""] = rounds.toSorted((a, b) => indexOfRound(b) - indexOfRound(a));
    this.#foundAtMs ??= clock.nowMs();
    const atMs = this.#foundAtMs;
    await this.keepAsVolumes(row, { nodeId, round, atMs }, signal, {
      toId: row.homeId,
      atMs,
      dataAtMs: atMs,
      cause: "older disk",
    });
    await store.submit(
      [patchOf("standbys", this.#row, sentTo(store.view, this.#row, [nodeId], round))],
      signal,
    );
    this.#foundAtMs = null;
    return rounds;
  }

  /** Removes the standby. Its row stays until every node has removed its snapshots. */
  async removeAll(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const before = this.#row;
    // If the home lacks the data, save the copy as volumes first, or wait until its node is ready.
    const standbyNode = nodeOf(store.view, before.copy?.nodeId ?? "");
    if (
      before.copy !== null &&
      standbyNode !== undefined &&
      !(await this.#isOnHome(before, signal))
    ) {
      if (standbyNode.status.state !== "ready") return;
      await this.keepAsVolumes(before, before.copy, signal);
    }
    if (before.copy !== null || before.isArmed)
      await store.submit([patchOf("standbys", before, { copy: null, isArmed: false })], signal);
    const { homeId, nodeIds } = this.#row;
    const left = await this.dropRounds([...nodeIds, homeId], signal);
    const { id, version } = this.#row;
    if (left.length > 0) return;
    await store.submit([{ op: "delete", table: "standbys", id, ifVersion: version }], signal);
  }

  /** Removes the standby's snapshots from the nodes. Returns the nodes that must be asked again. */
  async dropRounds(nodeIds: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    const { store } = this.#deps;
    const standbyId = this.#id;
    const away: string[] = [];
    for (const nodeId of nodeIds) {
      const state = nodeOf(store.view, nodeId)?.status.state;
      if (state !== undefined && state !== "ready") {
        away.push(nodeId);
        continue;
      }
      // Undefined if the node was removed: then only its id is taken off the row.
      const rounds = state && (await this.rescueRounds(nodeId, signal));
      const { copy, homeId } = this.#row;
      // The present copy and its home keep their rounds.
      if (copy !== null && (copy.nodeId === nodeId || homeId === nodeId)) continue;
      // This empty commit succeeds only if this manager is still the leader. So no later leader has
      // recorded one of the listed rounds as the copy.
      await store.submit([patchOf("standbys", this.#row, {})], signal);
      if (rounds)
        await this.#jobs.run(nodeId, { action: "drop-rounds", standbyId, rounds }, signal);
      const others = this.#row.nodeIds.filter(id => id !== nodeId);
      await store.submit([patchOf("standbys", this.#row, { nodeIds: others })], signal);
    }
    return away;
  }
}
