import { readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { syncPrivateDir } from "../../tls/private-files.ts";
import { raftDirOf } from "./folders.ts";

/*
 * `--force-new-cluster` and a restore create a new Raft group, in which this node has a new Raft id. Its
 * log is written beside the old log, to `raft.building`. When it is complete and durable, it is renamed
 * to `raft.next-ID`. Writing that id to node.json is the commit point: a node that crashes earlier
 * restarts in the old group, and one that crashes later in the new group.
 */
export const BUILDING = "raft.building";
const NEXT = /^raft\.next-(\d+)$/;

/** Replaces the log with the log prepared for member `raftId`, if any. Removes other prepared logs. */
export async function adoptNewGroup(dataDir: string, raftId: number): Promise<void> {
  for (const name of await newGroups(dataDir)) {
    if (NEXT.exec(name)?.[1] === String(raftId)) {
      await rm(raftDirOf(dataDir), { recursive: true, force: true });
      await rename(join(dataDir, name), raftDirOf(dataDir));
      await syncPrivateDir(dataDir);
    } else await rm(join(dataDir, name), { recursive: true, force: true });
  }
}

/** Removes prepared logs that were never used. */
export async function eraseNewGroups(dataDir: string): Promise<void> {
  for (const name of await newGroups(dataDir)) {
    await rm(join(dataDir, name), { recursive: true, force: true });
  }
}

async function newGroups(dataDir: string): Promise<readonly string[]> {
  return (await readdir(dataDir)).filter(name => name === BUILDING || NEXT.test(name));
}
