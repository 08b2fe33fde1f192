import { SwarmError } from "../../base/errors.ts";
import type { Entry, HardState, RaftId, SnapshotMeta } from "../core/types.ts";

/** The member to which a storage belongs. This never changes. */
export interface StorageIdentity {
  readonly raftId: RaftId;
  readonly clusterId: string;
}

/** The durable state at the opening of the storage. */
export interface StoredState {
  readonly identity: StorageIdentity;
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta | null;
  /** The entries after the snapshot, without a gap. */
  readonly entries: readonly Entry[];
}

/**
 * One atomic write. A `snapshot` replaces the whole log, and its `SnapshotWriter.commit` must have resolved
 * before. A `hardState` (term, vote and commit index) of null keeps the stored one.
 */
export interface AppendBatch {
  readonly snapshot: SnapshotMeta | null;
  readonly hardState: HardState | null;
  /** Entries without a gap. Stored entries from the index of the first one on are removed. */
  readonly entries: readonly Entry[];
}

/** Writes a snapshot. Nobody sees it before `commit` has resolved. */
export interface SnapshotWriter {
  write(chunk: Uint8Array): Promise<void>;
  /** Makes the snapshot durable under its name. */
  commit(): Promise<void>;
  /** Removes what was written. It may be called twice, and has no effect after `commit`. */
  abort(): Promise<void>;
}

export interface StorageStats {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly appends: number;
  readonly appendedEntries: number;
  readonly appendedBytes: number;
  readonly lastAppendMs: number;
  readonly maxAppendMs: number;
}

/**
 * The durable part of a Raft member. A resolved promise means that the data is synced to disk.
 * Writes happen in the order of the calls. After a failed write all later ones fail with the same
 * error: the content of the disk is unknown, and a new storage must read it again.
 */
export interface RaftStorage {
  /**
   * Loads the stored state; null if nothing was ever stored. Throws data_loss for damage, naming the
   * file or index, and failed_precondition if the folder is in use or belongs to another member.
   */
  open(expected: StorageIdentity): Promise<StoredState | null>;
  /**
   * Assigns an empty storage to this member. The first member of a cluster also writes its first
   * entries.
   */
  create(identity: StorageIdentity, first: AppendBatch): Promise<void>;
  append(batch: AppendBatch): Promise<void>;
  /** Makes a snapshot whose file is complete the current one, and removes the entries before `keepFrom`. */
  compact(meta: SnapshotMeta, keepFrom: number): Promise<void>;
  newSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter>;
  /** Streams a snapshot and verifies it on the way. Throws data_loss at the first damaged chunk. */
  readSnapshot(meta: SnapshotMeta): AsyncIterable<Uint8Array>;
  stats(): StorageStats;
  close(): Promise<void>;
}

export const EMPTY_BATCH: AppendBatch = { snapshot: null, hardState: null, entries: [] };

const WAY_OUT =
  "The other managers still have the data: remove this node from the cluster and join it again " +
  "with an empty data directory (it gets a new id), or restore a backup.";

/** An error for damaged data, with advice for the operator. */
export function damaged(where: string, why: string, cause?: unknown): SwarmError {
  return new SwarmError(
    "data_loss",
    `the Raft log is damaged: ${where}: ${why}. ${WAY_OUT}`,
    { where, why },
    cause,
  );
}

/** Refuses a folder that belongs to another member or cluster. */
export function checkIdentity(stored: StorageIdentity, expected: StorageIdentity): void {
  if (stored.clusterId === expected.clusterId && stored.raftId === expected.raftId) return;
  throw new SwarmError(
    "failed_precondition",
    `the data directory belongs to member ${stored.raftId} of cluster ${stored.clusterId}, ` +
      `not to member ${expected.raftId} of cluster ${expected.clusterId}: use another data directory`,
    { storedClusterId: stored.clusterId, storedRaftId: stored.raftId },
  );
}
