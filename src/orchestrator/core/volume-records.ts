import { isIn } from "../../base/lookups.ts";
import { initDirectoryOf } from "../../model/service/database-servers.ts";
import { readService } from "../../model/service/read-service.ts";
import { runsContinuously } from "../../model/service/role.ts";
import { type Change, patchOf, type RowEvent } from "../../model/state/change.ts";
import { EMPTY_PLAN, type Plan, type Planner } from "../../model/state/planner.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import type { SlotVolume } from "../../model/state/volume-rows.ts";
import { wouldKeep } from "../../model/volumes/default-keep.ts";
import {
  homesOf,
  isHome,
  lastRuns,
  leaveChanges,
  putVolume,
  recordOn,
  tasksMounting,
} from "../../model/volumes/homes.ts";
import { lostWritesOf } from "../../model/volumes/lost-writes.ts";
import { AS_HOME, type OwnerKind, ownedBy, readVolume } from "../../model/volumes/read-volume.ts";
import {
  mayHaveLocalVolumes,
  slotVolumeId,
  volumesOfSlot,
  volumesOfTask,
} from "../../model/volumes/slot-volumes.ts";
import {
  isKept,
  isKeptByLabel,
  isRemote,
  keeps,
  keepsData,
  mountedNames,
  servicesOfVolumes,
  withCompanions,
} from "../../model/volumes/users.ts";
import { groupBySlot, type Slot } from "./draft.ts";
import { lastContainer } from "./slot-home.ts";

/**
 * Records on which nodes the local volumes of tasks are. There is one record per volume and node. It is a
 * "home" while that copy is in use, and "left behind" once the service has used a copy elsewhere. One of the
 * services that mount the volume owns the record. Keys are service ids. If two services write the same
 * record, the version check refuses the second write.
 *
 * A volume is "kept" if a service that mounts it waits for its data, by the label `swarmd.data=keep` or by
 * default. Otherwise it is "plain".
 */
export const volumeRecorder: Planner = {
  name: "volume-records",
  keysAreIndependent: true,
  keysOf,
  allKeys,
  plan: planRecords,
};

function allKeys(view: StateView): readonly string[] {
  return [...view.table("services").all()].map(({ id }) => id);
}

function keysOf(event: RowEvent, view: StateView): Iterable<string> {
  const { table, before, after } = event;
  if (table === "services") {
    const isSame = before?.spec === after?.spec && before?.pendingDelete === after?.pendingDelete;
    return isSame ? [] : keysOfService(view, event);
  }
  if (table === "tasks") return keysOfTask(view, before, after);
  if (table === "volumes") return servicesOfVolumes(view, [(after ?? before)?.name ?? ""]);
  // Whether a volume is kept by default depends on the nodes that meet its writers' constraints.
  const mayFitOthers =
    table === "nodes" &&
    (before?.spec !== after?.spec ||
      before?.description?.hostname !== after?.description?.hostname);
  return mayFitOthers ? allKeys(view) : [];
}

/** The service and all that mount one of its volumes. Whether a volume is kept depends on all its users. */
function keysOfService(view: StateView, event: RowEvent): readonly string[] {
  const rows = event.table === "services" ? [event.before, event.after] : [];
  const names = rows
    .flatMap(row => (row === null ? [] : withCompanions(view, row)))
    .flatMap(part => [...mountedNames(part).keys()]);
  if (names.length === 0) return [];
  return [event.id, ...names.flatMap(name => view.servicesMounting(name).map(({ id }) => id))];
}

