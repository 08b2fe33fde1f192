import { rename } from "node:fs/promises";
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
import { BUILDING, eraseNewGroups } from "./new-group.ts";

/**
 * Reads and writes Raft logs while no manager runs, for `--force-new-cluster` and for a restore. Both
 * replace the old Raft group with a new one whose only member is this node.
 */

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

/** Writes the log of a new Raft group next to the old log. `adoptNewGroup` later switches to it. */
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
