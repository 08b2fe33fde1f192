import { accessSync, constants, lstatSync, readdirSync, realpathSync, type Stats } from "node:fs";
import { isAbsolute, join, posix, relative, resolve, sep } from "node:path";
import { errnoOf } from "../../src/base/errors.ts";
import { MB } from "../../src/base/units.ts";
import { FILES_MAX, FILES_MAX_BYTES } from "../../src/model/service/options/project-files.ts";
import { CliError } from "../errors.ts";
import type { PathFacts } from "./core/sources.ts";

/** What is sent of a mounted path. */

/** Files that only make git keep a directory. */
const PLACEHOLDERS = new Set([".gitkeep", ".gitignore", ".keep"]);
/** A copy of a database that may be running is damaged, and production must not start with test data. */
const DATABASES: ReadonlyMap<string, string> = new Map([
  ["PG_VERSION", "PostgreSQL"],
  ["ibdata1", "MySQL or MariaDB"],
  ["aria_log_control", "MariaDB"],
  ["WiredTiger", "MongoDB"],
  ["appendonlydir", "Redis"],
  ["node.lock", "Elasticsearch"],
  ["influxd.bolt", "InfluxDB"],
]);
/** In a layer of an image, such a name removes a file. */
const WHITEOUT = ".wh.";

export interface PathEntry {
  /** Relative; empty for the mounted path itself. */
  readonly path: string;
  readonly kind: "file" | "directory" | "link";
  readonly mode: number;
  readonly bytes: number;
}

export interface PathContent {
  /** The mounted path without links. */
  readonly root: string;
  /** Sorted by name, each directory before its content. None if the path is missing. */
  readonly entries: readonly PathEntry[];
  readonly leftOut: readonly string[];
}

/** The path cannot be sent. The message completes a sentence about it. */
export class LocalDataError extends Error {}

/**
 * Throws CliError if a link makes the path lead out of the project, and for a socket or device.
 *
 * @param covered - as in `FileSource`.
 */
export function lookAt(
  path: string,
  projectDirectory: string,
  covered: readonly string[] = [],
): PathFacts {
  try {
    const [own, ...below] = contentOf(path, projectDirectory, covered).entries;
    if (own === undefined) return { is: "missing" };
    if (own.kind === "file") return { is: "file", bytes: own.bytes };
    return { is: below.every(one => PLACEHOLDERS.has(one.path)) ? "empty directory" : "directory" };
  } catch (error) {
    if (!(error instanceof LocalDataError)) throw error;
    return { is: "local data", why: error.message };
  }
}

/** Throws as `lookAt` does, and LocalDataError as soon as it finds a reason. */
export function contentOf(
  path: string,
  projectDirectory: string,
  covered: readonly string[],
): PathContent {
  try {
    const root = realPathOf(path, projectDirectory);
    if (root === null) return { root: path, entries: [], leftOut: [] };
    if (kindOf(lstatSync(root)) === null) {
      throw new CliError(
        `${path} is a socket or a device, which cannot be sent: mount a path of the hosts instead`,
      );
    }
    return new Listing(root, covered);
  } catch (error) {
    if (!["EACCES", "EPERM"].includes(errnoOf(error))) throw error;
    const { path: unreadable = path } = error as NodeJS.ErrnoException;
    throw new LocalDataError(`you may not read ${relative(projectDirectory, unreadable)}`);
  }
}

/** Null if nothing is there. */
function realPathOf(path: string, projectDirectory: string): string | null {
  let real: string;
  try {
    real = realpathSync.native(path);
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(errnoOf(error))) return null;
    throw error;
  }
  const project = realpathSync.native(projectDirectory);
  const inner = relative(project, real);
  const isInside = inner.split(sep)[0] !== ".." && !isAbsolute(inner);
  // The file itself may name a path beside the project, such as `../shared`.
  const named = [path, resolve(project, relative(projectDirectory, path))];
  if (isInside || named.includes(real)) return real;
  throw new CliError(
    `${path} leads out of the project through a link, to ${real}: copy the files into the project`,
  );
}

function kindOf(found: Stats): PathEntry["kind"] | null {
  if (found.isSymbolicLink()) return "link";
  if (found.isDirectory()) return "directory";
  return found.isFile() ? "file" : null;
}

/** Nothing else of a mode is sent, so that the same files give the same image on each machine. */
function modeOf(kind: PathEntry["kind"], { mode }: Stats): number {
  if (kind === "link") return 0o777;
  const isExecutable = kind === "directory" || (mode & constants.S_IXUSR) !== 0;
  const isPrivate = (mode & constants.S_IROTH) === 0;
  return (isExecutable ? 0o755 : 0o644) & (isPrivate ? 0o700 : 0o777);
}

class Listing implements PathContent {
  readonly root: string;
  readonly entries: PathEntry[] = [];
  readonly leftOut: string[] = [];
  readonly #covered: ReadonlySet<string>;
  #bytes = 0;

  constructor(root: string, covered: readonly string[]) {
    this.root = root;
    this.#covered = new Set(covered);
    this.#visit("");
  }

  #visit(path: string): void {
    const place = join(this.root, path);
    const found = lstatSync(place, { throwIfNoEntry: false });
    // Node.js has replaced the bytes that it could not decode.
    if (found === undefined && path.includes("\uFFFD")) {
      throw new CliError(`the name of ${place} is not valid UTF-8: rename the file`);
    }
    if (found === undefined) return;
    const kind = kindOf(found);
    if (kind === null || posix.basename(path) === ".git") {
      this.leftOut.push(path);
      return;
    }
    if (posix.basename(path).startsWith(WHITEOUT)) {
      throw new CliError(
        `${place} cannot be sent, because its name begins with ${WHITEOUT}: rename it`,
      );
    }
    if (this.#covered.has(path) && kind !== "link") {
      this.#add({ path, kind, mode: kind === "file" ? 0o644 : 0o755, bytes: 0 });
      return;
    }
    this.#add({ path, kind, mode: modeOf(kind, found), bytes: kind === "file" ? found.size : 0 });
    if (kind === "file") accessSync(place, constants.R_OK);
    if (kind !== "directory") return;
    const names = readdirSync(place).sort();
    const database = names.map(name => DATABASES.get(name)).find(Boolean);
    if (database !== undefined) throw new LocalDataError(`it has a database of ${database}`);
    for (const name of names) this.#visit(posix.join(path, name));
  }

  #add(entry: PathEntry): void {
    this.#bytes += entry.bytes;
    if (this.#bytes > FILES_MAX_BYTES)
      throw new LocalDataError(`it has more than ${FILES_MAX_BYTES / MB} MB`);
    if (this.entries.length > FILES_MAX)
      throw new LocalDataError(`it has more than ${FILES_MAX} files`);
    this.entries.push(entry);
  }
}
