import type { ServiceSpec } from "../api/service-spec.ts";
import type { Node, RowMeta, Service, SlotVolume } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import { localMounts, volumeNames } from "./local-volumes.ts";
import { readService } from "./read-service.ts";

/** Volumes with data of one slot of a stateful service. They tie the slot to their node. */

export function slotVolumeId(nodeId: string, name: string): string {
  return `${nodeId}/${name}`;
}

/** Whether a node may have data for the mounts. The scope of other drivers is not known everywhere. */
export function mayHaveLocalVolumes(spec: ServiceSpec): boolean {
  return localMounts(readService(spec), []).length > 0;
}

/** The names of the local volumes of the slot, for any node. */
export function volumesOfSlot(spec: ServiceSpec, slot: number): readonly string[] {
  return volumeNames(readService(spec), "service", { slot: String(slot) });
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

/** Whether `volumesOn` returns the same names for every node. */
export function hasSameVolumesOnAllNodes(spec: ServiceSpec): boolean {
  return localMounts(readService(spec), []).every(({ Source = "", VolumeOptions }) => {
    const driver = VolumeOptions?.DriverConfig?.Name ?? "";
    return (driver === "" || driver === "local") && !Source.includes(".Node");
  });
}

/**
 * Whether the volume ties its slot to its node: it was not released, and the service still mounts
 * it.
 */
export function isTie(
  view: StateView,
  service: Pick<Service, "id" | "spec">,
  { nodeId, name, slot, releasedTask }: Omit<SlotVolume, keyof RowMeta>,
): boolean {
  const node = view.table("nodes").get(nodeId);
  if (releasedTask !== null || node === undefined) return false;
  return volumesOn(service, slot, node).includes(name);
}

/** The volumes that tie the slot to a node. */
export function tiesOf(
  view: StateView,
  service: Pick<Service, "id" | "spec">,
  slot: number,
): readonly SlotVolume[] {
  const volumes = view.volumesOfSlot(service.spec.Name ?? "", slot);
  return volumes.filter(volume => isTie(view, service, volume));
}
