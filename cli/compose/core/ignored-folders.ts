import type { PathState } from "../../../src/model/node/path-volumes.ts";
import { isAtOrBelow, isInAny, parentOf } from "../../../src/model/project-files/fill-plan.ts";
import { known } from "../../../src/model/service/known-programs.ts";
import type { GitFacts } from "./sources.ts";

const BUILD_FOLDERS = new Set(known("buildFolders").flat());

export function hasBuildName(path: string): boolean {
  return BUILD_FOLDERS.has(path.slice(path.lastIndexOf("/") + 1));
}

function foldersAbove(path: string): readonly string[] {
  const parent = parentOf(path);
  return parent === "" ? [] : [...foldersAbove(parent), parent];
}

/**
 * The outermost folders in which git ignores all files. `ignored` is what git lists: files, and folders
 * with a slash.
 */
export function ignoredFolders(
  files: readonly string[],
  ignored: ReadonlySet<string>,
): readonly string[] {
  const isIgnored = (path: string): boolean =>
    ignored.has(path) || foldersAbove(path).some(folder => ignored.has(`${folder}/`));
  const withCode = new Set(files.filter(path => !isIgnored(path)).flatMap(foldersAbove));
  const outermost = files.flatMap(
    path => foldersAbove(path).find(folder => !withCode.has(folder)) ?? [],
  );
  return [...new Set(outermost)];
}

/** What git ignores in a mounted directory. The empty path is the directory itself. */
export interface IgnoredContent {
  /** These get files only when they are created. */
  readonly folders: readonly string[];
  /** The folders inside those that follow the project all the same. */
  readonly code: readonly string[];
  /** The ignored files outside those folders that are not known to be code. Once sent, they follow. */
  readonly files: readonly string[];
  readonly untracked: NonNullable<GitFacts["untracked"]>;
}

/** Takes the build output out of ignored folders, and what else is known to be code. */
export function withoutCode(
  ignored: readonly string[],
  { untracked = new Map(), ignoredFiles = [] }: GitFacts,
  isCode: (path: string) => boolean,
): IgnoredContent {
  const [folders, code] = [new Set<string>(), new Set<string>()];
  for (const path of untracked.keys()) {
    const folder = ignored.find(candidate => isAtOrBelow(candidate, path));
    if (folder === undefined) continue;
    const inside = foldersAbove(path).filter(parent => isAtOrBelow(folder, parent));
    const found = [...inside, path].find(
      candidate => isCode(candidate) || (candidate !== path && hasBuildName(candidate)),
    );
    if (found !== undefined) code.add(found);
    if (found === undefined || folder === "") folders.add(folder);
  }
  const held = [...folders];
  const files = ignoredFiles.filter(
    path => !isInAny(ignored, path) && !isCode(path) && !foldersAbove(path).some(hasBuildName),
  );
  return { folders: held, code: [...code].filter(path => isInAny(held, path)), files, untracked };
}

/** The untracked files in these folders that a volume has neither got nor has. */
export function differingFiles(
  { untracked }: IgnoredContent,
  folders: readonly string[],
  content: readonly PathState[],
): readonly string[] {
  const states = new Map(content.map(state => [state.path, state]));
  return [...untracked].flatMap(([path, hash]) => {
    if (!isInAny(folders, path)) return [];
    const { sent, now } = states.get(path) ?? {};
    return sent !== undefined && [sent.hash, now?.hash].includes(hash()) ? [] : path;
  });
}
