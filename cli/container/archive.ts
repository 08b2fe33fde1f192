import { existsSync, lstatSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join, posix, resolve } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { errorMessage } from "../../src/base/errors.ts";
import { type ApiClient, ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { inContainer } from "./missing.ts";
import { packTree } from "./pack.ts";
import { type TarHeader, unpack } from "./unpack.ts";

/** The source or the target of a copy: a path on this machine or in the container of a task. */
export interface Place {
  /** Empty: this machine. */
  readonly container: string;
  readonly path: string;
  /** For a copy in a directory of this machine, if not the last name of the path. */
  readonly name?: string;
}

/**
 * Reads `CONTAINER:PATH` or `PATH`. As in docker, a local path with a colon must begin with `/` or
 * `.`.
 */
export function parsePlace(text: string): Place {
  const at = text.indexOf(":");
  if (at <= 0 || /^[./]/.test(text)) return { container: "", path: text };
  return { container: text.slice(0, at), path: text.slice(at + 1) };
}

interface PathStat {
  readonly name: string;
  /** Go's FileMode. */
  readonly mode: number;
  /** The path to which a link leads, with all links on the way resolved. */
  readonly linkTarget?: string;
}

export interface CopyFlags {
  readonly archive?: boolean;
  readonly followLink?: boolean;
}

const GO_MODE_DIR = 2 ** 31;
const GO_MODE_SYMLINK = 2 ** 27;
/** A path with this end means the content of the folder, not the folder. */
const CONTENT_OF = /(?:^|\/)\.$/;
/** Instead of a path on this machine: a tar archive on standard input or output. */
const STANDARD_STREAM = "-";
const TAR = { "Content-Type": "application/x-tar" };

export async function copyOut(
  context: CliContext,
  from: Place,
  to: string,
  flags: CopyFlags,
): Promise<void> {
  const client = context.client();
  const { place, stat } = await locate(client, from, flags.followLink === true);
  if (stat === null)
    throw new CliError(`no such file or directory: ${from.container}:${from.path}`);
  const query = { path: place.path };
  if (to === STANDARD_STREAM) {
    const response = await client.open("GET", archivePath(place), { query });
    return pipeline(response, context.streams.stdout, { end: false });
  }
  const isFolder = stat.mode >= GO_MODE_DIR;
  const name =
    from.name ?? (place === from ? stat.name : posix.basename(posix.normalize(from.path)));
  const target = placeFor(to, { name, isFolder, isContent: CONTENT_OF.test(from.path) });
  const response = await client.open("GET", archivePath(place), { query });
  await unpack(response, target.folder, renamed(target.name));
}

export async function copyIn(
  context: CliContext,
  from: string,
  to: Place,
  flags: CopyFlags,
): Promise<void> {
  const client = context.client();
  // The Engine replaces a link by what it unpacks, so the copy must go to where the link leads.
  const { place, stat } = await locate(client, to, true);
  const isFolder = stat !== null && stat.mode >= GO_MODE_DIR;
  const upload = (path: string, stream: Readable): Promise<unknown> => {
    const query = { path, noOverwriteDirNonDir: true, copyUIDGID: flags.archive === true };
    return client.call("PUT", archivePath(place), { query, headers: TAR, stream });
  };
  if (from === STANDARD_STREAM) {
    if (!isFolder) throw new CliError(`no such directory: ${to.container}:${to.path}`);
    await upload(place.path, context.streams.stdin);
    return;
  }
  const source = localSource(from, flags.followLink === true);
  const isSourceFolder = lstatSync(source).isDirectory();
  if (stat === null && to.path.endsWith("/") && !isSourceFolder) {
    throw new CliError(`no such directory: ${to.container}:${to.path}`);
  }
  if (stat !== null && !isFolder && isSourceFolder) {
    throw new CliError(`cannot copy a directory over the file ${to.container}:${to.path}`);
  }
  const folder = isFolder ? place.path : posix.dirname(place.path);
  const ownName = CONTENT_OF.test(from) ? "." : basename(resolve(from));
  const name = isFolder ? ownName : posix.basename(place.path);
  const onSkip = (path: string): void =>
    context.warn(`${path} is skipped: it is a device, a pipe or a socket`);
  await upload(folder, packTree(source, name, onSkip));
}

/** As for docker, a path that ends with a slash means the folder to which a link leads. */
function localSource(from: string, followLink: boolean): string {
  const path = resolve(from);
  try {
    lstatSync(path);
    return followLink || from.endsWith("/") || CONTENT_OF.test(from) ? realpathSync(path) : path;
  } catch (error) {
    throw new CliError(`cannot read ${from}: ${errorMessage(error)}`);
  }
}

function archivePath({ container }: Place): string {
  return `/containers/${encodeURIComponent(container)}/archive`;
}

/** Finds a path in a container. `stat` is null if the path does not exist. */
async function locate(
  client: ApiClient,
  place: Place,
  followLink: boolean,
): Promise<{ readonly place: Place; readonly stat: PathStat | null }> {
  const stat = await statOf(client, place);
  const isLink = stat !== null && Math.floor(stat.mode / GO_MODE_SYMLINK) % 2 === 1;
  if (!followLink || !isLink) return { place, stat };
  const path = posix.resolve("/", posix.dirname(place.path), stat.linkTarget ?? "");
  const target = { ...place, path };
  return { place: target, stat: await statOf(client, target) };
}

/** Returns null if the path does not exist. */
async function statOf(client: ApiClient, place: Place): Promise<PathStat | null> {
  try {
    const query = { path: place.path };
    const { headers } = (await client.open("HEAD", archivePath(place), { query })).resume();
    const said = String(headers["x-docker-container-path-stat"] ?? "");
    return JSON.parse(Buffer.from(said, "base64").toString("utf8")) as PathStat;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const isRoot = place.path === "/";
    if (!isRoot && error.status === 404 && (await statOf(client, { ...place, path: "/" }))) {
      return null;
    }
    // The reason is the container or its node. The answer to HEAD has no text, but this one has.
    const path = `/containers/${encodeURIComponent(place.container)}/top`;
    await inContainer(client, place.container, () => client.get(path));
    throw error;
  }
}

/** Returns the path of the copy on this machine, by the rules of `cp`. */
function placeFor(
  to: string,
  what: { readonly name: string; readonly isFolder: boolean; readonly isContent: boolean },
): { readonly folder: string; readonly name: string } {
  const target = resolve(to);
  if (existsSync(target) && statSync(target).isDirectory()) {
    return { folder: target, name: what.isContent ? "." : what.name };
  }
  if (existsSync(target) && what.isFolder) {
    throw new CliError(`cannot copy a directory over the file ${to}`);
  }
  if (to.endsWith("/") && !what.isFolder)
    throw new CliError(`no such directory: ${to}`, EXIT_USAGE);
  if (!existsSync(dirname(target))) throw new CliError(`no such directory: ${dirname(target)}`);
  return { folder: dirname(target), name: basename(target) };
}

/**
 * Renames the first part of each path, which is the name of the copied file or folder. A hard link has
 * the path of another file of the archive.
 */
export function renamed(root: string): <H extends TarHeader>(header: H) => H {
  const rename = (path: string): string => join(root, ...path.split("/").slice(1));
  return header => {
    header.name = rename(header.name);
    if (header.type === "link") header.linkname = rename(header.linkname ?? "");
    return header;
  };
}