function keysOfTask(view: StateView, before: Task | null, after: Task | null): readonly string[] {
  const task = after ?? before;
  const isSame =
    before?.status.state === after?.status.state &&
    before?.status.containerId === after?.status.containerId &&
    before?.desiredState === after?.desiredState;
  if (task === null || task.nodeId === "" || isSame) return [];
  // Check the current spec too. With start-first, a new volume is recorded when the old task ends, and
  // the old task may have no volumes.
  const versions = [specOfTask(view, task), view.table("services").get(task.serviceId)];
  if (!versions.some(version => version !== undefined && mayHaveLocalVolumes(version.spec)))
    return [];
  const owners = volumesOfTask(view, task).flatMap(name => {
    const records = [
      recordOn(view, task.nodeId, name),
      ...(wouldKeep(view, { id: task.serviceId }, name) ? homesOf(view, name) : []),
    ];
    return records.flatMap(row => view.serviceByName(row?.serviceName ?? "")?.id ?? []);
  });
  return [task.serviceId, ...owners];
}

/** By volume name and then by node: the task that last used the volume on that node. */
type Runs = ReadonlyMap<string, ReadonlyMap<string, Task>>;

function runsOf(view: StateView, service: Service): Runs {
  const tasks = view.tasksOfService(service.id);
  const last = readService(service.spec).stateful ? lastContainers(tasks) : lastRuns(tasks);
  const runs = new Map<string, Map<string, Task>>();
  for (const task of last.toSorted((a, b) => a.slot - b.slot)) {
    if (view.table("nodes").get(task.nodeId) === undefined) continue;
    for (const name of recordedNames(view, service, task)) {
      const known = recordOn(view, task.nodeId, name);
      // The user has released the slot from this node, giving up its data. That was after this task ran, so
      // the task must not make the node a home again.
      if (known !== undefined && readVolume(known).releasedTask === task.id) continue;
      runs.getOrInsertComputed(name, () => new Map()).getOrInsert(task.nodeId, task);
    }
  }
  return runs;
}

/** The last task with a container in each slot. A stateful replica is tied to its node from then on. */
function lastContainers(tasks: readonly Task[]): readonly Task[] {
  const slots = new Map<string, Slot>();
  groupBySlot(tasks, "number", slots);
  const last = [...slots.values()].flatMap(slot => lastContainer(slot.tasks) ?? []);
  return last.filter(({ hasLeftVolumes }) => hasLeftVolumes !== true);
}

/**
 * The volumes of the task that get a home. Unless the service keeps its data, these are only volumes that
 * are certainly local, because a plugin may store its volumes anywhere.
 */
function recordedNames(view: StateView, service: Service, task: Task): readonly string[] {
  const mounted = volumesOfTask(view, task);
  if (readService(service.spec).stateful) return mounted;
  const local = volumesOfSlot(specOfTask(view, task)?.spec ?? {}, task.slot, service.id);
  return mounted.filter(name => (keepsData(service) || isIn(local, name)) && !isRemote(view, name));
}

/**
 * Compares the records with the nodes on which the service's tasks last used each volume (`used`). Each such
 * node becomes a home. A record on any other node is marked as left behind if its copy is no longer in use,
 * and otherwise only follows the labels of its owner. Global services and disposable data need no records.
 */
function planRecords(view: StateView, id: string): Plan {
  const service = view.table("services").get(id);
  if (service === undefined) return EMPTY_PLAN;
  // Do this for a removed service too: a rollback may have removed it while it was creating its database.
  const failedInits = recordFailedInits(view, service);
  if (failedInits.length > 0 || service.pendingDelete)
    return { ...EMPTY_PLAN, changes: failedInits };
  const { stateful, isGlobal, data } = readService(service.spec);
  if (!stateful && !mayHaveLocalVolumes(service.spec)) return EMPTY_PLAN;
  if (isGlobal || data === "disposable")
    return { ...EMPTY_PLAN, changes: recordDeletions(view, service) };
  const known = new Map<Service, Runs>();
  const runsBy = (user: Service): Runs => known.getOrInsertComputed(user, () => runsOf(view, user));
  const runs = runsBy(service);
  const changes = [...new Set([...runs.keys(), ...mountedNames(service).keys()])].flatMap(name => {
    const nodes = runs.get(name) ?? new Map<string, Task>();
    const isUsedAwayFromHome = !keepsData(service) && isKeptElsewhere(view, name, nodes);
    const used = isUsedAwayFromHome ? new Map<string, Task>() : nodes;
    const others = view.volumesNamed(name).filter(row => !used.has(row.nodeId));
    const homes = others.filter(isHome);
    const left = new Set(
      homes.filter(row => used.size > 0 && isLeftBehindBy(view, service, row, runsBy)),
    );
    const staying = homes.filter(row => !left.has(row)).map(({ nodeId }) => nodeId);
    const kind = kindOf(view, service, name, [...used.keys(), ...staying]);
    return [
      ...[...used.values()].flatMap(task => recordHome(view, service, task, name, kind)),
      ...others.flatMap(row =>
        left.has(row) ? leaveChanges(view, row) : kindChanges(view, service, row, kind),
      ),
    ];
  });
  return { ...EMPTY_PLAN, changes };
}

