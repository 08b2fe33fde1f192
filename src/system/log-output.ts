import { write, writeSync } from "node:fs";
import { promisify } from "node:util";
import { type Clock, sleep } from "../base/clock.ts";
import { errnoOf } from "../base/errors.ts";
import { MIB } from "../base/units.ts";
import { realClock } from "./real.ts";

const WAITING_CHARS_MAX = MIB;
/** Delay before a write to a full pipe is repeated. */
const FULL_PIPE_MS = 50;

/**
 * Writes the daemon's log in the background, because the disk or the journal behind it may hang. Lines
 * that cannot be written are dropped, and the next successful write reports how many.
 */
export class LogOutput {
  readonly #fd: number;
  readonly #clock: Clock;
  #waiting = "";
  #lostLines = 0;
  #writing: Promise<void> | null = null;

  constructor(fd: number, clock: Clock) {
    this.#fd = fd;
    this.#clock = clock;
  }

  write(line: string): void {
    if (this.#waiting.length > WAITING_CHARS_MAX) this.#lostLines += 1;
    else this.#waiting += line;
    this.#writing ??= this.#drain();
  }

  /** Resolves when all queued lines are written or dropped. */
  async flushed(): Promise<void> {
    await this.#writing;
  }

  /** Writes the queued lines synchronously. For a crash, which the last lines may explain. */
  flushNow(): void {
    if (this.#waiting !== "") writeSync(this.#fd, this.#waiting);
    this.#waiting = "";
  }

  async #drain(): Promise<void> {
    do {
      const text = this.#waiting;
      const reportedLines = this.#lostLines;
      this.#waiting = "";
      const isWritten = await this.#writeAll(Buffer.from(text + this.#noteOnLoss(reportedLines)));
      // Subtract instead of resetting, because more lines may have been lost during the write.
      if (isWritten) this.#lostLines -= reportedLines;
      else this.#lostLines += text.split("\n").length - 1;
    } while (this.#waiting !== "");
    this.#writing = null;
  }

  #noteOnLoss(lines: number): string {
    if (lines === 0) return "";
    const time = new Date(this.#clock.nowMs()).toISOString();
    return `${JSON.stringify({ level: "warn", time, lines, msg: "lines of this log were lost" })}\n`;
  }

  async #writeAll(bytes: Buffer): Promise<boolean> {
    for (let rest = bytes; rest.length > 0;) {
      try {
        rest = rest.subarray((await promisify(write)(this.#fd, rest)).bytesWritten);
      } catch (error) {
        if (errnoOf(error) !== "EAGAIN") return false;
        await sleep(this.#clock, FULL_PIPE_MS);
      }
    }
    return true;
  }
}

export function standardError(): LogOutput {
  return new LogOutput(2, realClock);
}
