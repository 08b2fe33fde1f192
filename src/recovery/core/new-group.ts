import type { BucketAccess } from "../../model/state/bucket-rows.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";
import type { Node, TableName, Task } from "../../model/state/rows.ts";
import { TABLE_NAMES } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import type { SlotVolume, VolumeMove } from "../../model/state/volume-rows.ts";
import type { StateImage } from "../../state/core/snapshot-codec.ts";
import { RestoredVolumes } from "./restored-volumes.ts";

/**
 * The indexes of the new group begin at least this far above the old ones (etcd's advice for a
 * restore: `--bump-revision 1000000000`). The lost part of a log is shorter.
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
 * Returns the first index of a new group. It is above every index that a manager of the old group
 * can have written, so clients never see an older version. Two groups made from the same old state
 * differ too, because the wall clock adds 1,000 per second, and a log grows more slowly.
 */
export function firstIndexOfGroup(oldIndex: number, nowMs: number): number {
  return Math.max(oldIndex + INDEX_JUMP, Math.floor(nowMs));
}

type RowEdit = (row: RowMeta) => RowMeta | null;

/**
 * Makes the first state of the new group from that of the old one. Little changes: the
 * founder is the only member, and the other managers become workers. When one of them returns, it
 * learns this at the renewal of its certificate, and can be promoted again. The state of all other
 * nodes is unknown until they connect, and the homes of volumes are unverified.
 * All rows get the new index as their version. If the founder
 * is not among the nodes, `founderRow` is added.
 */
export function imageOfNewGroup(
  view: StateView,
  group: {
    readonly index: number;
    readonly nowMs: number;
    readonly founder: Founder;
    /** The state is from a backup, and the cluster that wrote it may still use the bucket. */
    readonly isRestored?: boolean;
    /** What has opened the bucket now. The state may have an earlier address, or keys that were replaced. */
    readonly access?: BucketAccess | undefined;
  },
  founderRow: Node | null = null,
): StateImage {
  const { index, nowMs, founder } = group;
  const restored = new RestoredVolumes(view, nowMs);
  const edits: Partial<Record<TableName, RowEdit>> = {
    members: () => null,
    nodes: row => nodeInNewGroup(row as Node, founder.nodeId),
    volumes: row => restored.volume(row as SlotVolume),
    moves: row => restored.move(row as VolumeMove),
    // The old group may have opened the gate since.
    standbys: row => ({ ...row, isArmed: false }),
    bucket: row => ({ ...row, recoveredAtMs: Math.floor(nowMs), replacedAtMs: null }),
    ...(group.isRestored && {
      tasks: row => restored.task(row as Task),
      cluster: row => ({ ...row, bucketWriter: nowMs }),
      bucket: row => ({
        ...row,
        ...group.access,
        isPaused: true,
        writer: nowMs,
        replacedAtMs: null,
      }),
      backups: row => ({ ...row, run: null, isRequested: false, isCheckRequested: false }),
    }),
  };
  const added: Partial<Record<TableName, RowMeta>> = {
    members: memberRow(founder, nowMs),
    ...(founderRow === null ? {} : { nodes: founderRow }),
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
