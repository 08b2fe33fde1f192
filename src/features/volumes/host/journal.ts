import { lstat, realpath } from "node:fs/promises";
import type { Clock, Timer } from "../../../base/clock.ts";
import { orMissing } from "../../../base/errors.ts";
import { MIB } from "../../../base/units.ts";
import { isInside } from "../../../model/text/clean-path.ts";
import { belowReplaced, changesOf, isOverlayWork, type Noted } from "./changed-paths.ts";
import type { Changes } from "./changes.ts";
import { mountPoints } from "./directories.ts";
import { FileEvents, type InodeKey, keyOf } from "./file-events.ts";
import { type ListSource, listAndFlush } from "./file-list.ts";
import { InodeIndex } from "./inode-index.ts";
import { openInodes } from "./open-inodes.ts";

const READ_EVERY_MS = 100;
/** Limits the memory of a journal to some 30 MB. */
const NOTES_MAX = 200_000;
/** More events in one read would hold up the daemon, while the kernel's queue grows further. */
const EVENTS_AT_ONCE_MAX = 500_000;
/** The changes that are too many to be left to a pause. */
const BEHIND = { count: 2_000, bytes: 64 * MIB };
/** A disk that has no room for the index must still be copied. */
const NO_INDEX = ["ENOSPC", "EDQUOT", "EROFS", "EIO", "EOPNOTSUPP"];

/**
 * Notes what changes in a directory from before a live round on, so that the last round needs no walk
 * (docs/design/volumes.md). In any doubt the journal is *lost*, and the last round compares everything.
 */
export class Journal implements AsyncDisposable {
  readonly #dir: string;
  readonly #clock: Clock;
  readonly #index: InodeIndex;
  readonly #noted = new Map<InodeKey, Noted>();
  /** Null once the journal is lost. */
  #events: FileEvents | null;
  #timer: Timer | null = null;
  /** The number of noted inodes and names. */
  #size = 0;
  /** When the list was begun. Null until it is complete. */
  #listedAtMs: number | null = null;
  #root = -1n;

  private constructor(dir: string, events: FileEvents, index: InodeIndex, clock: Clock) {
    this.#dir = dir;
    this.#events = events;
    this.#index = index;
    this.#clock = clock;
    this.#keepReading();
  }

  /** Null if this host cannot keep one. The index takes disk space in `indexDir`. */
  static async start(
    dir: string,
    indexDir: string,
    clock: Clock,
    signal: AbortSignal,
  ): Promise<Journal | null> {
    if (await hasInnerMount(dir)) return null;
    using opened = new DisposableStack();
    const events = opened.use(await FileEvents.of(dir));
    // Find out now whether the open files can be told, because the last round has no time to spare.
    if (events === null || (await openInodes(signal)) === null) return null;
    const index = await orMissing(InodeIndex.create(indexDir), NO_INDEX);
    if (index === null) return null;
    opened.move();
    return new Journal(dir, events, index, clock);
  }

  /** The number of entries in the list. */
  get listed(): number {
    return this.#index.count;
  }

  get isLost(): boolean {
    return this.#events === null;
  }

  /** Whether so much has changed that another live round would shorten the last one. */
  async isBehind(signal: AbortSignal): Promise<boolean> {
    this.#read();
    if (this.#size > BEHIND.count) return true;
    if (this.isLost) return false;
    // A new or renamed directory is a single note, but all of it would be copied again.
    const notes = { dir: this.#dir, index: this.#index, noted: this.#noted };
    const below = await belowReplaced(notes, signal);
    return below === null || below.count > BEHIND.count || below.bytes > BEHIND.bytes;
  }

  /** The list for the live round, which must copy nothing before the list is complete. */
  list(signal: AbortSignal): ListSource {
    return async read => {
      const startMs = this.#clock.nowMs();
      this.#root = (await lstat(this.#dir, { bigint: true })).ino;
      await listAndFlush(this.#dir, signal)(list => read(this.#indexed(list)));
      this.#index.sort();
      // `find` gives up if a directory is moved while it is far below it. The top directory is listed last.
      if (!this.isLost && !(await this.#index.find([keyOf(this.#root)])).some(({ path }) => !path))
        this.#overflow();
      this.#listedAtMs = Math.min(startMs, this.#clock.nowMs());
      for (const [inode, { names }] of this.#noted) {
        if (this.#index.has(inode)) continue;
        this.#noted.delete(inode);
        this.#size -= 1 + (names?.size ?? 0);
      }
    };
  }

  /**
   * Ends the journal, and returns the changes, or null if it is lost. Nothing may write any more.
   *
   * @param open - the result of `openInodes`. It comes first, so that a file is open or has been closed.
   */
  async changes(open: ReadonlySet<InodeKey> | null, signal: AbortSignal): Promise<Changes | null> {
    this.#read();
    const [dir, listedAtMs, isLost] = [this.#dir, this.#listedAtMs, this.isLost];
    this.#stop();
    if (isLost || listedAtMs === null || open === null || (await hasInnerMount(dir))) return null;
    if ((await lstat(dir, { bigint: true })).ino !== this.#root) return null;
    return changesOf({ dir, index: this.#index, noted: this.#noted, open, listedAtMs }, signal);
  }

  async *#indexed(list: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const part of list) {
      const entries = this.isLost ? null : await orMissing(this.#index.add(part), NO_INDEX);
      if (entries?.some(({ path, stamp }) => isOverlayWork(path, stamp === "d0")) ?? true)
        this.#stop();
      yield part;
    }
  }

  #keepReading(): void {
    this.#timer = this.#clock.setTimer("journal", READ_EVERY_MS, () => {
      this.#keepReading();
      this.#read();
    });
  }

  #read(): void {
    let count = 0;
    for (const event of this.#events?.read() ?? []) {
      count += 1;
      if (event.kind === "gap" || this.#size >= NOTES_MAX || count > EVENTS_AT_ONCE_MAX) {
        this.#overflow();
        return;
      }
      // Most events are about other directories. A new file of this one shows in its listed ancestor.
      if (this.#listedAtMs !== null && !this.#index.has(event.inode)) continue;
      const noted = this.#noted.getOrInsertComputed(event.inode, () => {
        this.#size += 1;
        return { isChanged: false, hasMovedDirectory: false, names: null };
      });
      noted.isChanged ||= event.kind === "changed";
      if (event.kind !== "entry") continue;
      noted.hasMovedDirectory ||= event.isMovedDirectory;
      noted.names ??= new Set();
      this.#size += noted.names.has(event.name) ? 0 : 1;
      noted.names.add(event.name);
    }
  }

  #overflow(): void {
    this.#size = Number.POSITIVE_INFINITY;
    this.#stop();
  }

  #stop(): void {
    this.#timer?.cancel();
    this.#events?.[Symbol.dispose]();
    this.#events = null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop();
    await this.#index[Symbol.asyncDispose]();
  }
}

/** The events of another file system would be missing. */
async function hasInnerMount(dir: string): Promise<boolean> {
  const real = await realpath(dir);
  return (await mountPoints()).some(point => point !== real && isInside(real, point));
}
