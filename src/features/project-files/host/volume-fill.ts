import { rename, rmdir, unlink } from "node:fs/promises";
import { posix } from "node:path";
import { errnoOf, SwarmError } from "../../../base/errors.ts";
import {
  ACCESS_LABEL,
  type Access,
  accessOf,
  CHECKOUT_LABEL,
  CODE_LABEL,
  DATA_PATHS_LABEL,
  dataPathsOf,
  IGNORED_LABEL,
  isSeed,
  KEYS_LABEL,
  pathsIn,
  traitsOf,
} from "../../../model/project-files/file-traits.ts";
import {
  type FillManifest,
  type FillPlan,
  NO_MANIFEST,
  openedFor,
  parentOf,
  planFill,
  SEEDED,
  SINGLE_FILE,
  unaffectedFiles,
} from "../../../model/project-files/fill-plan.ts";
import type { FileOwner } from "../../../worker/core/file-owner.ts";
import { Directory } from "./directory.ts";
import type { FileState } from "./file-states.ts";
import { createEntries, syncDirectories } from "./new-entries.ts";
import { hashOf, setOwnership } from "./new-files.ts";
import { type Move, stagedWrites } from "./staged-writes.ts";
import type { ImageFiles } from "./unpacked-images.ts";
import {
  hideManifest,
  isEmpty,
  manifestOf,
  OWN_PREFIX,
  saveManifest,
  storedManifest,
  withStage,
} from "./volume-manifest.ts";
import { saveOwners } from "./volume-owners.ts";
import { scanVolume, type VolumeScan } from "./volume-scan.ts";

/**
 * A *fill* writes a version of the project's files into a volume. The volume's *manifest* records which
 * files earlier fills wrote, and which paths are data. So a fill can tell the project's files from those
 * that containers have written or changed. `planFill` decides what to do, and this file carries it out
 * (docs/design/project-files.md). Paths are relative to the volume, and the empty path is the whole
 * volume.
 */

/**
 * The most attempts of one fill. If a container changes a file during an attempt, the next one is planned
 * from a new scan, and sees that change.
 */
const PLANS_MAX = 5;
const HOLDS_DATA = "holds data, and gets no files of the project";

/** The files for a volume. */
export interface Filling extends ImageFiles {
  readonly owner: FileOwner;
  /** The labels of the mount. */
  readonly labels: Readonly<Record<string, string>>;
  readonly isRollback?: boolean | undefined;
}

interface Fill {
  readonly root: Directory;
  readonly files: Filling;
  readonly scan: VolumeScan;
  readonly plan: FillPlan;
  /** The owner and mode for the directory of the volume itself. */
  readonly own: Access;
}

export interface FillPreview {
  /** Describes how the filled volume will differ from the project's files. Null if it will not. */
  readonly differences: string | null;
  /** The paths that are written or removed. */
  readonly changes: readonly string[];
}

/**
 * Gives an empty volume a manifest, so that fills update it from now on. The content of a volume without a
 * manifest counts as data, and is never replaced.
 */
export function adoptVolume(dir: string, files: Filling): Promise<void> {
  return Directory.use(dir, async root => {
    await hideManifest(root);
    if ((await storedManifest(root)) !== null || !(await isEmpty(root))) return;
    if (!files.isFile) await setOwnership(root.handle, { ...files.owner, mode: files.mode });
    if (files.owner.uid !== 0) await saveOwners(root, new Map([[files.owner.uid, []]]));
    await saveManifest(root, NO_MANIFEST);
  });
}

/** The owner and mode that were set in the project for a path of the files. */
export function accessIn({ labels, tree, isFile }: Filling, path: string): Access {
  if (!(ACCESS_LABEL in labels)) return {};
  const paths = isFile ? [""] : ["", ...tree.keys()].sort();
  return accessOf(traitsOf(labels, paths.length)[paths.indexOf(path)]?.access);
}

