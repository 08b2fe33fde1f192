import { isIn } from "../../base/lookups.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import { NO_SPEC } from "../api/service-spec.ts";
import { localMounts, volumeNames } from "../service/local-volumes.ts";
import { readService } from "../service/read-service.ts";
import type { Node, Service, Task } from "../state/rows.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import type { SlotVolume, VolumeFields } from "../state/volume-rows.ts";
import { readVolume } from "./read-volume.ts";
import { namesOfSlot } from "./users.ts";

/**
 * The local volumes of one slot (replica) of a service, and its *ties*. The state has a record for each
 * node's copy of a volume, and the copy that tasks use is the *home*. A tie is the record of a home that
 * the slot mounts. The scheduler sends the slot's tasks to that node.
 */

export function slotVolumeId(nodeId: string, name: string): string {
  return `${nodeId}/${name}`;
}

/**
 * Whether a node may have data for the service's mounts. Volumes of drivers other than `local` count too,
 * because only a node knows whether such a driver shares its volumes between hosts.
 */
export function mayHaveLocalVolumes(spec: ServiceSpec): boolean {
  return localMounts(readService(spec), []).length > 0;
}

/** The names of the slot's volumes of the driver `local`, for any node. */
export function volumesOfSlot(spec: ServiceSpec, slot: number, id = "service"): readonly string[] {
  return volumeNames(readService(spec), id, { slot: String(slot) });
}

/** The names of the local volumes that the slot mounts on this node. */
export function volumesOn(
  { id, spec }: Pick<Service, "id" | "spec">,
  slot: number,
  node: Node,
): readonly string[] {
  const { hostname = "", os = "", architecture = "" } = node.description ?? {};
  const facts = { id: node.id, hostname, os, architecture };
  const globalDrivers = node.description?.globalVolumeDrivers ?? [];
  return volumeNames(readService(spec), id, { slot: String(slot), node: facts, globalDrivers });
}

/** The local volumes that the task's container mounts. */
export function volumesOfTask(view: StateView, task: Task): readonly string[] {
  const spec = specOfTask(view, task)?.spec ?? NO_SPEC;
  const node = view.table("nodes").get(task.nodeId);
  if (node === undefined) return volumesOfSlot(spec, task.slot, task.serviceId);
  return volumesOn({ id: task.serviceId, spec }, task.slot, node);
}

/** Whether `volumesOn` returns the same names for every node. */
export function hasSameVolumesOnAllNodes(spec: ServiceSpec): boolean {
  return localMounts(readService(spec), []).every(({ Source = "", VolumeOptions }) => {
    const driver = VolumeOptions?.DriverConfig?.Name ?? "";
    return (driver === "" || driver === "local") && !Source.includes(".Node");
  });
}

/**
 * The homes of the volumes that the slot mounts, first those whose records name this slot as their owner.
 * The result may have a kept volume whose node was removed.
 */
export function tiesOf(
  view: StateView,
  service: Pick<Service, "id" | "spec">,
  slot: number,
): readonly SlotVolume[] {
  const own = view.volumesOfSlot(readService(service.spec).name, slot);
  const named = namesOfSlot(service, slot).flatMap(name => view.volumesNamed(name));
  return [...new Set([...own, ...named])].filter(volume => isTie(view, service, slot, volume));
}

/** Whether the record is one of `tiesOf`. */
export function isTie(
  view: StateView,
  service: Pick<Service, "id" | "spec">,
  slot: number,
  volume: VolumeFields,
): boolean {
  const { state, owner } = readVolume(volume);
  if (state !== "home") return false;
  const { name: serviceName, stateful } = readService(service.spec);
  const isOwn = volume.serviceName === serviceName && volume.slot === slot;
  const isNamed = isIn(namesOfSlot(service, slot), volume.name);
  if (!isOwn && !isNamed) return false;
  // `owner` is the kind of service that the record belongs to. A stateful replica does not trust another
  // stateful replica's record: it first asks all nodes which of them has the volume.
  if (!isOwn && stateful && owner === "stateful") return false;
  const node = view.table("nodes").get(volume.nodeId);
  // After the removal of its node, only a kept volume (`swarmd.data=keep`) makes the slot wait.
  if (node === undefined) return owner === "kept" && isNamed;
  return isIn(volumesOn(service, slot, node), volume.name);
}
