import { dirname } from "node:path";
import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import type { Clock } from "../../../base/clock.ts";
import { flush } from "../../../system/files/durable.ts";
import type { InodeKey } from "./file-events.ts";
import { removeLists } from "./file-list.ts";
import { Journal } from "./journal.ts";
import { openInodes } from "./open-inodes.ts";
import { outputOf, recordsOf, runProgram, WITH_DAEMON } from "./programs.ts";
import {
  CLONE,
  copyChanges,
  copyFolder,
  finishCopy,
  type LocalCopy,
  prepareNextRound,
} from "./rsync.ts";

const LIVE_ROUNDS_MAX = 3;
/** Fewer files are cloned only in the pause, because each clone of a large file holds up its writers. */
const CLONED_EARLY_MIN = 1_000;

const VANISHED = /^cp: cannot (stat|open|access|read symbolic link) .*: No such file or directory$/;

/** How a live round has ended. After a `whole` one, only entries that have changed meanwhile can be wrong. */
type Outcome = "whole" | "partial" | "skipped";

interface Copy extends LocalCopy {
  /** Whether the copy is made anew, with reflinks. */
  readonly isClone: boolean;
}

/** A copy on this host that is made while the writers run, and finished while they are paused. */
export class PausedCopy implements AsyncDisposable {
  readonly #copy: Copy;
  /** What has changed since the live round. Without it, the copy is ready for a last round over all files. */
  #journal: Journal | null = null;
  #flushedAtMs = 0;

  private constructor(copy: Copy) {
    this.#copy = copy;
  }

  /** Runs the live rounds. A copy that has files needs `prepareNextRound` first. */
  static async start(copy: Copy, clock: Clock, signal: AbortSignal): Promise<PausedCopy> {
    await using started = new AsyncDisposableStack();
    const paused = started.use(new PausedCopy(copy));
    await paused.#copyLive(clock, signal);
    started.move();
    return paused;
  }

  /** Runs the last rounds. Nothing may write to the sources. */
  static async finish(copies: readonly PausedCopy[], signal: AbortSignal): Promise<void> {
    const open = copies.some(copy => copy.#journal !== null) ? await openInodes(signal) : null;
    for (const copy of copies) await copy.#finish(open, signal);
  }

  async #copyLive(clock: Clock, signal: AbortSignal): Promise<void> {
    const { from, to, isClone } = this.#copy;
    if (isClone) await this.#giveUpJournal(signal);
    for (let round = 1; round <= LIVE_ROUNDS_MAX; round += 1) {
      this.#flushedAtMs = clock.nowMs();
      const journal = await Journal.start(from, dirname(to), clock, signal);
      this.#journal = journal;
      const outcome = await (isClone ? this.#clone(signal) : this.#rsync(signal));
      const isBehind = (await journal?.isBehind(signal)) ?? false;
      const isUsable = journal?.isLost === false;
      if (isUsable && outcome === "whole" && (!isBehind || round === LIVE_ROUNDS_MAX)) return;
      await this.#giveUpJournal(signal);
      if (outcome === "skipped" || !(isUsable || isBehind)) return;
    }
  }

  async #rsync(signal: AbortSignal): Promise<Outcome> {
    const list = this.#journal?.list(signal);
    return (await copyFolder(this.#copy, "any", signal, list)) ? "whole" : "partial";
  }

  /**
   * A container can make `cp` follow a link out of the volume, by swapping a directory. The journal shows
   * that, so the last round removes what was read there. Without a journal, `cp` waits for the pause.
   */
  async #clone(signal: AbortSignal): Promise<Outcome> {
    const [{ from, to }, journal] = [this.#copy, this.#journal];
    // Flush in any case, because a file is written to disk before it is cloned.
    if (journal === null) await flush(from, signal);
    else await journal.list(signal)(parts => finished(Readable.from(parts).resume()));
    if (journal === null || journal.listed < CLONED_EARLY_MIN) return "skipped";
    if (journal.isLost) return "partial";
    // Read every error, because one that matters may follow many about files that have vanished.
    let hasFailed = false;
    const read = async (output: Readable): Promise<void> => {
      for await (const line of recordsOf(output, "\n")) hasFailed ||= !VANISHED.test(line);
    };
    // `cp` may read a replaced name twice, and must not write through its first copy if that is a link.
    const clone = [...CLONE, "--remove-destination", `${from}/.`, to];
    const command = ["sh", "-c", 'exec "$@" 2>&1', "sh", ...clone];
    const { code } = await runProgram([...WITH_DAEMON, ...command], { signal, read });
    return (code === 0 || code === 1) && !hasFailed ? "whole" : "partial";
  }

  async #finish(open: ReadonlySet<InodeKey> | null, signal: AbortSignal): Promise<void> {
    const { from, to, isClone } = this.#copy;
    if (this.#journal !== null) {
      const changes = await this.#journal.changes(open, signal);
      if (changes !== null) return copyChanges(this.#copy, changes, { isClone }, signal);
      await this.#giveUpJournal(signal);
    }
    if (isClone) await outputOf([...WITH_DAEMON, ...CLONE, `${from}/.`, to], signal);
    else await finishCopy(this.#copy, this.#flushedAtMs, signal);
  }

  /** Prepares the copy for a round over all files. */
  async #giveUpJournal(signal: AbortSignal): Promise<void> {
    const { to, isClone } = this.#copy;
    await this[Symbol.asyncDispose]();
    if (!isClone) return prepareNextRound(to, this.#flushedAtMs, signal);
    await removeLists(to);
    await outputOf(["find", to, "-mindepth", "1", "-delete"], signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#journal?.[Symbol.asyncDispose]();
    this.#journal = null;
  }
}
