import { crc32c } from "node:zlib";
import type { Clock, Timer } from "../../base/clock.ts";
import { errnoOf } from "../../base/errors.ts";
import type { Files, OpenFile } from "./files.ts";

const RECORD_BYTES = 16;
/** More frequent writes would gain little: the file is not synced, and the kernel delays it by seconds. */
const WRITE_EVERY_MS = 1_000;

/**
 * Stores the number of the last synced batch in a separate file. The file itself is not synced, so
 * it may be behind the log, but never ahead. If the log ends before this number, LevelDB has lost
 * synced records: it skips those with a wrong checksum without an error.
 */
export class Watermark {
  readonly #handle: OpenFile;
  readonly #clock: Clock;
  #wanted = 0;
  #written = 0;
  #timer: Timer | null = null;
  #writing: Promise<void> = Promise.resolve();
  #error: unknown = null;

  private constructor(handle: OpenFile, clock: Clock) {
    this.#handle = handle;
    this.#clock = clock;
  }

  /** Opens or creates the file, and returns the stored batch number; 0 if there is no intact one. */
  static async open(
    path: string,
    { files, clock }: { readonly files: Files; readonly clock: Clock },
  ): Promise<{ watermark: Watermark; sequence: number }> {
    const handle = await openOrCreate(path, files);
    const buffer = Buffer.alloc(RECORD_BYTES);
    const { bytesRead } = await handle.read(buffer, 0, RECORD_BYTES, 0);
    const intact =
      bytesRead === RECORD_BYTES && buffer.readUInt32LE(8) === crc32c(buffer.subarray(0, 8));
    const sequence = intact ? Number(buffer.readBigUInt64LE(0)) : 0;
    return { watermark: new Watermark(handle, clock), sequence };
  }

  /** Records that batch `sequence` is synced. The file gets the latest number once a second. */
  advance(sequence: number): void {
    this.#wanted = sequence;
    this.#timer ??= this.#clock.setTimer("raft watermark", WRITE_EVERY_MS, () => {
      this.#timer = null;
      this.#writing = this.#writing.then(() => this.#write());
    });
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    await this.#writing;
    await this.#write();
    await this.#handle.close();
  }

  /** The first write error. It is not fatal: an outdated watermark merely detects fewer losses. */
  get error(): unknown {
    return this.#error;
  }

  async #write(): Promise<void> {
    const sequence = this.#wanted;
    if (sequence === this.#written) return;
    const record = Buffer.alloc(RECORD_BYTES);
    record.writeBigUInt64LE(BigInt(sequence), 0);
    record.writeUInt32LE(crc32c(record.subarray(0, 8)), 8);
    try {
      await this.#handle.write(record, 0, RECORD_BYTES, 0);
      this.#written = sequence;
    } catch (error) {
      this.#error ??= error;
    }
  }
}

async function openOrCreate(path: string, files: Files): Promise<OpenFile> {
  try {
    return await files.open(path, "update");
  } catch (error) {
    if (errnoOf(error) !== "ENOENT") throw error;
    return files.open(path, "create");
  }
}
