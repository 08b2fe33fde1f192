import { readFileSync } from "node:fs";
import { chmod, chown, mkdir, rename, rm, stat, statfs, truncate } from "node:fs/promises";
import { dirname } from "node:path";
import { errnoOf, SwarmError } from "../../../base/errors.ts";
import { MIB } from "../../../base/units.ts";
import type { PoolPaths } from "../../../engine/pool-links.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { replaceFile, syncDir } from "../../../system/files/durable.ts";
import { outputOf, runProgram, WITH_DAEMON } from "../../volumes/host/programs.ts";
import { type PoolSpace, SMALLEST_BYTES, SPARE_BYTES } from "../core/pool-size.ts";

const BLOCK_BYTES = 512;
/** btrfs never uses the start of a device. */
const HEAD_BYTES = MIB;
/**
 * A *balance* is how btrfs compacts its data. `skip_balance` keeps one that a power cut has interrupted
 * from resuming at the mount, when nothing watches the free space.
 */
const MOUNT_OPTIONS = "loop,noatime,nodiscard,skip_balance";
/** The btrfs counters that a write passes through: space is promised, then reserved, then used. */
const DATA_COUNTERS = ["data/bytes_may_use", "data/bytes_reserved", "data/bytes_used"];
const COUNTERS = [...DATA_COUNTERS, "metadata/bytes_may_use", "metadata/bytes_used"];

export function noRoom(needed: number, free: number): SwarmError {
  const text = `the disk has no room for the pool: ${formatBytes(needed)} needed, ${formatBytes(free)} free`;
  return new SwarmError("resource_exhausted", text);
}

export async function createPoolFile(file: string, signal: AbortSignal): Promise<void> {
  const fresh = `${file}.new`;
  await rm(fresh, { force: true });
  const { bavail, bsize } = await statfs(dirname(file));
  const needed = SMALLEST_BYTES + SPARE_BYTES;
  if (bavail * bsize < needed) throw noRoom(needed, bavail * bsize);
  try {
    await replaceFile(fresh, "");
    await outputOf(["fallocate", "--length", String(SMALLEST_BYTES), fresh], signal);
    // Each fsync writes several tree nodes, so they get the smallest size that the kernel allows.
    const nodes = `--nodesize=${(await outputOf(["getconf", "PAGESIZE"], signal)).trim()}`;
    await outputOf(["mkfs.btrfs", "--nodiscard", "--metadata=single", nodes, fresh], signal);
    await rename(fresh, file);
  } finally {
    await rm(fresh, { force: true });
  }
  await syncDir(dirname(file));
}

export async function mountPoolFile(
  { file, mount }: PoolPaths,
  signal: AbortSignal,
): Promise<void> {
  await mkdir(mount, { recursive: true, mode: 0o700 });
  await outputOf(["mount", "-t", "btrfs", "-o", MOUNT_OPTIONS, file, mount], signal);
  // Restrict access like the Engine's root directory, whose group is that of remapped containers.
  await chown(mount, 0, (await stat(dirname(file))).gid);
  await chmod(mount, 0o710);
  // Without direct I/O, all data is cached twice. Not every disk supports it, so a failure is ignored.
  await runProgram(["losetup", "--direct-io=on", await deviceOf(mount, signal)], { signal });
}

/**
 * Measures and resizes a mounted *pool*, a btrfs file system in a file on a loop device. At every moment,
 * the file on the disk is at least as large as the file system in it. The caller makes one change at a
 * time.
 */
export class PoolFile {
  readonly paths: PoolPaths;
  readonly #device: string;
  readonly #uuid: string;

  private constructor(paths: PoolPaths, device: string, uuid: string) {
    this.paths = paths;
    this.#device = device;
    this.#uuid = uuid;
  }

  static async open(paths: PoolPaths, signal: AbortSignal): Promise<PoolFile> {
    const device = await deviceOf(paths.mount, signal);
    return new PoolFile(paths, device, await superblockField(device, "fsid", signal));
  }

