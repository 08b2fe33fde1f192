import { link, lstat, mkdir, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errnoOf, orMissing, SwarmError } from "../../../base/errors.ts";
import { type FillManifest, SINGLE_FILE } from "../../../model/project-files/fill-plan.ts";
import { Directory } from "./directory.ts";
import { PRIVATE_DIRECTORY } from "./new-files.ts";

/**
 * A project can mount a single file, such as `./config.json`. Its volume then holds that one file, and the
 * container gets a bind mount of it. In these functions, `dir` is the volume's data directory.
 */

/**
 * The path that containers mount for a single-file volume. The Engine follows symbolic links in a
 * mount's source, so this is a hard link outside the data directory. It is removed together with the
 * volume.
 */
export function mountedFileOf(dir: string): string {
  return join(dirname(dir), "swarmd-files", SINGLE_FILE);
}

/** Creates an empty placeholder, because the Engine refuses a container whose mount source is missing. */
export async function reserveMountedFile(dir: string): Promise<void> {
  const path = mountedFileOf(dir);
  await mkdir(dirname(path), { recursive: true, mode: PRIVATE_DIRECTORY });
  await writeFile(path, "", { flag: "wx" }).catch((error: unknown) => {
    if (errnoOf(error) !== "EEXIST") throw error;
  });
}

/** Atomically points the hard link (`mountedFileOf`) at the volume's current file. */
export async function linkMountedFile(dir: string): Promise<void> {
  await reserveMountedFile(dir);
  const next = `${mountedFileOf(dir)}.new`;
  await rm(next, { force: true });
  try {
    // link(2) follows no symbolic link, and refuses a directory with EPERM.
    await Directory.use(dir, root => link(root.at(SINGLE_FILE), next));
    if ((await lstat(next)).isFile()) return await rename(next, mountedFileOf(dir));
  } catch (error) {
    if (errnoOf(error) !== "EPERM") throw error;
  } finally {
    // rename(2) does nothing if both names are links to the same file.
    await rm(next, { force: true });
  }
  const path = join(dir, SINGLE_FILE);
  throw new SwarmError("failed_precondition", `${path} is not a regular file: remove it`);
}

/** Whether the volume holds a single file. Checks the manifest too, because a move drops the hard link. */
export async function hasMountedFile(dir: string, { sent, data }: FillManifest): Promise<boolean> {
  const paths = [...sent.keys(), ...data];
  if (paths.length === 1 && paths[0] === SINGLE_FILE) return true;
  return (await orMissing(lstat(mountedFileOf(dir)))) !== null;
}
