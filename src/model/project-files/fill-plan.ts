import type { FileEntry } from "../node/file-entry.ts";
import { known } from "../service/known-programs.ts";

/**
 * Plans a *fill*: the update of a volume to a new version of a project's files, without losing what
 * containers wrote (docs/design/project-files.md). It is a three-way merge of these trees:
 * - `sent`: what earlier fills have written, as the volume's manifest records it.
 * - `present`: what the volume has now.
 * - the target: the new version.
 *
 * A file is replaced or removed only if it is still as it was sent. For example, if a container has edited
 * `config.php`, its version stays, and the plan lists the path in `kept`. A *seed* is initial content: it
 * is written once, and later fills leave it alone. *Tracked* means tracked by git, which can restore it.
 */

/** The name of a single file in its volume. */
export const SINGLE_FILE = "file";

/** The entries of a directory tree, by relative path. */
export type FileTree = ReadonlyMap<string, FileEntry>;

/** The record, kept in a volume, of the files that it has got from its project. */
export interface FillManifest {
  /** The version of the files that the volume has; empty during a fill. */
  readonly image: string;
  readonly sent: FileTree;
  /** The changes of a fill that has not ended. Each may have happened or not. Null is a removal. */
  readonly pending: ReadonlyMap<string, FileEntry | null>;
  /** The paths that have become data. No fill touches them again. The empty path is the whole volume. */
  readonly data: readonly string[];
  /** Where the volume differs from the image, for users; empty if nowhere. */
  readonly differences: string;
  /**
   * The untracked `paths` that the last fill has created, and the version that the volume had before it
   * (`to`). A rollback to that version removes them again.
   */
  readonly added?: { readonly to: string; readonly paths: readonly string[] };
  /** The checkouts that have sent files which the image lacks. Their next fill removes these. */
  readonly leftBy?: readonly string[];
}

/** A value of `FillManifest.image`: the volume has become data after its first fill. */
export const SEEDED = "seeded";
/** A value of `FillManifest.image`: the volume has the content of a checkout that docker compose has used. */
export const CHECKED_OUT = "checked out";

/** The volume that keeps the files which deployments have replaced, and which git did not track. */
export function replacedVolumeOf(volume: string): string {
  return `${volume}.replaced`;
}

/** Whether this is a file that macOS or Windows leaves in folders, such as `.DS_Store`. */
export function isClutter(path: string): boolean {
  return /(?:^|\/)(?:\.DS_Store|\._[^/]*|Thumbs\.db|[dD]esktop\.ini)$|:Zone\.Identifier$/.test(
    path,
  );
}

export const NO_MANIFEST: FillManifest = {
  image: "",
  sent: new Map(),
  pending: new Map(),
  data: [],
  differences: "",
};

/** A version of the files of a path. */
export interface FillTarget {
  readonly image: string;
  readonly tree: FileTree;
  /** These paths are data. They are only created if they are missing. */
  readonly data: readonly string[];
  /** Git ignores these folders. They get untracked files only when they are created. */
  readonly ignored?: readonly string[] | undefined;
  /** The folders inside the ignored ones that get all their files. */
  readonly code?: readonly string[] | undefined;
  /** As in `KEYS_LABEL` and `CHECKOUT_LABEL`. */
  readonly keys?: readonly string[] | undefined;
  readonly checkout?: string | undefined;
  /** Whether a rollback asks for this version. */
  readonly isRollback?: boolean | undefined;
}

export interface FillPlan {
  /** The manifest to store before the first change. */
  readonly during: FillManifest;
  /** The paths to remove before the writes. A directory comes after its content. */
  readonly removals: readonly string[];
  /** The entries to write. A directory comes before its content. */
  readonly writes: FileTree;
  readonly after: FillManifest;
  /** The paths that keep a container's version, although the project has another one. */
  readonly kept: readonly string[];
  /** Files that the project no longer has, and that stay. */
  readonly stale: readonly string[];
  /** Files that are replaced or removed, and whose present version git may not have. Save these first. */
  readonly untracked: readonly string[];
}

