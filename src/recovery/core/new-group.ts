import type { BucketAccess } from "../../model/state/bucket-rows.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";
import type { Node, TableName, Task } from "../../model/state/rows.ts";
import { TABLE_NAMES } from "../../model/state/rows.ts";
import { OWN_VERSION } from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";
import type { SlotVolume, VolumeMove } from "../../model/state/volume-rows.ts";
import type { StateImage } from "../../state/core/snapshot-codec.ts";
import { RestoredVolumes } from "./restored-volumes.ts";

/**
 * The indexes of the new group begin at least this far above the old ones, which is more than any lost
 * part of the old log. It is etcd's advice for a restore: `--bump-revision 1000000000`.
 */
export const INDEX_JUMP = 1_000_000_000;

/** The only manager of the new Raft group. */
export interface Founder {
  readonly raftId: number;
  readonly nodeId: string;
  /** host:port of the manager's cluster port. */
  readonly addr: string;
}

/**
 * Returns the first index of a new group. It is above every index that a manager of the old group can have
 * written, so clients never see a version go back. The time in milliseconds serves as a lower limit for the
 * case that one backup is restored twice: a log grows by less than 1,000 entries per second, so the second
 * group starts above all indexes of the first.
 */
export function firstIndexOfGroup(oldIndex: number, nowMs: number): number {
  return Math.max(oldIndex + INDEX_JUMP, Math.floor(nowMs));
}

/** Returns the row for the new state, or null to drop it. */
type RowEdit = (row: RowMeta) => RowMeta | null;

/**
 * Builds the first state of the new Raft group from the old state, after a restore or
 * `--force-new-cluster`. The founder is the only member, and the other managers become workers. A
 * returning manager learns this when it renews its certificate, and can be promoted again. The state of
 * all other nodes is unknown until they connect, and nodes must confirm that they have their volumes.
 * All rows get the new index as their version.
 *
 * `founderRow` is added if the founder is not among the nodes.
 */
export function imageOfNewGroup(
  view: StateView,
  group: {
    readonly index: number;
    readonly nowMs: number;
    readonly founder: Founder;
    /** Whether the state comes from a backup. The cluster that wrote it may still use the bucket. */
    readonly isRestored?: boolean;
    /** The bucket access used for this restore. It replaces the stored address and keys, which may be old. */
    readonly access?: BucketAccess | undefined;
  },
  founderRow: Node | null = null,
): StateImage {
  const { index, nowMs, founder } = group;
  const restored = new RestoredVolumes(view, nowMs);
  const commonEdits: Partial<Record<TableName, RowEdit>> = {
    // The founder is the only manager, so nobody holds the version back. Older workers count as late.
    cluster: row => ({ ...row, clusterVersion: OWN_VERSION }),
    members: () => null,
    nodes: row => nodeInNewGroup(row as Node, founder.nodeId),
    volumes: row => restored.volume(row as SlotVolume),
    moves: row => restored.move(row as VolumeMove),
    // A standby is a copy of a volume on another node. If it is armed, it may take over by itself. That is
    // safe only while the node of the original cuts its tasks off when it loses the managers, and the old
    // group may have turned that off since this state was saved.
    standbys: row => ({ ...row, isArmed: false }),
    bucket: row => ({ ...row, recoveredAtMs: Math.floor(nowMs), replacedAtMs: null }),
  };
  // The original cluster may still write to the bucket, the store of the backups. So a restored cluster
  // pauses its backups, and gets a new `writer`: a timestamp that it puts in its backups to tell them from
  // those of the original. For a table in both lists, this edit replaces the one above.
  const restoreEdits: Partial<Record<TableName, RowEdit>> = {
    tasks: row => restored.task(row as Task),
    cluster: row => ({ ...row, clusterVersion: OWN_VERSION, bucketWriter: nowMs }),
    bucket: row => ({ ...row, ...group.access, isPaused: true, writer: nowMs, replacedAtMs: null }),
    backups: row => ({ ...row, run: null, isRequested: false, isCheckRequested: false }),
  };
  const edits = group.isRestored ? { ...commonEdits, ...restoreEdits } : commonEdits;
  const added: Partial<Record<TableName, RowMeta>> = {
    members: memberRow(founder, nowMs),
    // A node that is older than the restore counts as a survivor, whose directories are not restored.
    ...(founderRow === null ? {} : { nodes: { ...founderRow, createdAtMs: nowMs } }),
  };
  const tables = TABLE_NAMES.map(name => {
    const edit = edits[name] ?? ((row: RowMeta) => row);
    const kept = [...view.table(name).all()].map(edit).filter(row => row !== null);
    const more = added[name];
    const rows = more === undefined ? kept : [...kept, more];
    return [name, rows.map(row => ({ ...row, version: index }))] as const;
  });
  return { index, nowMs, tables };
}

function nodeInNewGroup(node: Node, founderId: string): Node {
  const isFounder = node.id === founderId;
  const spec = { ...node.spec, Role: isFounder ? ("manager" as const) : ("worker" as const) };
  if (isFounder || node.status.state === "down") return { ...node, spec };
  const message = "Node has not connected since the recovery of the cluster";
  return { ...node, spec, status: { ...node.status, state: "unknown", message } };
}

function memberRow(founder: Founder, nowMs: number): RowMeta & Founder {
  const times = { createdAtMs: nowMs, updatedAtMs: nowMs };
  return { id: String(founder.raftId), version: 0, ...times, ...founder };
}
