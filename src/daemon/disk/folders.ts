import { rm } from "node:fs/promises";
import { join } from "node:path";

/** Deletes the Raft log, before a promotion or after a demotion. No `Manager` may be open. */
export async function eraseLog(dataDir: string): Promise<void> {
  await rm(raftDirOf(dataDir), { recursive: true, force: true });
}

/** The file of a node that belongs to a cluster. */
export function nodeFileOf(dataDir: string): string {
  return join(dataDir, "node.json");
}

export function raftDirOf(dataDir: string): string {
  return join(dataDir, "raft");
}

/** Deletes the worker's data. No `WorkerSide` may be open. */
export async function eraseWorker(dataDir: string): Promise<void> {
  await rm(workerDirOf(dataDir), { recursive: true, force: true });
}

/** The directory in which restic caches the bucket's encrypted indexes. It may be deleted at any time. */
export function bucketCacheOf(dataDir: string): string {
  return join(dataDir, "bucket-cache");
}

export function workerDirOf(dataDir: string): string {
  return join(dataDir, "worker");
}
