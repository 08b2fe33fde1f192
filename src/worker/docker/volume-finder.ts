import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { FoundVolume, Question } from "../../model/node/questions.ts";

/**
 * Files and folders examined of one volume, from the top. Databases change something near the top
 * whenever they start, stop or write.
 */
const ENTRIES_MAX = 1_000;

/** `GET /volumes`, the fields that are read. */
interface VolumesAnswer {
  readonly Volumes: readonly VolumeItem[] | null;
}

interface VolumeItem {
  readonly Name: string;
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly CreatedAt?: string;
  readonly Scope?: string;
  readonly Options?: Readonly<Record<string, string>> | null;
}

/** Returns those of the volumes that this node's Engine has. */
export async function findVolumes(
  { names }: Question<"find-volumes">,
  { engine }: { readonly engine: Pick<DockerEngine, "docker"> },
  signal: AbortSignal,
): Promise<{ readonly volumes: readonly FoundVolume[] }> {
  const wanted = new Set(names);
  const { Volumes }: VolumesAnswer = await engine.docker(signal).listVolumes();
  const volumes: FoundVolume[] = [];
  for (const item of Volumes ?? []) {
    if (!wanted.has(item.Name)) continue;
    const changedAtMs = await changedAt(item);
    const isGlobal = item.Scope === "global";
    volumes.push({ name: item.Name, changedAtMs, ...(isGlobal && { isGlobal }) });
  }
  return { volumes };
}

/** Reads no mounts, because a remote file system may hang. */
async function changedAt({ Driver, Options, Mountpoint, CreatedAt }: VolumeItem): Promise<number> {
  const isPlain = Driver === "local" && Object.keys(Options ?? {}).length === 0;
  try {
    if (isPlain) return await newestChange(Mountpoint);
  } catch {
    // The folder is not readable here, for example because swarmd runs in a container.
  }
  return Math.max(0, Date.parse(CreatedAt ?? "") || 0);
}

/** Returns the last change below the folder, breadth first; 0 if it is empty. */
async function newestChange(dir: string): Promise<number> {
  const folders = [dir];
  let newestMs = 0;
  let left = ENTRIES_MAX;
  for (const folder of folders) {
    for await (const entry of await opendir(folder)) {
      if (left === 0) return newestMs;
      left -= 1;
      const path = join(folder, entry.name);
      newestMs = Math.max(newestMs, Math.floor((await lstat(path)).mtimeMs));
      if (entry.isDirectory()) folders.push(path);
    }
  }
  return newestMs;
}
