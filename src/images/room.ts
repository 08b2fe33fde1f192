import { type Clock, sleep } from "../base/clock.ts";
import { waitAtMost } from "../base/deadline.ts";
import { isDiskFull, SwarmError } from "../base/errors.ts";
import { LinkedController } from "../base/linked-controller.ts";
import { MB, MS_PER_DAY } from "../base/units.ts";
import { givenName } from "../model/service/options/cluster-image.ts";
import { type Disk, lacksRoom, RELIEF_PERCENT, usedPercent } from "../model/state/disk.ts";
import { NO_IMAGE_ROOM_TEXT } from "../model/state/task-state.ts";
import {
  floorOf,
  isPrecaution,
  type Purpose,
  RESERVE_BYTES,
  roomFor,
  SPARE_SHARE,
} from "./core/limits.ts";
import type { Surplus } from "./core/ranks.ts";

/** Polling interval of the disk during a transfer. A registry does not report an image's unpacked size. */
export const WATCH_MS = 25;
/** Longest wait for the leader to free space, because there may be no leader. */
export const RELIEF_WAIT_MS = 20_000;
/**
 * An image needs this multiple of its size, because the Engine briefly has both its archive and its layers.
 */
const SPACE_FACTOR = 2;
/** A precaution that did not fit is tried again when the room has grown by this factor, or after a day. */
const RETRY_FACTOR = 1.5;

export interface ImageDisk extends Disk {
  readonly folder: string;
}

export interface ImageRoomDeps {
  /** The disk with the Engine's images. Null if it cannot be measured. */
  readonly measure: () => Promise<ImageDisk | null>;
  /** Sends the node's description to the leader. */
  readonly report: () => void;
  /** Makes the Engine delete what canceled pulls have left. Call it only while no pull is running. */
  readonly discardPartial: () => Promise<void>;
  readonly clock: Clock;
}

export interface Transfer {
  readonly image: string;
  readonly purpose: Purpose;
  /** The unpacked size. Absent: unknown. */
  readonly sizeBytes?: number;
}

type Work<T> = (signal: AbortSignal) => Promise<T>;

/** A transfer that waits until other images have been removed. */
interface Want {
  readonly purpose: Purpose;
  readonly freeBytes: number;
  readonly wake: () => void;
}

/**
 * Keeps image transfers from filling the disk. Every image arrives through `transfer`, with a purpose
 * that sets its limit (core/limits.ts). If the image does not fit, this asks the leader to free space,
 * and waits. It watches the disk during the transfer, and cancels it at the limit.
 *
 * A *precaution* is an image that no task needs yet: a `spare` for a failover, or the `history` of an older
 * release for a rollback. It is fetched only if plenty of space remains afterwards.
 */
export class ImageRoom {
  readonly #deps: ImageRoomDeps;
  readonly #wants = new Set<Want>();
  /**
   * The transfers that did not fit, by purpose and image. `bytes` is the room that was too small, or 0 if
   * the transfer was not even started.
   */
  readonly #declined = new Map<string, { readonly bytes: number; readonly untilMs: number }>();
  #requests = 0;
  #running = 0;
  #hasPartial = false;
  #discarding: Promise<void> = Promise.resolve();

  constructor(deps: ImageRoomDeps) {
    this.#deps = deps;
  }

  /**
   * The node reports this number to the leader, which frees disk space whenever it changes. It changes with
   * each transfer that begins to wait for room, and is 0 if none waits.
   */
  get request(): number {
    return this.#wants.size > 0 ? this.#requests : 0;
  }

  /** Throws `resource_exhausted` if the image does not fit. */
  async transfer<T>(transfer: Transfer, work: Work<T>, signal: AbortSignal): Promise<T> {
    const { purpose, sizeBytes } = transfer;
    const disk = await this.#deps.measure();
    if (disk === null) return work(signal);
    if (isPrecaution(purpose)) return this.#transferIfItFits(transfer, disk, work, signal);
    const needed = sizeBytes === undefined ? 0 : sizeBytes * SPACE_FACTOR + RESERVE_BYTES;
    const isWorthAsking = disk.freeBytes < needed && needed < disk.totalBytes;
    const relieved = isWorthAsking ? await this.#askFor(purpose, needed, signal) : null;
    const now = relieved ?? disk;
    if (now.freeBytes >= needed) return this.#transferWatched(transfer, now, work, signal);
    const needs = megabytes(needed);
    const has = megabytes(now.freeBytes);
    throw noRoom(transfer, `it needs ${needs} in ${now.folder}, ${has} are free`);
  }

