import { appendFile, mkdir, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_DAY } from "../../base/units.ts";
import {
  decodeRequest,
  joinPages,
  type LoggedRequest,
  matchesFilter,
  type RequestFilter,
  type RequestLine,
  type RequestPage,
} from "../../model/access/audit-log.ts";
import type { AuditStore } from "../ports.ts";

const KEPT_MS = 30 * MS_PER_DAY;
/** All files together. A line has some 200 bytes. */
const MAX_BYTES = 64 * 1024 * 1024;
/** A file is read at once. */
const MAX_FILE_BYTES = 1024 * 1024;
/** Lines that wait for a slow disk. Further ones are dropped. */
const MAX_WAITING = 10_000;
/** The time of a file is coarser than the clock, so it can be earlier than that of its last line. */
const FILE_TIME_LAG_MS = 2_000;
const ENDING = ".jsonl";

export interface AuditLogOptions {
  readonly dataDir: string;
  /** Limit of all files together, and of one file. */
  readonly maxBytes?: number;
  readonly maxFileBytes?: number;
}

/** The name of a file is the time of its first line, without colons. Its lines are in order of time. */
interface OpenFile {
  readonly path: string;
  readonly sinceMs: number;
  lastMs: number;
  bytes: number;
}

/**
 * The requests that this daemon's API has answered, as lines of JSON in the data directory. The
 * oldest files are removed first. Writing never delays or fails a request, and lines of the last
 * seconds may be lost if the host loses power.
 */
export class AuditLog implements AuditStore {
  readonly #dir: string;
  readonly #maxBytes: number;
  readonly #maxFileBytes: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #waiting: string[] = [];
  /** The time of the first waiting line. */
  #waitingSinceMs = 0;
  #writing: Promise<void> | null = null;
  #file: OpenFile | null = null;
  /** Number of lines that were dropped since the last one that was written. */
  #dropped = 0;

  constructor(options: AuditLogOptions, deps: { readonly clock: Clock; readonly logger: Logger }) {
    this.#dir = join(options.dataDir, "requests");
    this.#maxBytes = options.maxBytes ?? MAX_BYTES;
    this.#maxFileBytes = options.maxFileBytes ?? MAX_FILE_BYTES;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
  }

  /** Returns at once. Lines that arrive during a write are written together. */
  add(request: RequestLine): void {
    if (this.#waiting.length >= MAX_WAITING) {
      this.#drop(1, "the disk is too slow");
      return;
    }
    const nowMs = this.#clock.nowMs();
    const time = new Date(nowMs).toISOString();
    if (this.#waiting.length === 0) this.#waitingSinceMs = nowMs;
    // Long names are cut, so that nobody can drive out older lines with a few requests.
    this.#waiting.push(`${JSON.stringify(decodeRequest({ time, ...request }))}\n`);
    this.#writing ??= this.#write();
  }

  /** Resolves when all lines are written. */
  async flushed(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const lines = this.#waiting;
      this.#waiting = [];
      try {
        await this.#append(lines.join(""), this.#waitingSinceMs);
        if (this.#dropped === 0) continue;
        this.#logger.info("the audit log is written again", { missing: this.#dropped });
        this.#dropped = 0;
      } catch (error) {
        this.#drop(lines.length, errorMessage(error));
      }
    }
    // At once, so that the next line starts another write.
    this.#writing = null;
  }

  #drop(count: number, error: string): void {
    if (this.#dropped === 0)
      this.#logger.error("cannot write the audit log", { dir: this.#dir, error });
    this.#dropped += count;
  }

  async #append(text: string, sinceMs: number): Promise<void> {
    const { path } = await this.#fileFor(Buffer.byteLength(text), sinceMs);
    // A failed write may have left a part of a line.
    const whole = this.#dropped > 0 ? `\n${text}` : text;
    await appendFile(path, whole, { mode: 0o600 }).catch((error: NodeJS.ErrnoException) => {
      // Somebody has removed the folder.
      if (error.code === "ENOENT") this.#file = null;
      throw error;
    });
  }

  async #fileFor(bytes: number, atMs: number): Promise<OpenFile> {
    if (this.#file === null || this.#isOver(this.#file, bytes, atMs)) {
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
      await this.#prune(atMs);
      const path = join(this.#dir, `${nameOf(new Date(atMs).toISOString())}${ENDING}`);
      this.#file = { path, sinceMs: atMs, lastMs: atMs, bytes: 0 };
    }
    this.#file.bytes += bytes;
    this.#file.lastMs = atMs;
    return this.#file;
  }

  #isOver(file: OpenFile, bytes: number, atMs: number): boolean {
    const isFull = file.bytes > 0 && file.bytes + bytes > this.#maxFileBytes;
    const isSetBack = atMs < file.lastMs;
    return isFull || isSetBack || atMs - file.sinceMs >= MS_PER_DAY;
  }

  /** The oldest come first. */
  async #files(): Promise<readonly LogFile[]> {
    const names = await readdir(this.#dir).catch(emptyIfMissing);
    const files = await Promise.all(
      names
        .filter(name => name.endsWith(ENDING))
        .sort()
        .map(async name => {
          const path = join(this.#dir, name);
          return stat(path).then(
            ({ size, mtimeMs }) => [{ name, path, size, mtimeMs }],
            emptyIfMissing,
          );
        }),
    );
    return files.flat();
  }

  /** Makes room for a new file. */
  async #prune(nowMs: number): Promise<void> {
    let bytes = this.#maxFileBytes;
    for (const { path, size, mtimeMs } of (await this.#files()).toReversed()) {
      bytes += size;
      if (mtimeMs < nowMs - KEPT_MS || bytes > this.#maxBytes) await rm(path, { force: true });
    }
  }

  /** Returns the first requests of the period that match. */
  async read(filter: RequestFilter, signal: AbortSignal): Promise<RequestPage> {
    await this.#writing;
    let page: RequestPage = { requests: [], until: null };
    for (const { name, path, mtimeMs } of await this.#files()) {
      if (mtimeMs + FILE_TIME_LAG_MS < filter.sinceMs) continue;
      if (page.until !== null && name > nameOf(page.until)) break;
      const requests = await requestsIn(path, filter, signal).catch(emptyIfMissing);
      page = joinPages([page, { requests, until: null }]);
    }
    return page;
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

/** Files can be removed at any time. */
function emptyIfMissing(error: NodeJS.ErrnoException): readonly never[] {
  if (error.code === "ENOENT") return [];
  throw error;
}

async function requestsIn(
  path: string,
  filter: RequestFilter,
  signal: AbortSignal,
): Promise<readonly LoggedRequest[]> {
  const since = new Date(filter.sinceMs).toISOString();
  const text = await readFile(path, { encoding: "utf8", signal });
  return text
    .split("\n")
    .map(requestIn)
    .filter(request => request !== null)
    .filter(request => request.time >= since && matchesFilter(request, filter));
}

/** Null for the rest of a line that was not written as a whole. */
function requestIn(line: string): LoggedRequest | null {
  try {
    return decodeRequest(JSON.parse(line));
  } catch {
    return null;
  }
}
