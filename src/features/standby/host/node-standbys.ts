import type { Duplex } from "node:stream";
import { TaskGroup } from "../../../base/async.ts";
import { errorMessage } from "../../../base/errors.ts";
import { Turns } from "../../../base/turns.ts";
import { dataFolderOf, dataPathOf } from "../../../engine/pool-links.ts";
import { isVolumeHold } from "../../../engine/volume-hold.ts";
import type { Answerers, Question } from "../../../model/node/questions.ts";
import type {
  PooledStage,
  PoolReport,
  RoundJob,
  StandbyJob,
} from "../../../model/node/standby-work.ts";
import type { NodeDescription } from "../../../model/state/rows.ts";
import type { TaskStandbys } from "../../../worker/docker/executor.ts";
import type { CreatedContainer } from "../../../worker/executor.ts";
import type { HostVolumes, PoolWorker } from "../../volumes/host/host-volumes.ts";
import type { AroundSnapshot, VolumeSnapshot } from "../../volumes/host/snapshot.ts";
import { bootId, Epoch } from "./epoch.ts";
import { KernelGateRules } from "./gate-rules.ts";
import { Gates } from "./gates.ts";
import { omittedFrom } from "./omissions.ts";
import { backupSnapshotsIn, Pool, type PoolDeps, removeSubvolume } from "./pool.ts";
import { PoolMeter } from "./pool-meter.ts";
import {
  Pooling,
  type PoolingDeps,
  placesOf,
  pooledPart,
  straysOf,
  subvolumeOf,
} from "./pooling.ts";
import { missingPrerequisite } from "./prerequisites.ts";
import { Snapshots } from "./snapshots.ts";

const RECHECK_PREREQUISITES_MS = 10_000;

export interface NodeStandbysDeps extends Omit<PoolingDeps, "pool">, PoolDeps {
  readonly perform: HostVolumes["perform"];
}

/**
 * Everything that a node does for standbys, both as a home and as the holder of a copy. It connects the
 * parts in this directory to the leader's requests and to the node's tasks (docs/design/standby.md).
 *
 * A *round* is a snapshot that the home sends to the standby. Snapshots need the volumes in the *pool*, a
 * btrfs file system (pool.ts). A *gate* silences the containers of a home that is cut off (gates.ts). The
 * *epoch* is an id that changes when the host boots after a crash.
 */
export class NodeStandbys implements PoolWorker, TaskStandbys {
  readonly answers: Answerers<"gate" | "pool" | "round-digest">;
  readonly #deps: NodeStandbysDeps;
  readonly #pool: Pool;
  readonly #meter: PoolMeter;
  readonly #pooling: Pooling;
  readonly #snapshots: Snapshots;
  readonly #gates: Gates;
  readonly #epoch: Epoch;
  readonly #creations = new Turns();
  /** The groups of volumes whose copy into the pool has failed. A retry would delay each start. */
  readonly #failedEntries = new Set<string>();
  /** The cached result of `missingPrerequisite`. */
  #missing: { readonly text: string | null; readonly untilMs: number } = { text: null, untilMs: 0 };

