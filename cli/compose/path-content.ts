import {
  constants,
  existsSync,
  lstatSync,
  readdirSync,
  realpathSync,
  type Stats,
  statSync,
} from "node:fs";
import { isAbsolute, join, posix, relative, resolve, sep } from "node:path";
import { errnoOf } from "../../src/base/errors.ts";
import { MB } from "../../src/base/units.ts";
import type { FileTraits } from "../../src/model/node/file-entry.ts";
import { accessText } from "../../src/model/project-files/file-traits.ts";
import { isClutter } from "../../src/model/project-files/fill-plan.ts";
import { FILES_MAX, FILES_MAX_BYTES } from "../../src/model/service/options/project-files.ts";
import { CliError } from "../errors.ts";
import type { InspectPath } from "./core/project-paths.ts";
import type { PathFacts, Purpose } from "./core/sources.ts";
import { hasDatabaseName, isDatabaseFile, isStore, journalsOf, serverOf } from "./databases.ts";
import { gitFactsOf, PLACEHOLDERS } from "./git-facts.ts";
import { isKeyFile } from "./key-files.ts";
import { checkoutOf, GitError, isTrackedFile, trackedIn } from "./tracked-files.ts";

/** What is sent of a mounted path. */

/** In a layer of an image, such a name removes a file. */
const WHITEOUT = ".wh.";

export interface PathEntry extends FileTraits {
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
  /** These are left out too. The empty path is a mounted key file, which stays among the entries. */
  readonly keys: readonly string[];
  /** These and their journals are left out of a volume. */
  readonly databases: readonly string[];
  /** As in `CHECKOUT_LABEL`. A path that is missing or empty has none, and so removes nothing. */
  readonly checkout?: string | undefined;
  /** As in `GitFacts`. No entry counts as tracked then. */
  readonly gitFailure?: string | undefined;
}

export type ListPath = typeof contentOf;

/** The path cannot be sent. The message completes a sentence about it. */
export class LocalDataError extends Error {}

/**
 * Throws CliError if a link makes the path lead out of the project, and for a socket or device.
 *
 * @param covered - as in `FileSource`.
 */
export function inspectPath(
  path: string,
  projectDirectory: string,
  covered: readonly string[] = [],
  purpose: Purpose = "read",
  list: ListPath = contentOf,
): PathFacts {
  try {
    const { root, entries, databases, gitFailure } = list(path, projectDirectory, covered, purpose);
    const [own, ...below] = entries;
    if (own === undefined) return { is: "missing" };
    if (own.kind === "file") return fileFacts(root, own.bytes, purpose);
    const content = below.filter(entry => !PLACEHOLDERS.has(posix.basename(entry.path)));
    const project = realpathSync.native(projectDirectory);
    // Beside the project's code, a database is a developer's. Elsewhere it may be the only copy of the data.
    const isCode =
      root === project || content.some(entry => entry.isTracked && entry.kind === "file");
    if (purpose === "new" && databases.length > 0 && !isCode && gitFailure === undefined)
      throw new LocalDataError(`it has the database ${databases[0]}`);
    const is = below.every(entry => PLACEHOLDERS.has(entry.path)) ? "empty directory" : "directory";
    const files = content.filter(
      entry => entry.kind !== "directory" && !covered.includes(entry.path),
    );
    return {
      is,
      ...(covered.includes("") && { uid: statSync(root).uid }),
      ...(own.access && { access: own.access }),
      ...(purpose !== "read" && gitFactsOf({ root, project }, files, gitFailure)),
    };
  } catch (error) {
    // A directory with data may have what could never be sent.
    const isTolerated = purpose === "compare" && error instanceof CliError;
    if (!(error instanceof LocalDataError || isTolerated)) throw error;
    return { is: "local data", why: error.message };
  }
}

/** Looks at each path once, because a project is translated several times. */
export function cachedInspector(directory: string, list?: ListPath): InspectPath {
  const known = new Map<string, PathFacts>();
  return (path, covered = [], purpose = "read") => {
    const key = JSON.stringify([path, covered, purpose]);
    return known.getOrInsertComputed(key, () =>
      inspectPath(path, directory, covered, purpose, list),
    );
  };
}

/** Lists each path of one project once, so that it is packed as it was inspected. */
export function cachedLister(): ListPath {
  const known = new Map<string, PathContent>();
  return (path, directory, covered, purpose) => {
    const keyOf = (use: Purpose): string => JSON.stringify([path, covered, use]);
    // A path that is accepted as new has the same content for the other purposes of a volume.
    const asNew = purpose === "read" ? undefined : known.get(keyOf("new"));
    const list = (): PathContent => contentOf(path, directory, covered, purpose);
    return asNew ?? known.getOrInsertComputed(keyOf(purpose), list);
  };
}

function fileFacts(path: string, bytes: number, purpose: Purpose): PathFacts {
  if (purpose === "read" || bytes === 0 || !isDatabaseFile(path, bytes))
    return { is: "file", bytes };
  const journal = journalsOf(path).find(existsSync);
  if (purpose !== "new" || journal === undefined) return { is: "file", bytes, isDatabase: true };
  throw new CliError(`${path} is not complete without ${journal}: close the database first`);
}

/** Throws as `inspectPath` does, and LocalDataError as soon as it finds a reason. */
export function contentOf(
  path: string,
  projectDirectory: string,
  covered: readonly string[],
  purpose: Purpose,
): PathContent {
  try {
    // Nothing of such a path is read, so it may be anything, and lead anywhere.
    if (covered.includes("")) return unreadContent(path, projectDirectory);
    const root = realPathOf(path, projectDirectory);
    if (root === null) return { root: path, entries: [], leftOut: [], keys: [], databases: [] };
    if (kindOf(lstatSync(root)) === null) {
      throw new CliError(
        `${path} is a socket or a device, which cannot be sent: mount a path of the hosts instead`,
      );
    }
    return new Listing(root, covered, purpose, projectDirectory);
  } catch (error) {
    if (!["EACCES", "EPERM"].includes(errnoOf(error))) throw error;
    const { path: unreadable = path } = error as NodeJS.ErrnoException;
    throw new LocalDataError(`you may not read ${relative(projectDirectory, unreadable)}`);
  }
}

