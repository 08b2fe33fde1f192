import {
  chmodSync,
  closeSync,
  fchmodSync,
  futimesSync,
  linkSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  openSync,
  rmSync,
  type Stats,
  symlinkSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { extract, type Header } from "tar-stream";
import { errorMessage } from "../../src/base/errors.ts";
import { CliError } from "../errors.ts";
import { type ExtendedHeader, realContent, withRealName } from "./sparse-files.ts";

/** The part of an entry's header that says where the entry goes. */
export interface TarHeader {
  name: string;
  readonly type?: string;
  linkname?: string;
  readonly mode?: number;
  readonly mtime?: Date;
}

const PERMISSIONS = 0o777;
/** Until it is complete, a new file or directory is open only to its owner. */
const OWN_FILE = 0o600;
const OWN_DIRECTORY = 0o700;
/** For a directory that has no entry of its own. */
const USUAL_DIRECTORY = 0o755;

/**
 * Unpacks an archive of the cluster into a folder. The files belong to the user of this command and
 * keep their modes, but no set-user-id bits: the user may be root.
 *
 * Symbolic links keep their target, also one outside the folder. No entry of the archive is written
 * through a link.
 */
export async function unpack(
  archive: Readable,
  folder: string,
  map: <H extends TarHeader>(header: H) => H,
): Promise<void> {
  try {
    const tree = new Tree(resolve(folder));
    const entries = extract().on("entry", (header, content, next) => {
      const entry = map(withRealName(header as Header & ExtendedHeader));
      tree.add(entry, realContent(content, entry)).then(() => {
        content.resume();
        next();
      }, next);
    });
    await pipeline(archive, entries);
    tree.finish();
  } catch (error) {
    throw new CliError(`the copy in ${folder} is incomplete: ${errorMessage(error)}`);
  }
}

/** Writes entries below a folder. Synchronous calls cost a fraction of those through the thread pool. */
class Tree {
  readonly #root: string;
  /** Paths that lead to a directory without a link. No entry replaces a directory, so that stays true. */
  readonly #checked = new Set<string>();
  /** The entries that `finish` applies, by path. */
  readonly #directories = new Map<string, Header>();
  readonly #links = new Map<string, Header>();

  constructor(root: string) {
    mkdirSync(root, { recursive: true });
    this.#root = root;
    this.#checked.add(root);
  }

  async add(header: Header, content: AsyncIterable<unknown>): Promise<void> {
    const path = this.#pathOf(header.name);
    if (path === this.#root && header.type === "directory") return;
    if (path === this.#root) throw new Error(`${path} is a directory`);
    this.#enter(dirname(path));
    this.#links.delete(path);
    if (header.type === "symlink") this.#links.set(path, header);
    else if (header.type === "link") this.#addHardLink(path, this.#pathOf(header.linkname));
    else if (header.type === "file") await writeFile(path, header, content);
    else if (header.type === "directory") {
      removeLink(path);
      this.#enter(path, OWN_DIRECTORY);
      this.#directories.set(path, header);
    } else throw new Error(`${path} is a ${header.type}, which cannot be copied`);
  }

  /** Creates the symbolic links. Then no directory changes any more, so they get their times and modes. */
  finish(): void {
    for (const [path, { linkname, mtime }] of this.#links) {
      if (statOf(path)?.isDirectory()) {
        throw new Error(`${path} is a directory and cannot be replaced by a link`);
      }
      rmSync(path, { force: true });
      symlinkSync(linkname, path);
      lutimesSync(path, mtime, mtime);
    }
    // Children come first, because a mode may close their parent.
    for (const [path, { mode, mtime }] of [...this.#directories].reverse()) {
      utimesSync(path, new Date(), mtime);
      chmodSync(path, mode & PERMISSIONS);
    }
  }

  #pathOf(name: string): string {
    const path = resolve(join(this.#root, name));
    const inside = relative(this.#root, path);
    if (isAbsolute(inside) || inside.split(sep)[0] === "..") {
      throw new Error(`${JSON.stringify(name)} is not a valid path`);
    }
    return path;
  }

  /** Makes the directory if it is missing. Throws if it or a parent is anything else, such as a link. */
  #enter(path: string, mode = USUAL_DIRECTORY): void {
    if (this.#checked.has(path)) return;
    this.#enter(dirname(path));
    const found = statOf(path);
    if (found === undefined) mkdirSync(path, mode);
    else if (!found.isDirectory()) throw new Error(`${path} is not a directory`);
    this.#checked.add(path);
  }

  #addHardLink(path: string, source: string): void {
    // A hard link to a symbolic link becomes another symbolic link.
    const link = this.#links.get(source);
    if (link !== undefined) {
      this.#links.set(path, link);
      return;
    }
    if (!this.#checked.has(dirname(source)) || !statOf(source)?.isFile() || source === path) {
      throw new Error(`${path} is not a valid hard link`);
    }
    rmSync(path, { force: true });
    linkSync(source, path);
  }
}

async function writeFile(
  path: string,
  { mode, mtime }: Header,
  content: AsyncIterable<unknown>,
): Promise<void> {
  removeLink(path);
  const fd = openSync(path, "w", OWN_FILE);
  try {
    for await (const chunk of content) writeFileSync(fd, chunk as Buffer);
    futimesSync(fd, new Date(), mtime);
    fchmodSync(fd, mode & PERMISSIONS);
  } finally {
    closeSync(fd);
  }
}

function removeLink(path: string): void {
  if (statOf(path)?.isSymbolicLink()) unlinkSync(path);
}

function statOf(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}
