import { chmod, chown, mkdir, readdir, rename, rm, rmdir, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { newDeferred, withSignal } from "../../base/async.ts";
import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage, orMissing, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { Semaphore } from "../../base/semaphore.ts";
import { isMountPoint, type PoolPaths, poolPathsOf, poolPlaceOf } from "../../engine/pool-links.ts";
import type { EngineVolume } from "../../engine/volumes.ts";
import { replaceFile, syncDir } from "../../files/durable.ts";
import { formatBytes } from "../../model/service/resources.ts";
import type { Engine } from "../../volumes/host/folders.ts";
import { outputOf, runProgram } from "../../volumes/host/programs.ts";
import type { EngineInfo } from "../../worker/docker/engine-info.ts";
import { FIRST_BYTES, growthOf, neededFor } from "../core/pool-size.ts";

/** A bulk import must not use up the pool's free space between two checks. */
const CHECK_MS = 1_000;
const BLOCK_BYTES = 512;
const BACKUP_PREFIX = "backup-";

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

/**
 * The btrfs file system of a node, in a file beside the Engine's volumes. It exists only while it has
 * something, and stays mounted when the daemon ends.
 */
export class Pool {
  readonly #deps: PoolDeps;
  readonly #alone = new Semaphore({ slots: 1 });
  #paths: PoolPaths | undefined;
  #isMounted = false;
  #mounted = newDeferred<void>();
  #users = 0;

  constructor(deps: PoolDeps) {
    this.#deps = deps;
  }

  /** Mounts the pool, and returns its folder. Null if the node has none. */
  find(signal: AbortSignal): Promise<string | null> {
    return this.#alone.use(signal, () => this.#mount(signal));
  }

  /** Works in the pool, which is created if necessary. */
  async use<T>(work: (mount: string) => Promise<T>, signal: AbortSignal): Promise<T> {
    this.#users += 1;
    try {
      const mount = await this.#alone.use(signal, async () => {
        return (await this.#mount(signal)) ?? (await this.#create(signal));
      });
      return await work(mount);
    } finally {
      this.#users -= 1;
    }
  }

  /** Makes room for so much new data, within `use`. Throws if the disk lacks it. */
  reserve(bytes: number, signal: AbortSignal): Promise<void> {
    return this.#alone.use(signal, () => this.#grow(bytes, signal));
  }

  /** A read-only snapshot of the subvolume. The caller removes it, or else the next daemon. */
  async snapshotForBackup(subvolume: string, id: string, signal: AbortSignal): Promise<string> {
    const path = join(dirname(subvolume), BACKUP_PREFIX + id);
    await btrfs(["subvolume", "snapshot", "-r", subvolume, path], signal);
    return path;
  }

  /** Mounts the pool after a boot, keeps room in it, and removes it when it is empty. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    for (let trouble = ""; ; await sleep(clock, CHECK_MS, signal)) {
      try {
        if ((await this.find(signal)) === null) await withSignal(this.#mounted.promise, signal);
        await this.#alone.use(signal, () => this.#tend(signal));
        trouble = "";
      } catch (error) {
        signal.throwIfAborted();
        const isNew = errorMessage(error) !== trouble;
        trouble = errorMessage(error);
        // The node reports an Engine that does not answer elsewhere.
        if (isNew && this.#paths) logger.warn("cannot maintain the pool", { error: trouble });
      }
    }
  }

  async #pathsOf(signal: AbortSignal): Promise<PoolPaths> {
    if (this.#paths !== undefined) return this.#paths;
    const { DockerRootDir: root } = await this.#deps.engineInfo.read(signal);
    if (!root) throw new SwarmError("unavailable", "the Engine does not name its data directory");
    this.#paths = poolPathsOf(root);
    return this.#paths;
  }

  async #mount(signal: AbortSignal): Promise<string | null> {
    const { file, mount } = await this.#pathsOf(signal);
    if (!(await isMountPoint(mount))) {
      if ((await orMissing(stat(file), ["ENOENT", "EACCES"])) === null) return null;
      await mkdir(mount, { recursive: true, mode: 0o700 });
      await outputOf(["mount", "-t", "btrfs", "-o", "loop,noatime,nodiscard", file, mount], signal);
      // As closed as the Engine's root, whose group is that of remapped containers.
      await chown(mount, 0, (await stat(dirname(file))).gid);
      await chmod(mount, 0o710);
      // Without this, all data is cached twice. Not every disk allows it.
      await runProgram(["losetup", "--direct-io=on", await deviceOf(mount, signal)], { signal });
    }
    if (this.#isMounted) return mount;
    for (const name of await readdir(mount)) {
      if (name.startsWith(BACKUP_PREFIX)) await removeSubvolume(join(mount, name), signal);
    }
    this.#isMounted = true;
    this.#mounted.resolve();
    return mount;
  }

  async #create(signal: AbortSignal): Promise<string> {
    const { file, mount } = await this.#pathsOf(signal);
    const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } =
      await this.#deps.engine.docker(signal).listVolumes();
    // Somebody may bring the old one back.
    for (const volume of Volumes ?? []) {
      if ((await poolPlaceOf(volume)) === null) continue;
      throw new SwarmError(
        "failed_precondition",
        `${file} is missing, which has volume ${volume.Name}`,
      );
    }
    const fresh = `${file}.new`;
    checkRoom(neededFor(FIRST_BYTES), await freeBytesOf(dirname(file)));
    try {
      await replaceFile(fresh, "");
      await outputOf(["fallocate", "--length", String(FIRST_BYTES), fresh], signal);
      // Each fsync writes several tree nodes, so they get the smallest size that the kernel allows.
      const nodes = `--nodesize=${(await outputOf(["getconf", "PAGESIZE"], signal)).trim()}`;
      await outputOf(["mkfs.btrfs", "--nodiscard", "--metadata=single", nodes, fresh], signal);
      await rename(fresh, file);
    } finally {
      await rm(fresh, { force: true });
    }
    await syncDir(dirname(file));
    await this.#mount(signal);
    return mount;
  }

  async #grow(bytes: number, signal: AbortSignal): Promise<void> {
    const { file, mount } = await this.#pathsOf(signal);
    const { size, blocks } = await stat(file);
    const [poolFree, diskFree] = await Promise.all([freeBytesOf(mount), freeBytesOf(file)]);
    if (bytes > poolFree) checkRoom(neededFor(bytes - poolFree), diskFree);
    const growth = growthOf({ size, poolFree: poolFree - bytes, diskFree });
    // fstrim makes holes, and btrfs becomes read-only if a full disk cannot fill one.
    if (growth === 0 && blocks * BLOCK_BYTES >= size) return;
    await outputOf(["fallocate", "--length", String(size + growth), file], signal);
    await outputOf(["losetup", "--set-capacity", await deviceOf(mount, signal)], signal);
    await btrfs(["filesystem", "resize", "max", mount], signal);
  }

  async #tend(signal: AbortSignal): Promise<void> {
    const { file, mount } = await this.#pathsOf(signal);
    if (!(await isMountPoint(mount))) return;
    if (this.#users > 0 || (await this.#hasContent(mount, signal))) return this.#grow(0, signal);
    await outputOf(["umount", mount], signal);
    this.#isMounted = false;
    this.#mounted = newDeferred();
    await rm(file);
    await rmdir(mount);
  }

  /** Removes the subvolumes whose last volume or snapshot is gone. */
  async #hasContent(mount: string, signal: AbortSignal): Promise<boolean> {
    for (const name of await readdir(mount)) {
      if (!/^(data|rounds)-/.test(name)) continue;
      const entries = await readdir(join(mount, name), { withFileTypes: true });
      if (!entries.some(one => one.isDirectory())) await removeSubvolume(join(mount, name), signal);
    }
    return (await readdir(mount)).length > 0;
  }
}

async function deviceOf(mount: string, signal: AbortSignal): Promise<string> {
  return (await outputOf(["findmnt", "--noheadings", "--output=SOURCE", mount], signal)).trim();
}

async function freeBytesOf(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path);
  return bavail * bsize;
}

function checkRoom(needed: number, free: number): void {
  if (free >= needed) return;
  const text = `the disk has no room for the pool: ${formatBytes(needed)} needed, ${formatBytes(free)} free`;
  throw new SwarmError("resource_exhausted", text);
}
