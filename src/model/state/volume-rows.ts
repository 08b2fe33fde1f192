import type { DataHistory } from "./data-history.ts";
import type { RowMeta } from "./row-meta.ts";

/**
 * The stored rows about local volumes: a record for each copy on a node, and the moves between nodes. The
 * *home* of a volume is the node whose copy the tasks use. A copy is *left* when tasks no longer use it
 * (docs/design/volumes.md).
 *
 * A volume is *kept* if its tasks wait for its data instead of starting without it. In `keptAs`, the word
 * means something else: the name of a volume in which replaced data is set aside. A move first copies new
 * data into a *stage*, a hidden volume, and then *installs* it in place of the real volume's data.
 */

/** A local volume on one node, as it is stored. `readVolume` says what the row means. */
export interface SlotVolume extends RowMeta {
  readonly name: string;
  readonly nodeId: string;
  /**
   * The owner: one of the services that use the volume. A name and not an id, because the volume
   * outlives it.
   */
  readonly serviceName: string;
  readonly slot: number;
  /**
   * Says whether the copy is left. Null: it is the home. Any string: it is left. The string is the id of
   * the last task of the owner's slot that had a container then, or is empty.
   */
  readonly releasedTask: string | null;
  /**
   * The owner has `swarmd.data=keep` (`kept`) or no such label (`plain`). `remote`: the node mounts the
   * volume from elsewhere, so no node is a home for this name. Absent: the owner is stateful.
   */
  readonly kind?: "kept" | "plain" | "remote";
  /**
   * For a kept volume: the id of its owner. It tells that service, which must wait for the data, from a
   * later service of the same name, which may start without it.
   */
  readonly serviceId?: string;
  /** Set when the node is removed, so that the host is recognized if it joins again. */
  readonly hostname?: string;
  /**
   * Set if the cluster has continued without this copy, and removed its host. Only a user can make it a
   * home.
   */
  readonly isSuperseded?: true;
  /**
   * An id that a move gives to both copies. If a left copy has the same lineage as the home, it is only an
   * older state of the home's data.
   */
  readonly lineage?: string;
  /** The mark that the leader last had the node write to its disk, or has read from there. */
  readonly mark?: VolumeMark;
  /**
   * Set after the cluster's state was restored from a backup, because the volume may have moved since. It
   * says whether the nodes were asked for a newer copy, and with which result (`Trust`). It is dropped when
   * a home is chosen.
   */
  readonly trust?: "unverified" | "verified" | "outdated";
  /** For an outdated home: the id of the node with the newer copy, if that is known. */
  readonly newerOn?: string;
  /** Set on the old home's copy after a failover. Read it with `lostWritesOf`. */
  readonly lostWrites?: LostWrites;
  /**
   * Set on a home whose disk was reverted to an earlier state. It is dropped when the user chooses the
   * data.
   */
  readonly wentBack?: { readonly byMs: number; readonly hasNewerBackup: boolean };
  /**
   * Set if the first start of the volume's database has failed, so that it may be incomplete. Read it with
   * `failedInitOf`. It is dropped when the user chooses the data.
   */
  readonly hasFailedInit?: true;
}

/** Describes a failover to a standby that lacked the last writes. Only the old home's copy has those. */
export interface LostWrites {
  /** The volume's original name. The copy gets another name when it is set aside. */
  readonly name: string;
  readonly toId: string;
  readonly atMs: number;
  /** The time of the data with which the new home has continued. */
  readonly dataAtMs: number;
  /**
   * - `shutdown`: the new home has all writes that the copy's services have acknowledged.
   * - `older disk`: there was no failover. The copy was a standby, and the home has gone back in time.
   */
  readonly cause?: "shutdown" | "older disk";
  /** The old home had lost its data before the failover, so the copy may be old or missing. */
  readonly wasDamaged?: true;
}

/**
 * A note beside a copy on its node's disk. Unlike the record, it survives the loss of the cluster's state.
 */
export interface VolumeMark {
  /** Whether the copy was left. Otherwise it is a home. */
  readonly isLeft: boolean;
  /** The index of the state when the mark was written. Indexes also grow across a restore. */
  readonly index: number;
}

export type VolumeFields = Omit<SlotVolume, "version" | "createdAtMs" | "updatedAtMs">;

