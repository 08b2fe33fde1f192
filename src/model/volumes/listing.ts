import { isIn } from "../../base/lookups.ts";
import type { VolumeDetails, VolumeView } from "../answers/slot-views.ts";
import type { VolumeReport } from "../node/volume-work.ts";
import { readService } from "../service/read-service.ts";
import { mostSlotsOf } from "../service/replicas.ts";
import type { Service, Task } from "../state/rows.ts";
import { occupiesNode } from "../state/serving.ts";
import { isWanted } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import type { VolumeFields } from "../state/volume-rows.ts";
import { hostOfVolume, isHome, recordOn } from "./homes.ts";
import { lostWritesOf } from "./lost-writes.ts";
import { AS_HOME, AS_LEFT, readVolume } from "./read-volume.ts";
import { isTie, slotVolumeId, tiesOf, volumesOfSlot } from "./slot-volumes.ts";
import { standbyView } from "./standby-view.ts";
import { standbysOf } from "./standbys.ts";
import { isDormant } from "./superseded.ts";
import { isKept, isRemote, mountedNames, namesOfSlot, usersOf } from "./users.ts";

/**
 * Builds the lists of `swarmd volume ls` from the stored records, the tasks, and the reports of nodes. A
 * record describes one node's copy of a volume. The copy that tasks use is the *home*; the others are
 * *left*. A volume is *kept* if its tasks wait for its data, and otherwise *plain*.
 */

/**
 * Whether tasks use this copy, or would. The own volume of a replica that was scaled away is not in
 * use.
 */
export function isInUse(view: StateView, volume: VolumeFields): boolean {
  if (!isHome(volume)) return false;
  const ownService = view.serviceByName(volume.serviceName);
  const isScaledDown = (service: Service): boolean => {
    const { stateful, replicas } = readService(service.spec);
    if (stateful) return volume.slot > replicas;
    const isOfSlot = (slot: number): boolean => isIn(namesOfSlot(service, slot), volume.name);
    if (volume.slot <= mostSlotsOf(service.spec) || !isOfSlot(volume.slot) || isOfSlot(1))
      return false;
    // Scaling down may remove a lower slot, and keep this one.
    return view
      .tasksOfService(service.id)
      .every(({ slot, desiredState }) => slot !== volume.slot || desiredState === "remove");
  };
  // The copy is in use if the replica in its record still needs it, or if another service mounts it.
  if (ownService && !isScaledDown(ownService) && isTie(view, ownService, volume.slot, volume))
    return true;
  return usersOf(view, volume.name).some(({ service }) => {
    return service !== ownService && !readService(service.spec).isGlobal;
  });
}

export function isKeptRecord(view: StateView, volume: VolumeFields): boolean {
  const { owner } = readVolume(volume);
  return owner === "stateful" || owner === "kept" || isKept(view, volume.name);
}

function viewOf(view: StateView, volume: VolumeFields): VolumeView {
  const { name, nodeId, serviceName: service, slot } = volume;
  const record = readVolume(volume);
  // "Left behind": the tasks did not wait for this data, and have started elsewhere without it.
  const isBehind = record.state === "left" && record.owner === "plain" && !volume.isSuperseded;
  const unusedState = isBehind ? "left behind" : "left";
  const state = isInUse(view, volume) ? "in use" : unusedState;
  const row = isHome(volume)
    ? standbysOf(view, [name]).find(standby => standby.homeId === nodeId)
    : undefined;
  const standby = row && { standby: standbyView(view, row) };
  const lost = lostWritesOf(volume) && { hasLostWrites: true };
  return {
    name,
    nodeId,
    hostname: hostOfVolume(view, volume),
    service,
    slot,
    state,
    ...(state === "left" && isHome(volume) && { isLatest: true }),
    ...standby,
    ...lost,
  };
}

/**
 * The volumes of stateful services and the kept ones. Users' scripts remove the unused copies in this list,
 * so it leaves out unused copies that a plain service has made.
 */
export function keptVolumes(view: StateView): readonly VolumeView[] {
  const all = [...view.table("volumes").all()];
  const listed = all.filter(volume => {
    const { state, owner } = readVolume(volume);
    const isUnusedPlain = owner === "plain" && !isInUse(view, volume);
    return state !== "remote" && !isUnusedPlain && isKeptRecord(view, volume);
  });
  return listed.map(volume => viewOf(view, volume));
}

