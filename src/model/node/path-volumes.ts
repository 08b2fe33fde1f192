import * as json from "../api/decoders.ts";
import type { FileEntry } from "./file-entry.ts";

/**
 * A path that a compose project mounts, such as `./conf`, becomes a volume. Such a volume either *follows
 * the project*, so that each deployment updates its files, or holds data that deployments leave alone.
 * This file has the request about such a volume, and the node's answer (docs/design/project-files.md).
 */

/** The most entries in an answer. Beyond that, entries that containers have created are left out. */
export const PATH_STATES_MAX = 50_000;
const NAMES_MAX = 1_000;
const texts = json.list(NAMES_MAX, json.text());

export interface PathVolumeFacts extends json.Decoded<typeof decodeFacts> {}
const decodeFacts = json.object({
  /** The path as users write it. STORED(0.3): empty for a volume that such a node has created. */
  path: json.text(),
  /** The volume follows the project if it holds `files` (a directory) or `file` (a single file). */
  holds: json.oneOf(["files", "file", "nothing"], "data"),
  /** The paths in the volume that count as data, although the rest may follow the project. */
  data: texts,
  /** The services whose users own its files, if the node knows any. */
  owners: json.optional(texts),
  /** As in `FillManifest`. */
  leftBy: json.optional(texts),
});

const decodeEntry: json.Decoder<FileEntry> = json.object({
  kind: json.oneOf(["file", "directory", "link"], "other"),
  hash: json.text(),
  bytes: json.count(),
  mode: json.count(),
  isTracked: json.flag,
  isSeed: json.flag,
  sender: json.optional(json.text()),
  access: json.optional(json.text()),
} satisfies json.FieldsOf<FileEntry>);

/** One path in a volume that follows the project: what was deployed there, and what is there now. */
export interface PathState extends json.Decoded<typeof decodeState> {}
const decodeState = json.object({
  path: json.text(),
  /** The entry that the project sent. Absent if a container has created the path. */
  sent: json.optional(decodeEntry),
  /** The entry that the volume has now. Absent if a container has deleted the path. */
  now: json.optional(decodeEntry),
});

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

export interface PathVolumeAnswer extends json.Decoded<typeof decodePathVolume> {}
export const decodePathVolume = json.object({
  /** Null if the node does not have the volume. */
  facts: json.required(json.nullable(decodeFacts)),
  content: json.list(PATH_STATES_MAX, decodeState),
  /** The number of entries on all pages. */
  total: json.count(PATH_STATES_MAX),
  /** The paths of `inner` that have such files. */
  occupied: json.optional(texts),
});

/** The `paths` that lie below `outer`, made relative to it: `./app/uploads` below `./app` is `uploads`. */
export function innerPaths(outer: string, paths: readonly InnerPath[]): readonly InnerPath[] {
  const prefix = outer.endsWith("/") ? outer : `${outer}/`;
  const isEmptyOrDots = (name: string): boolean => /^\.{0,2}$/.test(name);
  return paths
    .filter(({ path }) => outer !== "" && path !== outer && path.startsWith(prefix))
    .map(inner => ({ ...inner, path: inner.path.slice(prefix.length) }))
    .filter(({ path }) => !path.split("/").some(isEmptyOrDots));
}
