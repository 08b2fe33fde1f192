import { opendir, rename, rmdir, unlink } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { MIB } from "../../base/units.ts";
import { MANIFEST, manifestText, readManifest } from "../../model/volumes/fill-manifest.ts";
import { type FillManifest, NO_MANIFEST } from "../../model/volumes/fill-plan.ts";
import type { FileOwner } from "../core/file-owner.ts";
import type { Directory } from "./directory.ts";
import { createFile } from "./new-files.ts";

/** The manifest of a volume that follows its project. It is in the volume, so moves and backups keep it. */

/** Begins the names of swarmd's own files at the top of a volume. */
export const OWN_PREFIX = ".swarmd-files.";
export const TEMPORARY = `${OWN_PREFIX}tmp`;
const MANIFEST_MODE = 0o644;
const MANIFEST_MAX_BYTES = 32 * MIB;

/** Null if the volume has none. */
export async function storedManifest(root: Directory): Promise<FillManifest | null> {
  const found = await root.read(MANIFEST, MANIFEST_MAX_BYTES, content =>
    text(content as AsyncIterable<Buffer>),
  );
  return found === null ? null : readManifest(found);
}

export async function isEmpty(root: Directory): Promise<boolean> {
  for await (const { name } of await opendir(root.path))
    if (!name.startsWith(OWN_PREFIX)) return false;
  return true;
}

/** Content that came without a manifest is data. */
export async function manifestOf(root: Directory): Promise<FillManifest> {
  const stored = await storedManifest(root);
  return stored ?? ((await isEmpty(root)) ? NO_MANIFEST : { ...NO_MANIFEST, data: [""] });
}

/** Programs that copy their whole directory must be able to read it. */
export async function saveManifest(
  root: Directory,
  manifest: FillManifest,
  owner: FileOwner,
): Promise<void> {
  await removeTemporary(root);
  await createFile(root.at(TEMPORARY), [Buffer.from(manifestText(manifest))], {
    ...owner,
    mode: MANIFEST_MODE,
  });
  await rename(root.at(TEMPORARY), root.at(MANIFEST));
  await root.handle.sync();
}

export async function removeTemporary(root: Directory): Promise<void> {
  const found = await root.stat(TEMPORARY);
  if (found !== null) await (found.isDirectory() ? rmdir : unlink)(root.at(TEMPORARY));
}
