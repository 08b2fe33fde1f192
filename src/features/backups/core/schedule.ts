import { MS_PER_MINUTE } from "../../../base/units.ts";
import { type BackupView, NOT_IN_USE } from "../../../model/answers/bucket-views.ts";
import { BACKED_UP_AT_ONCE } from "../../../model/node/backup-work.ts";
import { type Backup, CLUSTER_BACKUP } from "../../../model/state/bucket-rows.ts";
import { hostnameOf } from "../../../model/state/rows.ts";
import { isSupported, runsOlder } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { backupOf, isCopyInUse } from "../../../model/volumes/backups.ts";
import { isDirectory, nodeOfDirectory } from "../../../model/volumes/directories.ts";
import { whyHeld } from "../../../model/volumes/holds.ts";
import { homesOf, hostOfVolume } from "../../../model/volumes/homes.ts";
import { isUnderWay, isWaiting, moveOf } from "../../../model/volumes/moves.ts";
import { groupOf } from "../../../model/volumes/users.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { nodesOfSource } from "./sources.ts";

/** Decides which backups and checks the leader starts next, and on which nodes. */

export interface WorkItem {
  /**
   * `sample` is the weekly check, and `check` one that a user has requested. An `upload` sends the copy
   * that a node holds, and makes no new one.
   */
  readonly kind: "backup" | "upload" | "check" | "sample";
  /** Volumes that are copied at one moment, or `CLUSTER_BACKUP`. */
  readonly names: readonly string[];
  /** The node of the volumes. Empty if they have none. */
  readonly nodeId: string;
  /** Why no node can do the work, or null. */
  readonly blocker: string | null;
}

/** Changes of labels, and of the cluster's objects, are noticed within this time. */
export const RECHECK_MS = MS_PER_MINUTE;
/** The longest that a project's restore postpones backups of the state. It may wait for a host for days. */
const RESTORE_WAIT_MAX_MS = 30 * MS_PER_MINUTE;

/** The node that backs up a volume, or why there is none. */
export function backupSource(view: StateView, name: string): Pick<WorkItem, "nodeId" | "blocker"> {
  if (name === CLUSTER_BACKUP) return { nodeId: "", blocker: null };
  if (isDirectory(name)) {
    const node = nodeOfDirectory(view, name);
    if (node !== undefined && !isGone(node)) return { nodeId: node.id, blocker: null };
    return { nodeId: "", blocker: "its host is down or was removed" };
  }
  const [home, other] = homesOf(view, name);
  if (home === undefined) return { nodeId: "", blocker: "no node has the volume" };
  if (other !== undefined) {
    return {
      nodeId: "",
      blocker: "several nodes have the volume: choose one with swarmd volume use",
    };
  }
  const node = nodeOf(view, home.nodeId);
  if (node === undefined || isGone(node)) {
    return { nodeId: "", blocker: `node ${hostOfVolume(view, home)} is down or was removed` };
  }
  const held = whyHeld(view, [name], "backup");
  if (held !== null) return { nodeId: "", blocker: held };
  const blocker = runsOlder(`node ${hostnameOf(node)}`);
  return isSupported(node) ? { nodeId: node.id, blocker: null } : { nodeId: "", blocker };
}

/**
 * The fields that abandon a volume's running backup and have a new one made. The new one is marked as
 * requested, so that it starts at once: a user may be waiting for the abandoned one.
 */
export const START_AGAIN = { run: null, isRequested: true, copy: null } as const;

/** Whether the volume's home has changed during its backup, so that the job may be reading a stale copy. */
export function hasMovedDuringRun(view: StateView, { id, run }: Backup): boolean {
  if (run === null || run.nodeId === "") return false;
  return nodesOfSource(view, id).some(nodeId => nodeId !== run.nodeId);
}

/** Whether no move or restore is using the volume or its local copy. */
export function isAtRest(view: StateView, name: string): boolean {
  const move = moveOf(view, name);
  return !isCopyInUse(view, name) && (move === undefined || isWaiting(move));
}

