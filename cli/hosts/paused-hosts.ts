import { existsSync } from "node:fs";
import { mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { cacheFolder } from "../../packaging/cache.ts";
import type { Fleet, Target } from "./fleet.ts";

/**
 * The hosts of an upgrade that has stopped their daemons. No manager can list them then, so this machine
 * keeps the list for a run that is repeated. On another machine, `swarmd up --upgrade HOST…` continues.
 */
export class PausedHosts {
  readonly #file: string;

  /** `daemon`: the address at which the command reaches the cluster. */
  constructor(daemon: string) {
    this.#file = join(cacheFolder(), "upgrades", `${encodeURIComponent(daemon)}.json`);
  }

  /** Null unless a run was interrupted. */
  async read(): Promise<readonly Target[] | null> {
    return existsSync(this.#file) ? JSON.parse(await readFile(this.#file, "utf8")) : null;
  }

  async keep(fleet: Fleet): Promise<void> {
    const targets = fleet.names.map((name): Target => ({ name, ssh: fleet.host(name).ssh }));
    await mkdir(dirname(this.#file), { recursive: true });
    await writeFile(`${this.#file}.new`, JSON.stringify(targets), { flush: true });
    await rename(`${this.#file}.new`, this.#file);
  }

  forget(): Promise<void> {
    return rm(this.#file, { force: true });
  }
}