  constructor(
    options: { readonly runDir: string; readonly gatesDir: string; readonly epochFile: string },
    deps: NodeStandbysDeps,
  ) {
    const { clock, ids } = deps;
    const pool = new Pool(deps);
    this.#deps = deps;
    this.#pool = pool;
    this.#meter = new PoolMeter({ ...deps, pool });
    this.#pooling = new Pooling(options.runDir, { ...deps, pool });
    this.#snapshots = new Snapshots({ ...deps, pool });
    const rules = new KernelGateRules(options.gatesDir, deps);
    this.#gates = new Gates(ids.newId(), {
      rules,
      clock,
      isMounted: (names, signal) => this.#snapshots.volumes.isMounted(names, signal),
    });
    this.#epoch = new Epoch(options.epochFile, { ...deps, bootId });
    this.answers = {
      gate: (question, signal) => this.#gates.answer(question, signal),
      pool: (question, signal) => this.#report(question, signal),
      "round-digest": (question, signal) => this.#snapshots.digests.answer(question, signal),
    };
  }

  async run(signal: AbortSignal): Promise<void> {
    const group = new TaskGroup(signal);
    group.start("pool", inner => this.#pool.run(inner));
    group.start("pool meter", inner => this.#meter.run(inner));
    try {
      await group.ended();
    } finally {
      await group.close().finally(() => this.#snapshots.digests.close());
    }
  }

  /** Sends the last rounds at a shutdown, after the Engine has stopped. Failures are only logged. */
  async sendLastRounds(): Promise<void> {
    const { logger } = this.#deps;
    this.#snapshots.volumes.shutDown();
    try {
      const volumes = await this.#gates.shutDown();
      if (volumes.length > 0)
        logger.warn("standbys lack the last writes before the shutdown", { volumes });
    } catch (error) {
      logger.warn("cannot send the last writes to standbys", { error: errorMessage(error) });
    }
  }

  /** Waits for the gates to open before the daemon ends, so that the containers keep answering. */
  async stop(): Promise<void> {
    await this.#epoch.stop();
    if (await this.#gates.openForGood()) return;
    this.#deps.logger.warn(
      "no leader has paused the failover: services with a standby stop answering",
    );
  }

  async describe(): Promise<Pick<NodeDescription, "standbyLack" | "pool">> {
    const nowMs = this.#deps.clock.monoMs();
    if (nowMs >= this.#missing.untilMs) {
      const text = await missingPrerequisite();
      this.#missing = {
        text,
        untilMs: text === null ? Number.POSITIVE_INFINITY : nowMs + RECHECK_PREREQUISITES_MS,
      };
    }
    const { text } = this.#missing;
    return { ...(text !== null && { standbyLack: text }), ...(await this.#meter.describe()) };
  }

  work(job: StandbyJob, signal: AbortSignal): Promise<void> {
    if (job.action === "pool") return this.#pooling.work(job, signal);
    if (job.action === "promote") return this.#snapshots.promote(job, signal);
    return this.#snapshots.drop(job.standbyId, job.rounds, signal);
  }

  createStage(
    stageId: string,
    name: string,
    pooled: PooledStage,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#pooling.createStage(stageId, name, pooled, signal);
  }

  transfer(job: RoundJob, stream: Duplex, signal: AbortSignal): Promise<void> {
    return this.#snapshots.transfer(job, stream, signal);
  }

  /**
   * Creates a container, and then puts its new, restored or moved volumes into the pool, which saves a
   * restart later. The container comes first, because the Engine gives a new volume the owner from the
   * image only while the volume is an ordinary directory, and not a link into the pool.
   */
  create(
    names: readonly string[],
    { create, remove }: Parameters<TaskStandbys["create"]>[1],
    signal: AbortSignal,
  ): Promise<CreatedContainer> {
    return this.#creations.take(names[0] ?? "", async () => {
      await this.#pool.findIfUsed(signal);
      // `dataFolderOf` throws if a volume's data is missing from the pool.
      for (const { volume } of await placesOf(this.#deps, names, signal))
        await dataFolderOf(volume);
      const created = await create();
      if (created.existed || !(await this.#enterPool(names, created.id, signal))) return created;
      // Create the container again, because it may mount single files from their old place.
      await remove(created.id);
      return create();
    });
  }

  start(names: readonly string[], start: () => Promise<void>, signal: AbortSignal): Promise<void> {
    return this.#gates.whileOpen(names, start, signal);
  }

  /**
   * Snapshots the volumes atomically, without pausing them. Null unless one snapshot covers all their
   * files.
   */
  async snapshot(
    names: readonly string[],
    signal: AbortSignal,
    around?: AroundSnapshot,
    copyId?: string,
  ): Promise<VolumeSnapshot | null> {
    const volumes = await placesOf(this.#deps, names, signal);
    const source = subvolumeOf(volumes);
    // All volumes must exist, and be in the same subvolume of the pool.
    if (source === undefined || volumes.length < names.length || straysOf(volumes).length > 0)
      return null;
    await this.#pool.find(signal);
    // `dataFolderOf` throws if a volume's data is missing from the pool.
    for (const { volume } of volumes) await dataFolderOf(volume);
    if ((await omittedFrom(volumes, signal)) !== null) return null;
    const subvolume = await this.#pool.snapshotForBackup(source, signal, around, copyId);
    const folders = names.map(name => {
      const { folder = "" } = volumes.find(({ volume }) => volume.Name === name)?.place ?? {};
      return dataPathOf({ subvolume, folder });
    });
    return { folders, remove: () => removeSubvolume(subvolume, new AbortController().signal) };
  }

  /**
   * The snapshots that `snapshot` has made, even before a restart. A broken pool is an error only if it
   * has one of `names`.
   */
  async backupSnapshots(
    signal: AbortSignal,
    names?: readonly string[],
  ): Promise<readonly VolumeSnapshot[]> {
    const mount = await this.#pool.findIfUsed(signal, names);
    return mount === null ? [] : backupSnapshotsIn(mount);
  }

  /** Tells the leader the standby's rounds and the state of its volumes. Empty texts mean no problem. */
  async #report(
    { standbyId, names, isSource, since }: Question<"pool">,
    signal: AbortSignal,
  ): Promise<PoolReport> {
    const rounds = await this.#snapshots.list(standbyId, signal);
    const volumes = names.length === 0 ? [] : await this.#snapshots.volumes.placesOf(names, signal);
    const missing = names.find(name => volumes.every(({ volume }) => volume.Name !== name));
    const folders = Promise.all(volumes.map(({ volume }) => dataFolderOf(volume)));
    const whyNoData = await folders.then(
      () => (missing ? `volume ${missing} is missing` : ""),
      errorMessage,
    );
    const canSend = isSource && whyNoData === "";
    const omitted = canSend ? ((await omittedFrom(volumes, signal)) ?? "") : "";
    const pooled = pooledPart(volumes);
    const subvolume = whyNoData === "" && pooled === "all" ? subvolumeOf(volumes) : undefined;
    // `since` is the id of a round. If nothing was written after it, the leader need not have a new one
    // sent.
    const isUnchanged =
      since !== undefined &&
      subvolume !== undefined &&
      (await this.#snapshots.isCurrent(standbyId, since, subvolume, signal));
    const epoch = await this.#epoch.read();
    return { rounds, pooled, lack: whyNoData, epoch, omitted, ...(isUnchanged && { isUnchanged }) };
  }

  /** Copies the volumes into the pool, and returns whether it has tried. A failure is only logged. */
  async #enterPool(names: readonly string[], ownId: string, signal: AbortSignal): Promise<boolean> {
    const { engine, ids, clock, logger, perform } = this.#deps;
    const strays = straysOf(await placesOf(this.#deps, names, signal));
    // The *strays* are the volumes that are not yet in the subvolume that the group shares in the pool.
    if (strays.length === 0 || this.#failedEntries.has(strays.join())) return false;
    const filters = { volume: [...strays], status: ["created", "running", "paused", "restarting"] };
    const users = await engine.docker(signal).listContainers({ all: true, filters });
    // If other containers use the volumes, leave it to the leader, which stops them all with a move.
    if (users.some(user => user.Id !== ownId && !isVolumeHold(user))) return false;
    const stageId = ids.newId();
    const job = { stageId, names, isPooled: true, flushedAtMs: clock.nowMs(), isLast: true };
    // Wait for the job even if the task is given up, because no container may start while it runs.
    const never = new AbortController().signal;
    for (const step of [
      { action: "pool", ...job },
      { action: "discard", stageId },
    ] as const) {
      await perform(ids.newId(), step, never).catch((error: unknown) => {
        this.#failedEntries.add(strays.join());
        logger.warn("cannot put volumes into the pool", { names, error: errorMessage(error) });
      });
    }
    return true;
  }
}
