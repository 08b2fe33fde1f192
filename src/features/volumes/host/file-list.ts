import { createReadStream, createWriteStream } from "node:fs";
import { appendFile, lstat, realpath, rename, rm, utimes } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Duplex, Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { withSignal } from "../../../base/async.ts";
import { errnoOf, SwarmError } from "../../../base/errors.ts";
import { MIB, MS_PER_S } from "../../../base/units.ts";
import { readExactly } from "../../../rpc/tunnel/stream.ts";
import { flush } from "../../../system/files/durable.ts";
import { type InodeKey, keyOf } from "./file-events.ts";
import { onlyFilesVanished } from "./folders.ts";
import { failureOf, outputOf, recordsOf, runProgram } from "./programs.ts";

/**
 * Detects changed files by inode and ctime, because rsync assumes that a file with the same size and
 * mtime is unchanged. A list of the source's files is stored next to each copy. The lists stay on disk,
 * because they may be long.
 */

/**
 * A regular file has its inode, ctime, mtime, size, blocks and path. Other entries are listed for their
 * inodes, and have their type in place of the ctime: a directory with its mode. A comma adds the number of
 * hard links.
 */
const PRINT_RECORD = [
  ...["-type", "d", "-printf", "%i d%m 0 0 0 %P/\\0", "-o"],
  ...["!", "-type", "f", "-printf", "%i %y,%n 0 0 0 %P\\0", "-o"],
  ...["-links", "1", "-printf", "%i %C@ %T@ %s %b %P\\0", "-o"],
  ...["-printf", "%i %C@,%n %T@ %s %b %P\\0"],
];
const RECORD = /^(\d+) ([^ ,]+)(?:,(\d+))? (\S+) (\d+) (\d+) (.+)$/s;
const COPIED_LIST = "copied-files";
const PRESENT_LIST = "present-files";
/** The paths of files that were copied after the list of copied files was made. */
const LATER_LIST = "later-files";
/** The note of a move's live round (move-rounds.ts). */
export const ROUND_NOTE = "last-round";
export const BLOCK_BYTES = 512;
/** A bogus mtime that makes rsync compare a file's content. Not 0 or 1, which reproducible builds use. */
export const LOST_TIME_S = 7_654_321;
/** In a stream, each part of a list is prefixed with its length. An empty part ends the list. */
const LENGTH_BYTES = 4;
const PART_BYTES_MAX = 16 * MIB;

/** Passes the list of a source to `read`. Rejects if it is incomplete. */
export type ListSource = (read: (list: AsyncIterable<Buffer>) => Promise<void>) => Promise<void>;

export interface Listed {
  readonly inode: InodeKey;
  /**
   * Such as `/a/b`, and empty for the listed directory itself. It has one character for each byte, because
   * a name need not be UTF-8.
   */
  readonly path: string;
  readonly type: "file" | "directory" | "other";
  /** The ctime of a file in seconds, or `d` and the mode of a directory. */
  readonly stamp: string;
  readonly isLinked: boolean;
  readonly modifiedAtMs: number;
  readonly size: number;
  readonly holes: number;
}

export function listedIn(record: string): Listed {
  const [, inode = "", stamp = "", links = "1", time, size, blocks, path] =
    RECORD.exec(record) ?? [];
  if (path === undefined) throw new SwarmError("internal", "a list of files is damaged");
  const isDirectory = path.endsWith("/");
  const type = /^[a-z]/i.test(stamp) ? "other" : "file";
  return {
    inode: keyOf(BigInt(inode)),
    path: path === "/" ? "" : `/${isDirectory ? path.slice(0, -1) : path}`,
    type: isDirectory ? "directory" : type,
    stamp,
    isLinked: links !== "1",
    modifiedAtMs: Number(time) * MS_PER_S,
    size: Number(size),
    holes: Math.max(0, Number(size) - Number(blocks) * BLOCK_BYTES),
  };
}

/** The path of an entry below `dir`, for a system call. */
export function pathIn(dir: string, path: string): Buffer {
  return Buffer.concat([Buffer.from(dir), Buffer.from(path, "latin1")]);
}

/** The paths as programs read them: each ends with a zero byte. */
export function pathList(paths: readonly string[]): Buffer {
  return Buffer.from(paths.map(path => `${path}\0`).join(""), "latin1");
}

/** The bytes in holes (sparse regions) of the changed files. */
export interface Holes {
  readonly all: number;
  /** The bytes of holes that the files did not have at the last copy. */
  readonly added: number;
}

/** Lists the files in a directory. With `isLive`, files that vanish meanwhile are tolerated. */
export function listOfFolder(dir: string, isLive: boolean, signal: AbortSignal): ListSource {
  return async read => {
    const end = await runProgram(["find", dir, "-depth", ...PRINT_RECORD], { signal, read });
    if (end.code !== 0 && !(isLive && onlyFilesVanished(end))) throw failureOf("find", end);
  };
}

/**
 * Lists a directory to which programs write, and then flushes it. The first write through mapped memory
 * after a flush sets the ctime. So a file that still has its listed ctime has not changed since the flush,
 * whatever the clock has done.
 */
export function listAndFlush(dir: string, signal: AbortSignal): ListSource {
  return async read => {
    await listOfFolder(dir, /* isLive */ true, signal)(read);
    await flush(dir, signal);
  };
}

export async function sendList(
  source: ListSource,
  stream: Duplex,
  signal: AbortSignal,
): Promise<void> {
  const send = (part: Buffer): Promise<void> => {
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(part.length);
    const sent = new Promise<void>((resolve, reject) => {
      stream.write(Buffer.concat([length, part]), error => (error ? reject(error) : resolve()));
    });
    return withSignal(sent, signal);
  };
  await source(async list => {
    for await (const part of list) await send(part);
  });
  await send(Buffer.alloc(0));
}

