import { readdir, rm, rmdir, stat } from "node:fs/promises";
import { release } from "node:os";
import { basename, dirname, join } from "node:path";
import { allOf, withSignal } from "../../../base/async.ts";
import { type Clock, sleep } from "../../../base/clock.ts";
import { errorMessage, orMissing, SwarmError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import { Semaphore } from "../../../base/semaphore.ts";
import { compareText } from "../../../base/text.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import {
  dataPathOf,
  isMountPoint,
  type PoolPaths,
  type PoolPlace,
  poolPathsOf,
  poolPlaceOf,
} from "../../../engine/pool-links.ts";
import type { EngineVolume } from "../../../engine/volumes.ts";
import type { EngineInfo } from "../../../worker/docker/engine-info.ts";
import { packManifest } from "../../project-files/host/manifest-place.ts";
import type { Engine } from "../../volumes/host/folders.ts";
import { outputOf, runProgram } from "../../volumes/host/programs.ts";
import {
  type AroundSnapshot,
  readCopyNote,
  type VolumeSnapshot,
} from "../../volumes/host/snapshot.ts";
import { SIZE_CHECK_MS } from "../core/pool-size.ts";
import { Arrivals } from "./arrivals.ts";
import { renewChangeTimes } from "./change-times.ts";
import { createPoolFile, mountPoolFile, PoolFile } from "./pool-file.ts";
import { PoolRest } from "./pool-rest.ts";
import { PoolSizer } from "./pool-sizer.ts";

const CHECK_MS = 1_000;
/**
 * A pool *rests* while nothing is written to it, and is then checked less often. It still needs checks: its
 * disk may fill up, and fstrim may make holes in its file.
 */
const RESTING_SIZE_CHECK_MS = 2_000;
const RESTING_CHECK_MS = 4_000;
const STAGE_PREFIX = "swarmd-stage-";
const BACKUP_PREFIX = "backup-";
const COPY_PREFIX = "copy-";
/** A write that began this long before a snapshot may still be in progress. */
const WRITE_MS = MS_PER_MINUTE;

export interface PoolDeps {
  readonly engine: Engine;
  readonly engineInfo: Pick<EngineInfo, "read">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export async function btrfs(args: readonly string[], signal: AbortSignal): Promise<void> {
  await outputOf(["btrfs", ...args], signal);
}

export async function removeSubvolume(path: string, signal: AbortSignal): Promise<void> {
  if ((await orMissing(stat(path))) !== null) await btrfs(["subvolume", "delete", path], signal);
}

export interface PooledVolume {
  readonly name: string;
  readonly place: PoolPlace;
}

/**
 * The Engine's volumes that link into the pool, sorted by name. *Stages*, the temporary volumes of a copy
 * in progress, are left out.
 */
export async function pooledVolumes(
  engine: Engine,
  signal: AbortSignal,
): Promise<readonly PooledVolume[]> {
  const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } = await engine
    .docker(signal)
    .listVolumes();
  const pooled: PooledVolume[] = [];
  for (const volume of Volumes ?? []) {
    const place = await poolPlaceOf(volume);
    if (place !== null && !volume.Name.startsWith(STAGE_PREFIX))
      pooled.push({ name: volume.Name, place });
  }
  return pooled.sort((a, b) => compareText(a.name, b.name));
}

export interface MountedPool extends PoolPaths {
  readonly sizer: PoolSizer;
  readonly rest: PoolRest;
  readonly arrivals: Arrivals;
}

/**
 * A node's *pool*: a btrfs file system in a file next to the Engine's volumes, which gives volumes
 * snapshots on any disk (docs/design/pool.md). It has the subvolumes `data-*` with live volumes,
 * `rounds-*` with the snapshots of standbys, and `backup-*` with those of backups. It exists only while
 * it has content, and stays mounted when the daemon ends.
 */
export class Pool {
  readonly #deps: PoolDeps;
  readonly #lock = new Semaphore({ slots: 1 });
  #paths: PoolPaths | undefined;
  #open: MountedPool | null = null;
  #opened = Promise.withResolvers<void>();
  /** The running calls of `use`. The pool and its empty subvolumes stay while there are any. */
  #users = 0;

  constructor(deps: PoolDeps) {
    this.#deps = deps;
  }

  /** Null unless this daemon has found the pool mounted. */
  get mounted(): MountedPool | null {
    return this.#open;
  }

