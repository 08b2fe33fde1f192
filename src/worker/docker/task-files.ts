import { chmod, chown, mkdir, readdir, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errnoOf, orMissing, SwarmError } from "../../base/errors.ts";
import type { FileMount } from "../core/container-config.ts";
import type { TaskFile } from "../core/task-work.ts";
import type { MemoryFolder } from "./memory-folder.ts";

const DIR_MODE = 0o700;

export interface TaskFileOptions {
  readonly dir: string;
  /** A folder in memory, for tasks with secrets. Absent if `dir` is in memory itself, and is used for all. */
  readonly secrets?: Pick<MemoryFolder, "dir" | "ensure">;
}

/**
 * Writes secrets, configs and resolver files on the host, which are mounted into containers.
 * Each task has its own folder until it ends. The folder's mode excludes other users of the host.
 * In the container, owner, group and mode of the file itself apply.
 */
export class TaskFileStore {
  readonly #dir: string;
  readonly #secrets: TaskFileOptions["secrets"];

  constructor(options: TaskFileOptions) {
    this.#dir = options.dir;
    this.#secrets = options.secrets;
  }

  /** The folders that contain one folder for each task. */
  get #roots(): readonly string[] {
    return this.#secrets === undefined ? [this.#dir] : [this.#dir, this.#secrets.dir];
  }

  /** Writes the files of a task. Repeating this after a crash has the same result. */
  async write(taskId: string, files: readonly TaskFile[]): Promise<readonly FileMount[]> {
    if (files.length === 0) return [];
    const dir = join(await this.#rootFor(files), taskId);
    await rm(dir, { recursive: true, force: true });
    await mkdir(dir, { recursive: true, mode: DIR_MODE });
    const mounts: FileMount[] = [];
    for (const [i, file] of files.entries()) {
      const hostPath = join(dir, `${i}-${file.kind}-${file.id}`);
      await writeFile(hostPath, file.data, { mode: 0o600 });
      await giveTo(hostPath, file);
      await chmod(hostPath, file.mode);
      const { target, isWritable = false } = file;
      mounts.push({ hostPath, target, ...(isWritable && { isWritable }) });
    }
    return mounts;
  }

  /** If the task has any secret, all its files go to memory, because a templated config may include it. */
  async #rootFor(files: readonly TaskFile[]): Promise<string> {
    if (this.#secrets === undefined || files.every(({ kind }) => kind === "config"))
      return this.#dir;
    await this.#secrets.ensure();
    return this.#secrets.dir;
  }

  /**
   * Puts an empty file where one was removed, because `docker cp` fails on a stopped container whose mounts
   * have no source. The next `retain` removes it. Returns whether the file at the path is empty, and false
   * for a path outside this store.
   */
  async ensurePlaceholder(hostPath: string): Promise<boolean> {
    const dir = dirname(hostPath);
    if (!this.#roots.includes(dirname(dir))) return false;
    await mkdir(dir, { recursive: true, mode: DIR_MODE });
    await writeFile(hostPath, "", { flag: "a", mode: 0o600 });
    return (await stat(hostPath)).size === 0;
  }

  async remove(taskId: string): Promise<void> {
    for (const root of this.#roots) await rm(join(root, taskId), { recursive: true, force: true });
  }

  /** Removes the files of unwanted tasks. `isWanted` is called right before each removal. */
  async retain(isWanted: (taskId: string) => boolean): Promise<void> {
    for (const root of this.#roots) {
      for (const taskId of await foldersIn(root)) {
        if (!isWanted(taskId)) await rm(join(root, taskId), { recursive: true, force: true });
      }
    }
  }
}

/** Lists `root`, which does not exist until the first file is written. */
async function foldersIn(root: string): Promise<readonly string[]> {
  return (await orMissing(readdir(root))) ?? [];
}

/**
 * Changes the file's owner. If swarmd may not do that and the file is for root, it stays with swarmd's
 * user: a rootless Engine maps that user to root in the container.
 */
async function giveTo(path: string, { uid, gid, target }: TaskFile): Promise<void> {
  try {
    await chown(path, uid, gid);
  } catch (error) {
    if (errnoOf(error) !== "EPERM") throw error;
    if (uid === 0 && gid === 0) return;
    const owner = `user ${uid} and group ${gid}`;
    throw new SwarmError(
      "failed_precondition",
      `cannot change the owner of ${target} to ${owner}: swarmd does not run as root on this node`,
      {},
      error,
    );
  }
}