/**
 * Notes in a volume's record that a task has failed while it created a database there, because that data may
 * be incomplete. The task is marked too, so that the note does not return after a user has cleared it.
 */
function recordFailedInits(view: StateView, { id }: Service): readonly Change[] {
  return view.tasksOfService(id).flatMap(task => {
    if (!task.status.hasFailedInit || task.isFailedInitRecorded) return [];
    const directory = initDirectoryOf(specOfTask(view, task)?.spec ?? {});
    const volume = directory && recordOn(view, task.nodeId, directory.volume);
    if (!volume) return [];
    return [
      patchOf("volumes", volume, { hasFailedInit: true }),
      patchOf("tasks", task, { isFailedInitRecorded: true }),
    ];
  });
}

/**
 * Whether the volume is kept, and tasks have used it on a node that is not its home. For example, a task
 * started elsewhere with an empty volume, just before another service got the label that keeps the volume.
 * That copy must not become a home.
 */
function isKeptElsewhere(view: StateView, name: string, nodes: ReadonlyMap<string, Task>): boolean {
  const homes = homesOf(view, name);
  const isElsewhere = [...nodes.keys()].some(id => !homes.some(({ nodeId }) => nodeId === id));
  return homes.length > 0 && isElsewhere && isKept(view, name);
}

/**
 * Deletes the records of the service's volumes. A record stays if the volume is remote or kept, or if its
 * copy has writes that a failover has lost and that exist nowhere else.
 */
function recordDeletions(view: StateView, service: Service): readonly Change[] {
  return [...mountedNames(service).keys()]
    .flatMap(name => view.volumesNamed(name))
    .filter(row => row.serviceName === service.spec.Name && readVolume(row).state !== "remote")
    .filter(row => !isKept(view, row.name) && lostWritesOf(row) === undefined)
    .map(({ id, version }) => ({ op: "delete", table: "volumes", id, ifVersion: version }));
}

/**
 * Ranks the users of a volume: the highest owns its record. Jobs rank low, because a job that has ended
 * says little about where the data is needed.
 */
export function rankOf(view: StateView, service: Service, name: string): number {
  const { stateful } = readService(service.spec);
  const traits = [
    stateful,
    keepsData(service),
    wouldKeep(view, service, name),
    runsContinuously(service.spec),
  ];
  return traits.reduce((rank, has) => 2 * rank + Number(has), 0);
}

export function kindOf(
  view: StateView,
  service: Service,
  name: string,
  homeIds?: readonly string[],
): OwnerKind {
  if (readService(service.spec).stateful) return "stateful";
  return keeps(view, service, name, homeIds) ? "kept" : "plain";
}

function ownerOf(view: StateView, { serviceName, name }: SlotVolume): Service | undefined {
  const owner = view.serviceByName(serviceName);
  return owner !== undefined && mountedNames(owner).has(name) ? owner : undefined;
}

/**
 * Makes the task's node a home of the volume. If it already is one, decides whether this service becomes the
 * owner of the record. Each early return leaves the record as it is.
 */
