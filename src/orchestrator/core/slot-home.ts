import type { ServiceSpec } from "../../model/api/service-spec.ts";
import {
  isTie,
  mayHaveLocalVolumes,
  slotVolumeId,
  volumesOfSlot,
  volumesOn,
} from "../../model/service/slot-volumes.ts";
import type { Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { occupiesNode } from "../../scheduler/core/node-info.ts";
import type { NewTask, ServiceDraft, Slot, VolumeFields } from "./draft.ts";
import { isGone, nodeOf } from "./nodes.ts";

/**
 * The node on which the next task of a slot must run. Empty if any node will do. The slot of a
 * stateful service is tied to the node with its local volumes, and to a node that is down and may
 * still run a task of the slot.
 */
export function homeOf(draft: ServiceDraft, slot: number): string {
  if (!draft.isStateful) return "";
  const [tie] = tiesOfSlot(draft, slot);
  if (tie !== undefined) return tie.nodeId;
  const { view, service } = draft;
  const holder = draft.allInSlot(String(slot)).find(task => {
    if (!occupiesNode(task) || task.desiredState === "ready") return false;
    const node = nodeOf(view, task.nodeId);
    return node !== undefined && (isGone(node) || volumesOn(service, slot, node).length > 0);
  });
  return holder?.nodeId ?? "";
}

/** The volumes that tie the slot to its node, including those that this plan records. */
function tiesOfSlot(draft: ServiceDraft, slot: number): readonly VolumeFields[] {
  if (!draft.isStateful) return [];
  return draft.volumesOfSlot(slot).filter(volume => isTie(draft.view, draft.service, volume));
}

/** Whether the task ever had a container. */
function hadContainer({ status, runningSinceMs }: Task): boolean {
  return status.containerId !== "" || runningSinceMs > 0;
}

/** The last task that had a container. `tasks` are those of a slot by age. */
export function lastContainer(tasks: readonly Task[]): Task | undefined {
  return tasks.findLast(hadContainer);
}

/**
 * What the slot's next task knows about its volumes. A container of the slot on its home proves that
 * they are there, because an Engine removes no volume with a container. Else the nodes are asked.
 */
export function volumesOfNext(
  draft: ServiceDraft,
  slot: number,
  home: string,
  spec: ServiceSpec,
): Pick<NewTask, "knownVolumes" | "seeksVolumes"> {
  if (!draft.isStateful) return {};
  const { view, service } = draft;
  const ties = tiesOfSlot(draft, slot).map(({ name }) => name);
  const before = draft.allInSlot(String(slot)).filter(hadContainer);
  const node = nodeOf(view, home);
  const wanted = node === undefined ? null : volumesOn({ id: service.id, spec }, slot, node);
  const isProven = before.some(task => {
    const had = task.nodeId === home ? volumesOfTask(view, task) : [];
    return wanted?.every(name => had.includes(name));
  });
  const seeks = !isProven && mayHaveLocalVolumes(spec);
  const had = seeks ? before.flatMap(task => volumesOfTask(view, task)) : [];
  const known = [...new Set([...ties, ...had])];
  return { ...(known.length > 0 && { knownVolumes: known }), ...(seeks && { seeksVolumes: true }) };
}

/** The local volumes that the task's container mounted. */
function volumesOfTask(view: StateView, task: Task): readonly string[] {
  const spec = specOfTask(view, task)?.spec ?? {};
  const node = nodeOf(view, task.nodeId);
  if (node === undefined) return volumesOfSlot(spec, task.slot);
  return volumesOn({ id: task.serviceId, spec }, task.slot, node);
}

/** Records the local volumes of the slot's last container. */
export function recordVolumes(draft: ServiceDraft, { slot, tasks }: Slot): void {
  const { view } = draft;
  const last = lastContainer(tasks);
  const node = last === undefined ? undefined : nodeOf(view, last.nodeId);
  const spec = last === undefined ? undefined : specOfTask(view, last)?.spec;
  if (last === undefined || node === undefined || spec === undefined) return;
  const serviceName = draft.service.spec.Name ?? "";
  for (const name of volumesOn({ id: last.serviceId, spec }, slot, node)) {
    const id = slotVolumeId(node.id, name);
    const known = view.table("volumes").get(id);
    const isSame = known?.serviceName === serviceName && known.slot === slot;
    if (isSame && (known.releasedTask === null || known.releasedTask === last.id)) continue;
    draft.putVolume({ id, name, nodeId: node.id, serviceName, slot, releasedTask: null });
  }
}

/** Whether the task was started and has not ended. */
export function isStarted({ desiredState, status }: Task): boolean {
  return desiredState !== "ready" && isWanted(desiredState) && !isTerminal(status.state);
}
