import { join } from "node:path";
import { withDeadline } from "../../../base/deadline.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { listed } from "../../../base/text.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { dataPathOf } from "../../../engine/pool-links.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { CLUSTER_LABEL } from "../../../worker/core/container-config.ts";
import { runningContainers } from "../../volumes/host/folders.ts";
import { bytesOf } from "../../volumes/host/measure.ts";
import { outputOf } from "../../volumes/host/programs.ts";
import { Stages } from "../../volumes/host/stages.ts";
import { exitRoomOf } from "../core/pool-size.ts";
import { Pool, type PooledVolume, pooledVolumes, removeSubvolume } from "./pool.ts";
import { PoolFile } from "./pool-file.ts";
import { Pooling, type PoolingDeps } from "./pooling.ts";

const LIST_MS = 10 * MS_PER_S;

/**
 * Turns pooled volumes into ordinary volumes when a host leaves its cluster, because nothing would
 * mount the pool after the next reboot (docs/design/pool.md).
 */
export class PoolExit {
  readonly #runDir: string;
  readonly #deps: PoolingDeps;

  private constructor(runDir: string, deps: Omit<PoolingDeps, "pool">) {
    this.#runDir = runDir;
    this.#deps = { ...deps, pool: new Pool(deps) };
  }

  /**
   * Null if no volume is in the pool. Throws if `run` would fail. It changes nothing, so the node may
   * still be working.
   */
  static async prepare(
    { runDir, force }: { readonly runDir: string; readonly force: boolean },
    deps: Omit<PoolingDeps, "pool">,
    signal: AbortSignal,
  ): Promise<PoolExit | null> {
    const exit = new PoolExit(runDir, deps);
    const volumes = await exit.#volumesToTake(signal);
    if (volumes.length === 0) return null;
    await exit.#check(volumes, force, signal);
    return exit;
  }

  /**
   * The pooled volumes. It returns none if the Engine is broken, because such a host must still be able
   * to leave. swarmd's package then still refuses to be uninstalled.
   */
  async #volumesToTake(signal: AbortSignal): Promise<readonly PooledVolume[]> {
    const { engine, clock, logger } = this.#deps;
    try {
      return await withDeadline(clock, "the list of volumes", LIST_MS, signal, inner =>
        pooledVolumes(engine, inner),
      );
    } catch (error) {
      signal.throwIfAborted();
      const text = "cannot look for volumes in the pool: run swarmd leave again when Docker works";
      logger.warn(text, { error: errorMessage(error) });
      return [];
    }
  }

  async #check(
    volumes: readonly PooledVolume[],
    force: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { engine, pool } = this.#deps;
    const paths = await pool.mountOnly(signal);
    if (paths === null) return;
    for (const { name, labels, volumes: used } of await runningContainers(engine, signal)) {
      const volume = volumes.find(pooled => used.includes(pooled.name));
      if (volume === undefined) continue;
      if (labels[CLUSTER_LABEL] === undefined)
        throw refusal(volumes, `container ${name} uses ${volume.name}: stop it first`);
      // The container is a task. It may have writes that its standby lacks, so only `--force` lets it
      // leave.
      if (!force) throw wouldFailOver(volume.name);
    }
    let bytes = 0;
    for (const { place } of volumes) bytes += await bytesOf(dataPathOf(place), signal);
    const room = exitRoomOf(await (await PoolFile.open(paths, signal)).measure());
    if (bytes <= room) return;
    throw refusal(
      volumes,
      `the disk has no room for that: ${formatBytes(bytes)} needed, ${formatBytes(room)} free. ` +
        "Free some space, or move the volumes to another host and remove them here",
    );
  }

  /**
   * Copies the volumes out of the pool. No task or other `Pool` may be working meanwhile. It is safe to
   * repeat after a failure.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { engine, pool, ids, clock } = this.#deps;
    // Without the pool's file, there is no data that a reboot could hide.
    if ((await pool.find(signal)) === null) return;
    const stages = new Stages(engine);
    const pooling = new Pooling(this.#runDir, this.#deps);
    const volumes = await pooledVolumes(engine, signal);
    try {
      await stages.discard(() => true, signal);
      for (const { name } of volumes) {
        const job = { action: "pool", stageId: ids.newId(), names: [name] } as const;
        await pooling
          .work({ ...job, isPooled: false, flushedAtMs: clock.nowMs(), isLast: true }, signal)
          .finally(() => stages.discard(id => id === job.stageId, new AbortController().signal));
      }
    } catch (error) {
      signal.throwIfAborted();
      const why = `${errorMessage(error)}. The node has left: run swarmd leave again to finish this`;
      throw refusal(await pooledVolumes(engine, signal), why);
    }
    for (const subvolume of new Set(volumes.map(({ place }) => place.subvolume))) {
      for (const path of await snapshotsOf(subvolume, signal)) await removeSubvolume(path, signal);
    }
    await pool.tend(signal);
    await pool.mounted?.sizer.giveBack(signal);
  }
}

/** The snapshots of this host's own data. Copies from other hosts may be the last ones, and stay. */
async function snapshotsOf(subvolume: string, signal: AbortSignal): Promise<readonly string[]> {
  const text = await outputOf(["btrfs", "subvolume", "show", subvolume], signal);
  const [, list = ""] = text.split("Snapshot(s):");
  return [...list.matchAll(/^\s+(rounds-\w+\/\w+)$/gm)].map(([, path = ""]) =>
    join(subvolume, "..", path),
  );
}

function wouldFailOver(name: string): SwarmError {
  const text =
    `a service writes to volume ${name} on this node, and would fail over without its last writes. ` +
    `First run on a manager: swarmd volume move ${name}. To leave anyway, use --force`;
  return new SwarmError("failed_precondition", text);
}

function refusal(volumes: readonly PooledVolume[], why: string): SwarmError {
  const names = listed(volumes.map(({ name }) => name));
  const text = `the data of ${names} must be copied out of the pool, which only swarmd mounts, but ${why}`;
  return new SwarmError("failed_precondition", text);
}
