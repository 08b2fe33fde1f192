import type { ServiceSpec } from "../api/service-spec.ts";
import type { StateView } from "../state/view.ts";
import { localMounts } from "./local-volumes.ts";
import { readService } from "./read-service.ts";

/** Decides whether swarmd may move a service's tasks to other nodes on its own, as for a rebalancing. */

/** Why swarmd must not move the service's running tasks to other nodes. Null if it may. */
export function reasonToStay(view: StateView, spec: ServiceSpec): string | null {
  const { name, mode, schedule, main, stateful, fixedAddresses, restart } = readService(spec);
  if (main !== null) return `it runs with service ${main}`;
  if (mode !== "replicated") return `its mode is ${mode}`;
  if (schedule !== null) return "it runs on a schedule";
  if (stateful) return "it is stateful";
  if (fixedAddresses.length > 0) return "it has a fixed address";
  if (restart.condition === "none") return "its tasks are never restarted";
  const specs = [spec, ...view.companionsOf(name).map(companion => companion.spec)];
  return specs.some(hasDataOnNode) ? "it has data on its nodes" : null;
}

/**
 * Whether another node may start a replacement task while the old task's container may still exist. Not if
 * the service has data: a local volume would stay behind, and shared storage would get a second writer.
 */
export function mayLeaveContainer(view: StateView, spec: ServiceSpec): boolean {
  const { name, isGlobal, stateful, fixedAddresses } = readService(spec);
  if (isGlobal || stateful || fixedAddresses.length > 0) return false;
  const specs = [spec, ...view.companionsOf(name).map(companion => companion.spec)];
  return !specs.some(other => hasDataOnNode(other) || writesToSharedStorage(other));
}

/**
 * Whether the service writes to a volume with a configured driver, such as NFS, and may rely on being its
 * only writer. With `swarmd.data=disposable`, the user has declared that the data does not matter.
 */
function writesToSharedStorage(spec: ServiceSpec): boolean {
  const { mounts, data } = readService(spec);
  if (data === "disposable" || mayOverlap(spec)) return false;
  return mounts.some(({ ReadOnly, VolumeOptions }) => !ReadOnly && VolumeOptions?.DriverConfig);
}

/** Whether the service has a writable bind mount or a local volume, with data that matters. */
function hasDataOnNode(spec: ServiceSpec): boolean {
  const service = readService(spec);
  if (service.data === "disposable") return false;
  const writesToHost = service.mounts.some(({ Type, ReadOnly }) => Type === "bind" && !ReadOnly);
  const globalDrivers: readonly string[] = [];
  return writesToHost || localMounts(service, globalDrivers).length > 0;
}

/** Whether a task may start before its predecessor has ended. A single replica may rely on being alone. */
export function mayOverlap(spec: ServiceSpec): boolean {
  const { replicas, scale, update } = readService(spec);
  return (scale?.max ?? replicas) > 1 || update.order === "start-first";
}
