import { join } from "node:path";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_DAY } from "../../base/units.ts";
import {
  decodeRequest,
  joinPages,
  matchesFilter,
  type RequestFilter,
  type RequestLine,
  type RequestPage,
} from "../../model/access/audit-log.ts";
import { LineFiles } from "../../system/files/line-files.ts";
import type { AuditStore } from "../ports.ts";

const KEPT_MS = 30 * MS_PER_DAY;
/** The size limit of all files together. A line has some 200 bytes. */
const MAX_BYTES = 64 * 1024 * 1024;
/** The size limit of one file, which is read into memory whole. */
const MAX_FILE_BYTES = 1024 * 1024;

export interface AuditLogOptions {
  readonly dataDir: string;
  /** Limit of all files together, and of one file. */
  readonly maxBytes?: number;
  readonly maxFileBytes?: number;
}

/** The requests that this daemon's API has answered, in the data directory. */
export class AuditLog implements AuditStore {
  readonly #files: LineFiles;
  readonly #clock: Clock;

  constructor(options: AuditLogOptions, deps: { readonly clock: Clock; readonly logger: Logger }) {
    const { dataDir, maxBytes = MAX_BYTES, maxFileBytes = MAX_FILE_BYTES } = options;
    const dir = join(dataDir, "requests");
    this.#files = new LineFiles(
      { dir, title: "the audit log", keptMs: KEPT_MS, maxBytes, maxFileBytes },
      deps,
    );
    this.#clock = deps.clock;
  }

  /** Adds a line without waiting for the disk. */
  add(request: RequestLine): void {
    const nowMs = this.#clock.nowMs();
    // `decodeRequest` truncates long names, so that a few requests cannot push out older lines.
    this.#files.add(decodeRequest({ time: new Date(nowMs).toISOString(), ...request }), nowMs);
  }

  /** Resolves when all lines are written. */
  flushed(): Promise<void> {
    return this.#files.flushed();
  }

  /**
   * Returns the first page of the matching requests. Once the page is full, `joinPages` sets `until` to the
   * time at which it ends, and files that begin later are not read.
   */
  async read(filter: RequestFilter, signal: AbortSignal): Promise<RequestPage> {
    const since = new Date(filter.sinceMs).toISOString();
    let page: RequestPage = { requests: [], until: null };
    for await (const values of this.#files.read(filter.sinceMs, () => page.until, signal)) {
      const requests = values
        .map(value => decodeRequest(value))
        .filter(request => request !== null)
        .filter(request => request.time >= since && matchesFilter(request, filter))
        .toArray();
      page = joinPages([page, { requests, until: null }]);
    }
    return page;
  }
}
