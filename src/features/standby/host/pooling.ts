import { mkdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { orMissing, SwarmError } from "../../../base/errors.ts";
import type { IdSource } from "../../../base/ids.ts";
import {
  dataPathOf,
  type PoolPlace,
  poolPlaceOf,
  removePooledData,
} from "../../../engine/pool-links.ts";
import { type EngineVolume, listVolumes } from "../../../engine/volumes.ts";
import type { PooledStage, PoolJob, PoolReport } from "../../../model/node/standby-work.ts";
import { flush } from "../../../system/files/durable.ts";
import { copyManifest } from "../../project-files/host/manifest-place.ts";
import { hashOf } from "../../project-files/host/new-files.ts";
import { folderOf, isEmptyFolder } from "../../volumes/host/folders.ts";
import { bytesOf } from "../../volumes/host/measure.ts";
import { copyFolder, finishCopy, prepareNextRound } from "../../volumes/host/rsync.ts";
import { Stages } from "../../volumes/host/stages.ts";
import { type UserWatch, watchUsers } from "../../volumes/host/volume-users.ts";
import { btrfs, type Pool, type PoolDeps } from "./pool.ts";

const HASH_CHARS = 24;

export interface PoolingDeps extends PoolDeps {
  readonly pool: Pool;
  readonly ids: IdSource;
}

export interface PlacedVolume {
  readonly volume: EngineVolume;
  /** Null if the volume is not in the pool. */
  readonly place: PoolPlace | null;
}

/** The volumes that exist, each with its place in the pool. */
export async function placesOf(
  { engine }: Pick<PoolDeps, "engine">,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly PlacedVolume[]> {
  const volumes = await listVolumes(engine, names, signal);
  const sorted = volumes.toSorted((a, b) => (a.Name < b.Name ? -1 : 1));
  return Promise.all(sorted.map(async volume => ({ volume, place: await poolPlaceOf(volume) })));
}

/** The subvolume that all the volumes belong in: that of the first pooled one, if there is one. */
export function subvolumeOf(volumes: readonly PlacedVolume[]): string | undefined {
  return volumes.find(({ place }) => place !== null)?.place?.subvolume;
}

/** The *strays*: the names of the volumes that are not yet in the subvolume of `subvolumeOf`. */
export function straysOf(volumes: readonly PlacedVolume[]): readonly string[] {
  const subvolume = subvolumeOf(volumes);
  const strays = volumes.filter(({ place }) => place === null || place.subvolume !== subvolume);
  return strays.map(({ volume }) => volume.Name);
}

export function pooledPart(volumes: readonly PlacedVolume[]): PoolReport["pooled"] {
  if (subvolumeOf(volumes) === undefined) return "none";
  return straysOf(volumes).length === 0 ? "all" : "some";
}

/**
 * Copies volumes into the pool or out of it. Like a move, it copies each into a *stage* (a temporary
 * volume), first while the containers run and last after they have stopped, and then swaps the two.
 */
export class Pooling {
  readonly #runDir: string;
  readonly #deps: PoolingDeps;
  readonly #stages: Stages;

  constructor(runDir: string, deps: PoolingDeps) {
    this.#runDir = runDir;
    this.#deps = deps;
    this.#stages = new Stages(deps.engine);
  }

  /** Makes one pass of the copy: into the pool if `job.isPooled`, and otherwise out of it. */
  async work(job: PoolJob, signal: AbortSignal): Promise<void> {
    const { pool, ids } = this.#deps;
    await pool.find(signal);
    const volumes = await placesOf(this.#deps, job.names, signal);
    if (!job.isPooled) {
      const pooled = volumes.filter(({ place }) => place !== null).map(({ volume }) => volume.Name);
      return this.#takeOut(job, pooled, signal);
    }
    const strays = straysOf(volumes);
    await pool.use(async (mount, { sizer }) => {
      const subvolume = subvolumeOf(volumes) ?? join(mount, `data-${job.stageId}`);
      let bytes = 0;
      for (const name of strays) {
        const wanted = { subvolume, folder: ids.newId() };
        const place = await this.#stages.link(job.stageId, name, wanted, signal);
        await ensureSubvolume(place.subvolume, signal);
        const isNew = (await mkdir(dataPathOf(place), { recursive: true })) !== undefined;
        if (isNew) bytes += await bytesOf(await folderOf(this.#deps.engine, name, signal), signal);
      }
      // Use the larger reserve for live volumes now, so that it is there when the first container starts.
      sizer.isLive = true;
      await sizer.reserve(bytes, signal);
      await this.#copy(job, strays, signal);
    }, signal);
  }

  /** Creates a stage in the subvolume that its volume will need. A stage that exists stays where it is. */
  async createStage(
    stageId: string,
    name: string,
    { group, staying, bytes }: PooledStage,
    signal: AbortSignal,
  ): Promise<void> {
    const { pool, ids } = this.#deps;
    await pool.find(signal);
    if (await this.#stages.exists(stageId, name, signal)) return;
    await pool.use(async (mount, { sizer }) => {
      // `staying` are the volumes of the group that keep their data. If one of them is in the pool, the
      // stage must share its subvolume. Otherwise it gets a new one, so that snapshots of the present data
      // do not include it.
      const own = join(mount, `data-${hashOf(`${stageId} ${group}`).slice(0, HASH_CHARS)}`);
      const subvolume = subvolumeOf(await placesOf(this.#deps, staying, signal)) ?? own;
      await ensureSubvolume(subvolume, signal);
      sizer.isLive = true;
      await sizer.reserve(bytes, signal);
      const place = { subvolume, folder: ids.newId() };
      // Sync the directory before linking it, so that the link is not left dangling by a power cut.
      await mkdir(dataPathOf(place), { recursive: true });
      await btrfs(["filesystem", "sync", subvolume], signal);
      await this.#stages.link(stageId, name, place, signal).catch(async (error: unknown) => {
        await removePooledData(place);
        throw error;
      });
    }, signal);
  }

  /** Copies volumes out of the pool, which first shrinks to give the disk the space that the copies need. */
  async #takeOut(job: PoolJob, names: readonly string[], signal: AbortSignal): Promise<void> {
    const { engine, pool } = this.#deps;
    let bytes = 0;
    for (const name of names) {
      // Only empty stages need space: an earlier pass has filled the others. Measuring those again would
      // delay the last pass, for which the tasks have stopped.
      if (await isEmptyFolder(await this.#stages.open(job.stageId, name, signal)))
        bytes += await bytesOf(await folderOf(engine, name, signal), signal);
    }
    const copy = (): Promise<void> => this.#copy(job, names, signal);
    await (pool.mounted?.sizer.leaving(bytes, copy, signal) ?? copy());
  }

  /** Copies the volumes into their stages. The last pass also installs them, unless a container has run. */
  async #copy(job: PoolJob, names: readonly string[], signal: AbortSignal): Promise<void> {
    const { stageId, flushedAtMs, isLast } = job;
    const copyAll = async (): Promise<void> => {
      for (const name of names) {
        const from = await folderOf(this.#deps.engine, name, signal);
        const to = await this.#stages.open(stageId, name, signal);
        const copy = { from, to, runDir: this.#runDir };
        if (!isLast || (await isEmptyFolder(to))) await copyFolder(copy, "any", signal);
        // An early pass ends with `prepareNextRound`, which makes the next pass copy again the files that
        // were written meanwhile. If the last pass is also the first, its `copyFolder` ran without writers,
        // and needs no such step.
        if (!isLast) await prepareNextRound(to, flushedAtMs, signal);
        else await finishCopy(copy, flushedAtMs, signal);
        if (isLast) await copyManifest(from, to);
        await flush(to, signal);
      }
    };
    if (!isLast || names.length === 0) return copyAll();
    const copyAlone = async ({ users: [user], check }: UserWatch): Promise<void> => {
      if (user !== undefined)
        throw new SwarmError("failed_precondition", `container ${user.name} was started`);
      await copyAll();
      await check(Number.POSITIVE_INFINITY);
    };
    await watchUsers({ names }, copyAlone, this.#deps, signal);
    const volumes = names.map(name => ({ name, labels: {}, needsEmpty: false }));
    await this.#stages.install(stageId, volumes, signal);
  }
}

async function ensureSubvolume(path: string, signal: AbortSignal): Promise<void> {
  if ((await orMissing(stat(path))) === null) await btrfs(["subvolume", "create", path], signal);
}
