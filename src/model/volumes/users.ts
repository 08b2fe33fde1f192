import { isIn } from "../../base/lookups.ts";
import { hasSlotVolumes, localMounts, volumeNames } from "../service/local-volumes.ts";
import { readService } from "../service/read-service.ts";
import { mostSlotsOf } from "../service/replicas.ts";
import type { Service } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import type { VolumeFields } from "../state/volume-rows.ts";
import { defaultKeepers } from "./default-keep.ts";
import { readVolume } from "./read-volume.ts";

/**
 * The *users* of a local volume are the services that mount it. This file finds them, and the groups of
 * volumes and services that must therefore be on one node.
 *
 * A service *keeps its data* (`swarmd.data=keep`) if its tasks wait for their volumes instead of starting
 * with empty ones elsewhere. Such volumes are *kept*, and so are those of default-keep.ts. A *companion* is
 * a sidecar service, whose tasks run beside those of its *main service*.
 */

export type Mounting = Pick<Service, "id" | "spec">;

/**
 * The most slots whose volume names are computed. Later slots are known only through their volumes'
 * records.
 */
const NAMED_SLOTS_MAX = 100;

export interface VolumeUser {
  readonly service: Service;
  /** The slot that mounts the volume. Null if all slots do. */
  readonly slot: number | null;
}

/** The slots of the service, up to a limit. */
function slotsOf({ spec }: Mounting): readonly number[] {
  const isNumbered = readService(spec).mode === "replicated";
  const length = Math.min(mostSlotsOf(spec), NAMED_SLOTS_MAX);
  // Replicas are numbered from 1. The slots of jobs start at 0, and all tasks of a global service have slot
  // 0.
  const first = isNumbered ? 1 : 0;
  return Array.from({ length }, (_, i) => first + i);
}

/** The volume names that the slot mounts on any node. Drivers of unknown scope count as local. */
export function namesOfSlot({ id, spec }: Mounting, slot: number): readonly string[] {
  return volumeNames(readService(spec), id, { slot: String(slot), globalDrivers: [] });
}

const MOUNTED_NAMES = new WeakMap<Service["spec"], ReadonlyMap<string, number | null>>();

/** The names that a service mounts, each with its slot, or with null if all slots mount it. */
export function mountedNames(service: Mounting): ReadonlyMap<string, number | null> {
  return MOUNTED_NAMES.getOrInsertComputed(service.spec, () => readNames(service));
}

function readNames(service: Mounting): ReadonlyMap<string, number | null> {
  const settings = readService(service.spec);
  // A name that two slots have in common does not depend on the slot.
  const ofFirst = namesOfSlot(service, 1);
  const ofSecond = namesOfSlot(service, 2);
  const names = new Map<string, number | null>();
  for (const name of ofFirst) if (isIn(ofSecond, name)) names.set(name, null);
  if (!hasSlotVolumes(settings)) return names;
  for (const slot of slotsOf(service)) {
    for (const name of namesOfSlot(service, slot)) names.getOrInsert(name, slot);
  }
  return names;
}

/** The services that mount the volume, without those being deleted. */
export function usersOf(view: StateView, name: string): readonly VolumeUser[] {
  const users: VolumeUser[] = view.servicesMounting(name).map(service => {
    return { service, slot: mountedNames(service).get(name) ?? null };
  });
  // `mountedNames` stops at `NAMED_SLOTS_MAX`, so a user in a higher slot is found by the volume's record.
  for (const { serviceName, slot } of view.volumesNamed(name)) {
    const service = view.serviceByName(serviceName);
    if (service === undefined || slot <= NAMED_SLOTS_MAX) continue;
    const isListed = users.some(user => user.service === service);
    if (!isListed && isIn(namesOfSlot(service, slot), name)) users.push({ service, slot });
  }
  return users;
}

/**
 * Whether a label makes the service keep its data. Global services never count: their tasks stay on their
 * nodes anyway.
 */
export function keepsData({ spec }: Pick<Service, "spec">): boolean {
  const { data, isGlobal } = readService(spec);
  return data === "keep" && !isGlobal;
}

/** Whether a node has found that the volume's data is stored elsewhere, although the spec looks local. */
export function isRemote(view: StateView, name: string): boolean {
  return view.volumesNamed(name).some(volume => readVolume(volume).state === "remote");
}

/** Whether the volume ties all its users to one node. One user that keeps its data is enough. */
export function isKeptByLabel(view: StateView, name: string): boolean {
  return usersOf(view, name).some(({ service }) => keepsData(service)) && !isRemote(view, name);
}

/** Whether some service waits for the volume's data, by its label or by default. */
export function isKept(view: StateView, name: string): boolean {
  return isKeptByLabel(view, name) || defaultKeepers(view, name).length > 0;
}

/** Whether the service keeps this volume itself, by its label or by default (see `defaultKeepers`). */
export function keeps(
  view: StateView,
  service: Mounting,
  name: string,
  homeIds?: readonly string[],
): boolean {
  return (
    keepsData(service) || defaultKeepers(view, name, homeIds).some(({ id }) => id === service.id)
  );
}

