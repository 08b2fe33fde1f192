import { execFile } from "node:child_process";
import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { toSwarmError } from "../../base/errors.ts";
import { unprotected } from "./oom-score.ts";

/** For files that only this node reads. */
const OWNER_ONLY = 0o600;

/** Syncs a directory, so that files created, renamed or removed in it survive a loss of power. */
export async function syncDir(path: string): Promise<void> {
  await using directory = await open(path, "r");
  await directory.sync();
}

/** Syncs the whole file system that contains `dir`, including other programs' writes to mapped memory. */
export async function flush(dir: string, signal: AbortSignal): Promise<void> {
  try {
    await unprotected(() => promisify(execFile)("sync", ["--file-system", dir], { signal }));
  } catch (error) {
    signal.throwIfAborted();
    throw toSwarmError(error, "failed_precondition");
  }
}

/** Replaces a file atomically. After a loss of power, it has either the old or the new text. */
export async function replaceFile(path: string, text: string): Promise<void> {
  const temporary = `${path}.tmp`;
  try {
    const file = await open(temporary, "w", OWNER_ONLY);
    try {
      await file.writeFile(text);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  await syncDir(dirname(path));
}
