import type { FileTraits } from "../node/file-entry.ts";

/**
 * The files that a compose project mounts, such as `./conf`, travel to the nodes as an image, and are
 * copied into a volume there. The labels of the mount carry the files' *traits*: which are data, which git
 * tracks, and their owners and modes. These are not in the image, so that checkouts with other owners, or
 * without git, still produce the same image (docs/design/project-files.md).
 */

/** The project's path that this volume holds, as users write it. The Engine's volume keeps this label. */
export const PATH_LABEL = "swarmd.files.path";
/** The paths in the volume that deployments never overwrite, one on each line. `.` is the whole volume. */
export const DATA_PATHS_LABEL = "swarmd.files.data";
/** The folders in the volume that git ignores, one on each line. */
export const IGNORED_LABEL = "swarmd.files.ignored";
/**
 * The directories that deployments update although git ignores them, such as `vendor`. The line `.` turns a
 * whole data volume into one that deployments update. Only the release that makes this change has it.
 */
export const CODE_LABEL = "swarmd.files.code";
/** `file`: the mount's subpath is a single file with data, not a directory. `seed`: see `isSeed`. */
export const KIND_LABEL = "swarmd.files.kind";
/** Whether git tracks each entry of the image, in the order of their paths, as `encodeRuns` writes it. */
export const TRACKED_LABEL = "swarmd.files.tracked";
/** Identifies the git checkout of the image, which may remove the untracked files that it has sent. */
export const CHECKOUT_LABEL = "swarmd.files.checkout";
/** The key files that the image leaves out, one on each line. The volume loses any that it has got. */
export const KEYS_LABEL = "swarmd.files.keys";
/** The `accessText` of each entry, in the same form. */
export const ACCESS_LABEL = "swarmd.files.access";

type Labels = Readonly<Record<string, string>>;

export const SEED_LABELS: Labels = { [KIND_LABEL]: "seed" };

/** Whether the mount's files are only the initial content of its volume, which holds data from then on. */
export function isSeed(labels: Labels): boolean {
  return labels[KIND_LABEL] === SEED_LABELS[KIND_LABEL];
}

export interface Access {
  readonly uid?: number;
  readonly gid?: number;
  readonly mode?: number;
}

const OCTAL = 8;

/** Owner and mode as text, such as `1000:1000:` or `::777`. Empty if nothing is set. */
export function accessText({ uid, gid, mode }: Access): string {
  const text = [uid, gid, mode?.toString(OCTAL)].join(":");
  return text === "::" ? "" : text;
}

/** Parses `accessText`. Invalid text sets nothing. The mode has three digits, so it cannot include setuid. */
export function accessOf(text = ""): Access {
  const [, uid, gid, mode] = /^(\d{0,9}):(\d{0,9}):([0-7]{3})?$/.exec(text) ?? [];
  return {
    ...(uid && { uid: Number(uid) }),
    ...(gid && { gid: Number(gid) }),
    ...(mode && { mode: Number.parseInt(mode, OCTAL) }),
  };
}

/** Run-length encoding: `2=a,1=` for a, a and an empty value. */
function encodeRuns(values: readonly string[]): string {
  const starts = [...values.keys()].filter(i => values[i] !== values[i - 1]);
  const runs = starts.map((start, i) => {
    const end = starts[i + 1] ?? values.length;
    return `${end - start}=${values[start]}`;
  });
  return runs.join(",");
}

/** Decodes `encodeRuns`. Returns no values unless the text has exactly `count` of them. */
function decodeRuns(text: string, count: number): readonly string[] {
  const runs = [...text.matchAll(/(\d+)=([^,]*)/g)].map(([, n, value = ""]) => ({ n, value }));
  if (runs.reduce((sum, { n }) => sum + Number(n), 0) !== count) return [];
  return runs.flatMap(({ n, value }) => Array<string>(Number(n)).fill(value));
}

/** The labels for the entries of an image, sorted by path. The first is the mounted path itself. */
export function traitLabels(entries: readonly FileTraits[]): Labels {
  const label = (key: string, values: readonly string[]): Labels =>
    values.some(Boolean) ? { [key]: encodeRuns(values) } : {};
  const tracked = entries.map(({ isTracked }) => (isTracked ? "git" : ""));
  const access = entries.map(entry => entry.access ?? "");
  return { ...label(TRACKED_LABEL, tracked), ...label(ACCESS_LABEL, access) };
}

/** The reverse of `traitLabels`, for an image with that many entries. */
export function traitsOf(labels: Labels, count: number): readonly FileTraits[] {
  const tracked = decodeRuns(labels[TRACKED_LABEL] ?? "", count);
  const access = decodeRuns(labels[ACCESS_LABEL] ?? "", count);
  return Array.from({ length: count }, (_, i) => ({
    ...(tracked[i] && { isTracked: true }),
    ...(access[i] && { access: access[i] }),
  }));
}

/** A label that lists paths of a volume; none for an empty list. */
export function pathsLabel(key: string, paths: readonly string[]): Labels {
  return paths.length === 0 ? {} : { [key]: paths.map(path => path || ".").join("\n") };
}

/** The paths that a label lists, relative to the volume. The empty path is the whole volume. */
export function pathsIn(labels: Labels, key: string): readonly string[] {
  const lines = labels[key]?.split("\n").filter(Boolean) ?? [];
  return lines.map(line => (line === "." ? "" : line));
}

export function dataPathsLabel(paths: readonly string[]): Labels {
  return pathsLabel(DATA_PATHS_LABEL, paths);
}

export function dataPathsOf(labels: Labels): readonly string[] {
  return pathsIn(labels, DATA_PATHS_LABEL);
}
