import { mkdir, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { errorMessage, SwarmError } from "../../base/errors.ts";

/** File system types that statfs(2) gives for tmpfs and ramfs. */
const IN_MEMORY: ReadonlySet<number> = new Set([0x01021994, 0x858458f6]);
const DIR_MODE = 0o700;

export interface MemoryFolderDeps {
  readonly mountTmpfs: (dir: string) => Promise<unknown>;
  /** For tests. Absent: the real one. */
  readonly statfs?: (dir: string) => Promise<{ readonly type: number }>;
}

/**
 * A folder whose files never reach a disk. If it is not on a tmpfs, a tmpfs is mounted there. The
 * mount stays after the daemon's end, because running containers use the files.
 */
export class MemoryFolder {
  readonly dir: string;
  readonly #deps: MemoryFolderDeps;

  constructor(dir: string, deps: MemoryFolderDeps) {
    this.dir = dir;
    this.#deps = deps;
  }

  /**
   * Creates the folder. Throws failed_precondition if it is on a disk and no tmpfs can be mounted.
   */
  async ensure(): Promise<void> {
    await mkdir(this.dir, { recursive: true, mode: DIR_MODE });
    const { type } = await (this.#deps.statfs ?? statfs)(this.dir);
    if (IN_MEMORY.has(type)) return;
    try {
      await this.#deps.mountTmpfs(this.dir);
    } catch (error) {
      const disk = `secrets are kept in memory only, and ${dirname(this.dir)} is on a disk`;
      const way = "run swarmd as root, or with --socket in a directory on a tmpfs";
      const text = `${disk} where no tmpfs can be mounted (${errorMessage(error)}): ${way}`;
      throw new SwarmError("failed_precondition", text, {}, error);
    }
  }
}