/** What a fill of the volume in that directory would do. */
export function previewFill(dir: string, files: Filling): Promise<FillPreview> {
  return Directory.use(dir, async root => {
    const manifest = await manifestFor(root, files);
    if (isAllData(manifest))
      return { differences: isSeed(files.labels) ? null : HOLDS_DATA, changes: [] };
    if (manifest.image === versionOf(files))
      return { differences: manifest.differences || null, changes: [] };
    const { after, during } = (await newFill(root, manifest, files)).plan;
    return { differences: after.differences || null, changes: [...during.pending.keys()] };
  });
}

/** Saves these files of a volume, before they are replaced. */
export type KeepFiles = (root: Directory, paths: readonly string[]) => Promise<void>;

/**
 * Writes the project's files into a volume, and keeps everything that containers have written. Calls
 * for the same volume must not overlap.
 */
export function fillVolume(
  dir: string,
  files: Filling,
  keep: KeepFiles | null,
  signal: AbortSignal,
): Promise<void> {
  return Directory.use(dir, async root => {
    await hideManifest(root);
    for (let plans = 0; ; plans += 1) {
      const manifest = await manifestFor(root, files);
      // The loop ends only through the checks that follow. A successful attempt saves a manifest with the
      // new version, and the next pass finds that.
      if (isAllData(manifest)) return;
      // A *seed* is only the initial content of a volume. Once it is written, the volume counts as data.
      if (isSeed(files.labels) && manifest.image === versionOf(files))
        return saveManifest(root, { ...manifest, image: SEEDED, data: [""] });
      if (manifest.image === versionOf(files)) return;
      if (plans === PLANS_MAX) {
        throw new SwarmError("unavailable", "a container keeps changing the project's files");
      }
      const fill = await newFill(root, manifest, files);
      // `untracked` files are about to be replaced or removed, and git may not have their content.
      if (fill.plan.untracked.length > 0) await keep?.(root, fill.plan.untracked);
      // Record the planned changes first, so that after a crash they are not mistaken for a container's
      // writes.
      await saveManifest(root, fill.plan.during);
      const isComplete = await withStage(root, stage => carryOut(fill, stage, signal));
      if (isComplete) await saveManifest(root, fill.plan.after);
    }
  });
}

function isAllData({ data }: FillManifest): boolean {
  return data.includes("");
}

/** Identifies a version of the files: the image, plus a hash of the labels that affect a fill. */
function versionOf({ image, labels }: Filling): string {
  const traits = [ACCESS_LABEL, DATA_PATHS_LABEL].map(key => labels[key] ?? "");
  for (const key of [IGNORED_LABEL, CODE_LABEL, CHECKOUT_LABEL])
    if (labels[key]) traits.push(labels[key]);
  return traits.some(Boolean) ? `${image} ${hashOf(JSON.stringify(traits))}` : image;
}

/**
 * The manifest to plan from. If the volume has become data, the directories that `CODE_LABEL` names may get
 * updates again (`openedFor`).
 */
async function manifestFor(root: Directory, { isFile, labels }: Filling): Promise<FillManifest> {
  // If the project's path is a single file and the volume is empty, forget the manifest, so that the file
  // is written again. No container can have deleted it on purpose, because it is a mount point, and none
  // can start without it.
  const isMissing = isFile && (await root.stat(SINGLE_FILE)) === null;
  if (isMissing && (await isEmpty(root))) return NO_MANIFEST;
  return openedFor(pathsIn(labels, CODE_LABEL), await manifestOf(root));
}

/** Scans the volume, and plans the changes that bring it to the version of `files`. */
async function newFill(root: Directory, manifest: FillManifest, files: Filling): Promise<Fill> {
  const { isFile, labels } = files;
  const entries = [...files.tree].sort(([a], [b]) => (a < b ? -1 : 1));
  // The mount's labels list *traits*, such as owner and mode, for each entry in sorted order. If the
  // project's path is a directory, the list begins with the traits of that directory, so the entries start
  // at index 1.
  const traits = traitsOf(labels, entries.length + (isFile ? 0 : 1));
  const own = isFile ? {} : accessOf(traits[0]?.access);
  const tree = new Map(
    entries
      .map(([path, entry], i) => [path, { ...entry, ...traits[isFile ? i : i + 1] }] as const)
      .filter(([path]) => !path.startsWith(OWN_PREFIX)),
  );
  const target = {
    image: versionOf(files),
    tree,
    data: dataPathsOf(labels).map(path => (isFile ? SINGLE_FILE : path)),
    ignored: pathsIn(labels, IGNORED_LABEL),
    code: pathsIn(labels, CODE_LABEL),
    keys: pathsIn(labels, KEYS_LABEL),
    checkout: labels[CHECKOUT_LABEL],
    isRollback: files.isRollback,
  };
  // Do not read files that the release leaves unchanged, because the service may be down during a fill.
  const assume = unaffectedFiles(manifest, target);
  const scan = await scanVolume(root, [manifest.sent, manifest.pending, tree], { assume });
  const plan = planFill(manifest, scan.tree, target);
  return { root, files, scan, plan, own };
}