  /**
   * Whether images of this rank must be removed, because the disk is too full or a transfer waits for
   * space. If the waiting transfer is a spare, all unneeded images are removed, but never another spare,
   * because the two would keep displacing each other.
   */
  isShort(rank: keyof Surplus, disk: Disk): boolean {
    const isUnmet = ({ purpose, freeBytes }: Want): boolean => {
      if (purpose === "spare" && rank === "spare") return false;
      if (purpose === "spare" && rank === "unneeded") return true;
      return disk.freeBytes < freeBytes;
    };
    return lacksRoom(disk) || [...this.#wants].some(isUnmet);
  }

  /** Returns a function that wakes the transfers which wait now. */
  waiting(): () => void {
    const wants = [...this.#wants];
    return () => {
      for (const { wake } of wants) wake();
    };
  }

  /** Transfers an image that is only a precaution. It remembers failures, so as not to repeat them. */
  async #transferIfItFits<T>(
    transfer: Transfer,
    first: ImageDisk,
    work: Work<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { image, purpose, sizeBytes = 0 } = transfer;
    const key = `${purpose} ${image}`;
    const nowMs = this.#deps.clock.monoMs();
    for (const [other, { untilMs }] of this.#declined)
      if (untilMs <= nowMs) this.#declined.delete(other);
    // There are at most two rounds, because the second finds the first one's entry in `#declined`.
    for (let disk = first; ;) {
      const declined = this.#declined.get(key);
      const bytes = Math.max(0, roomFor(purpose, disk));
      const neededBytes = Math.max(sizeBytes * SPACE_FACTOR, (declined?.bytes ?? 0) * RETRY_FACTOR);
      const isWorthTrying = bytes > neededBytes;
      try {
        if (isWorthTrying) return await this.#transferWatched(transfer, disk, work, signal);
      } catch (error) {
        if (!isDiskFull(error)) throw error;
      }
      // The image does not fit. A skipped attempt keeps the old entry, so that its day does not begin
      // again.
      if (isWorthTrying || !declined)
        this.#declined.set(key, { bytes: isWorthTrying ? bytes : 0, untilMs: nowMs + MS_PER_DAY });
      // Ask the leader for room only once, and never for an image of an older release.
      if (declined || purpose === "history") throw overLimit(transfer, disk);
      const wanted = floorOf(purpose, disk) + disk.totalBytes * SPARE_SHARE;
      disk = (await this.#askFor(purpose, wanted, signal)) ?? disk;
    }
  }

  /** Asks the leader to free space, waits for that, and measures the disk again. */
  async #askFor(
    purpose: Purpose,
    freeBytes: number,
    signal: AbortSignal,
  ): Promise<ImageDisk | null> {
    const { clock, report, measure } = this.#deps;
    const { promise, resolve: wake } = Promise.withResolvers<void>();
    const want = { purpose, freeBytes, wake };
    this.#wants.add(want);
    this.#requests += 1;
    report();
    await waitAtMost(clock, RELIEF_WAIT_MS, promise, signal).finally(() =>
      this.#wants.delete(want),
    );
    report();
    return measure();
  }

  /** Runs the transfer, and cancels it if the disk reaches its limit. */
  async #transferWatched<T>(
    transfer: Transfer,
    atStart: ImageDisk,
    work: Work<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const canceler = new LinkedController(signal);
    const ended = new AbortController();
    this.#running += 1;
    await this.#discarding;
    const stop = (): void => {
      this.#hasPartial = true;
      canceler.abort(overLimit(transfer, atStart));
    };
    const watching = this.#watch(ended.signal, disk => {
      if (!ended.signal.aborted && roomFor(transfer.purpose, disk, atStart) < 0) stop();
    });
    try {
      return await work(canceler.signal);
    } finally {
      canceler.unlink();
      ended.abort();
      await watching;
      this.#running -= 1;
      // A canceled transfer leaves partial layers, which can be deleted only while no other one runs. New
      // transfers wait for `#discarding`.
      if (this.#hasPartial && this.#running === 0) {
        this.#hasPartial = false;
        this.#discarding = this.#deps.discardPartial();
        await this.#discarding;
      }
    }
  }

  /**
   * Measures the disk again and again until the transfer ends, and passes each result to `check`. While the
   * disk is too full, each further percent is reported, so that the leader has old images removed
   * meanwhile.
   */
  async #watch(ended: AbortSignal, check: (disk: Disk) => void): Promise<void> {
    const { clock, measure, report } = this.#deps;
    let reportedPercent = 0;
    while (!ended.aborted) {
      // The end of the transfer cuts the pause short, for a last measurement.
      await Promise.allSettled([sleep(clock, WATCH_MS, ended)]);
      const disk = await measure();
      if (disk === null) continue;
      check(disk);
      const percent = lacksRoom(disk) ? Math.ceil(usedPercent(disk)) : 0;
      if (percent > reportedPercent) report();
      reportedPercent = percent;
    }
  }
}

function megabytes(bytes: number): string {
  return `${Math.round(bytes / MB)} MB`;
}

function overLimit(transfer: Transfer, { folder, freeBytes }: ImageDisk): SwarmError {
  const reason = isPrecaution(transfer.purpose)
    ? `a spare copy must keep the disk of ${folder} below ${RELIEF_PERCENT}%`
    : `it would fill the disk of ${folder}, where ${megabytes(freeBytes)} are free`;
  return noRoom(transfer, reason);
}

function noRoom({ image }: Transfer, reason: string): SwarmError {
  const text = `${NO_IMAGE_ROOM_TEXT} ${givenName(image)}: ${reason}`;
  return new SwarmError("resource_exhausted", text, { isDiskFull: true });
}