/**
 * A stand-in record for each volume that a task mounts now, by record id. Not all of them have a stored
 * one.
 */
function mountedNow(view: StateView): ReadonlyMap<string, VolumeFields> {
  const volumes = new Map<string, VolumeFields>();
  for (const task of view.table("tasks").unordered().filter(isLive)) {
    const { nodeId, serviceId, serviceName, slot } = task;
    for (const name of volumesOfSlot(specOfTask(view, task)?.spec ?? {}, slot, serviceId)) {
      const id = slotVolumeId(nodeId, name);
      volumes.set(id, { id, name, nodeId, serviceName, slot, kind: "plain", ...AS_HOME });
    }
  }
  return volumes;
}

function isLive(task: Task): boolean {
  return occupiesNode(task) && isWanted(task.desiredState);
}

/** The names of the local volumes that services have or had. */
export function namesInCluster(view: StateView): readonly string[] {
  const services = view
    .table("services")
    .unordered()
    .filter(row => !row.pendingDelete);
  const mounted = services.flatMap(service => [...mountedNames(service).keys()]);
  const recorded = view
    .table("volumes")
    .unordered()
    .map(({ name }) => name);
  return [...new Set([...mounted, ...recorded])].filter(name => !isRemote(view, name));
}

/**
 * The recorded volumes, those of tasks, and the copies that the nodes have found. `reports` is by node
 * id.
 */
export function allVolumes(
  view: StateView,
  reports: ReadonlyMap<string, Pick<VolumeReport, "volumes">>,
): readonly VolumeDetails[] {
  const mounted = mountedNow(view);
  const found = [...reports].flatMap(([nodeId, { volumes }]) => {
    return volumes.map(({ name, size }) => ({
      id: slotVolumeId(nodeId, name),
      nodeId,
      name,
      size,
    }));
  });
  const sizes = new Map(found.map(({ id, size }) => [id, size]));
  const copies = found.map(({ id, nodeId, name }): VolumeFields => {
    const serviceName = usersOf(view, name)[0]?.service.spec.Name ?? "";
    return { id, name, nodeId, serviceName, slot: 0, kind: "plain", ...AS_LEFT };
  });
  // A copy may be in several of these lists. A stored record wins over a task's mount, and that over a
  // report.
  const rows = [...copies, ...mounted.values(), ...view.table("volumes").all()];
  return [...new Map(rows.map(row => [row.id, row])).values()]
    .filter(row => !isRemote(view, row.name) && !isDormant(view, row))
    .map(row => {
      const users = usersOf(view, row.name).map(({ service }) => service);
      const isRecorded = recordOn(view, row.nodeId, row.name) !== undefined;
      const shown = viewOf(view, row);
      const recordedState = isRecorded ? shown.state : "left";
      const state = mounted.has(row.id) ? "in use" : recordedState;
      const names = users.map(({ spec }) => spec.Name).sort();
      return {
        ...shown,
        state,
        data: dataOf(view, row, users),
        users: names,
        size: sizes.get(row.id) ?? null,
      };
    });
}

/** What the volume's tasks do if its node is down; see `VolumeDetails.data`. */
function dataOf(
  view: StateView,
  volume: VolumeFields,
  users: readonly Service[],
): VolumeDetails["data"] {
  if (isKeptRecord(view, volume))
    return readVolume(volume).owner === "stateful" ? "stateful" : "kept";
  // `prefer`: tasks go to the node with their data if they can, and otherwise start without it.
  const preferringHome = users.filter(({ spec }) => {
    const { data, isGlobal } = readService(spec);
    return data === "prefer" && !isGlobal;
  });
  if (users.length > 0 && preferringHome.length === 0) return "disposable";
  const others = view
    .table("nodes")
    .unordered()
    .filter(({ id }) => id !== volume.nodeId);
  // A service can leave if another node meets its constraints, and no kept volume ties its slot to this node.
  const canLeave = (service: Service): boolean =>
    others.some(readService(service.spec).placement.meets) &&
    !tiesOf(view, service, volume.slot).some(
      ({ nodeId, name }) => nodeId === volume.nodeId && isKept(view, name),
    );
  return preferringHome.length === 0 || preferringHome.some(canLeave) ? "plain" : "pinned";
}
