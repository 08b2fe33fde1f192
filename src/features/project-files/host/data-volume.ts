import { mkdir } from "node:fs/promises";
import { posix } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import type { Access } from "../../../model/project-files/file-traits.ts";
import { isAtOrBelow } from "../../../model/project-files/fill-plan.ts";
import type { FileOwner, Owners } from "../../../worker/core/file-owner.ts";
import type { Directory } from "./directory.ts";
import { createFile, setOwnership } from "./new-files.ts";
import { isEmpty, saveManifest, storedManifest } from "./volume-manifest.ts";

/**
 * Prepares a mounted path of a project that holds *data*, such as `./uploads`. Containers write there, and
 * deployments never replace its files. All paths are relative to the volume.
 */

/** The mode of a new volume, and of a directory that the Engine creates. */
const USUAL_MODE = 0o755;
const FILE_MODE = 0o644;
const PERMISSIONS = 0o777;

/**
 * Records a path as data in the volume's manifest, if there is one. No later deployment or rollback writes
 * the project's files to that path.
 */
export async function rememberData(root: Directory, path: string): Promise<void> {
  const manifest = await storedManifest(root);
  if (manifest === null || manifest.data.some(dataPath => isAtOrBelow(dataPath, path))) return;
  await saveManifest(root, { ...manifest, data: [...manifest.data, path] });
}

/**
 * Creates a missing subpath, because the Engine mounts only subpaths that exist. A new directory gets
 * the owner and mode of its parent.
 *
 * @param fileOwner - null unless the subpath is a file. A missing file is created empty.
 */
export async function createSubpath(
  root: Directory,
  subpath: string,
  fileOwner: FileOwner | null,
): Promise<void> {
  const [name = "", ...rest] = posix.normalize(subpath).split("/").filter(Boolean);
  // Stop at the end of the path, and never leave the volume.
  if (/^\.{0,2}$/.test(name)) return;
  const { uid, gid, mode } = await root.handle.stat();
  try {
    if (rest.length === 0 && fileOwner !== null) {
      // A file gets the owner of its directory, unless that is root.
      const owner = uid === 0 ? fileOwner : { uid, gid };
      await createFile(root.at(name), [], { ...owner, mode: FILE_MODE });
      return;
    }
    await mkdir(root.at(name));
    await root.below(name, dir => setOwnership(dir.handle, { uid, gid, mode: mode & PERMISSIONS }));
  } catch (error) {
    if (errnoOf(error) !== "EEXIST") throw error;
  }
  await root.below(name, dir => createSubpath(dir, rest.join("/"), fileOwner));
}

/**
 * Gives a directory the owner and mode that it has in the project. A directory with content is left
 * alone if a container has changed its owner or mode.
 */
export async function grantAccess(dir: Directory, access: Access, owners: Owners): Promise<void> {
  const { uid, gid, mode } = await dir.handle.stat();
  const present = { uid, gid, mode: mode & PERMISSIONS };
  const isUsual = (uid === 0 || owners.has(uid)) && present.mode === USUAL_MODE;
  if (Object.keys(access).length > 0 && (isUsual || (await isEmpty(dir))))
    await setOwnership(dir.handle, { ...present, ...access });
}
