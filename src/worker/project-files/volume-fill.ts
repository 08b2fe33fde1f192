import { type BigIntStats, createReadStream } from "node:fs";
import {
  link,
  lstat,
  mkdir,
  readlink,
  rename,
  rm,
  rmdir,
  unlink,
  writeFile,
} from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { text } from "node:stream/consumers";
import { errnoOf, SwarmError } from "../../base/errors.ts";
import { MIB } from "../../base/units.ts";
import {
  type FileEntry,
  type FillManifest,
  type FillPlan,
  manifestText,
  NO_MANIFEST,
  parentOf,
  planFill,
  readManifest,
} from "../core/fill-plan.ts";
import { Directory } from "./directory.ts";
import {
  createDirectory,
  createFile,
  createLink,
  type Ownership,
  PRIVATE_DIRECTORY,
  setOwnership,
} from "./new-files.ts";
import type { Unpacked } from "./unpacked-images.ts";
import { OWN_PREFIX, scanVolume, type VolumeScan } from "./volume-scan.ts";

/** It is in the volume, so that moves and backups carry it. */
export const MANIFEST = `${OWN_PREFIX}json`;
const TEMPORARY = `${OWN_PREFIX}tmp`;
const MANIFEST_MODE = 0o644;
const MANIFEST_MAX_BYTES = 32 * MIB;
/** The name of a single file in its volume. */
export const SINGLE_FILE = "file";
/** Each new plan leaves out the files that a running container has changed during the last one. */
const PLANS_MAX = 5;

interface Fill {
  readonly root: Directory;
  readonly files: Unpacked;
  readonly scan: VolumeScan;
  readonly plan: FillPlan;
}

/** Where the volume in that directory will differ from the files after a fill; empty if nowhere. */
export function previewFill(dir: string, files: Unpacked): Promise<string> {
  return Directory.use(dir, async root => {
    const manifest = await manifestOf(root, files);
    if (manifest.image === files.image) return manifest.differences;
    return (await newFill(root, manifest, files)).plan.after.differences;
  });
}

/** Gives a volume the files. It keeps all that containers have written. Only one call may run for it. */
export function fillVolume(dir: string, files: Unpacked): Promise<void> {
  return Directory.use(dir, async root => {
    for (let plans = 0; ; plans += 1) {
      const manifest = await manifestOf(root, files);
      if (manifest.image === files.image) return;
      if (plans === PLANS_MAX) {
        throw new SwarmError("unavailable", "a container keeps changing the project's files");
      }
      const fill = await newFill(root, manifest, files);
      const isNew = manifest === NO_MANIFEST && !fill.plan.during.isWritten;
      if (isNew && !files.isFile)
        await setOwnership(root.handle, { ...files.owner, mode: files.mode });
      await saveManifest(fill, fill.plan.during);
      if (await carryOut(fill)) await saveManifest(fill, fill.plan.after);
    }
  });
}

async function manifestOf(root: Directory, { isFile }: Unpacked): Promise<FillManifest> {
  // No container can remove a file that is a mount, and none can start without it.
  if (isFile && (await root.stat(SINGLE_FILE)) === null) return NO_MANIFEST;
  const found = await root.read(MANIFEST, MANIFEST_MAX_BYTES, content =>
    text(content as AsyncIterable<Buffer>),
  );
  return found === null ? NO_MANIFEST : readManifest(found);
}

/** Programs that copy their whole directory must be able to read it. */
async function saveManifest({ root, files }: Fill, manifest: FillManifest): Promise<void> {
  await removeTemporary(root);
  await createFile(root.at(TEMPORARY), [Buffer.from(manifestText(manifest))], {
    ...files.owner,
    mode: MANIFEST_MODE,
  });
  await rename(root.at(TEMPORARY), root.at(MANIFEST));
  await root.handle.sync();
}

async function removeTemporary(root: Directory): Promise<void> {
  const found = await root.stat(TEMPORARY);
  if (found !== null) await (found.isDirectory() ? rmdir : unlink)(root.at(TEMPORARY));
}

async function newFill(root: Directory, manifest: FillManifest, files: Unpacked): Promise<Fill> {
  const entries = [...(await files.tree())].filter(([path]) => !path.startsWith(OWN_PREFIX));
  const wanted = new Map(entries.map(([path, entry]) => [path || SINGLE_FILE, entry]));
  const scan = await scanVolume(root, [manifest.sent, manifest.pending, wanted]);
  return { root, files, scan, plan: planFill(manifest, scan, files.image, wanted) };
}

