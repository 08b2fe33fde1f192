import { isIn } from "../../base/lookups.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import { homesOf, lastRuns } from "../../model/volumes/homes.ts";
import {
  mayHaveLocalVolumes,
  tiesOf,
  volumesOfTask,
  volumesOn,
} from "../../model/volumes/slot-volumes.ts";
import {
  isKept,
  isSpread,
  isTiedTo,
  mountedNames,
  namesOfSlot,
  withCompanions,
} from "../../model/volumes/users.ts";
import { dependsOnData } from "../../scheduler/core/data-need.ts";
import type { NewTask, ServiceDraft } from "./draft.ts";
import { isGone, nodeOf } from "./nodes.ts";

/**
 * Ties slots to the nodes that have their data. Such a node is the slot's "home". A volume is "kept" if its
 * tasks must wait for its data instead of starting with an empty volume elsewhere.
 */

/**
 * The node on which the next task of a slot must run. Null if any node will do. The slot of a
 * stateful service is tied to the node with its local volumes, and to a node that is down and may
 * still run a task of the slot.
 */
export function homeOf(draft: ServiceDraft, slot: number): string | null {
  if (!draft.isStateful) return null;
  const { view, service } = draft;
  const keptHome = keptHomeOf(draft, slot);
  if (keptHome !== null) return keptHome;
  // Without a recorded home: the node of a task that may have started, if that node is down or has local
  // volumes of the slot.
  const holder = draft.allInSlot(String(slot)).find(task => {
    if (!occupiesNode(task) || task.desiredState === "ready") return false;
    const node = nodeOf(view, task.nodeId);
    return node !== undefined && (isGone(node) || volumesOn(service, slot, node).length > 0);
  });
  return holder?.nodeId ?? null;
}

/** The node of the slot's kept volumes. Null if they have none. */
export function keptHomeOf({ view, service }: ServiceDraft, slot: number): string | null {
  const tie = tiesOf(view, service, slot).find(({ nodeId, name }) => {
    return nodeOf(view, nodeId) !== undefined && isTiedTo(view, service, name);
  });
  return tie?.nodeId ?? null;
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
 * What the slot's next task must know about its volumes. `seeksVolumes` makes the leader ask the nodes where
 * they are, and `knownVolumes` names those that the slot is known to have had.
 *
 * A stateful slot need not ask if an earlier container on its home mounted all of them, because an Engine
 * does not remove a volume that a container uses.
 */
export function volumesOfNext(
  draft: ServiceDraft,
  slot: number,
  home: string | null,
  spec: NamedSpec,
): Pick<NewTask, "knownVolumes" | "seeksVolumes"> {
  if (!draft.isStateful) return mustSeek(draft, slot, spec) ? { seeksVolumes: true } : {};
  const { view, service } = draft;
  const ties = tiesOf(view, service, slot).map(({ name }) => name);
  const before = draft.allInSlot(String(slot)).filter(hadContainer);
  const node = nodeOf(view, home);
  const wanted = node === undefined ? null : volumesOn({ id: service.id, spec }, slot, node);
  const isProven = before.some(task => {
    const mountedAtHome = task.nodeId === home ? volumesOfTask(view, task) : [];
    return wanted?.every(name => isIn(mountedAtHome, name));
  });
  const seeks = !isProven && mayHaveLocalVolumes(spec);
  const had = seeks ? before.flatMap(task => volumesOfTask(view, task)) : [];
  const known = [...new Set([...ties, ...had])];
  return { ...(known.length > 0 && { knownVolumes: known }), ...(seeks && { seeksVolumes: true }) };
}

/** Whether the nodes must be asked where the slot's volumes are. For services that are not stateful. */
function mustSeek(draft: ServiceDraft, slot: number, spec: NamedSpec): boolean {
  const { view, service } = draft;
  if (draft.kind !== "number" || !dependsOnData(view, spec)) return false;
  const parts = withCompanions(view, { id: service.id, spec });
  const names = parts.flatMap(part => namesOfSlot(part, slot));
  // `mountedNames` has null instead of a slot number for a volume that all replicas mount.
  const isShared = (name: string): boolean => mountedNames(service).get(name) === null;
  // Without a label, a task returns to its data if it can. A volume that several replicas mount is
  // an exception, because it has a copy on each of their nodes.
  const hasOneHome = (name: string): boolean =>
    readService(service.spec).data === "prefer" && !(isSpread(service) && isShared(name));
  const namesWithOneHome = names.filter(name => hasOneHome(name) || isKept(view, name));
  const own = draft.allInSlot(String(slot)).filter(({ serviceId }) => serviceId === service.id);
  // If the slot has never run on a node that still exists, its volumes may be anywhere, so ask. Otherwise ask
  // only if there is a volume that the last task did not mount and that has no recorded home.
  const [last] = lastRuns(own);
  if (last === undefined || nodeOf(view, last.nodeId) === undefined)
    return namesWithOneHome.length > 0;
  const had = volumesOfTask(view, last);
  return namesWithOneHome.some(name => !isIn(had, name) && homesOf(view, name).length === 0);
}

/** Whether the task was started and has not ended. */
export function isStarted({ desiredState, status }: Task): boolean {
  return desiredState !== "ready" && isWanted(desiredState) && !isTerminal(status.state);
}
