import type { Files } from "../../src/raft/storage/files.ts";
import { TAIL_KEY } from "../../src/raft/storage/level-keys.ts";
import type { LogDb, TailRecord } from "../../src/raft/storage/level-load.ts";
import { decodeMeta } from "../../src/raft/storage/record.ts";
import type { Chance } from "./chance.ts";
import { SimDb, SimDbState } from "./disk-db.ts";
import { SimFileState, SimFiles } from "./disk-files.ts";
import type { SimProcess } from "./process.ts";

const HANG_POLL_MS = 500;

export interface DiskFaults {
  /** The duration of a synced write. */
  readonly syncMs: number;
  readonly stallRate: number;
  readonly stallMs: number;
  /** The share of writes that fail. */
  readonly errorRate: number;
}

/**
 * The end of a process. After `kill`, its machine continues and keeps all writes. After `power`,
 * everything has stopped.
 */
export type CrashKind = "kill" | "power";

/** The parts that the database and the files of a disk share. */
export interface DiskContext {
  readonly process: SimProcess;
  readonly disk: SimDisk;
}

/**
 * The disk of a machine: a simulated LevelDB, and files, in memory. A loss of power destroys a part
 * of the unsynced data. Writes can fail, hang or find no space, and bits can change.
 */
export class SimDisk {
  readonly #chance: Chance;
  faults: DiskFaults;
  full = false;
  /** While this is set, no write fails at random. */
  spared = false;
  /** While this is set, all writes fail. */
  failing = false;
  /** While this is set, no write ends. */
  hanging = false;
  readonly db: SimDbState;
  readonly files: SimFileState;
  /** The number of open writes. After a crash, they may or may not be on the disk. */
  busy = 0;

  constructor(options: { readonly faults: DiskFaults }, deps: { readonly chance: Chance }) {
    this.faults = options.faults;
    this.#chance = deps.chance;
    this.db = new SimDbState(deps.chance);
    this.files = new SimFileState(deps.chance);
  }

  /** Returns the disk for a process. */
  mount(process: SimProcess): { newDb: () => LogDb; files: Files } {
    const context = { process, disk: this };
    return { newDb: () => new SimDb(context), files: new SimFiles(context) };
  }

  /** Called when the process that used the disk has ended. */
  crash(kind: CrashKind): void {
    this.busy = 0;
    this.db.crash(kind);
    this.files.crash(kind);
  }

  /**
   * Removes a write that the watermark contains, like LevelDB after a wrong checksum at the end of
   * its log. Nobody can notice the loss of a write that the watermark does not contain yet, and the
   * storage promises no more.
   */
  dropLastWrite(): boolean {
    const tail = this.db.get(TAIL_KEY);
    if (tail === undefined) return false;
    const { sequence } = decodeMeta<TailRecord>(tail, "tail");
    return this.files.watermark >= sequence && this.db.dropLastWrite();
  }

  /** Returns the error of a write, or null if it succeeds. */
  writeError(): Error | null {
    if (this.full) return new Error("ENOSPC: no space left on device, write");
    const unlucky = this.#chance.is(this.faults.errorRate) && !this.spared;
    if (this.failing || unlucky) {
      return new Error("EIO: i/o error, write");
    }
    return null;
  }

  syncMs(): number {
    const { syncMs, stallRate, stallMs } = this.faults;
    const stall = this.#chance.is(stallRate) ? this.#chance.float(0, stallMs) : 0;
    return syncMs * this.#chance.float(0.5, 2) + stall;
  }

  writesSlowly(share: number): boolean {
    return this.#chance.is(share);
  }

  /**
   * Waits `delayMs` for the medium, then fails with `error` if there is one. Never returns to a
   * dead process.
   */
  async work(process: SimProcess, delayMs: number, error: Error | null): Promise<void> {
    this.busy += 1;
    await process.sleep(delayMs);
    while (this.hanging) await process.sleep(HANG_POLL_MS);
    this.busy -= 1;
    if (error !== null) throw error;
  }
}
