import { isIn } from "../../base/lookups.ts";
import type { Change } from "../state/change.ts";
import { hostnameOf, type Task } from "../state/rows.ts";
import { compareTaskStates, hasRun, isTerminal, isWanted } from "../state/task-state.ts";
import type { StateView } from "../state/view.ts";
import type { SlotVolume, VolumeFields } from "../state/volume-rows.ts";
import { AS_LEFT, readVolume } from "./read-volume.ts";
import { slotVolumeId, volumesOfTask } from "./slot-volumes.ts";

/**
 * The *home* of a local volume is the node with the copy that its tasks use. These functions find homes,
 * and make the changes with which a volume leaves one (docs/design/volumes.md).
 *
 * The state has a *record* for each node's copy of a volume. A copy that tasks no longer use is *left*.
 */

export function isHome(volume: VolumeFields): boolean {
  return readVolume(volume).state === "home";
}

/** The homes of a volume. There are several if replicas each have a copy, or if nobody has chosen. */
export function homesOf(view: StateView, name: string): readonly SlotVolume[] {
  return view.volumesNamed(name).filter(isHome);
}

export function recordOn(view: StateView, nodeId: string, name: string): SlotVolume | undefined {
  return view.table("volumes").get(slotVolumeId(nodeId, name));
}

/**
 * The *lineage* of the node's copy: an id that a move gives to both copies, which shows that the left one
 * is only an older state of the home's data. Null if the copy has none, or is not recorded.
 */
export function lineageOn(view: StateView, nodeId: string, name: string): string | null {
  const volume = recordOn(view, nodeId, name);
  return volume === undefined ? null : readVolume(volume).lineage;
}

/** The name of the volume's host, also after its node was removed. */
export function hostOfVolume(view: StateView, { nodeId, hostname }: VolumeFields): string {
  const node = view.table("nodes").get(nodeId);
  return (node === undefined ? hostname : hostnameOf(node)) || nodeId;
}

/**
 * For each slot, the task that shows where its data is: the running one, or else the one that ended
 * last. Tasks whose node is no longer the home are left out.
 */
export function lastRuns(tasks: readonly Task[]): readonly Task[] {
  const runs = Map.groupBy(tasks.filter(hasRun), ({ slot }) => slot);
  const last = [...runs.values()].flatMap(slot => slot.sort(compareByEnd).slice(-1));
  return last.filter(({ hasLeftVolumes }) => hasLeftVolumes !== true);
}

/**
 * Sorts the task with the newest data last: first the ended tasks by their end, then those that are
 * stopping, then those that should run. Of two that should run, the older one counts as having the data.
 */
function compareByEnd(a: Task, b: Task): number {
  const [ENDED, STOPPING, WANTED] = [0, 1, 2];
  const rank = ({ status, desiredState }: Task): number => {
    if (isTerminal(status.state)) return ENDED;
    return isWanted(desiredState) ? WANTED : STOPPING;
  };
  const byAge = rank(a) === WANTED ? b.createdAtMs - a.createdAtMs : a.createdAtMs - b.createdAtMs;
  return rank(a) - rank(b) || a.endedAtMs - b.endedAtMs || byAge || (a.id < b.id ? -1 : 1);
}

/** The tasks on the node that mount one of the volumes, or did. */
export function tasksMounting(
  view: StateView,
  nodeId: string,
  names: readonly string[],
): readonly Task[] {
  return view.tasksOfNode(nodeId).filter(task => {
    const own = volumesOfTask(view, task);
    // Both branches are equivalent. Looping over the shorter list is faster.
    return own.length < names.length
      ? own.some(name => isIn(names, name))
      : names.some(name => isIn(own, name));
  });
}

/** Writes the whole record. It fails if the record has changed meanwhile. */
export function putVolume(view: StateView, row: VolumeFields): Change {
  const known = view.table("volumes").get(row.id);
  if (known === undefined) return { op: "create", table: "volumes", row };
  return { op: "update", table: "volumes", row, ifVersion: known.version };
}

/**
 * Marks the node's tasks that mount these volumes, so that `lastRuns` ignores them. Otherwise their runs
 * would show that the data is on this node, and make it a home again.
 */
export function forgetRuns(
  view: StateView,
  nodeId: string,
  names: readonly string[],
): readonly Change[] {
  return tasksMounting(view, nodeId, names)
    .filter(task => !task.hasLeftVolumes && compareTaskStates(task.status.state, "assigned") >= 0)
    .map(({ id }) => ({ op: "patch", table: "tasks", id, fields: { hasLeftVolumes: true } }));
}

/** The changes after which the node is not a home of the volume. The data stays there. */
export function leaveChanges(
  view: StateView,
  volume: SlotVolume,
  fields: Pick<Partial<SlotVolume>, "releasedTask" | "lineage" | "lostWrites"> = {},
): readonly Change[] {
  const { id, version: ifVersion } = volume;
  // Clear the lineage unless the caller gives one. With it, the copy would count as a mere older state of
  // the home's data, which a later move may overwrite.
  const withoutLineage = readVolume(volume).lineage && { lineage: "" };
  const left = { ...AS_LEFT, ...withoutLineage, ...fields };
  return [
    ...forgetRuns(view, volume.nodeId, [volume.name]),
    { op: "patch", table: "volumes", id, fields: left, ifVersion },
  ];
}

/** Whether a restore or a move has set this volume aside, such as `shop_db.before-20260102-150405`. */
export function isReplacedName(name: string): boolean {
  return /\.before-\d{8}-\d{6}$/.test(name);
}