/**
 * - `copying`: the tasks run, and the data is copied.
 * - `stopping`: the tasks are ending.
 * - `stopped`: no task runs, and the rest is copied.
 */
export type MovePhase = "copying" | "stopping" | "stopped" | "done" | "failed";

/** Volumes that get a new home, or new data, while their tasks stop (docs/design/volumes.md). */
export interface VolumeMove extends RowMeta {
  /**
   * Where the data on node `toId` comes from:
   * - `move`: from node `fromId`.
   * - `use`: it is there already, and a user has chosen that copy.
   * - `import`: from an upload.
   * - `restore`: from a backup in the bucket.
   * - `failover`: from the standby.
   * - `pool`, `unpool`: from the same node. It is copied into or out of the *pool*, the btrfs file system
   *   for volumes with a standby.
   */
  readonly kind: "move" | "use" | "import" | "restore" | "failover" | "pool" | "unpool";
  /** The standby of a failover, or of a move to the node with the standby's copy. */
  readonly standbyId?: string;
  /**
   * For a restore, one entry per name: the snapshot's id and length, and the volume in which the
   * current data is set aside.
   */
  readonly backups?: readonly {
    readonly snapshot: string;
    readonly length?: number;
    readonly keptAs: string;
    /** In place of a snapshot: the target's volume whose data is copied. Empty: the volume gets no data. */
    readonly copyOf?: string;
    /**
     * In place of a snapshot: the time of the local copy that a backup has made on the target, and still
     * has.
     */
    readonly heldAtMs?: number;
  }[];
  /** Set if this restore is one of several that give a whole project other data. */
  readonly project?: ProjectRestore;
  /**
   * The progress of a project's restore: its stages are `filled`, its volumes are `installed`, or the
   * services have `switched` to their specs too.
   */
  readonly step?: "filled" | "installed" | "switched";
  /** The services that the restore has stopped, and starts again at its end. */
  readonly stopped?: readonly string[];
  /**
   * Whether the restore failed after the order to install, and nobody has finished it or accepted the
   * data.
   */
  readonly isTorn?: boolean;
  /** The user who accepted the data after the restore failed half-way. */
  readonly acceptedBy?: string;
  /**
   * What the move waits for while `copying`: other moves (`turn`), or the end of a job, of a scheduled run,
   * or of background workers with a long stop grace period, which are stopped before the other tasks.
   */
  readonly waitsFor?: "turn" | "job" | "schedule" | "workers" | null;
  readonly names: readonly string[];
  /** Empty unless the kind is `move`. */
  readonly fromId: string;
  readonly toId: string;
  readonly phase: MovePhase;
  /** The disk space of the volumes at the start. */
  readonly bytes: number;
  readonly copiedBytes: number;
  /** When the source wrote its caches to disk before the first copy, on its own clock. */
  readonly flushedAtMs?: number;
  /**
   * Set before the target gets the order to install. For each name: the volume in which its present data is
   * set aside, or an empty string. STORED(0.4): absent in its moves.
   */
  readonly asideNames?: readonly string[];
  /** Set if the import must not replace data, because tasks were running when it was requested. */
  readonly needsEmpty?: true;
  /** Whether the source node is to be drained once the moves that began with this one are done. */
  readonly drains?: boolean;
  /** Why the move has failed, or what it waits for. */
  readonly message: string;
}

/** What the moves of one restore of a project have in common (docs/design/undo.md). */
export interface ProjectRestore {
  readonly id: string;
  readonly stack: string;
  readonly by: string;
  /** The time of the data. */
  readonly atMs: number;
  /** The release whose services come with the data. Absent: the present ones stay. */
  readonly returnsTo?: number;
  /** Whether the user has allowed the restore to stop running jobs, instead of waiting for them. */
  readonly interruptsJobs: boolean;
  /** The history of the restored data. Absent if it was not recorded. */
  readonly history?: DataHistory;
}

/**
 * The states of a project's restore (docs/design/undo.md). `torn`: it has failed after it began to replace
 * data. `accepted`: a user has accepted that partly restored data.
 */
export type RestorePhase =
  | "fetching"
  | "waiting"
  | "stopping"
  | "replacing"
  | "starting"
  | "done"
  | "failed"
  | "torn"
  | "accepted";

export type MoveFields = Omit<VolumeMove, "version" | "createdAtMs" | "updatedAtMs">;