/** Whether the service's tasks run only where the volume's data is. */
export function isTiedTo(view: StateView, service: Mounting, name: string): boolean {
  return keeps(view, service, name) || isKeptByLabel(view, name);
}

/** The kept volumes whose data the tasks of this spec can change. Templates are not expanded. */
export function writableKeptVolumes(view: StateView, spec: Service["spec"]): readonly string[] {
  const settings = readService(spec);
  return localMounts(settings, [])
    .filter(({ ReadOnly }) => !ReadOnly)
    .map(({ Source = "" }) => Source)
    .filter(name => settings.data === "keep" || isKept(view, name));
}

/** The service and those whose tasks run beside its own: its main service and the companions. */
export function withCompanions(view: StateView, service: Mounting): readonly Mounting[] {
  const { main, name } = readService(service.spec);
  const head = main === null ? service : view.serviceByName(main);
  const companions = view.companionsOf(main ?? name).filter(({ id }) => id !== service.id);
  return [...new Set([head ?? service, service, ...companions])];
}

/** The ids of all services whose tasks depend on where these volumes are. */
export function servicesOfVolumes(view: StateView, names: readonly string[]): readonly string[] {
  const users = names.flatMap(name => usersOf(view, name));
  return users.flatMap(({ service }) => withCompanions(view, service)).map(({ id }) => id);
}

/** Volumes and their users that must be on one node. */
export interface VolumeGroup {
  readonly names: readonly string[];
  /** The services that are not global. Each appears once with all slots, or once for each of its slots. */
  readonly users: readonly VolumeUser[];
}

/**
 * The volumes and services that must share a node with `start`. Follows volumes to their users, and
 * users to their other volumes that pass `joins`.
 */
export function groupOf(
  view: StateView,
  start: readonly string[],
  joins: (name: string) => boolean,
): VolumeGroup {
  const names = new Set(start);
  const users = new Map<string, VolumeUser>();
  // Volumes of removed services. They have no users, so `orphanedWith` finds those that belong together.
  const orphans = new Set<string>();
  // A breadth-first search: the loop also visits the names that it adds.
  for (const name of names) {
    const own = usersOf(view, name);
    const isNewOrphan = own.length === 0 && !orphans.has(name);
    for (const other of isNewOrphan ? orphanedWith(view, name) : []) {
      orphans.add(other);
      if (joins(other)) names.add(other);
    }
    for (const user of own.flatMap(other => userWithCompanions(view, other))) {
      const key = `${user.service.id}.${user.slot}`;
      if (users.has(key) || readService(user.service.spec).isGlobal) continue;
      users.set(key, user);
      for (const other of namesOfUser(user))
        if (!names.has(other) && joins(other)) names.add(other);
    }
  }
  // The entry for one slot is superfluous if the service also has an entry for all slots.
  const isCovered = ({ service, slot }: VolumeUser): boolean =>
    slot !== null && users.has(`${service.id}.null`);
  return { names: [...names], users: [...users.values()].filter(user => !isCovered(user)) };
}

/**
 * If a removed service had this volume: all kept volumes of the same slot that have no user now. They stay on
 * one node, because the service may return, as after `compose down`. A record in the state "home" names the
 * copy that is in use, and the owner "plain" means that the volume is not kept.
 */
function orphanedWith(view: StateView, name: string): readonly string[] {
  const isKeptHome = (row: VolumeFields): boolean => {
    const { state, owner } = readVolume(row);
    return state === "home" && owner !== "plain" && row.serviceName !== "";
  };
  return view
    .volumesNamed(name)
    .filter(row => isKeptHome(row) && view.serviceByName(row.serviceName) === undefined)
    .flatMap(({ serviceName, slot }) => view.volumesOfSlot(serviceName, slot))
    .filter(row => isKeptHome(row) && usersOf(view, row.name).length === 0)
    .map(row => row.name);
}

function userWithCompanions(view: StateView, { service, slot }: VolumeUser): readonly VolumeUser[] {
  const rows = withCompanions(view, service).flatMap(({ id }) => {
    return view.table("services").get(id) ?? [];
  });
  return rows.map(row => ({ service: row, slot }));
}

function namesOfUser({ service, slot }: VolumeUser): Iterable<string> {
  return slot === null ? mountedNames(service).keys() : namesOfSlot(service, slot);
}

/** How many tasks of the user run at the same time. */
export function tasksAtOnce(user: { service: Pick<Service, "spec">; slot: number | null }): number {
  const { service, slot } = user;
  const { mode, startedReplicas, concurrent, schedule } = readService(service.spec);
  if (slot !== null) return 1;
  return mode === "replicated" ? (schedule?.replicas ?? startedReplicas) : concurrent;
}

/** Whether several tasks of the service run at the same time. */
export function isSpread(service: Pick<Service, "spec">): boolean {
  return tasksAtOnce({ service, slot: null }) > 1;
}
