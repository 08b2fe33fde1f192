import { lstat, mkdir, opendir, readFile, rmdir, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { errnoOf, orMissing } from "../../../base/errors.ts";
import { MIB } from "../../../base/units.ts";
import {
  MANIFEST,
  manifestText,
  readManifest,
} from "../../../model/project-files/fill-manifest.ts";
import { type FillManifest, NO_MANIFEST } from "../../../model/project-files/fill-plan.ts";
import { replaceFile } from "../../../system/files/durable.ts";
import { removeTree } from "../../../system/files/remove-tree.ts";
import { Directory } from "./directory.ts";
import { hasHiddenManifest, manifestPathOf } from "./manifest-place.ts";
import { PRIVATE_DIRECTORY } from "./new-files.ts";

/**
 * Reads and writes a volume's *manifest*, which lists the project's files that were written into the
 * volume, and the paths that are data. It is normally stored next to the data directory, and *packed*
 * inside it only after a move or restore (manifest-place.ts).
 */

/** Begins the names of swarmd's own files. */
export const OWN_PREFIX = ".swarmd-files.";
const TEMPORARY = `${OWN_PREFIX}tmp`;
const MANIFEST_MAX_BYTES = 32 * MIB;

/** Reads a manifest that arrived inside the data. STORED(0.5): that release stored all manifests there. */
function packedText(root: Directory): Promise<string | null> {
  return root.read(MANIFEST, MANIFEST_MAX_BYTES, content => text(content as AsyncIterable<Buffer>));
}

/** Null if the volume has no manifest. */
export async function storedManifest(root: Directory): Promise<FillManifest | null> {
  // Read the packed manifest first, so that a concurrent `hideManifest` cannot make both reads miss.
  const packed = await packedText(root);
  const found = (await orMissing(readFile(manifestPathOf(root.origin), "utf8"))) ?? packed;
  return found === null ? null : readManifest(found);
}

/** Takes swarmd's own files out of the data. */
export async function hideManifest(root: Directory): Promise<void> {
  const packed = await packedText(root);
  if (packed === null) return;
  if (!(await hasHiddenManifest(root.origin)))
    await replaceFile(manifestPathOf(root.origin), packed);
  for (const name of [TEMPORARY, MANIFEST]) await removeEntry(join(root.origin, name));
  await root.handle.sync();
}

export async function isEmpty(root: Directory): Promise<boolean> {
  for await (const { name } of await opendir(root.path))
    if (!name.startsWith(OWN_PREFIX)) return false;
  return true;
}

/**
 * The stored manifest, or a default. Content that came without a manifest counts as data: the empty path
 * stands for the whole volume.
 */
export async function manifestOf(root: Directory): Promise<FillManifest> {
  const stored = await storedManifest(root);
  return stored ?? ((await isEmpty(root)) ? NO_MANIFEST : { ...NO_MANIFEST, data: [""] });
}

export async function saveManifest(root: Directory, manifest: FillManifest): Promise<void> {
  await replaceFile(manifestPathOf(root.origin), manifestText(manifest));
}

/**
 * Runs `work` in an empty, private directory from which files can be renamed into the volume. It lies next
 * to the data directory, or inside it if that is a mount point.
 */
export async function withStage<T>(
  root: Directory,
  work: (stage: Directory) => Promise<T>,
): Promise<T> {
  const [own, parent] = await Promise.all([root.handle.stat(), lstat(dirname(root.origin))]);
  const path = own.dev === parent.dev ? `${root.origin}${TEMPORARY}` : join(root.origin, TEMPORARY);
  await removeEntry(path);
  await mkdir(path, PRIVATE_DIRECTORY);
  try {
    return await Directory.use(path, work);
  } finally {
    await removeEntry(path);
  }
}

/** Removes whatever is at the path. Mostly that needs no process. */
async function removeEntry(path: string): Promise<void> {
  const found = await orMissing(lstat(path));
  if (found === null) return;
  await (found.isDirectory() ? rmdir : unlink)(path).catch((error: unknown) => {
    if (errnoOf(error) !== "ENOTEMPTY") throw error;
    return removeTree(path);
  });
}