function unreadContent(root: string, projectDirectory: string): PathContent {
  const found = existsSync(root) ? statSync(root) : null;
  const kind = found?.isFile() ? "file" : "directory";
  const access = found && accessOf(found, statSync(projectDirectory));
  const entries = access === null ? [] : [{ path: "", kind, mode: 0, bytes: 0, access } as const];
  return { root, entries, leftOut: [], keys: [], databases: [] };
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

/**
 * What somebody has set on purpose: an owner other than root and that of the project, and the right of
 * others to write. The rest differs between checkouts. So does that right if the project's directory has it,
 * as with the umask of GitLab's runners, or on a drive of Windows.
 */
function accessOf({ uid, gid, mode }: Stats, project: Stats): string {
  const isOthers = gid !== project.gid && gid !== 0;
  const rights = (project.mode & constants.S_IWOTH) === 0 ? mode : 0;
  const isOpen = (rights & (constants.S_IWOTH | (isOthers ? constants.S_IWGRP : 0))) !== 0;
  return accessText({
    ...(uid !== project.uid && uid !== 0 && { uid }),
    ...(isOthers && { gid }),
    ...(isOpen && { mode: mode & 0o777 }),
  });
}

class Listing implements PathContent {
  readonly root: string;
  readonly entries: PathEntry[] = [];
  readonly leftOut: string[] = [];
  readonly keys: string[] = [];
  readonly databases: string[] = [];
  readonly checkout: string | undefined;
  readonly gitFailure: string | undefined;
  readonly #covered: ReadonlySet<string>;
  readonly #isVolume: boolean;
  /** A directory of a database server is left out. Otherwise it makes the whole path local data. */
  readonly #skipsServers: boolean;
  readonly #project: Stats;
  readonly #tracked: ReadonlyMap<string, boolean> = new Map();
  readonly #isTrackedFile: boolean = false;
  readonly #journals = new Set<string>();
  #bytes = 0;

  constructor(root: string, covered: readonly string[], purpose: Purpose, project: string) {
    this.root = root;
    this.#covered = new Set(covered);
    this.#isVolume = purpose !== "read";
    this.#skipsServers = purpose === "new" ? root === realpathSync.native(project) : this.#isVolume;
    this.#project = statSync(project);
    try {
      if (this.#isVolume && lstatSync(root).isFile()) this.#isTrackedFile = isTrackedFile(root);
      else if (this.#isVolume && readdirSync(root).length > 0) {
        this.#tracked = trackedIn(root);
        this.checkout = checkoutOf(project);
      }
    } catch (error) {
      if (!(error instanceof GitError)) throw error;
      this.gitFailure = error.message;
    }
    this.#visit("");
  }

  #visit(path: string): void {
    const place = join(this.root, path);
    const found = lstatSync(place, { throwIfNoEntry: false });
    // Node.js has replaced the bytes that it could not decode.
    if (found === undefined && path.includes("\uFFFD")) {
      throw new CliError(`the name of ${place} is not valid UTF-8: rename the file`);
    }
    if (found === undefined || (found.isFile() && isClutter(path))) return;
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
    if (kind === "file" && path !== "" && this.#isDatabase(path, found)) {
      this.databases.push(path);
      for (const journal of journalsOf(path)) this.#journals.add(journal);
      return;
    }
    if (this.#covered.has(path) && kind !== "link") {
      this.#add({ path, kind, mode: kind === "file" ? 0o644 : 0o755, bytes: 0 });
      return;
    }
    if (kind === "file" && isKeyFile(place, found.size)) {
      this.keys.push(path);
      if (path !== "") return;
    }
    const names = kind === "directory" ? readdirSync(place).sort() : [];
    const server = serverOf(names);
    if (server !== undefined && !this.#skipsServers)
      throw new LocalDataError(`it has a database of ${server}`);
    const isDatabase = server !== undefined || (this.#isVolume && isStore(names));
    if (isDatabase) this.databases.push(path || ".");
    if (!isDatabase || path === "") this.#add(this.#entryOf(path, kind, found));
    if (!isDatabase) for (const name of names) this.#visit(posix.join(path, name));
  }

  #isDatabase(path: string, { size }: Stats): boolean {
    if (!this.#isVolume) return false;
    if (this.#covered.has(path)) return hasDatabaseName(path);
    return this.#journals.has(path) || isDatabaseFile(join(this.root, path), size);
  }

  #entryOf(path: string, kind: PathEntry["kind"], found: Stats): PathEntry {
    const entry = {
      path,
      kind,
      mode: modeOf(kind, found),
      bytes: kind === "file" ? found.size : 0,
    };
    if (!this.#isVolume) return entry;
    const isExecutable = this.#tracked.get(path);
    const access = kind === "link" ? "" : accessOf(found, this.#project);
    // `chmod -R 777` makes all files executable. The trait carries that, and the image stays the same.
    const isOpen = kind === "file" && (found.mode & constants.S_IWOTH) !== 0;
    const mode = isOpen ? (isExecutable ? 0o755 : 0o644) : entry.mode;
    const traits = {
      ...((isExecutable !== undefined || this.#isTrackedFile) && { isTracked: true }),
      ...(access && { access }),
    };
    return { ...entry, mode, ...traits };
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
