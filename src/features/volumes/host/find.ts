import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import { type EngineVolume, listVolumes, whyNotPlainFolder } from "../../../engine/volumes.ts";
import type { Question } from "../../../model/node/questions.ts";
import type { FoundVolume } from "../../../model/node/volume-work.ts";
import { isLocalFileSystem } from "../../../model/service/local-volumes.ts";
import { Directory } from "../../project-files/host/directory.ts";
import type { Engine } from "./folders.ts";
import { readMark } from "./marks.ts";

/**
 * How many entries of a volume are examined to find its last change, breadth first. That is enough,
 * because databases change something near the top whenever they start, stop or write.
 */
const ENTRIES_MAX = 1_000;

/** Reports which of the named volumes this node's Engine has. */
export async function findVolumes(
  { names }: Question<"find-volumes">,
  { engine }: { readonly engine: Engine },
  signal: AbortSignal,
): Promise<{ readonly volumes: readonly FoundVolume[] }> {
  const volumes: FoundVolume[] = [];
  for (const item of await listVolumes(engine, names, signal)) {
    const isGlobal = item.Scope === "global";
    const isRemote = item.Driver === "local" && !isLocalFileSystem(item.Options?.["type"] ?? "");
    const scope = { ...(isGlobal && { isGlobal }), ...(isRemote && { isRemote }) };
    const [changedAtMs, mark] = await Promise.all([changedAt(item), readMark(item)]);
    volumes.push({ name: item.Name, changedAtMs, ...scope, ...(mark && { mark }) });
  }
  return { volumes };
}

/** When the volume was last changed, or else created. Mounts are not read: a remote file system may hang. */
async function changedAt(volume: EngineVolume): Promise<number> {
  const { Mountpoint, CreatedAt } = volume;
  try {
    if (whyNotPlainFolder(volume) === null) return await newestChange(Mountpoint);
  } catch {
    // The folder is not readable here, for example because swarmd runs in a container.
  }
  return Math.max(0, Date.parse(CreatedAt ?? "") || 0);
}

/** Returns the last change below the folder, breadth first; 0 if it is empty. */
async function newestChange(dir: string): Promise<number> {
  const folders: string[] = [];
  let newestMs = 0;
  let left = ENTRIES_MAX;
  const read = async (path: string, prefix: string): Promise<void> => {
    const names: string[] = [];
    for await (const entry of await opendir(path, { bufferSize: ENTRIES_MAX })) {
      if (left === 0) break;
      left -= 1;
      names.push(entry.name);
      if (entry.isDirectory()) folders.push(prefix + entry.name);
    }
    // Stat concurrently: a task is waiting, and on a busy host every single call waits for a CPU.
    const stats = await Promise.all(names.map(name => lstat(join(path, name))));
    newestMs = Math.max(newestMs, ...stats.map(({ mtimeMs }) => Math.floor(mtimeMs)));
  };
  await read(dir, "");
  for (const folder of folders) {
    if (left === 0) break;
    // Follow a link only at the top, where it may lead into the pool. A container may have replaced any
    // subdirectory with a link by now.
    await Directory.use(`${dir}/.`, root =>
      root.below(folder, ({ path }) => read(path, `${folder}/`)),
    );
  }
  return newestMs;
}
