import { readFile } from "node:fs/promises";
import type { Clock, Timer } from "../../base/clock.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";

/** The time without progress after which restic is killed. It is longer than restic retries a request. */
export const STALL_MINUTES = 20;
/** Less I/O than this does not count as progress, because a restic that hangs still renews its lock. */
const PROGRESS_BYTES = 256 * 1024;

/**
 * Kills a restic that no longer reads or writes, as on a full or silent sftp server. It would hold up all
 * backups of its node. A fixed time limit would also end the first backup of a large volume.
 */
export class StallWatch {
  readonly #clock: Clock;
  #timer: Timer | null = null;
  #isStopped = false;
  hasKilled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start(pid: number, kill: () => void, bytesBefore = 0): void {
    this.#timer = this.#clock.setTimer("restic", STALL_MINUTES * MS_PER_MINUTE, async () => {
      const bytes = await bytesMoved(pid);
      if (this.#isStopped || bytes === null) return;
      this.hasKilled = bytes - bytesBefore < PROGRESS_BYTES;
      if (this.hasKilled) kill();
      else this.start(pid, kill, bytes);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }
}

/** The bytes that the process has read and written. Null if it has ended, or they are not counted. */
async function bytesMoved(pid: number): Promise<number | null> {
  const text = await readFile(`/proc/${pid}/io`, "utf8").catch(() => "");
  const [, read, written] = /^rchar: (\d+)\nwchar: (\d+)/.exec(text) ?? [];
  return read === undefined ? null : Number(read) + Number(written);
}
