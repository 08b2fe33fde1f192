import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, sleep } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { errorMessage, orMissing, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { BIG_NS_PER_MS, MS_PER_HOUR } from "../../base/units.ts";
import { fieldsOf, timeOf } from "../../model/api/untrusted.ts";
import { decodeKeptLog, KEPT_PAGE_BYTES, type KeptLine } from "../../model/node/kept-logs.ts";
import type { Answerers } from "../../model/node/questions.ts";
import type { LogRecords } from "../core/log-frames.ts";
import {
  beginsCrashLoop,
  LOG_BYTES_MAX,
  type StoredLog,
  surplusOf,
  totalLimit,
} from "../core/log-retention.ts";

/**
 * A kept log is limited in bytes, but the Engine's `tail` counts lines. So these numbers of lines are read
 * in turn, until they fill the limit or the log has no more. The last is enough for 1 MB.
 */
const WINDOWS = [2_000, 10_000, 30_000];
/** The removal of the container waits this long at most. */
const READ_TIMEOUT_MS = 10_000;
const EXPIRE_EVERY_MS = MS_PER_HOUR;

export type EndedTask = Pick<StoredLog, "taskId" | "service" | "slot" | "hasFailed">;
/** Reads the last lines of a container's log. */
export type ReadTail = (lines: number, signal: AbortSignal) => AsyncIterable<LogRecords>;

export interface KeptLogsDeps {
  /** The size of the disk, if it is known. */
  readonly diskBytes: () => number | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Line {
  readonly json: Buffer;
  readonly atMs: number;
}

/**
 * Stores the last lines of the logs of removed containers. For each task, `TASK.log` has the lines, and
 * `TASK.json` describes them.
 */
export class KeptLogs {
  readonly #dir: string;
  readonly #deps: KeptLogsDeps;
  readonly #logs = new Map<string, StoredLog>();
  /** Serializes changes to the files. */
  #work: Promise<void> = Promise.resolve();

  constructor(dir: string, deps: KeptLogsDeps) {
    this.#dir = dir;
    this.#deps = deps;
    void this.#enqueue(() => this.#load());
  }

  /** Answers the requests of managers: the list of a service's kept logs, and a page of one log. */
  readonly answers: Answerers<"kept-logs" | "kept-log"> = {
    "kept-logs": async ({ service }) => {
      await this.#work;
      return { logs: [...this.#logs.values()].filter(log => log.service === service) };
    },
    "kept-log": async ({ service, taskId, offset }) => {
      await this.#work;
      // The manager has authorized the user only for this service, so the task must belong to it.
      if (this.#logs.get(taskId)?.service !== service) {
        throw new SwarmError("not_found", `the log of task ${taskId} is not kept`);
      }
      const bytes = await readFile(join(this.#dir, `${taskId}.log`));
      return { data: bytes.subarray(offset, offset + KEPT_PAGE_BYTES).toString("base64") };
    },
  };

  /** Saves the end of a task's log. Rejects only on abort, so that a failure does not block the removal. */
  async keep(task: EndedTask, read: ReadTail, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    try {
      const lines = await withDeadline(clock, "reading the log", READ_TIMEOUT_MS, signal, inner =>
        lastLines(read, inner),
      );
      await this.#enqueue(() => this.#store(task, lines));
    } catch (error) {
      signal.throwIfAborted();
      // Some log drivers cannot be read.
      logger.debug("cannot read the log of a task", {
        task: task.taskId,
        error: errorMessage(error),
      });
    }
  }

  /** Removes expired logs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#enqueue(() => this.#trim());
      await sleep(this.#deps.clock, EXPIRE_EVERY_MS, signal);
    }
  }

  #enqueue(change: () => Promise<void>): Promise<void> {
    this.#work = this.#work.then(change).catch((error: unknown) => {
      this.#deps.logger.warn("cannot keep logs of removed tasks", { error: errorMessage(error) });
    });
    return this.#work;
  }

  async #store(task: EndedTask, lines: readonly Line[]): Promise<void> {
    const data = Buffer.concat(lines.map(({ json }) => json));
    const times = { fromMs: lines[0]?.atMs, untilMs: lines.at(-1)?.atMs };
    // Validate the description in the same way as when it is loaded.
    const kept = decodeKeptLog({ ...task, ...times, bytes: data.length });
    // Skip a log that is invalid, empty or stored already.
    if (kept === null || data.length === 0 || this.#logs.has(kept.taskId)) return;
    const { taskId, hasFailed } = task;
    // The first failure of a crash loop most likely shows the cause, so `surplusOf` prefers to keep its
    // log.
    const isFirstFailure = hasFailed && beginsCrashLoop([...this.#logs.values()], kept);
    const log = { ...kept, hasFailed, isFirstFailure, keptAtMs: this.#deps.clock.nowMs() };
    try {
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
      await writeFile(join(this.#dir, `${taskId}.log`), data, { mode: 0o600 });
      await writeFile(join(this.#dir, `${taskId}.json`), JSON.stringify(log), { mode: 0o600 });
    } catch (error) {
      await this.#remove(taskId);
      throw error;
    }
    this.#logs.set(taskId, log);
    await this.#trim();
  }

  async #trim(): Promise<void> {
    const { clock, diskBytes } = this.#deps;
    const surplus = surplusOf([...this.#logs.values()], clock.nowMs(), totalLimit(diskBytes()));
    for (const { taskId } of surplus) await this.#remove(taskId);
  }

  async #remove(taskId: string): Promise<void> {
    this.#logs.delete(taskId);
    for (const end of ["json", "log"])
      await rm(join(this.#dir, `${taskId}.${end}`), { force: true });
  }

  /** Loads the index and removes incomplete entries. Files are not synced, so a power loss can leave some. */
  async #load(): Promise<void> {
    const names = (await orMissing(readdir(this.#dir))) ?? [];
    for (const taskId of new Set(names.map(name => name.replace(/\.\w+$/, "")))) {
      const log = await readFile(join(this.#dir, `${taskId}.json`), "utf8")
        .then(readStoredLog)
        .catch(() => null);
      if (log?.taskId === taskId) this.#logs.set(taskId, log);
      else await this.#remove(taskId);
    }
  }
}

function readStoredLog(json: string): StoredLog | null {
  const fields = fieldsOf(JSON.parse(json));
  const log = decodeKeptLog(fields);
  return (
    log && {
      ...log,
      keptAtMs: timeOf(fields["keptAtMs"]),
      hasFailed: fields["hasFailed"] === true,
      isFirstFailure: fields["isFirstFailure"] === true,
    }
  );
}

/** The last lines that fit into the limit of one log. */
async function lastLines(read: ReadTail, signal: AbortSignal): Promise<readonly Line[]> {
  const decoder = new TextDecoder();
  let lines: Line[] = [];
  for (const window of WINDOWS) {
    lines = [];
    let bytes = 0;
    let count = 0;
    for await (const records of read(window, signal)) {
      for (const { timestampNs, stream, data } of records) {
        const line: KeptLine = [String(timestampNs), stream, decoder.decode(data)];
        const json = Buffer.from(`${JSON.stringify(line)}\n`);
        lines.push({ json, atMs: Number(timestampNs / BIG_NS_PER_MS) });
        bytes += json.length;
      }
      count += records.length;
      let surplus = 0;
      while (bytes > LOG_BYTES_MAX) bytes -= lines[surplus++]?.json.length ?? bytes;
      lines.splice(0, surplus);
    }
    const hasReadAll = count < window;
    const hasReachedLimit = lines.length < count;
    if (hasReadAll || hasReachedLimit) break;
  }
  return lines;
}
