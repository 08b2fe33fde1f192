import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdir } from "node:fs/promises";
import { join, relative } from "node:path";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { createGzip } from "node:zlib";
import { type PackOptions, pack } from "tar-fs";
import { asReadable } from "../src/system/files/tar-streams.ts";

/** `best` takes longer, and uses xz where the format knows it. */
export type Compression = "fast" | "normal" | "best";

const GZIP_LEVELS: Readonly<Record<Compression, number>> = { fast: 1, normal: 6, best: 9 };
const EXECUTABLE_BITS = 0o111;

interface SortedPack extends PackOptions {
  /** Missing in the package's types. */
  readonly sort: boolean;
}

/**
 * Makes the same archive of the same files, whoever owns them and whenever they were written. `entries`
 * are paths below the folder; by default all.
 */
function tar(folder: string, entries?: string[]): Readable {
  const options: SortedPack = {
    sort: true,
    ...(entries === undefined ? {} : { entries }),
    map: header => ({
      ...header,
      name: entries === undefined ? header.name.replace(/^\.?\/?/, "./") : header.name,
      mode: header.type === "directory" || (header.mode ?? 0) & EXECUTABLE_BITS ? 0o755 : 0o644,
      mtime: new Date(0),
      uid: 0,
      gid: 0,
    }),
  };
  return asReadable(pack(folder, options));
}

/** The entries for an archive that names no folders. */
export async function filesBelow(folder: string): Promise<string[]> {
  const found = await readdir(folder, { recursive: true, withFileTypes: true });
  return found
    .filter(entry => !entry.isDirectory())
    .map(entry => relative(folder, join(entry.parentPath, entry.name)))
    .sort();
}

export function tarGz(
  folder: string,
  compression: Compression,
  entries?: string[],
): Promise<Buffer> {
  return buffer(tar(folder, entries).pipe(createGzip({ level: GZIP_LEVELS[compression] })));
}

export function hasXz(): boolean {
  return spawnSync("xz", ["--version"]).status === 0;
}

export async function tarXz(folder: string): Promise<Buffer> {
  const xz = spawn("xz", ["--compress", "--stdout"], { stdio: ["pipe", "pipe", "inherit"] });
  tar(folder).pipe(xz.stdin);
  const [archive, [code, signal]] = await Promise.all([buffer(xz.stdout), once(xz, "close")]);
  if (code !== 0) throw new Error(`xz failed with ${signal ?? `exit code ${code}`}`);
  return archive;
}
