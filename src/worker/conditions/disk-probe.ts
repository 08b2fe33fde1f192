import { constants } from "node:fs";
import { stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, isDiskFull } from "../../base/errors.ts";
import type { Probe } from "./monitor.ts";

const PROBE_FILE = ".swarmd-probe";
/** Overwrite in place: that needs no journal commit, which would wait for all writes of a busy disk. */
const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC | constants.O_NOFOLLOW;
/** Errors to ignore: the Engine may report folders that this process cannot see or write to. */
const INACCESSIBLE = ["ENOENT", "EACCES", "EPERM"];

/** Probes disks with a synchronous write: one small file for each device that has one of the folders. */
export class DiskProbe implements Probe {
  readonly #folders: () => readonly string[];
  readonly #devices = new Map<string, number>();
  #currentFolder = "";

  constructor(folders: () => readonly string[]) {
    this.#folders = folders;
  }

  async run(): Promise<void> {
    const probed = new Set<number>();
    for (const folder of this.#folders()) {
      this.#currentFolder = folder;
      try {
        const device = this.#devices.get(folder) ?? (await stat(folder)).dev;
        this.#devices.set(folder, device);
        if (probed.has(device)) continue;
        await writeFile(join(folder, PROBE_FILE), "\n", { flag: FLAGS, mode: 0o600 });
        probed.add(device);
      } catch (error) {
        // A full disk is reported as a separate condition.
        if (!INACCESSIBLE.includes(errnoOf(error)) && !isDiskFull(error)) throw error;
      }
    }
  }

  hanging(): string {
    return `a write to ${this.#currentFolder} does not finish`;
  }
}