/** Whether no project is being restored. A state saved during that would bring the project back stopped. */
function isStateAtRest(view: StateView, nowMs: number): boolean {
  return !view
    .table("moves")
    .unordered()
    .some(
      move =>
        move.project !== undefined &&
        isUnderWay(move) &&
        Math.abs(nowMs - move.createdAtMs) < RESTORE_WAIT_MAX_MS,
    );
}

/** The backups and checks that are due, in the order in which to start them. */
export function dueWorkItems(
  view: StateView,
  backups: readonly BackupView[],
  nowMs: number,
): readonly WorkItem[] {
  const free = backups.filter(({ name }) =>
    name === CLUSTER_BACKUP ? isStateAtRest(view, nowMs) : isAtRest(view, name),
  );
  const byName = new Map(free.map(backup => [backup.name, backup]));
  // The item of each volume that has been grouped already.
  const known = new Map<string, WorkItem>();
  const runOf = (name: string): string | undefined => backupOf(view, name)?.run?.id;
  // The item with `first`, and with the volumes of the same containers that can be copied along.
  const itemFor = (first: BackupView): WorkItem => {
    const ofGroup = known.get(first.name);
    if (ofGroup !== undefined) return ofGroup;
    if (first.schedule === NOT_IN_USE) {
      const nodeId = backupOf(view, first.name)?.unsent?.nodeId ?? "";
      return { kind: "upload", names: [first.name], nodeId, blocker: null };
    }
    const place = backupSource(view, first.name);
    const isAlike = (name: string): boolean => {
      const other = byName.get(name);
      if (other === undefined || other.schedule === NOT_IN_USE) return false;
      if (runOf(name) !== runOf(first.name)) return false;
      // Volumes that share a job of an earlier leader stay together, whatever their labels say now.
      const sharesJob = runOf(name) !== undefined;
      const hasSameLabels =
        other.schedule === first.schedule && other.pauseLimitMs === first.pauseLimitMs;
      if (!sharesJob && !hasSameLabels) return false;
      // Skip volumes that already have an item. Otherwise a volume that thousands of replicas share would
      // be searched again for each of them.
      return !known.has(name) && backupSource(view, name).nodeId === place.nodeId;
    };
    const { names } = groupOf(view, [first.name], isAlike);
    // A large group is split into several items. `partAt` stores each in `known`, where the later calls for
    // its volumes find it. This call returns the first.
    const partAt = (at: number): WorkItem => {
      const item: WorkItem = {
        kind: "backup",
        names: names.slice(at, at + BACKED_UP_AT_ONCE),
        ...place,
      };
      for (const name of item.names) known.set(name, item);
      return item;
    };
    for (let at = BACKED_UP_AT_ONCE; at < names.length; at += BACKED_UP_AT_ONCE) partAt(at);
    return partAt(0);
  };
  // When the backup should start, which is also its rank. The values -1 and 0 are always due: a job that an
  // earlier leader has begun comes first, and then a requested backup (`isBusy`). The rest follow by due
  // time.
  const startOf = ({ name, isBusy, dueMs, schedule }: BackupView): number => {
    if (backupOf(view, name)?.run && schedule !== NOT_IN_USE) return -1;
    return isBusy ? 0 : (dueMs ?? Number.POSITIVE_INFINITY);
  };
  const due = free
    .filter(backup => startOf(backup) <= nowMs)
    .sort((a, b) => startOf(a) - startOf(b));
  const checks = free.filter(({ isChecking }) => isChecking);
  const samples = free.filter(({ checkDueMs }) => checkDueMs !== null && checkDueMs <= nowMs);
  // Each group is searched once, and not once for each of its volumes.
  const taken = new Set<string>();
  const items = due.flatMap(first => {
    if (taken.has(first.name)) return [];
    const item = itemFor(first);
    for (const name of item.names) taken.add(name);
    return item;
  });
  return [
    ...items,
    ...checks.map(
      ({ name }): WorkItem => ({ kind: "check", names: [name], ...backupSource(view, name) }),
    ),
    ...samples.map(
      ({ name }): WorkItem => ({ kind: "sample", names: [name], nodeId: "", blocker: null }),
    ),
  ];
}