  /**
   * Measures with the counters of btrfs. `statfs` alone would miss cached writes and a lack of metadata
   * space.
   */
  async measure(): Promise<PoolSpace> {
    const [pool, disk] = await Promise.all([statfs(this.paths.mount), statfs(this.paths.file)]);
    const read = (name: string): number => Number(this.#read(name));
    const sum = (...names: readonly string[]): number =>
      names.reduce((all, name) => all + read(name), 0);
    const size = pool.blocks * pool.bsize;
    const allocated = sum("data/disk_total", "metadata/disk_total", "system/disk_total");
    const taken = sum(...DATA_COUNTERS);
    return {
      size,
      unallocated: size - HEAD_BYTES - allocated,
      dataGaps: Math.max(0, read("data/total_bytes") - taken),
      metadataGaps: read("metadata/total_bytes") - read("metadata/bytes_used"),
      diskFree: disk.bavail * disk.bsize,
      diskTotal: (disk.blocks - disk.bfree + disk.bavail) * disk.bsize,
    };
  }

  /** A string that changes as soon as space is taken or freed. Much cheaper than `measure`. */
  counters(): string {
    try {
      return COUNTERS.map(name => this.#read(name)).join("");
    } catch (error) {
      if (errnoOf(error) === "ENOENT") return "unmounted";
      throw error;
    }
  }

  /**
   * Completes an interrupted resize, and fills the holes that fstrim has made in the file. btrfs
   * becomes read-only if it writes to a hole while the disk is full.
   */
  async repair({ size }: PoolSpace, signal: AbortSignal): Promise<void> {
    const file = await stat(this.paths.file);
    if (file.size - size >= MIB || file.blocks * BLOCK_BYTES < file.size)
      await this.growTo(size, signal);
  }

  /**
   * Grows the file, the loop device and btrfs. No sync is needed in between: btrfs flushes the device,
   * and so the file's new length, before it records its new size.
   */
  async growTo(size: number, signal: AbortSignal): Promise<void> {
    const { file, mount } = this.paths;
    const length = Math.max(size, (await stat(file)).size);
    await run(["fallocate", "--length", String(length), file], signal);
    await run(["losetup", "--set-capacity", this.#device], signal);
    await run(["btrfs", "filesystem", "resize", "max", mount], signal);
  }

  /**
   * Shrinks btrfs and then the file. btrfs first relocates the data past the new end, which can be
   * aborted.
   */
  async shrinkTo(size: number, signal: AbortSignal): Promise<void> {
    const { file, mount } = this.paths;
    await run(["btrfs", "filesystem", "resize", String(size), mount], signal);
    await this.commit(signal);
    // Truncate only if the superblock on disk has the new size. Otherwise a power cut could break the pool.
    const recorded = Number(await superblockField(this.#device, "dev_item.total_bytes", signal));
    if (recorded !== size)
      throw new SwarmError("internal", `btrfs has recorded ${recorded} bytes instead of ${size}`);
    await truncate(file, size);
    await run(["losetup", "--set-capacity", this.#device], signal);
  }

  /** Syncs the pool to disk, and starts freeing what was deleted. */
  commit(signal: AbortSignal): Promise<void> {
    return run(["btrfs", "filesystem", "sync", this.paths.mount], signal);
  }

  /**
   * btrfs allocates space in large *chunks*. This frees the chunks that are used to at most this
   * percentage, by moving their content into the unused parts of others.
   */
  compact(kind: "data" | "metadata", percent: number, signal: AbortSignal): Promise<void> {
    const filter = `${kind === "data" ? "-d" : "-m"}usage=${percent}`;
    return run(["btrfs", "balance", "start", filter, this.paths.mount], signal);
  }

  /** Reads a counter from sysfs. These are in memory, so the synchronous read never blocks. */
  #read(name: string): string {
    return readFileSync(`/sys/fs/btrfs/${this.#uuid}/allocation/${name}`, "utf8");
  }
}

/** Runs a command on the pool. It is killed with the daemon, so that it cannot disturb the next daemon. */
async function run(command: readonly string[], signal: AbortSignal): Promise<void> {
  await outputOf([...WITH_DAEMON, ...command], signal);
}

async function deviceOf(mount: string, signal: AbortSignal): Promise<string> {
  return (await outputOf(["findmnt", "--noheadings", "--output=SOURCE", mount], signal)).trim();
}

async function superblockField(device: string, name: string, signal: AbortSignal): Promise<string> {
  const text = await outputOf(["btrfs", "inspect-internal", "dump-super", device], signal);
  const lines = text.split("\n").map(line => line.split(/\s+/));
  const value = lines.find(([key]) => key === name)?.[1];
  if (value !== undefined) return value;
  throw new SwarmError("failed_precondition", `the superblock of ${device} has no field ${name}`);
}
