import { appendFile, mkdir, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_DAY } from "../../base/units.ts";
import { jsonOf } from "../../model/api/untrusted.ts";

/** Maximum number of lines that wait for a slow disk. Further lines are dropped. */
const MAX_WAITING = 10_000;
/** A file's mtime is coarser than the clock, so it can be earlier than the time of its last line. */
const FILE_TIME_LAG_MS = 2_000;
const ENDING = ".jsonl";

export interface LineFilesOptions {
  readonly dir: string;
  /** The name of these files in log messages, such as "the audit log". */
  readonly title: string;
  readonly keptMs: number;
  /** The maximum size of all files together, and of one file, which is read into memory whole. */
  readonly maxBytes: number;
  readonly maxFileBytes: number;
}

/** The file being appended to. Its name is the time of its first line, without colons. */
interface OpenFile {
  readonly path: string;
  readonly sinceMs: number;
  lastMs: number;
  bytes: number;
}

/**
 * Lines of JSON in a folder of bounded size. The oldest files are removed first. Writing never delays or
 * fails the caller, and lines of the last seconds may be lost if the host loses power.
 */
export class LineFiles {
  readonly #options: LineFilesOptions;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #waiting: string[] = [];
  /** The time of the first waiting line. */
  #waitingSinceMs = 0;
  #writing: Promise<void> | null = null;
  #file: OpenFile | null = null;
  /** Number of lines that were dropped since the last one that was written. */
  #dropped = 0;

  constructor(options: LineFilesOptions, deps: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
  }

  /** Queues a line and returns at once. Lines that arrive during a write are written together. */
  add(value: unknown, nowMs = this.#clock.nowMs()): void {
    this.addAll([value], nowMs);
  }

  addAll(values: readonly unknown[], nowMs = this.#clock.nowMs()): void {
    if (values.length === 0) return;
    if (this.#waiting.length >= MAX_WAITING) {
      this.#drop(values.length, "the disk is too slow");
      return;
    }
    if (this.#waiting.length === 0) this.#waitingSinceMs = nowMs;
    this.#waiting.push(...values.map(value => `${JSON.stringify(value)}\n`));
    this.#writing ??= this.#write();
  }

  /** Resolves when all lines are written. */
  async flushed(): Promise<void> {
    await this.#writing;
  }

  /** The time of the last write to each file. */
  async writeTimes(): Promise<readonly number[]> {
    return (await this.#files()).map(({ mtimeMs }) => mtimeMs);
  }

  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const lines = this.#waiting;
      this.#waiting = [];
      try {
        await this.#append(lines.join(""), this.#waitingSinceMs);
        if (this.#dropped === 0) continue;
        this.#logger.info(`${this.#options.title} is written again`, { missing: this.#dropped });
        this.#dropped = 0;
      } catch (error) {
        this.#drop(lines.length, errorMessage(error));
      }
    }
    // Cleared without an await in between, so that the next line starts another write.
    this.#writing = null;
  }

  #drop(count: number, error: string): void {
    if (this.#dropped === 0)
      this.#logger.error(`cannot write ${this.#options.title}`, { dir: this.#options.dir, error });
    this.#dropped += count;
  }

  async #append(text: string, sinceMs: number): Promise<void> {
    const { path } = await this.#fileFor(Buffer.byteLength(text), sinceMs);
    // Start on a new line, because a failed write may have left a partial line.
    const whole = this.#dropped > 0 ? `\n${text}` : text;
    await appendFile(path, whole, { mode: 0o600 }).catch((error: NodeJS.ErrnoException) => {
      // The folder was removed, so the next write must create it again.
      if (error.code === "ENOENT") this.#file = null;
      throw error;
    });
  }

  async #fileFor(bytes: number, atMs: number): Promise<OpenFile> {
    if (this.#file === null || this.#needsNewFile(this.#file, bytes, atMs)) {
      await mkdir(this.#options.dir, { recursive: true, mode: 0o700 });
      await this.#prune(atMs);
      const path = join(this.#options.dir, `${nameOf(new Date(atMs).toISOString())}${ENDING}`);
      this.#file = { path, sinceMs: atMs, lastMs: atMs, bytes: 0 };
    }
    this.#file.bytes += bytes;
    this.#file.lastMs = atMs;
    return this.#file;
  }

  #needsNewFile(file: OpenFile, bytes: number, atMs: number): boolean {
    const isFull = file.bytes > 0 && file.bytes + bytes > this.#options.maxFileBytes;
    const isClockSetBack = atMs < file.lastMs;
    return isFull || isClockSetBack || atMs - file.sinceMs >= MS_PER_DAY;
  }

  /** All files, oldest first. */
  async #files(): Promise<readonly LogFile[]> {
    const names = await readdir(this.#options.dir).catch(emptyIfMissing);
    const files = await Promise.all(
      names
        .filter(name => name.endsWith(ENDING))
        .sort()
        .map(async name => {
          const path = join(this.#options.dir, name);
          return stat(path).then(
            ({ size, mtimeMs }) => [{ name, path, size, mtimeMs }],
            emptyIfMissing,
          );
        }),
    );
    return files.flat();
  }

  /** Removes files that are too old, and the oldest files until there is room for a new one. */
  async #prune(nowMs: number): Promise<void> {
    // Count the new file at its full size, then add the others from the newest to the oldest.
    let bytes = this.#options.maxFileBytes;
    for (const { path, size, mtimeMs } of (await this.#files()).toReversed()) {
      bytes += size;
      if (mtimeMs < nowMs - this.#options.keptMs || bytes > this.#options.maxBytes)
        await rm(path, { force: true });
    }
  }

  /**
   * Yields the values of each file that may have lines since `sinceMs`, oldest file first. The caller must
   * filter them by time. Damaged lines, and lines whose JSON text does not start with `prefix`, are
   * skipped. `until` is asked before each file, and returns the end of the period as an ISO time, or null
   * for no end.
   */
  async *read(
    sinceMs: number,
    until: () => string | null,
    signal: AbortSignal,
    prefix = "",
  ): AsyncGenerator<IteratorObject<unknown>> {
    await withSignal(this.flushed(), signal);
    for (const { name, path, mtimeMs } of await this.#files()) {
      if (mtimeMs + FILE_TIME_LAG_MS < sinceMs) continue;
      const end = until();
      if (end !== null && name > nameOf(end)) return;
      const lines = await readFile(path, { encoding: "utf8", signal }).then(
        text => text.split("\n"),
        emptyIfMissing,
      );
      // Each line is parsed when it is needed. The values of a whole file would outlive garbage collections.
      yield lines
        .values()
        .filter(line => line !== "" && line.startsWith(prefix))
        .map(jsonOf)
        .filter(value => value !== undefined);
    }
  }
}

interface LogFile {
  readonly name: string;
  readonly path: string;
  readonly size: number;
  readonly mtimeMs: number;
}

function nameOf(time: string): string {
  return time.replaceAll(":", "");
}

/** Treats a missing file as empty, because files can be removed at any time. */
function emptyIfMissing(error: NodeJS.ErrnoException): readonly never[] {
  if (error.code === "ENOENT") return [];
  throw error;
}
