import type { FoundVolume } from "../../model/node/volume-work.ts";
import type { Change } from "../../model/state/change.ts";
import type { Node, Service, Task } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import type { SlotVolume } from "../../model/state/volume-rows.ts";
import { slotVolumeId } from "../../model/volumes/slot-volumes.ts";

/** The answer of one node. */
export interface VolumeAnswer {
  /** The names that the node was asked for. */
  readonly asked: ReadonlySet<string>;
  /** Null if the node did not answer in time. */
  readonly found: readonly FoundVolume[] | null;
  /** The index of the state when the node was asked. The answer says nothing about later records. */
  readonly index?: number;
}

/** The answers of the nodes, by node id. */
export type VolumeAnswers = ReadonlyMap<string, VolumeAnswer>;

/** A task whose volumes are sought, with the records that the state has of them. */
export interface VolumeSearch {
  readonly task: Task;
  readonly service: Pick<Service, "id" | "spec">;
  /** The names of the slot's volumes on this node. */
  readonly namesOn: (node: Node) => readonly string[];
  readonly ties: readonly SlotVolume[];
  /** The nodes to ask: those of the recorded volumes, or all if a volume is not recorded. */
  readonly nodes: readonly Node[];
}

/** Whether the node has the volume. Null if it did not say. */
export function hasVolume(answers: VolumeAnswers, nodeId: string, name: string): boolean | null {
  const { asked, found } = answers.get(nodeId) ?? { found: null };
  if (found === null || !asked?.has(name)) return null;
  return found.some(volume => volume.name === name);
}

/** The slot's volumes that were found on the node. Those that every node reaches do not count. */
export function foundOn(
  { namesOn }: VolumeSearch,
  answers: VolumeAnswers,
  node: Node,
): readonly FoundVolume[] {
  const found = answers.get(node.id)?.found ?? [];
  if (found.length === 0) return found;
  const names = namesOn(node);
  return found.filter(({ name, isGlobal }) => isGlobal !== true && names.includes(name));
}

/** Whether the slot was released from this volume, so that it does not return to it by itself. */
export function isReleased(
  view: StateView,
  { task, service }: VolumeSearch,
  nodeId: string,
  name: string,
): boolean {
  const known = view.table("volumes").get(slotVolumeId(nodeId, name));
  const isOwn = known?.serviceName === service.spec.Name && known?.slot === task.slot;
  return isOwn && known.releasedTask !== null;
}

/** The change after which the task no longer waits for answers. */
export function searchEnd(
  task: Task,
  result: Pick<Partial<Task>, "nodeId" | "knownVolumes" | "volumeNote">,
): Change {
  // A new task may wait for other services or for an address, and then says so.
  const err = task.status.state === "new" ? task.status.err : "";
  const fields = { ...result, seeksVolumes: false, status: { ...task.status, err } };
  return { op: "patch", table: "tasks", id: task.id, fields, ifVersion: task.version };
}
