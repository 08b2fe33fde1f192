import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { orMissing } from "../../base/errors.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { dataFolderOf } from "../../engine/pool-links.ts";
import { inspectVolume, whyNotPlainFolder } from "../../engine/volumes.ts";
import type { InitDirectory } from "../../model/service/database-servers.ts";

/** PostgreSQL 18 has its files in `18/docker`, below the directory that users mount. */
const DEPTH_MAX = 2;

/** Whether the directory has a database, which the file `marker` shows. Throws if it cannot be read here. */
export async function hasDatabase(
  engine: DockerEngine,
  { volume: name, path, marker }: InitDirectory,
  signal: AbortSignal,
): Promise<boolean> {
  const volume = await inspectVolume(engine, name, signal);
  if (volume === null) return false;
  const blocker = whyNotPlainFolder(volume);
  if (blocker !== null) throw new Error(`cannot read volume ${name}: ${blocker}`);
  return hasEntry(join(await dataFolderOf(volume), path), marker, DEPTH_MAX);
}

async function hasEntry(dir: string, wanted: string, depth: number): Promise<boolean> {
  const entries = (await orMissing(readdir(dir, { withFileTypes: true }))) ?? [];
  if (entries.some(({ name }) => name === wanted)) return true;
  if (depth === 0) return false;
  for (const entry of entries) {
    if (entry.isDirectory() && (await hasEntry(join(dir, entry.name), wanted, depth - 1)))
      return true;
  }
  return false;
}
