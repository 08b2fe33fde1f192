import { BIG_NS_PER_MS } from "../../../base/units.ts";
import type { LogSubscription } from "../../../model/node/assignment.ts";
import type { LogMessage } from "../../../model/node/logs.ts";

type LogOptions = LogSubscription["options"];

/** This much time before an interruption is read again: lines may be in flight, and clocks differ. */
const OVERLAP_MS = 10_000;

interface LastLine {
  /** Time of the task's last line. */
  readonly atNs: bigint;
  /** When the line was received. */
  readonly seenAtMs: number;
}

/** Tracks which followed log lines a reader has, so that the next leader can resume from there. */
export class LogProgress {
  readonly #options: LogOptions;
  readonly #startedAtMs: number;
  readonly #lastLines = new Map<string, LastLine>();
  /** By task: lines up to this time are duplicates. */
  readonly #repeatedNs = new Map<string, bigint>();
  #seenAtMs = 0;

  constructor(options: LogOptions, nowMs: number) {
    this.#options = options;
    this.#startedAtMs = nowMs;
  }

  get isEmpty(): boolean {
    return this.#lastLines.size === 0;
  }

  /** Notes the line. Returns false if the reader has it already. */
  take({ taskId, timestampNs: atNs }: LogMessage, nowMs: number): boolean {
    // A line without a timestamp cannot be recognized as a duplicate.
    if (atNs === 0n) return true;
    if (atNs <= (this.#repeatedNs.get(taskId) ?? -1n)) return false;
    this.#repeatedNs.delete(taskId);
    this.#lastLines.set(taskId, { atNs, seenAtMs: nowMs });
    this.#seenAtMs = nowMs;
    return true;
  }

  /** The options that ask for the missing lines. */
  rest(nowMs: number): LogOptions {
    const options = this.#options;
    // Nothing has arrived yet, so request the same tail again.
    if (this.isEmpty && options.tail !== 0) return options;
    let sinceMs = Math.max(this.#startedAtMs, nowMs - OVERLAP_MS);
    for (const [taskId, { atNs, seenAtMs }] of this.#lastLines) {
      this.#repeatedNs.set(taskId, atNs);
      // Rewind only for tasks that were still sending. The others have been quiet since their last line.
      const isBehind = seenAtMs >= this.#seenAtMs - OVERLAP_MS;
      if (isBehind) sinceMs = Math.min(sinceMs, Number(atNs / BIG_NS_PER_MS));
    }
    return { ...options, tail: -1, sinceMs: Math.max(options.sinceMs, sinceMs) };
  }
}
