import { constants } from "node:fs";
import { stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, isDiskFull } from "../../base/errors.ts";
import type { Probe } from "./monitor.ts";

const PROBE_FILE = ".swarmd-probe";
/** Overwriting a block needs no commit of the journal, which would wait for all writes of a busy disk. */
const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC | constants.O_NOFOLLOW;
/** An Engine may name folders that this process cannot see or use. */
const NOT_OURS = ["ENOENT", "EACCES", "EPERM"];

/** Writes a file through to each of the disks that have these folders. */
export class DiskProbe implements Probe {
  readonly #folders: () => readonly string[];
  readonly #devices = new Map<string, number>();
  #folder = "";

  constructor(folders: () => readonly string[]) {
    this.#folders = folders;
  }

  async run(): Promise<void> {
    const probed = new Set<number>();
    for (const folder of this.#folders()) {
      this.#folder = folder;
      try {
        const device = this.#devices.get(folder) ?? (await stat(folder)).dev;
        this.#devices.set(folder, device);
        if (probed.has(device)) continue;
        await writeFile(join(folder, PROBE_FILE), "\n", { flag: FLAGS, mode: 0o600 });
        probed.add(device);
      } catch (error) {
        // A full disk is a condition of its own.
        if (!NOT_OURS.includes(errnoOf(error)) && !isDiskFull(error)) throw error;
      }
    }
  }

  hanging(): string {
    return `a write to ${this.#folder} does not finish`;
  }
}
