import { posix } from "node:path";
import type { Header, Pack } from "tar-stream";
import { SwarmError } from "../../../base/errors.ts";
import { MB } from "../../../base/units.ts";
import type { TarEntry } from "../../../images/tar-entries.ts";
import { isInside } from "../../../model/text/clean-path.ts";
import type { ReadPath } from "./image-reader.ts";

/** Limits of one directory in one image. A start waits while all of it is read. */
const BYTES_MAX = 500 * MB;
const ENTRIES_MAX = 20_000;

type Entry = Pick<Header, "name" | "type" | "size" | "uid" | "gid" | "mode" | "mtime">;

/** A reason to leave out the rest of a directory. It is thrown between files, so none is half written. */
export class UnfitDirectory extends SwarmError {
  constructor(reason: string) {
    super("failed_precondition", reason);
  }
}

/** A directory of the label `swarmd.assets` in a new container, and what it still lacks. */
export class AssetDirectory {
  /** As the label has it. */
  readonly name: string;
  /** Without symbolic links, like `#mounts`. */
  readonly #path: string;
  readonly #mounts: readonly string[];
  /** By path: what the container has, or has been sent. */
  readonly #present = new Map<string, Entry>();
  /** The directories that have got entries, which changes their times. */
  readonly #touched = new Set<Entry>();

  constructor(name: string, path: string, mounts: readonly string[]) {
    this.name = name;
    this.#path = path;
    this.#mounts = mounts;
  }

  /** Learns what the container's own image has. */
  async list(read: ReadPath): Promise<void> {
    for await (const [path, { header }] of this.#entries(read))
      this.#present.set(path, copyOf(header, path));
  }

  /** Adds the files of an earlier image that the container lacks to an archive for its root directory. */
  async addFrom(read: ReadPath, archive: Pack): Promise<void> {
    const hardLinks: string[] = [];
    for await (const [path, entry] of this.#entries(read)) {
      if (!this.#lacks(path, entry.header)) continue;
      if (entry.header.type === "link") hardLinks.push(path);
      else await this.#add(path, entry, archive);
    }
    // The content of a hard link came under another name, which may have been left out.
    for (const path of hardLinks) {
      for await (const entry of read(posix.join(this.name, posix.relative(this.#path, path))))
        if (entry.header.type === "file") await this.#add(path, entry, archive);
    }
  }

  /** Repeats the directories that have got entries, so that the Engine gives them their times back. */
  restoreTimes(archive: Pack): void {
    for (const header of this.#touched) archive.entry(header);
  }

  #lacks(path: string, { type }: Header): boolean {
    // A symbolic link could lead to anything, also to a hidden file.
    if (type !== "file" && type !== "link" && type !== "directory") return false;
    if (this.#present.has(path) || `/${posix.relative(this.#path, path)}`.includes("/."))
      return false;
    // So nothing is written through a link, or into a directory that was left out.
    if (this.#present.get(posix.dirname(path))?.type !== "directory") return false;
    return !this.#mounts.some(
      mount => isInside(mount, path) || (type !== "directory" && isInside(path, mount)),
    );
  }

  async #add(path: string, { header, content }: TarEntry, archive: Pack): Promise<void> {
    const copy = copyOf(header, path);
    const parent = this.#present.get(posix.dirname(path));
    if (parent !== undefined) this.#touched.add(parent);
    this.#present.set(path, copy);
    const written = Promise.withResolvers<void>();
    const sink = archive.entry(copy, error => (error ? written.reject(error) : written.resolve()));
    sink.on("error", written.reject);
    if (copy.type === "file") content.on("error", written.reject).pipe(sink);
    await written.promise;
  }

  async *#entries(read: ReadPath): AsyncGenerator<readonly [string, TarEntry], void> {
    let [count, bytes] = [0, 0];
    // With the dot, the Engine follows a link to the directory, and names the entries relative to it.
    for await (const entry of read(`${this.name}/.`)) {
      count += 1;
      bytes += entry.header.size ?? 0;
      if (count > ENTRIES_MAX || bytes > BYTES_MAX)
        throw new UnfitDirectory(`it has more than ${ENTRIES_MAX} files or ${BYTES_MAX / MB} MB`);
      yield [posix.resolve(this.#path, `./${entry.header.name}`), entry];
    }
    if (count === 0) throw new UnfitDirectory("the image has no such directory");
  }
}

/** Leaves out extended attributes, and the names of owners, which the new image may not know. */
function copyOf({ type, size, uid, gid, mode, mtime }: Header, path: string): Entry {
  return { name: path.slice(1), type, size, uid, gid, mode, mtime };
}