/**
 * Applies the fill's plan. Returns false if a container has changed one of the paths since the scan. No file
 * gets its name before its content is on the disk, and all names are there when this returns.
 */
async function carryOut(
  { root, files, scan, plan, own }: Fill,
  stage: Directory,
  signal: AbortSignal,
): Promise<boolean> {
  const { uid, gid, mode } = await root.handle.stat();
  const top = { uid, gid, mode, ...own };
  const removed = new Set(plan.removals);
  const existing = (path: string): FileState | undefined =>
    removed.has(path) ? undefined : scan.stats.get(path);
  const { origins, owner: user, contentFile } = files;
  const { entries, moves } = stagedWrites(plan.writes, { origins, user, top, existing });
  await createEntries(stage, entries, contentFile, signal);

  if (Object.keys(own).length > 0) await setOwnership(root.handle, top);
  let isComplete = true;
  // In reverse order, a directory is emptied before its parent removes it.
  const removals = Map.groupBy(plan.removals, parentOf);
  for (const [parent, paths] of [...removals].sort(([a], [b]) => (a < b ? 1 : -1))) {
    // Removals stop at the first path that has changed. Writes go on, since each checks its own path.
    const removeAll = async (dir: Directory): Promise<boolean> => {
      for (const path of paths)
        if (!(await remove(dir, posix.basename(path), scan.stats.get(path)))) return false;
      return true;
    };
    isComplete &&= (await root.below(parent, removeAll)) === true;
  }
  const arrivals = Map.groupBy(moves, ({ path }) => parentOf(path));
  for (const [parent, group] of arrivals) {
    const isFound = await root.below(parent, async dir => {
      for (const move of group)
        if (!(await moveIn(stage, dir, move, existing(move.path)))) isComplete = false;
    });
    if (isFound === null) isComplete = false;
  }
  await syncDirectories(root, [...new Set([...removals.keys(), ...arrivals.keys()])], signal);
  return isComplete;
}

/** Whether the entry is unchanged since the scan. `old` is undefined if there should be no entry. */
async function isAsScanned(
  dir: Directory,
  name: string,
  old: FileState | undefined,
): Promise<boolean> {
  const now = await dir.stat(name);
  if (now === null || old === undefined) return now === null && old === undefined;
  if (now.ino !== old.ino) return false;
  return now.isDirectory() || (now.ctimeNs === old.ctimeNs && now.size === old.size);
}

async function remove(dir: Directory, name: string, old: FileState | undefined): Promise<boolean> {
  if (!(await isAsScanned(dir, name, old))) return false;
  try {
    await (old?.kind === "directory" ? rmdir : unlink)(dir.at(name));
    return true;
  } catch (error) {
    if (errnoOf(error) === "ENOTEMPTY") return false;
    throw error;
  }
}

/** Gives `dir` an entry of the stage. Returns false if a container has changed the path. */
async function moveIn(
  stage: Directory,
  dir: Directory,
  { path, staged, ownership }: Move,
  old: FileState | undefined,
): Promise<boolean> {
  const name = posix.basename(path);
  if (staged === null)
    return (await dir.below(name, inner => setOwnership(inner.handle, ownership))) !== null;
  if (!(await isAsScanned(dir, name, old))) return false;
  await rename(stage.at(staged), dir.at(name));
  return true;
}
