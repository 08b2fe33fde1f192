import { readFile, rm } from "node:fs/promises";
import { errorMessage, orMissing } from "../../../base/errors.ts";
import type { IdSource } from "../../../base/ids.ts";
import type { Logger } from "../../../base/logger.ts";
import { replaceFile } from "../../../system/files/durable.ts";

/** Stored in place of the boot's id when the daemon has stopped cleanly. */
const STOPPED = "stopped";
/** The index of the start time in /proc/PID/stat, counted from the end of the program's name. */
const START_TIME_FIELD = 20;

export interface EpochDeps {
  readonly ids: IdSource;
  readonly logger: Logger;
  readonly bootId: () => Promise<string>;
}

/**
 * Identifies this boot. It includes the start time of PID 1, because a host that is itself a container
 * (LXC) reboots while its kernel keeps running.
 */
export async function bootId(): Promise<string> {
  const kernel = await readFile("/proc/sys/kernel/random/boot_id", "utf8");
  const init = await readFile("/proc/1/stat", "utf8");
  return `${kernel.trim()}-${init.slice(init.lastIndexOf(")")).split(" ")[START_TIME_FIELD]}`;
}

/**
 * An id that changes whenever this host boots after an unclean stop, in which its disk may have lost
 * writes. A standby's copy is verified again after such a change. The file has `EPOCH BOOT_ID` while the
 * daemon runs, and `EPOCH stopped` after a clean stop.
 */
export class Epoch {
  readonly #path: string;
  readonly #deps: EpochDeps;
  #id: Promise<string> | undefined;

  constructor(path: string, deps: EpochDeps) {
    this.#path = path;
    this.#deps = deps;
  }

  read(): Promise<string> {
    this.#id ??= this.#load().catch((error: unknown) => this.#forget(error));
    return this.#id;
  }

  /** Records a clean stop, so that the next boot keeps the epoch. */
  async stop(): Promise<void> {
    if (this.#id === undefined) return;
    await replaceFile(this.#path, `${await this.#id} ${STOPPED}`).catch((error: unknown) =>
      this.#forget(error),
    );
  }

  async #load(): Promise<string> {
    const boot = await this.#deps.bootId();
    const [stored, since] = ((await orMissing(readFile(this.#path, "utf8"))) ?? "").split(" ");
    const id = stored && (since === boot || since === STOPPED) ? stored : this.#deps.ids.newId();
    if (since !== boot) await replaceFile(this.#path, `${id} ${boot}`);
    return id;
  }

  /**
   * Returns a new epoch if the stored one cannot be updated, as on a full disk. The only cost is that the
   * copies are verified again.
   */
  async #forget(error: unknown): Promise<string> {
    const { ids, logger } = this.#deps;
    logger.warn("cannot record this boot for standbys", { error: errorMessage(error) });
    await rm(this.#path, { force: true }).catch((again: unknown) =>
      logger.warn("cannot remove the record of the last boot", { error: errorMessage(again) }),
    );
    return ids.newId();
  }
}
