import { boundedText, countOf, fieldsOf, itemsOf } from "../api/untrusted.ts";
import type { FileEntry } from "./file-entry.ts";

/**
 * A path that a compose project mounts, such as `./conf`, becomes a volume. Such a volume either *follows
 * the project*, so that each deployment updates its files, or holds data that deployments leave alone.
 * This file has the request about such a volume, and the node's answer (docs/design/project-files.md).
 */

export interface PathVolumeFacts {
  /** The path as users write it. STORED(0.3): empty for a volume that such a node has created. */
  readonly path: string;
  /** The volume follows the project if it holds `files` (a directory) or `file` (a single file). */
  readonly holds: "files" | "file" | "data" | "nothing";
  /** The paths in the volume that count as data, although the rest may follow the project. */
  readonly data: readonly string[];
  /** The services whose users own its files, if the node knows any. */
  readonly owners?: readonly string[];
  /** As in `FillManifest`. */
  readonly leftBy?: readonly string[];
}

/** One path in a volume that follows the project: what was deployed there, and what is there now. */
export interface PathState {
  readonly path: string;
  /** The entry that the project sent. Absent if a container has created the path. */
  readonly sent?: FileEntry;
  /** The entry that the volume has now. Absent if a container has deleted the path. */
  readonly now?: FileEntry;
}

/** A subdirectory that also has a volume of its own, such as `uploads` in the volume of `./app`. */
export interface InnerPath {
  readonly path: string;
  /**
   * When its own volume was created. Older files at this path of the outer volume are only leftovers from
   * the migration from docker compose.
   */
  readonly sinceMs: number;
}

export interface PathVolumeQuestion {
  readonly name: string;
  /** Asks for the content too, from this entry on. */
  readonly offset?: number;
  /** Asks which of these paths have files that were written after their `sinceMs`. */
  readonly inner?: readonly InnerPath[];
}

export interface PathVolumeAnswer {
  /** Null if the node does not have the volume. */
  readonly facts: PathVolumeFacts | null;
  readonly content: readonly PathState[];
  /** The number of entries on all pages. */
  readonly total: number;
  /** The paths of `inner` that have such files. */
  readonly occupied?: readonly string[];
}

/** The most entries in an answer. Beyond that, entries that containers have created are left out. */
export const PATH_STATES_MAX = 50_000;
const NAMES_MAX = 1_000;

/** The `paths` that lie below `outer`, made relative to it: `./app/uploads` below `./app` is `uploads`. */
export function innerPaths(outer: string, paths: readonly InnerPath[]): readonly InnerPath[] {
  const prefix = outer.endsWith("/") ? outer : `${outer}/`;
  const isEmptyOrDots = (name: string): boolean => /^\.{0,2}$/.test(name);
  return paths
    .filter(({ path }) => outer !== "" && path !== outer && path.startsWith(prefix))
    .map(inner => ({ ...inner, path: inner.path.slice(prefix.length) }))
    .filter(({ path }) => !path.split("/").some(isEmptyOrDots));
}

function decodeNames(value: unknown): readonly string[] {
  return itemsOf(value, NAMES_MAX, item => boundedText(item));
}

function decodeEntry(value: unknown): FileEntry {
  const { kind, hash, bytes, mode, isTracked, isSeed, sender, access } = fieldsOf(value);
  return {
    kind: kind === "file" || kind === "directory" || kind === "link" ? kind : "other",
    hash: boundedText(hash),
    bytes: countOf(bytes),
    mode: countOf(mode),
    ...(isTracked === true && { isTracked }),
    ...(isSeed === true && { isSeed }),
    ...(sender !== undefined && { sender: boundedText(sender) }),
    ...(access !== undefined && { access: boundedText(access) }),
  };
}

function decodeState(value: unknown): PathState {
  const { path, sent, now } = fieldsOf(value);
  return {
    path: boundedText(path),
    ...(sent !== undefined && { sent: decodeEntry(sent) }),
    ...(now !== undefined && { now: decodeEntry(now) }),
  };
}

function decodeFacts(value: unknown): PathVolumeFacts {
  const { path, holds, data, owners, leftBy } = fieldsOf(value);
  return {
    path: boundedText(path),
    holds: holds === "files" || holds === "file" || holds === "nothing" ? holds : "data",
    data: decodeNames(data),
    ...(owners !== undefined && { owners: decodeNames(owners) }),
    ...(leftBy !== undefined && { leftBy: decodeNames(leftBy) }),
  };
}

/** Null if the value is not an answer to this request. */
export function decodePathVolume(value: unknown): PathVolumeAnswer | null {
  const { facts, content, total, occupied } = fieldsOf(value);
  if (facts === undefined) return null;
  return {
    facts: facts === null ? null : decodeFacts(facts),
    content: itemsOf(content, PATH_STATES_MAX, decodeState),
    total: countOf(total, PATH_STATES_MAX),
    ...(occupied !== undefined && { occupied: decodeNames(occupied) }),
  };
}