/** Returns false if a container has changed one of the paths since the scan. */
async function carryOut(fill: Fill): Promise<boolean> {
  const { root, scan, plan } = fill;
  const removed = new Set(plan.removals);
  let isComplete = true;
  const change = async (
    path: string,
    work: (dir: Directory, name: string) => Promise<boolean>,
  ): Promise<void> => {
    const isDone = await root.below(parentOf(path), dir => work(dir, posix.basename(path)));
    isComplete &&= isDone === true;
  };
  for (const path of removed) {
    if (isComplete) await change(path, (dir, name) => remove(dir, name, scan.stats.get(path)));
  }
  for (const [path, entry] of plan.writes) {
    const old = removed.has(path) ? undefined : scan.stats.get(path);
    await change(path, (dir, name) => write(fill, { path, entry, old }, dir, name));
  }
  for (const path of new Set([...plan.during.pending.keys()].map(parentOf))) {
    await root.below(path, dir => dir.handle.sync());
  }
  return isComplete;
}

async function isAsScanned(
  dir: Directory,
  name: string,
  old: BigIntStats | undefined,
): Promise<boolean> {
  const now = await dir.stat(name);
  if (now === null || old === undefined) return now === null && old === undefined;
  if (now.ino !== old.ino) return false;
  return now.isDirectory() || (now.ctimeNs === old.ctimeNs && now.size === old.size);
}

async function remove(
  dir: Directory,
  name: string,
  old: BigIntStats | undefined,
): Promise<boolean> {
  if (!(await isAsScanned(dir, name, old))) return false;
  try {
    await (old?.isDirectory() ? rmdir : unlink)(dir.at(name));
    return true;
  } catch (error) {
    if (errnoOf(error) === "ENOTEMPTY") return false;
    throw error;
  }
}

interface Write {
  readonly path: string;
  readonly entry: FileEntry;
  readonly old: BigIntStats | undefined;
}

async function write(
  { root, files }: Fill,
  { path, entry, old }: Write,
  dir: Directory,
  name: string,
): Promise<boolean> {
  if (old?.isDirectory())
    return (await dir.below(name, inner => inner.handle.chmod(entry.mode))) !== null;
  // The start script of a container may have given the files to another user.
  const parent = await dir.handle.stat();
  const owner = old ?? (parent.uid === 0 ? files.owner : parent);
  const ownership: Ownership = { uid: Number(owner.uid), gid: Number(owner.gid), mode: entry.mode };
  const source = files.isFile ? files.path : join(files.path, path);
  const temporary = root.at(TEMPORARY);
  try {
    if (entry.kind === "directory") await createDirectory(temporary, ownership);
    else if (entry.kind === "link") await createLink(temporary, await readlink(source), ownership);
    else await createFile(temporary, contentOf(source), ownership);
    if (!(await isAsScanned(dir, name, old))) return false;
    await rename(temporary, dir.at(name));
    return true;
  } finally {
    await removeTemporary(root);
  }
}

/** Opens the file only when it is read. */
async function* contentOf(path: string): AsyncGenerator<Buffer, void> {
  yield* createReadStream(path);
}

/**
 * The path that containers mount for the single file of the volume in that directory. The Engine follows
 * links in the source of a mount, so it is a hard link outside the volume's data, and goes with the volume.
 */
export function mountedFileOf(dir: string): string {
  return join(dirname(dir), "swarmd-files", SINGLE_FILE);
}

/** The Engine creates no container with a mount whose source is missing. */
export async function reserveMountedFile(dir: string): Promise<void> {
  const path = mountedFileOf(dir);
  await mkdir(dirname(path), { recursive: true, mode: PRIVATE_DIRECTORY });
  await writeFile(path, "", { flag: "wx" }).catch((error: unknown) => {
    if (errnoOf(error) !== "EEXIST") throw error;
  });
}

/** Makes `mountedFileOf` the file that the volume has now. */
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
    // A rename between two links of one file leaves both.
    await rm(next, { force: true });
  }
  const path = join(dir, SINGLE_FILE);
  throw new SwarmError("failed_precondition", `${path} is not a regular file: remove it`);
}
