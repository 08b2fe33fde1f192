import { lstat, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, orMissing } from "../../../base/errors.ts";
import { MANIFEST } from "../../../model/project-files/fill-manifest.ts";
import { syncDir } from "../../../system/files/durable.ts";
import { removeTree } from "../../../system/files/remove-tree.ts";
import { createFile } from "./new-files.ts";

/**
 * Where a volume's *manifest* is stored. The manifest lists the project's files that were written into the
 * volume. Normally it is *hidden*: next to the data directory, where no container sees it. For moves,
 * backups and archives it is *packed*: inside the data. `hideManifest` takes it out again before a
 * container starts (docs/design/project-files.md).
 */

/** The path of the hidden manifest of the data directory `dir`. */
export function manifestPathOf(dir: string): string {
  return `${dir}${MANIFEST}`;
}

export async function hasHiddenManifest(dir: string): Promise<boolean> {
  return (await orMissing(lstat(manifestPathOf(dir)))) !== null;
}

/** Puts the manifest of `from` into its copy `to`, which no container mounts. */
export async function copyManifest(from: string, to: string): Promise<void> {
  const content = await orMissing(readFile(manifestPathOf(from)));
  if (content === null) return;
  await createFile(await freePlaceIn(to), [content], null);
}

/** Moves the manifest into the data, which no container may be using. A rename works on a full disk too. */
export async function packManifest(dir: string): Promise<void> {
  if (!(await hasHiddenManifest(dir))) return;
  await rename(manifestPathOf(dir), await freePlaceIn(dir)).catch(async (error: unknown) => {
    // The data may be a mount point.
    if (errnoOf(error) !== "EXDEV") throw error;
    await copyManifest(dir, dir);
    await rm(manifestPathOf(dir));
  });
  await syncDir(dir);
}

/** Clears and returns the manifest's path in `dir`. A container may have put a link or directory there. */
async function freePlaceIn(dir: string): Promise<string> {
  const path = join(dir, MANIFEST);
  if ((await orMissing(lstat(path))) !== null) await removeTree(path);
  return path;
}
