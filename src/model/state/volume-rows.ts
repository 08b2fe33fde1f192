import type { RowMeta } from "./row-meta.ts";

/** A local volume on one node. It is the volume's home, unless it was left. */
export interface SlotVolume extends RowMeta {
  readonly name: string;
  readonly nodeId: string;
  /**
   * One of its users, the owner. The name and not the id, because the volume stays when the service is
   * removed.
   */
  readonly serviceName: string;
  readonly slot: number;
  /**
   * Null while the node is the home. After it was left: the last task of the owner's slot that had a
   * container then, or an empty string.
   */
  readonly releasedTask: string | null;
  /**
   * The owner has `swarmd.data=keep` (`kept`) or no such label (`plain`). `remote`: the node mounts the
   * volume from elsewhere, so no node is a home for this name. Absent: the owner is stateful.
   */
  readonly kind?: "kept" | "plain" | "remote";
  /** Of a kept volume: its owner. Only a later service of that name may start without the data. */
  readonly serviceId?: string;
  /** Set when the node is removed, so that the host is recognized if it joins again. */
  readonly hostname?: string;
  /** Moves copy it with the data. A left volume with the lineage of the home is an older state of it. */
  readonly lineage?: string;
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
   * The data comes from node `fromId` (`move`), is there already (`use`), was uploaded (`import`), or
   * comes from the bucket (`restore`).
   */
  readonly kind: "move" | "use" | "import" | "restore";
  /** Of a restore, for each name: the id of its snapshot, and the volume that gets the present data. */
  readonly backups?: readonly { readonly snapshot: string; readonly keptAs: string }[];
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
  /** The import replaces no data: tasks were running when it was requested. */
  readonly needsEmpty?: true;
  /** The source is still to be drained, when the moves that began with this one are done. */
  readonly drains?: boolean;
  /** Why the move has failed, or what it waits for. */
  readonly message: string;
}

export type MoveFields = Omit<VolumeMove, "version" | "createdAtMs" | "updatedAtMs">;