  /** Mounts the pool, and returns its folder. Null if the node has none. */
  async find(signal: AbortSignal): Promise<string | null> {
    return (await this.#lock.use(signal, () => this.#mount(signal)))?.mount ?? null;
  }

  /** Like `find`, but ignores a broken pool that has no volumes, or none of `names`. `run` logs the error. */
  findIfUsed(signal: AbortSignal, names?: readonly string[]): Promise<string | null> {
    return this.find(signal).catch(async (error: unknown) => {
      const pooled = await pooledVolumes(this.#deps.engine, signal);
      if (pooled.some(({ name }) => names?.includes(name) ?? true)) throw error;
      return null;
    });
  }

  /** Like `find`, but it cleans nothing up: another `Pool` of this daemon may be working in it. */
  async mountOnly(signal: AbortSignal): Promise<PoolPaths | null> {
    const paths = await this.#pathsOf(signal);
    if (await isMountPoint(paths.mount)) return paths;
    if ((await orMissing(stat(paths.file), ["ENOENT", "EACCES"])) === null) return null;
    await mountPoolFile(paths, signal);
    return paths;
  }

  /** Works in the pool, which is created if necessary. */
  async use<T>(
    work: (mount: string, pool: MountedPool) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    this.#users += 1;
    try {
      const pool = await this.#lock.use(signal, async () => {
        return (await this.#mount(signal)) ?? (await this.#create(signal));
      });
      pool.rest.end();
      return await work(pool.mount, pool);
    } finally {
      this.#users -= 1;
    }
  }

  /**
   * Takes a snapshot of the subvolume, for one backup at a time. The caller removes it; failing that, the
   * next daemon does, unless it is held for upload. The path is always the same, because restic finds the
   * previous backup by path. With `around`, the caller can pause containers while the snapshot is taken.
   *
   * @param copyId - names a snapshot for another copy, which must not replace that of a backup.
   */
  async snapshotForBackup(
    subvolume: string,
    signal: AbortSignal,
    around: AroundSnapshot = take => take(signal),
    copyId?: string,
  ): Promise<string> {
    const name = copyId === undefined ? BACKUP_PREFIX + basename(subvolume) : COPY_PREFIX + copyId;
    const path = join(dirname(subvolume), name);
    const sinceMs = this.#deps.clock.nowMs() - WRITE_MS;
    let isBegun = false;
    try {
      await around(async inner => {
        isBegun = true;
        await removeSubvolume(path, inner);
        await btrfs(["subvolume", "snapshot", subvolume, path], inner);
      });
      for (const entry of await readdir(path, { withFileTypes: true }))
        if (entry.isDirectory())
          await packManifest(dataPathOf({ subvolume: path, folder: entry.name }));
      // A snapshot can have the timestamp of a write but not its data. A new ctime makes the next
      // backup read such a file again.
      await renewChangeTimes(path, sinceMs, signal);
    } catch (error) {
      // Use a separate signal, because the snapshot of a canceled job must be removed too.
      if (isBegun) await removeSubvolume(path, new AbortController().signal);
      throw error;
    }
    return path;
  }

  /** Mounts the pool after a boot, resizes it, and removes it when it is empty. */
  async run(signal: AbortSignal): Promise<void> {
    const tend = async (): Promise<void> => {
      await this.#open?.rest.wait(CHECK_MS, RESTING_CHECK_MS, signal);
      if ((await this.find(signal)) === null) await withSignal(this.#opened.promise, signal);
      await this.tend(signal);
    };
    const resize = async (): Promise<void> => {
      if (this.#open === null) await withSignal(this.#opened.promise, signal);
      await this.#open?.rest.wait(this.#open.sizer.safeForMs, RESTING_SIZE_CHECK_MS, signal);
      await this.#open?.sizer.check(signal);
    };
    await allOf([
      this.#repeat(tend, CHECK_MS, signal),
      this.#repeat(resize, SIZE_CHECK_MS, signal),
    ]).finally(() => this.#open?.sizer.close());
  }

  /** Removes what is no longer used, and the pool itself if it is empty. */
  async tend(signal: AbortSignal): Promise<void> {
    const pool = await this.#lock.use(signal, async () => {
      const open = this.#open;
      if (open === null || !(await isMountPoint(open.mount))) return null;
      if (this.#users === 0) await removeEmptySubvolumes(open.mount, signal);
      const names = await readdir(open.mount);
      open.sizer.isLive = names.some(name => name.startsWith("data-"));
      if (this.#users > 0 || names.length > 0) return open;
      await this.#close();
      await outputOf(["umount", open.mount], signal);
      await rm(open.file);
      await rmdir(open.mount);
      return null;
    });
    await pool?.sizer.repair(signal);
  }

  async #repeat(work: () => Promise<void>, everyMs: number, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    let lastError: string | null = null;
    for (; ; await sleep(clock, lastError === null ? everyMs : CHECK_MS, signal)) {
      try {
        await work();
        lastError = null;
      } catch (error) {
        signal.throwIfAborted();
        const isNew = errorMessage(error) !== lastError;
        lastError = errorMessage(error);
        // No paths means that the Engine has not answered, which the node reports elsewhere.
        if (isNew && this.#paths) logger.warn("cannot maintain the pool", { error: lastError });
      }
    }
  }

  async #close(): Promise<void> {
    const open = this.#open;
    if (open === null) return;
    this.#open = null;
    this.#opened = Promise.withResolvers();
    await open.sizer.close();
  }

  async #pathsOf(signal: AbortSignal): Promise<PoolPaths> {
    if (this.#paths !== undefined) return this.#paths;
    const { DockerRootDir: root } = await this.#deps.engineInfo.read(signal);
    if (!root) throw new SwarmError("unavailable", "the Engine does not name its data directory");
    this.#paths = poolPathsOf(root);
    return this.#paths;
  }

  async #mount(signal: AbortSignal): Promise<MountedPool | null> {
    if (this.#open !== null && (await isMountPoint(this.#open.mount))) return this.#open;
    await this.#close();
    const paths = await this.mountOnly(signal);
    if (paths === null) return null;
    const { mount } = paths;
    for (const { folders, remove } of await backupSnapshotsIn(mount)) {
      // Remove what an earlier daemon has left, unless a note says that it waits for its upload.
      const isHeld = (await Promise.all(folders.map(readCopyNote))).some(Boolean);
      if (!isHeld) await remove();
    }
    for (const name of await readdir(mount))
      if (name.startsWith(COPY_PREFIX)) await removeSubvolume(join(mount, name), signal);
    // An interrupted balance prevents every resize. The command fails if there is none, which is ignored.
    await runProgram(["btrfs", "balance", "cancel", mount], { signal });
    const file = await PoolFile.open(paths, signal);
    const sizer = new PoolSizer({ ...this.#deps, file, kernel: release() });
    const rest = new PoolRest({ ...this.#deps, file });
    this.#open = { ...paths, sizer, rest, arrivals: new Arrivals({ ...this.#deps, sizer }) };
    this.#opened.resolve();
    return this.#open;
  }

  async #create(signal: AbortSignal): Promise<MountedPool> {
    const { file, mount } = await this.#pathsOf(signal);
    const [volume] = await pooledVolumes(this.#deps.engine, signal);
    // Do not replace a missing pool that has volumes, because somebody may bring the old file back.
    if (volume !== undefined)
      throw new SwarmError(
        "failed_precondition",
        `${file} is missing, which has volume ${volume.name}`,
      );
    await createPoolFile(file, signal);
    const pool = await this.#mount(signal).catch(async (error: unknown) => {
      // Some virtual servers are not allowed to mount. The file is new, so removing it loses no data.
      if (!(await isMountPoint(mount))) await rm(file, { force: true });
      throw error;
    });
    if (pool === null) throw new SwarmError("failed_precondition", `${file} was removed`);
    return pool;
  }
}

/** Removes the subvolumes whose last volume or snapshot is gone. */
async function removeEmptySubvolumes(mount: string, signal: AbortSignal): Promise<void> {
  for (const name of await readdir(mount)) {
    if (!/^(data|rounds)-/.test(name)) continue;
    const entries = await readdir(join(mount, name), { withFileTypes: true });
    if (!entries.some(entry => entry.isDirectory()))
      await removeSubvolume(join(mount, name), signal);
  }
}

export async function backupSnapshotsIn(mount: string): Promise<readonly VolumeSnapshot[]> {
  const names = (await readdir(mount)).filter(name => name.startsWith(BACKUP_PREFIX));
  const snapshots = names.map(async name => {
    const subvolume = join(mount, name);
    // The snapshot may vanish, because its backup may be removing it.
    const entries = (await orMissing(readdir(subvolume, { withFileTypes: true }))) ?? [];
    const folders = entries
      .filter(entry => entry.isDirectory())
      .map(entry => dataPathOf({ subvolume, folder: entry.name }));
    return { folders, remove: () => removeSubvolume(subvolume, new AbortController().signal) };
  });
  return Promise.all(snapshots);
}
