import { constants } from "node:fs";
import { lstat, mkdir, open, rename, rm } from "node:fs/promises";
import { errnoOf, errorMessage, SwarmError } from "../base/errors.ts";
import { syncDir } from "../system/files/durable.ts";

/**
 * Helpers for files that hold credentials. Only the owner may access them, symbolic links are not
 * followed, and writes are synced.
 */

const DIR_MODE = 0o700;
const FILE_MODE = 0o600;
/** The permission bits of the group and of all other users. */
const OTHERS = 0o077;
const MODE_BITS = 0o777;

/**
 * Creates the folder with mode 0700, or checks an existing one. Throws failed_precondition with the
 * path if it is not a folder, belongs to another user, or is open to others.
 */
export async function ensurePrivateDir(path: string): Promise<void> {
  await attempt(path, () => mkdir(path, { recursive: true, mode: DIR_MODE }));
  await checkPrivateDir(path);
}

/** Checks the folder like `ensurePrivateDir`, without creating it. Returns false if it does not exist. */
export async function checkPrivateDir(path: string): Promise<boolean> {
  const stat = await attempt(path, () => lstat(path), "ENOENT");
  if (stat === null) return false;
  if (!stat.isDirectory()) throw refused(path, "it is not a directory");
  checkOwner(path, stat.uid);
  checkMode(path, stat.mode, DIR_MODE);
  return true;
}

/** Reads a file of at most `maxBytes`. Mode and owner are checked on the open file. */
export async function readPrivateFile(path: string, maxBytes: number): Promise<string> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW;
  await using file = await attempt(path, () => open(path, flags));
  const stat = await file.stat();
  if (!stat.isFile()) throw refused(path, "it is not a regular file");
  checkOwner(path, stat.uid);
  checkMode(path, stat.mode, FILE_MODE);
  if (stat.size > maxBytes) throw refused(path, `it is larger than ${maxBytes} bytes`);
  return await file.readFile("utf8");
}

/** Creates a file with mode 0600 and syncs it. The name must be free. */
export async function writeNewPrivateFile(path: string, text: string): Promise<void> {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
  await using file = await attempt(path, () => open(path, flags, FILE_MODE));
  await attempt(path, () => file.writeFile(text));
  await attempt(path, () => file.sync());
}

/** Renames a file. This is durable only after `syncPrivateDir`. */
export async function renamePrivate(from: string, to: string): Promise<void> {
  await attempt(to, () => rename(from, to));
}

export async function syncPrivateDir(path: string): Promise<void> {
  await attempt(path, () => syncDir(path));
}

export async function removeTree(path: string): Promise<void> {
  await attempt(path, () => rm(path, { recursive: true, force: true }));
}

function checkOwner(path: string, uid: number): void {
  const self = process.geteuid?.() ?? uid;
  if (uid !== self) throw refused(path, `it belongs to user ${uid}, swarmd runs as ${self}`);
}

function checkMode(path: string, mode: number, wanted: number): void {
  if ((mode & OTHERS) === 0) return;
  const octal = (bits: number): string => bits.toString(8).padStart(4, "0");
  throw refused(
    path,
    `others have access to it (mode ${octal(mode & MODE_BITS)}): set it to ${octal(wanted)}`,
  );
}

function refused(path: string, why: string): SwarmError {
  return new SwarmError("failed_precondition", `${path} cannot be trusted: ${why}`, { path });
}

/**
 * Runs a file operation, and adds the path to its error. If it fails with the errno `missing`, such as
 * "ENOENT", the result is null instead.
 */
async function attempt<T>(path: string, run: () => Promise<T>): Promise<T>;
async function attempt<T>(path: string, run: () => Promise<T>, missing: string): Promise<T | null>;
async function attempt<T>(
  path: string,
  run: () => Promise<T>,
  missing?: string,
): Promise<T | null> {
  try {
    return await run();
  } catch (error) {
    const errno = errnoOf(error);
    if (errno !== "" && errno === missing) return null;
    throw new SwarmError(
      errno === "ENOENT" ? "not_found" : "failed_precondition",
      `${path}: ${errorMessage(error)}`,
      { path, errno },
      error,
    );
  }
}
