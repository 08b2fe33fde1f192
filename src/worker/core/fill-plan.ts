import { fieldsOf } from "../../model/api/untrusted.ts";

/** Decides how a volume gets a new version of a project's files without losing what containers wrote. */

export interface FileEntry {
  readonly kind: "file" | "directory" | "link" | "other";
  /** Of a file's bytes or a link's target. Empty for other kinds, and for a file that was not read. */
  readonly hash: string;
  readonly bytes: number;
  readonly mode: number;
}

/** By relative paths. */
export type FileTree = ReadonlyMap<string, FileEntry>;

/** The record in a volume of what it got. */
export interface FillManifest {
  /** The image whose files the volume has; empty during a fill. */
  readonly image: string;
  readonly sent: FileTree;
  /** The changes of a fill that has not ended. Each may have happened or not. Null is a removal. */
  readonly pending: ReadonlyMap<string, FileEntry | null>;
  /** Whether a container has ever written to the volume. */
  readonly isWritten: boolean;
  /** Where the volume differs from the image, for users; empty if nowhere. */
  readonly differences: string;
}

export const NO_MANIFEST: FillManifest = {
  image: "",
  sent: new Map(),
  pending: new Map(),
  isWritten: false,
  differences: "",
};

export interface VolumeContent {
  /** What is at the paths of the manifest and of the image. */
  readonly tree: FileTree;
  /** Whether there is anything else. */
  readonly hasOthers: boolean;
}

export interface FillPlan {
  /** Store this before the first change. */
  readonly during: FillManifest;
  /** Do these first. A directory comes after its content. */
  readonly removals: readonly string[];
  /** A directory comes before its content. */
  readonly writes: FileTree;
  readonly after: FillManifest;
}

export function isSameContent(a: FileEntry | undefined, b: FileEntry | undefined): boolean {
  return a?.kind === b?.kind && a?.hash === b?.hash;
}

/** A rename cannot exchange a directory and a file, so the old one is removed first. */
function needsRemoval(old: FileEntry, next: FileEntry): boolean {
  return (old.kind === "directory") !== (next.kind === "directory");
}

/** What was sent, with those changes of an interrupted fill that have happened. */
function sentSoFar({ sent, pending }: FillManifest, present: FileTree): Map<string, FileEntry> {
  const known = new Map(sent);
  for (const [path, next] of pending) {
    const [old, now] = [sent.get(path), present.get(path)];
    if (isSameContent(old, now)) continue;
    if (next !== null && isSameContent(next, now)) known.set(path, next);
    else if (now === undefined && old && (next === null || needsRemoval(old, next)))
      known.delete(path);
  }
  return known;
}

export function planFill(
  manifest: FillManifest,
  { tree: present, hasOthers }: VolumeContent,
  image: string,
  wanted: FileTree,
): FillPlan {
  const sent = sentSoFar(manifest, present);
  const isUntouched = (path: string): boolean => isSameContent(sent.get(path), present.get(path));
  const isWritten =
    manifest.isWritten || hasOthers || ![...sent.keys(), ...present.keys()].every(isUntouched);
  const next = new Map(sent);
  const left = [...sent.keys()].filter(path => !wanted.has(path));
  const stale = isWritten ? left.filter(isUntouched) : [];
  for (const path of left) if (!isWritten || !isUntouched(path)) next.delete(path);
  const removals = isWritten ? [] : left;
  const writes = new Map<string, FileEntry>();
  const kept: string[] = [];
  const directories = new Set([""]);
  for (const [path, entry] of [...wanted].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const [old, now] = [sent.get(path), present.get(path)];
    const isCurrent = isSameContent(entry, now);
    const losesDirectory = now?.kind === "directory" && !isCurrent && isWritten;
    const mayWrite = directories.has(parentOf(path)) && isUntouched(path) && !losesDirectory;
    if (!isCurrent && !mayWrite) {
      if (!isSameContent(entry, old)) kept.push(path);
      continue;
    }
    if (mayWrite && (!isCurrent || old?.mode !== entry.mode)) writes.set(path, entry);
    if (now !== undefined && needsRemoval(now, entry)) removals.push(path);
    if (entry.kind === "directory") directories.add(path);
    next.set(path, entry);
  }
  const pending = new Map([...removals.map(path => [path, null] as const), ...writes]);
  const staleFiles = stale.filter(path => sent.get(path)?.kind !== "directory");
  const differences = differencesOf(kept, staleFiles);
  return {
    during: { image: "", sent, pending, isWritten, differences: "" },
    removals: removals.sort().reverse(),
    writes,
    after: { image, sent: next, pending: new Map(), isWritten, differences },
  };
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

const NAMED_MAX = 3;
const NAME_MAX_CHARS = 100;
const DIFFERENCES_MAX_CHARS = 1_000;

function differencesOf(kept: readonly string[], stale: readonly string[]): string {
  const named = (paths: readonly string[]): string => {
    const names = paths.slice(0, NAMED_MAX).map(path => path.slice(-NAME_MAX_CHARS));
    const more = paths.length - names.length;
    return `${names.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
  };
  return [
    ...(kept.length > 0
      ? [`keeps a container's version of ${named(kept)}, not the project's`]
      : []),
    ...(stale.length > 0 ? [`keeps ${named(stale)}, which the project no longer has`] : []),
  ].join(", and ");
}

export function manifestText({ sent, pending, ...rest }: FillManifest): string {
  return JSON.stringify({ ...rest, sent: [...sent], pending: [...pending] });
}

/** Containers can write a manifest. Without a valid one, all files count as theirs. */
export function readManifest(text: string): FillManifest {
  try {
    const { image, sent, pending, isWritten, differences } = fieldsOf(JSON.parse(text));
    const entries = (list: unknown): [string, FileEntry | null][] =>
      (list as [unknown, unknown][]).map(([path, one]) => [
        String(path),
        one === null ? null : entryOf(one),
      ]);
    return {
      image: String(image),
      sent: new Map(entries(sent).flatMap(([path, one]) => (one === null ? [] : [[path, one]]))),
      pending: new Map(entries(pending)),
      isWritten: isWritten !== false,
      differences: String(differences).slice(0, DIFFERENCES_MAX_CHARS),
    };
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error;
    return { ...NO_MANIFEST, isWritten: true };
  }
}

function entryOf(value: unknown): FileEntry {
  const { kind, hash, bytes, mode } = fieldsOf(value);
  if (kind !== "file" && kind !== "directory" && kind !== "link")
    throw new TypeError("invalid kind");
  return { kind, hash: String(hash), bytes: Number(bytes), mode: Number(mode) };
}
