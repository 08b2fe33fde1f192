import { randomUUID } from "node:crypto";
import { readFile, rm, statfs, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import type { Clock, Timer } from "../../../base/clock.ts";
import { orMissing, SwarmError } from "../../../base/errors.ts";
import { GIB, MIB, MS_PER_HOUR } from "../../../base/units.ts";
import type { Changes } from "./changes.ts";
import { listAndFlush, listOfStream, ROUND_NOTE, sendList } from "./file-list.ts";
import { isEmptyFolder } from "./folders.ts";
import { Journal } from "./journal.ts";
import { openInodes } from "./open-inodes.ts";
import {
  prepareNextRound,
  receiveChanges,
  receiveFolder,
  sendFolder,
  serveFolder,
  type Transfer,
} from "./rsync.ts";

/**
 * The rounds of a copy to another node. With `usesJournal`, the sender begins each round with the id of
 * its journal, or with an empty message. In the last round, the receiver repeats that id if it has the whole
 * copy from the live round of that journal. The sender then answers with the changes, or with an empty
 * message, after which all files are compared.
 */

/** A journal whose last round has not come after this time belongs to a move that has failed. */
const KEPT_MS = MS_PER_HOUR;
/** A volume may be moving because its disk is nearly full, so the index of a journal needs ample room. */
const ROOM_BYTES_MIN = GIB;
const MESSAGE_BYTES_MAX = 32 * MIB;

interface Kept {
  readonly id: string;
  readonly journal: Journal;
  expiry?: Timer;
}

/** The journals of the directories that this node is sending, between their rounds. */
export class SentJournals implements AsyncDisposable {
  readonly #clock: Clock;
  readonly #kept = new Map<string, Kept>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a live round with a new journal, if there can be one. */
  async during(
    dir: string,
    round: (kept: Kept | null) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    await this.drop(dir);
    const { bavail, bsize } = await statfs(dir);
    const hasRoom = bavail * bsize >= ROOM_BYTES_MIN;
    const journal = hasRoom ? await Journal.start(dir, dirname(dir), this.#clock, signal) : null;
    if (journal === null) return round(null);
    // A round that was broken off may have got here later than its successor.
    await using _earlier = this.take(dir)?.journal;
    const kept: Kept = { id: randomUUID(), journal };
    this.#kept.set(dir, kept);
    try {
      await round(kept);
    } finally {
      if (this.#kept.get(dir) === kept)
        kept.expiry = this.#clock.setTimer("sent journal", KEPT_MS, () => void this.drop(dir));
    }
  }

  /** The caller must dispose of the journal. */
  take(dir: string): Kept | undefined {
    const kept = this.#kept.get(dir);
    kept?.expiry?.cancel();
    this.#kept.delete(dir);
    return kept;
  }

  async drop(dir: string): Promise<void> {
    await this.take(dir)?.journal[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const dir of this.#kept.keys()) await this.drop(dir);
  }
}

/** @param journals - null unless the job has `usesJournal`. */
export async function sendRound(
  transfer: Transfer,
  { isLive, journals }: { readonly isLive: boolean; readonly journals: SentJournals | null },
  runDir: string,
): Promise<void> {
  const { dir, signal } = transfer;
  if (journals === null) return sendFolder(transfer, { isLive }, runDir);
  if (isLive) {
    const round = async (kept: Kept | null): Promise<void> => {
      await send(kept?.id ?? "", transfer);
      const list = kept?.journal.list(signal) ?? listAndFlush(dir, signal);
      await sendFolder(transfer, { isLive, list }, runDir);
    };
    return journals.during(dir, round, signal);
  }
  const kept = journals.take(dir);
  await using journal = kept?.journal;
  await send(kept?.id ?? "", transfer);
  const isBase = (await receive(transfer)) === kept?.id;
  const changes = isBase && (await journal?.changes(await openInodes(signal), signal));
  const message = changes ? JSON.stringify(changes) : "";
  const isShort = message !== "" && message.length <= MESSAGE_BYTES_MAX;
  await send(isShort ? message : "", transfer);
  await (isShort ? serveFolder(transfer, runDir) : sendFolder(transfer, { isLive }, runDir));
}

interface Received {
  /** When the source was flushed. Null in the last round, in which nothing can be writing to it. */
  readonly flushedAtMs: number | null;
  readonly usesJournal?: boolean | undefined;
}

/**
 * Makes the directory equal to the sender's, and flushes it to disk.
 *
 * A note beside the copy says that `prepareNextRound` is due before all files are compared again. It has
 * the time for that, and the id of a journal if that knows all in which the copy differs from its source.
 */
export async function receiveRound(
  transfer: Transfer,
  { flushedAtMs, usesJournal }: Received,
): Promise<void> {
  const { dir, signal } = transfer;
  const notePath = join(dirname(dir), ROUND_NOTE);
  const [dueSince, baseId] = (await orMissing(readFile(notePath, "utf8")))?.split(" ") ?? [];
  if (baseId !== undefined) await writeFile(notePath, `${dueSince}`);
  const id = usesJournal ? await receive(transfer) : "";
  if (usesJournal && flushedAtMs === null) {
    // A stage is emptied after a boot of its host.
    await send(id === baseId && !(await isEmptyFolder(dir)) ? id : "", transfer);
    const message = await receive(transfer);
    if (message !== "") return receiveChanges(transfer, JSON.parse(message) as Changes);
  }
  if (dueSince !== undefined) await prepareNextRound(dir, Number(dueSince) || 0, signal);
  if (flushedAtMs !== null) await writeFile(notePath, `${flushedAtMs}`);
  const isWhole = await receiveFolder(transfer, { isLive: flushedAtMs !== null });
  if (flushedAtMs !== null && isWhole && id !== "")
    return writeFile(notePath, `${flushedAtMs} ${id}`);
  if (flushedAtMs !== null) await prepareNextRound(dir, flushedAtMs, signal);
  await rm(notePath, { force: true });
}

/** Sends a message in the frames of a list. It has one character for each byte. */
function send(message: string, { stream, signal }: Transfer): Promise<void> {
  const bytes = Buffer.from(message, "latin1");
  const parts = Array.from({ length: Math.ceil(bytes.length / MIB) }, (_, i) =>
    bytes.subarray(i * MIB, (i + 1) * MIB),
  );
  return sendList(read => read(Readable.from(parts)), stream, signal);
}

async function receive({ stream, signal }: Transfer): Promise<string> {
  let message = "";
  await listOfStream(
    stream,
    signal,
  )(async parts => {
    for await (const part of parts) {
      message += part.toString("latin1");
      if (message.length > MESSAGE_BYTES_MAX)
        throw new SwarmError("failed_precondition", "the other node has sent too long a message");
    }
  });
  return message;
}
