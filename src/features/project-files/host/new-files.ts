import { createHash } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, lchown, mkdir, open } from "node:fs/promises";
import { errnoOf } from "../../../base/errors.ts";
import type { FileOwner } from "../../../worker/core/file-owner.ts";

/** Creates files for a task's user. No function follows a link at the end of its path. */

export const PRIVATE_FILE = 0o600;
export const PRIVATE_DIRECTORY = 0o700;
export const AS_DIRECTORY = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

export interface Ownership extends FileOwner {
  readonly mode: number;
}

export function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Writes a file, and returns its hash. */
export async function createFile(
  path: string,
  content: AsyncIterable<Buffer> | Iterable<Buffer>,
  ownership: Ownership | null,
  { isDurable = true }: { readonly isDurable?: boolean } = {},
): Promise<string> {
  const hash = createHash("sha256");
  await using file = await open(path, "wx", PRIVATE_FILE);
  for await (const chunk of content) {
    hash.update(chunk);
    await file.writeFile(chunk);
  }
  if (ownership !== null) await setOwnership(file, ownership);
  if (isDurable) await file.sync();
  return hash.digest("hex");
}

export async function createDirectory(path: string, ownership: Ownership): Promise<void> {
  await mkdir(path, PRIVATE_DIRECTORY);
  await using directory = await open(path, AS_DIRECTORY);
  await setOwnership(directory, ownership);
}

export async function setOwner(path: string, { uid, gid }: FileOwner): Promise<void> {
  await lchown(path, uid, gid).catch(unlessRootless);
}

export async function setOwnership(file: FileHandle, { uid, gid, mode }: Ownership): Promise<void> {
  await file.chown(uid, gid).catch(unlessRootless);
  await file.chmod(mode);
}

/**
 * Ignores EPERM unless swarmd is root. The file keeps swarmd's user, which a rootless Engine maps to
 * root.
 */
function unlessRootless(error: unknown): void {
  if (errnoOf(error) !== "EPERM" || process.getuid?.() === 0) throw error;
}
