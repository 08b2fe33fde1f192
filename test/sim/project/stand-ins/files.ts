import { basename } from "node:path";
import { fileError } from "../volumes.ts";
import { machineOf } from "./present.ts";

/** The file system of a host. A volume's folder shows its records as one file. */

export async function readFile(path: string): Promise<string> {
  if (path.endsWith("/boot_id")) return "boot";
  const text = machineOf(path).volumes.at(path).notes.get(basename(path));
  if (text === undefined) throw fileError("ENOENT", path);
  return text;
}

export async function writeFile(path: string, text: string): Promise<void> {
  const { volumes } = machineOf(path);
  volumes.needRoom(path);
  volumes.at(path).notes.set(basename(path), text);
}

export async function rm(path: string): Promise<void> {
  machineOf(path).volumes.at(path).notes.delete(basename(path));
}

export async function stat(path: string) {
  const volume = machineOf(path).volumes.at(path);
  const isRoot = basename(path) === volume.Name;
  if (volume.isBare && !isRoot) throw fileError("ENOENT", path);
  const { ino, mtimeMs } = volume.folder;
  return { ino: isRoot ? volume.ino : ino, mtimeMs, birthtimeMs: 0 };
}

/** Moves the folder of a volume over the empty or missing one of another. */
export async function rename(from: string, to: string): Promise<void> {
  await stat(from);
  await exchangeFolders(from, to);
  const { volumes } = machineOf(from);
  [volumes.at(from).isBare, volumes.at(to).isBare] = [true, false];
}

export const lstat = stat;

/** No volume is in a pool. */
export async function readlink(path: string): Promise<string> {
  throw fileError("EINVAL", path);
}

export async function statfs(path: string) {
  return { bavail: machineOf(path).volumes.freeBytes, bsize: 1, files: 0, ffree: 0 };
}

export async function opendir(path: string) {
  const isEmpty = machineOf(path).volumes.recordsIn(path).length === 0;
  const entries = isEmpty ? [] : [{ name: "records", isDirectory: () => false }];
  return Object.assign(entries, {
    read: async () => entries[0] ?? null,
    [Symbol.asyncDispose]: async () => undefined,
  });
}

export async function flush(path: string, signal: AbortSignal): Promise<void> {
  await machineOf(path).spend(500, signal);
  machineOf(path).volumes.flush();
}

export function syncDir(path: string): Promise<void> {
  return machineOf(path).spend(50);
}

export async function exchangeFolders(a: string, b: string): Promise<void> {
  const { volumes } = machineOf(a);
  const [first, second] = [volumes.at(a), volumes.at(b)];
  [first.folder, second.folder] = [second.folder, first.folder];
}

/** No volume has files of the project. */
export async function noManifest(): Promise<false> {
  return false;
}