/** Reads the list that `sendList` has sent. Later bytes stay in the stream. */
export function listOfStream(stream: Duplex, signal: AbortSignal): ListSource {
  const take = async (size: number): Promise<Buffer> => {
    const bytes =
      size > PART_BYTES_MAX ? null : await withSignal(readExactly(stream, size), signal);
    if (bytes !== null) return bytes;
    throw new SwarmError("failed_precondition", "the source did not send its whole list of files");
  };
  async function* parts(): AsyncGenerator<Buffer> {
    for (;;) {
      const size = (await take(LENGTH_BYTES)).readUInt32BE();
      if (size === 0) return;
      yield await take(size);
    }
  }
  return read => read(parts());
}

/** Two sorted lists: the source's current files, and the files that the copy was made from. */
export class FileLists {
  readonly #copy: string;
  readonly #copied: string;
  readonly #present: string;
  readonly #signal: AbortSignal;

  private constructor(copy: string, signal: AbortSignal) {
    this.#copy = copy;
    this.#copied = join(dirname(copy), COPIED_LIST);
    this.#present = join(dirname(copy), PRESENT_LIST);
    this.#signal = signal;
  }

  /** Stores the source's current list next to `copy`, a volume's directory. The lists go with that volume. */
  static async of(copy: string, source: ListSource, signal: AbortSignal): Promise<FileLists> {
    const lists = new FileLists(await realpath(copy), signal);
    const present = lists.#present;
    await source(list => pipeline(list, createWriteStream(present)));
    const room = ["--buffer-size=32M", "--temporary-directory", dirname(copy)];
    await outputOf(["sort", "-z", ...room, "-o", present, present], signal);
    // Create an empty list of copied files if there is none, so that every file counts as changed.
    await appendFile(lists.#copied, "");
    return lists;
  }

  /** Visits the files that are new, or were changed in any way. */
  async visitChanges(visit: (file: Listed) => Promise<void> | void): Promise<Holes> {
    // By path: the bytes in holes, at the last copy and now.
    const before = new Map<string, number>();
    const now = new Map<string, number>();
    await this.#compare("-3", async output => {
      for await (const record of recordsOf(output)) {
        // `comm` prints a tab before the records of its second list.
        const isPresent = record.startsWith("\t");
        const file = listedIn(record.trimStart());
        if (file.holes > 0) (isPresent ? now : before).set(file.path, file.holes);
        if (isPresent && file.type === "file") await visit(file);
      }
    });
    let all = 0;
    let added = 0;
    for (const [path, holes] of now) {
      all += holes;
      added += Math.max(0, holes - (before.get(path) ?? 0));
    }
    return { all, added };
  }

  /**
   * Sets the mtime of changed files in the copy to `LOST_TIME_S`, so that rsync compares their content. It
   * also takes them off the list of copied files, so they still count as changed if rsync fails before
   * `accept`.
   */
  async markChanges(): Promise<Holes> {
    const holes = await this.visitChanges(({ path, size }) => this.#invalidateMtime(path, size));
    // Their records prove nothing: a directory may have been swapped for the time of their copy.
    const later = join(dirname(this.#copy), LATER_LIST);
    await appendFile(later, "");
    for await (const path of recordsOf(createReadStream(later))) await this.#invalidateMtime(path);
    await rm(later);
    const same = `${this.#copied}.new`;
    await this.#compare("-12", output => pipeline(output, createWriteStream(same)));
    await rename(same, this.#copied);
    return holes;
  }

  /** Records that the copy has no file. */
  async forget(): Promise<void> {
    await rm(this.#copied);
  }

  /** Records that the present files have been copied. */
  async accept(): Promise<void> {
    await rename(this.#present, this.#copied);
  }

  /** Runs `comm` on the two lists. With `-3` it prints the records that differ, and with `-12` the others. */
  async #compare(columns: string, read: (output: Readable) => Promise<void>): Promise<void> {
    const command = ["comm", "-z", columns, this.#copied, this.#present];
    const end = await runProgram(command, { signal: this.#signal, read });
    if (end.code !== 0) throw failureOf("comm", end);
  }

  async #invalidateMtime(path: string, size?: number): Promise<void> {
    const file = pathIn(this.#copy, path);
    try {
      const found = await lstat(file);
      // rsync notices another type or size by itself.
      if (!found.isFile() || found.size !== (size ?? found.size)) return;
      // Touch the file only if no part of its path is a symbolic link. The copy may still have a link where
      // the source now has a directory, and that link may lead to any file of the host.
      if (file.equals(await realpath(file, "buffer"))) await utimes(file, found.atime, LOST_TIME_S);
    } catch (error) {
      if (!NOT_IN_COPY.includes(errnoOf(error))) throw error;
    }
  }
}

export const NOT_IN_COPY = ["ENOENT", "ENOTDIR", "ELOOP"];

/** Must precede a copy of single files, so that the next `markChanges` includes them. */
export async function noteLaterFiles(copy: string, paths: readonly string[]): Promise<void> {
  await appendFile(join(dirname(copy), LATER_LIST), pathList(paths));
}

/** Removes the lists of a copy that gets no further round. */
export async function removeLists(copy: string): Promise<void> {
  for (const name of [COPIED_LIST, PRESENT_LIST, LATER_LIST, ROUND_NOTE])
    await rm(join(dirname(copy), name), { force: true });
}