export function isSameContent(a: FileEntry | undefined, b: FileEntry | undefined): boolean {
  return a?.kind === b?.kind && a?.hash === b?.hash;
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

/** Whether a relative path is `directory` or lies below it. */
export function isAtOrBelow(directory: string, path: string): boolean {
  return directory === "" || path === directory || path.startsWith(`${directory}/`);
}

export function isInAny(directories: readonly string[], path: string): boolean {
  return directories.some(directory => isAtOrBelow(directory, path));
}

const JOURNALS = known("journals").flat();

/** The path of the database whose journal has this name; null if the name is not that of a journal. */
export function databaseOfJournal(path: string): string | null {
  const ending = JOURNALS.find(journal => path.endsWith(journal));
  if (ending === undefined) return null;
  const database = path.slice(0, -ending.length);
  const hasExtension = /\.\w+$/.test(database);
  return hasExtension ? database : null;
}

/** A rename cannot exchange a directory and a file, so the old one is removed first. */
function needsRemoval(old: FileEntry, next: FileEntry): boolean {
  return (old.kind === "directory") !== (next.kind === "directory");
}

/** The manifest's `sent`, plus the changes that an interrupted fill has made, without the data paths. */
export function sentSoFar({ sent, pending, data }: FillManifest, present: FileTree): FileTree {
  const soFar = new Map(sent);
  for (const [path, next] of pending) {
    const old = sent.get(path);
    const now = present.get(path);
    // The change has not happened.
    if (isSameContent(old, now)) continue;
    if (next !== null && isSameContent(next, now)) {
      // The fill has written the new entry.
      soFar.set(path, next);
    } else if (now === undefined && old && (next === null || needsRemoval(old, next))) {
      // The fill has removed the old entry. Any other difference is a container's change.
      soFar.delete(path);
    }
  }
  return new Map([...soFar].filter(([path]) => !isInAny(data, path)));
}

function isUndo({ added }: FillManifest, { image, isRollback }: FillTarget): boolean {
  return isRollback === true && added?.to === image;
}

/**
 * Tells whether a sent path that the target lacks was deleted on purpose. An untracked one may only be
 * missing, as in a fresh clone.
 */
function deletions(
  manifest: FillManifest,
  target: FillTarget,
): (path: string, sent: FileEntry) => boolean {
  const undone = isUndo(manifest, target) ? (manifest.added?.paths ?? []) : [];
  const named = new Set([...undone, ...(target.keys ?? [])]);
  return (path, entry) =>
    entry.isTracked === true ||
    isClutter(path) ||
    named.has(path) ||
    (entry.sender !== undefined && entry.sender === target.checkout && !entry.isSeed);
}

/**
 * Gives the manifest's entry for a file that the fill leaves alone, whatever its content is now. The node
 * need not read such a file. Undefined for other paths.
 */
export function unaffectedFiles(
  manifest: FillManifest,
  target: FillTarget,
): (path: string) => FileEntry | undefined {
  const isDeleted = deletions(manifest, target);
  return path => {
    const [old, next] = [manifest.sent.get(path), target.tree.get(path)];
    // The manifest may be wrong about the file after an interrupted fill, or if docker compose made the
    // content.
    if (old?.kind !== "file" || manifest.pending.has(path) || manifest.image === CHECKED_OUT)
      return undefined;
    if (next === undefined) return isDeleted(path, old) ? undefined : old;
    const isSame = isSameContent(old, next) && old.mode === next.mode && old.access === next.access;
    return isSame ? old : undefined;
  };
}

/**
 * The paths that can be removed: `mayRemove` allows them and everything in them. A directory follows its
 * content.
 */
function removable(
  present: FileTree,
  mayRemove: (path: string, entry: FileEntry) => boolean,
): ReadonlySet<string> {
  const removals = new Set<string>();
  // The directories in which something stays. The reverse order visits their content before them.
  const occupied = new Set<string>();
  for (const [path, entry] of [...present].sort(([a], [b]) => (a < b ? 1 : -1))) {
    if (!occupied.has(path) && mayRemove(path, entry)) removals.add(path);
    else occupied.add(parentOf(path));
  }
  return removals;
}

/**
 * Plans the changes that bring a volume to the target version. For each path of the target:
 * - Data is never overwritten.
 * - If the volume's entry is still as it was sent (*untouched*), it gets the target's.
 * - If a container has changed it, it stays. It is listed in `kept` if the project has changed it too.
 *
 * A path that the target lacks is removed only if it is untouched, and `deletions` has a proof. Other
 * untouched files stay, and are listed in `stale`.
 *
 * @param present - the paths of the manifest and of the target that exist, and all other entries of the
 * directories among them.
 */
export function planFill(manifest: FillManifest, present: FileTree, target: FillTarget): FillPlan {
  const { image, checkout } = target;
  // 1. Establish what was sent, and what the volume should get.
  const data = [...new Set([...manifest.data, ...target.data])];
  // After a migration from docker compose, no fill has sent anything yet, so the tracked files count as
  // sent.
  const recorded =
    manifest.image === CHECKED_OUT ? trackedPart(present, target.tree) : manifest.sent;
  const sent = sentSoFar({ ...manifest, sent: recorded, data }, present);
  const wanted = withSeeds(target, { sent, pending: manifest.pending }, present);
  // A database with a journal counts as changed, because a container's writes may be only in the journal.
  const inUse = new Set([...present.keys()].map(databaseOfJournal));
  const isUntouched = (path: string): boolean =>
    isSameContent(sent.get(path), present.get(path)) && !inUse.has(path);
  // 2. Remove obsolete paths.
  const isDeleted = deletions(manifest, target);
  const removals = removable(present, (path, now) => {
    const [old, next] = [sent.get(path), wanted.get(path)];
    const isObsolete = next === undefined ? !target.tree.has(path) : needsRemoval(now, next);
    return isObsolete && old !== undefined && isUntouched(path) && isDeleted(path, old);
  });
  // 3. Write new and changed entries, parents first. `nextSent` becomes the `sent` of the new manifest.
  const nextSent = new Map(
    [...sent].filter(
      ([path]) => !removals.has(path) && (target.tree.has(path) || isUntouched(path)),
    ),
  );
  const writes = new Map<string, FileEntry>();
  const kept: string[] = [];
  // Entries may be written only into these directories: the root, and those that this loop has accepted.
  const writableDirectories = new Set([""]);
  for (const [path, asked] of [...wanted].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const [old, now] = [sent.get(path), present.get(path)];
    const hasParent = writableDirectories.has(parentOf(path));
    if (isInAny(data, path)) {
      if (hasParent && now === undefined && startsData(path, manifest, target))
        writes.set(path, asked);
      continue;
    }
    const isCurrent = isSameContent(asked, now);
    const isOwn = checkout !== undefined && !isCurrent && !asked.isTracked;
    const entry = withTraitsOf(old, isOwn ? { ...asked, sender: checkout } : asked);
    const database = databaseOfJournal(path);
    // The project's journal must not appear beside the volume's database, which it could damage.
    const isJournalOfDatabase = database !== null && present.has(database);
    // A file is in the way of a directory, or the reverse, and could not be removed.
    const isBlocked = now !== undefined && needsRemoval(now, entry) && !removals.has(path);
    const mayWrite = hasParent && isUntouched(path) && !isBlocked && !isJournalOfDatabase;
    if (!isCurrent && !mayWrite) {
      // The volume's version stays. Users hear of it only if the project has changed the path too.
      if (!isSameContent(entry, old)) kept.push(path);
      continue;
    }
    const isSame = isCurrent && old?.mode === entry.mode && old.access === entry.access;
    if (mayWrite && !isSame) writes.set(path, entry);
    if (entry.kind === "directory") writableDirectories.add(path);
    nextSent.set(path, entry);
  }
  // 4. Record the changes in the manifests, and list what users must know.
  const pending = new Map([...[...removals].map(path => [path, null] as const), ...writes]);
  const stale = [...nextSent]
    .filter(([path, { kind, isSeed }]) => !target.tree.has(path) && kind !== "directory" && !isSeed)
    .map(([path]) => path);
  const losesUntrackedFile = ([path, entry]: readonly [string, FileEntry | null]): boolean => {
    const old = sent.get(path);
    const isLost = entry === null ? !isClutter(path) : !isSameContent(old, entry);
    return old?.kind === "file" && !old.isTracked && isLost;
  };
  const differences = differencesOf(kept, stale);
  const leftBy = [...new Set(stale.flatMap(path => nextSent.get(path)?.sender ?? []))];
  const undoes = isUndo(manifest, target);
  const added = undoes ? manifest.added : addedBy(writes, manifest, present);
  return {
    during: { image: "", sent, pending, data, differences: "", ...(added && { added }) },
    removals: [...removals],
    writes,
    after: {
      image,
      sent: nextSent,
      pending: new Map(),
      data,
      differences,
      ...(added && !undoes && { added }),
      ...(leftBy.length > 0 && { leftBy }),
    },
    kept,
    stale,
    untracked: [...pending].filter(losesUntrackedFile).map(([path]) => path),
  };
}

/**
 * Whether a missing data path is created: a directory that has just become data, or the volume's single
 * file. The image has only an empty stand-in for any other file, which a program would take for real.
 */
function startsData(path: string, { data, pending }: FillManifest, target: FillTarget): boolean {
  if (!target.data.includes(path)) return false;
  if (target.tree.get(path)?.kind !== "directory") return path === SINGLE_FILE;
  return !data.includes(path) || pending.has(path);
}

/**
 * The untracked paths that this fill creates, added to those of an interrupted fill. Undefined for the
 * first fill, which has no version to return to.
 */
function addedBy(
  writes: FileTree,
  { image, added }: FillManifest,
  present: FileTree,
): FillManifest["added"] {
  // `to` is the version that the paths are added to. An interrupted fill has recorded it already.
  const hasCompleteVersion = image !== "";
  const earlier = hasCompleteVersion ? { to: image, paths: [] } : added;
  const created = [...writes]
    .filter(([path, { isTracked, isSeed }]) => !present.has(path) && !isTracked && !isSeed)
    .map(([path]) => path);
  const paths = [...new Set([...(earlier?.paths ?? []), ...created])];
  return earlier && paths.length > 0 ? { to: earlier.to, paths } : undefined;
}

/**
 * Whether earlier fills have written the untracked files of an ignored directory as ordinary files, not as
 * seeds. Such a directory keeps getting updates. `sent` has those files' entries in the manifest.
 * STORED(0.5): that release sent such directories each time, and projects deploy build output that way.
 */
export function hasAlwaysFollowed(sent: readonly FileEntry[]): boolean {
  return sent.some(entry => entry.kind === "file") && !sent.some(entry => entry.isSeed);
}

/**
 * The target's tree, adjusted for the directories that git ignores. If the volume lacks such a directory,
 * its untracked entries are marked as seeds. If the volume has it, they are left out.
 */
function withSeeds(
  { tree, ignored = [], code = [] }: FillTarget,
  { sent, pending }: Pick<FillManifest, "sent" | "pending">,
  present: FileTree,
): FileTree {
  const wanted = new Map(tree);
  for (const folder of ignored) {
    // In the folder, tracked neither then nor now, and outside the `code` folders that get all files.
    const isIgnored = ([path, entry]: readonly [string, FileEntry | null]): boolean =>
      isAtOrBelow(folder, path) &&
      !entry?.isTracked &&
      !tree.get(path)?.isTracked &&
      !isInAny(code, path);
    if (hasAlwaysFollowed([...sent].filter(isIgnored).map(([, entry]) => entry))) continue;
    const exists = folder === "" ? present.size > 0 : present.has(folder);
    // The folder may exist only because an interrupted fill has begun to write its seeds.
    const needsSeeds =
      !exists || [...pending].some(change => isIgnored(change) && change[1]?.isSeed);
    for (const [path, entry] of [...tree].filter(isIgnored)) {
      if (needsSeeds) {
        wanted.set(path, { ...entry, isSeed: true });
        continue;
      }
      const leadsToCode = code.some(codePath => isAtOrBelow(path, codePath));
      if (!leadsToCode) wanted.delete(path);
    }
  }
  return wanted;
}

/**
 * Changes the manifest of a data volume, so that deployments update the directories in `code` from now on.
 * All other entries become seeds.
 */
export function openedFor(code: readonly string[], manifest: FillManifest): FillManifest {
  // A seeded volume has a record of the files that came from the project, so any part of it can get updates
  // again. Another data volume has none, so the user must declare all of it (the empty path) as code.
  const isOpened = manifest.image === SEEDED ? code.length > 0 : code.includes("");
  const isDataVolume = manifest.data.includes("");
  if (!isOpened || !isDataVolume) return manifest;
  const sent = [...manifest.sent].map(([path, entry]): [string, FileEntry] => [
    path,
    isInAny(code, path) ? entry : { ...entry, isSeed: true },
  ]);
  return {
    ...manifest,
    image: "",
    sent: new Map(sent),
    data: manifest.data.filter(path => path !== ""),
  };
}

/**
 * The entries of a checkout that git tracks. They count as the project's, and all others as a
 * container's.
 */
function trackedPart(present: FileTree, wanted: FileTree): FileTree {
  return new Map([...present].filter(([path]) => wanted.get(path)?.isTracked));
}

/**
 * Gives the new entry what it lacks of the old one's owner, mode and marks. A deployment from a checkout
 * that does not know them, such as one without git in CI, then does not remove them.
 */
function withTraitsOf(old: FileEntry | undefined, entry: FileEntry): FileEntry {
  if (old?.kind !== entry.kind) return entry;
  const { access, isTracked, isSeed, sender } = old;
  return {
    ...(isSeed && { isSeed }),
    ...(access && { access }),
    ...(isTracked && isSameContent(old, entry) && { isTracked }),
    ...(sender && isSameContent(old, entry) && { sender }),
    ...entry,
  };
}

const NAMED_MAX = 3;
const NAME_MAX_CHARS = 100;

/** Lists paths for users, such as `a, b, c and 4 more`. */
export function namedPaths(paths: readonly string[]): string {
  const names = paths.slice(0, NAMED_MAX).map(path => path.slice(-NAME_MAX_CHARS));
  const more = paths.length - names.length;
  return `${names.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

function differencesOf(kept: readonly string[], stale: readonly string[]): string {
  return [
    ...(kept.length > 0
      ? [`keeps a container's version of ${namedPaths(kept)}, not the project's`]
      : []),
    ...(stale.length > 0 ? [`keeps ${namedPaths(stale)}, which the project no longer has`] : []),
  ].join(", and ");
}
