import { readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { nextTurn } from "../../raft/driver/turns.ts";
import type { StorageIdentity } from "../../raft/storage/raft-storage.ts";
import { AesGcmSealer } from "../../raft/storage/sealer.ts";
import {
  type RaftLogDeps,
  readStoredGroup,
  type StoredGroup,
  writeNewGroup,
} from "../../recovery/raft-log.ts";
import type { StateImage } from "../../state/core/snapshot-codec.ts";
import { syncPrivateDir } from "../../tls/private-files.ts";
import { loadDek } from "./dek-file.ts";
import { raftDirOf } from "./folders.ts";

/*
 * The log of a new group is written beside the old one, to `raft.building`. When it is complete and
 * durable, it gets the name `raft.next-ID`. It replaces the old log when node.json contains this Raft
 * id. A crash before that moment leaves the old group, and a later one the new group.
 */
const BUILDING = "raft.building";
const NEXT = /^raft\.next-(\d+)$/;

interface Deps {
  readonly identity: { readonly unlockKey: string | null };
  readonly clock: Clock;
  readonly logger: Logger;
}

async function logDeps(dir: string, { identity, clock, logger }: Deps): Promise<RaftLogDeps> {
  const sealer = new AesGcmSealer({ dek: await loadDek(dir, identity.unlockKey) });
  return { sealer, clock, logger, nextTurn };
}

/** Reads the log of this node's stopped manager. */
export async function readOldGroup(
  dataDir: string,
  identity: StorageIdentity,
  deps: Deps,
): Promise<StoredGroup> {
  const dir = raftDirOf(dataDir);
  return readStoredGroup({ dir, identity }, await logDeps(dir, deps));
}

/** Prepares the log that `adoptNewGroup` will use. */
export async function prepareNewGroup(
  dataDir: string,
  group: { readonly identity: StorageIdentity; readonly term: number; readonly image: StateImage },
  deps: Deps,
): Promise<void> {
  await eraseNewGroups(dataDir);
  const { identity, term, image } = group;
  const dir = join(dataDir, BUILDING);
  await writeNewGroup({ dir, identity, term }, image, await logDeps(dir, deps));
  await rename(dir, join(dataDir, `raft.next-${identity.raftId}`));
  await syncPrivateDir(dataDir);
}

/**
 * Replaces the log by the prepared one of member `raftId`, if it exists. Removes other prepared
 * logs.
 */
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