function recordHome(
  view: StateView,
  service: Service,
  task: Task,
  name: string,
  kind: OwnerKind,
): readonly Change[] {
  const { nodeId, slot } = task;
  const serviceName = service.spec.Name;
  const own = kind === "stateful" ? {} : { kind, serviceId: service.id };
  const row = { id: slotVolumeId(nodeId, name), name, nodeId, serviceName, slot, ...own };
  const known = recordOn(view, nodeId, name);
  if (known === undefined || !isHome(known)) return [putVolume(view, { ...row, ...AS_HOME })];
  const owner = ownerOf(view, known);
  const isOwn = known.serviceName === serviceName;
  // Another owner of the same or a higher rank keeps the record, except against a stateful service.
  const isOutranked = owner && rankOf(view, owner, name) >= rankOf(view, service, name);
  if (!isOwn && isOutranked && kind !== "stateful") return [];
  // The services of a stack are removed one by one. The last of them must not make a kept volume plain.
  const isOwnerRemoved = view.serviceByName(known.serviceName) === undefined;
  if (isOwnerRemoved && kind === "plain" && readVolume(known).owner !== "plain") return [];
  // A service that no longer mounts the volume does not take the record from another service. If neither
  // mounted it, they would keep taking it from each other.
  if (!isOwn && !isOwnerRemoved && kind !== "stateful" && !mountedNames(service).has(name))
    return [];
  const isSame =
    known.slot === slot && readVolume(known).owner === kind && known.serviceId === row.serviceId;
  if (isOwn && isSame) return [];
  // Only the owner changes. What is known about the data stays.
  const { version, createdAtMs, updatedAtMs, kind: _kind, serviceId, ...data } = known;
  return [putVolume(view, { ...data, ...row })];
}

/** Whether the data of this home is no longer used, now that the service has used a copy elsewhere. */
function isLeftBehindBy(
  view: StateView,
  service: Service,
  home: SlotVolume,
  runsBy: (user: Service) => Runs,
): boolean {
  const owner = ownerOf(view, home);
  // A service that keeps its data prevails over an owner that does not.
  if (keepsData(service) && (owner === undefined || !keepsData(owner))) return true;
  // So does one that keeps it by default, over a reader or a removed service that has not kept it.
  const isOwnerWeaker = owner === undefined || !wouldKeep(view, owner, home.name);
  const isPlain = readVolume(home).owner === "plain" && !isKeptByLabel(view, home.name);
  if (isPlain && isOwnerWeaker && wouldKeep(view, service, home.name)) return true;
  // Without an owner the home stays, because a removed service may be created again.
  if (owner === undefined || view.table("nodes").get(home.nodeId) === undefined) return false;
  // Otherwise the owner itself must have moved on, and no live task may still mount this copy.
  const ofOwner = runsBy(owner).get(home.name);
  if (ofOwner === undefined || ofOwner.has(home.nodeId)) return false;
  return !tasksMounting(view, home.nodeId, [home.name]).some(({ desiredState, status }) => {
    return isWanted(desiredState) && !isTerminal(status.state);
  });
}

/** Updates the record's kind to match its owner, even while no task uses the volume. */
function kindChanges(
  view: StateView,
  service: Service,
  volume: SlotVolume,
  due: OwnerKind,
): readonly Change[] {
  const { version, createdAtMs, updatedAtMs, kind, ...row } = volume;
  const { state, owner: recordedKind } = readVolume(volume);
  const isOwn = row.serviceName === service.spec.Name && state !== "remote";
  const isNodeRemoved = view.table("nodes").get(row.nodeId) === undefined;
  // A plain copy that was left behind does not become kept when the service gets the label later. Scripts
  // remove kept volumes that were left behind, and this one may hold the only copy of its data.
  const isLeftBehind = recordedKind === "plain" && state !== "home";
  if (!isOwn || isNodeRemoved || isLeftBehind || recordedKind === due) return [];
  return [putVolume(view, { ...row, ...ownedBy(due) })];
}
