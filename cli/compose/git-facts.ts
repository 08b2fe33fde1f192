import { createHash } from "node:crypto";
import { existsSync, readFileSync, readlinkSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { isClutter } from "../../src/model/project-files/fill-plan.ts";
import { shownBelow } from "../../src/model/project-files/path-mounts.ts";
import { isWithin } from "../compose-file/core/paths.ts";
import { CliError } from "../errors.ts";
import { hasBuildName, ignoredFolders } from "./core/ignored-folders.ts";
import type { FileSource, GitFacts } from "./core/sources.ts";
import {
  GitError,
  ignoredIn,
  ignoresNewFiles,
  missingSubmodulesIn,
  unignoredIn,
} from "./tracked-files.ts";

/** Files that only make git keep a directory. */
export const PLACEHOLDERS: ReadonlySet<string> = new Set([".gitkeep", ".gitignore", ".keep"]);

interface ListedFile {
  readonly path: string;
  readonly kind: string;
  readonly isTracked?: boolean;
}

/**
 * @param files - those of the directory that can be sent, without placeholders.
 * @param failure - of git, when they were listed.
 */
export function gitFactsOf(
  { root, project }: Readonly<Record<"root" | "project", string>>,
  files: readonly ListedFile[],
  failure: string | undefined,
): GitFacts {
  const untracked = new Map(
    files.filter(file => !file.isTracked).map(file => [file.path, () => hashOf(root, file)]),
  );
  if (untracked.size === 0) return {};
  const isNamed = !isWithin(root, project) && hasBuildName(root);
  const known = { untracked, ...(isNamed && { isBuildOutput: true as const }) };
  if (failure !== undefined) return { ...known, gitFailure: failure };
  try {
    const paths = files.map(({ path }) => path);
    if (untracked.size === files.length) {
      const isIgnored = hasOnlyIgnored(root);
      // A repository above the project may ignore all of it.
      if (isIgnored === null || (isIgnored && hasOnlyIgnored(project))) return known;
      const isInside = isIgnored && isInBuildOutput(dirname(root), project);
      if (isIgnored)
        return { ...known, ignoredFolders: [""], ...(isInside && { isBuildOutput: true }) };
    }
    const ignored = ignoredIn(root);
    const ignoredFiles = paths.filter(path => ignored.has(path));
    return { ...known, ignoredFolders: ignoredFolders(paths, ignored), ignoredFiles };
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    return { ...known, gitFailure: error.message };
  }
}

/**
 * A clone without its submodules does not prove that their files are deleted.
 *
 * @param removed - the relative paths that a deployment would remove from the volume.
 */
export function refuseMissingSubmodules(
  { path, shown }: Pick<FileSource, "path" | "shown">,
  removed: readonly string[],
): void {
  if (removed.length === 0 || !existsSync(path)) return;
  const missing = missingSubmodulesIn(path).find(submodule =>
    removed.some(file => isWithin(submodule, file)),
  );
  if (missing === undefined) return;
  throw new CliError(
    `the submodule ${shownBelow(shown, missing)} is not checked out, so its deployed files ` +
      "would be removed. First run: git submodule update --init --recursive",
  );
}

/** Null without a repository. */
function hasOnlyIgnored(directory: string): boolean | null {
  const isNoContent = (path: string): boolean =>
    PLACEHOLDERS.has(posix.basename(path)) || isClutter(path);
  return unignoredIn(directory)?.every(isNoContent) ?? null;
}

/** `dist/browser` is build output. `static/uploads` is not, unless git ignores `static` too. */
function isInBuildOutput(directory: string, project: string): boolean {
  if (isWithin(directory, project) || dirname(directory) === directory) return false;
  if (hasBuildName(directory) && ignoresNewFiles(directory)) return true;
  return isInBuildOutput(dirname(directory), project);
}

function hashOf(root: string, { path, kind }: ListedFile): string {
  const place = join(root, path);
  const content = kind === "link" ? readlinkSync(place) : readFileSync(place);
  return createHash("sha256").update(content).digest("hex");
}
