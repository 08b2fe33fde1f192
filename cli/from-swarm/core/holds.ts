import type { VolumeView } from "../../../src/model/answers/slot-views.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { withReplicas } from "../../../src/model/service/edit-spec.ts";
import { hasSlotVolumes, localMounts } from "../../../src/model/service/local-volumes.ts";
import { isHostPort } from "../../../src/model/service/service-port.ts";
import { FORMER_ID_LABEL } from "../../../src/model/state/old-swarm.ts";
import type { ApiService } from "../../types.ts";
import { byService, type Replica, replicasOf } from "./slots.ts";
import { settingsOf, type Workload } from "./swarm.ts";

/**
 * Swarm mode starts a task on any node, with an empty volume if need be. So its services are held on the way
 * back: scaled to zero, and constrained to the nodes on which their replicas ran last.
 */

const HOLD_LABEL = "swarmd.from-swarm.hold";

/** Stored in a label of the swarm's service, until it runs again. */
export interface TakeoverHold {
  readonly replicas: number;
  /** So many must run before it is released. */
  readonly running: number;
  /** The swarm's id of the node of each replica. Empty if any node will do. */
  readonly nodes: readonly string[];
  /** Whether each slot has its own volumes, so that the order of the nodes matters. */
  readonly isOrdered: boolean;
  /** The constraints that were added. */
  readonly pins: readonly string[];
}

export function takeoverHoldOf({ Labels }: ServiceSpec): TakeoverHold | null {
  const text = Labels?.[HOLD_LABEL];
  return text === undefined ? null : (JSON.parse(text) as TakeoverHold);
}

/** Replaces the hold of a spec. Null releases it. */
export function withHold(spec: ServiceSpec, hold: TakeoverHold | null): ServiceSpec {
  const { [HOLD_LABEL]: _, ...labels } = spec.Labels ?? {};
  const { Placement } = spec.TaskTemplate ?? {};
  const before = takeoverHoldOf(spec);
  const own = (Placement?.Constraints ?? []).filter(
    constraint => !before?.pins.includes(constraint),
  );
  const Constraints = [...own, ...(hold?.pins ?? [])];
  const isPinned = [before, hold].some(other => other?.pins.length);
  const next = {
    ...spec,
    Labels: hold === null ? labels : { ...labels, [HOLD_LABEL]: JSON.stringify(hold) },
    TaskTemplate: {
      ...spec.TaskTemplate,
      ...(isPinned && { Placement: { ...Placement, Constraints } }),
    },
  };
  if (hold === null && before === null) return spec;
  if (spec.Mode?.Replicated === undefined) return next;
  return withReplicas(next, hold === null ? (before?.replicas ?? 0) : 0);
}

/** The drain has used up an attempt, and swarm mode may refuse to start the service again. */
export function hasLimitedRestarts({ Spec }: Pick<ApiService, "Spec">): boolean {
  const { condition, maxAttempts } = settingsOf({ Spec }).restart;
  return condition !== "any" || maxAttempts > 0;
}

/** The new cluster, with the records of its volumes. */
export interface Present extends Workload {
  readonly volumes: readonly VolumeView[];
}

export function namesakeIn({ services }: Workload, { Spec }: ApiService): ApiService | undefined {
  return services.find(other => other.Spec.Name === Spec.Name);
}

/** Whether it has data on its host, or is reached at its host's address. */
function isTied(service: ApiService): boolean {
  const { mounts, ports } = settingsOf(service);
  return mounts.some(({ Source }) => Source) || ports.some(isHostPort);
}

/** Where a service of the swarm must start. */
export interface Place extends Omit<TakeoverHold, "pins"> {
  readonly service: ApiService;
  /** Whether slots with their own volumes are missing, so that the swarm would count them differently. */
  readonly hasGaps: boolean;
  /** Whether it ran with local volumes, and nothing tells on which host. */
  readonly isUnknown: boolean;
}

/**
 * For the services that should run. An update would repeat a job, and global services stay on their nodes by
 * themselves. `free` names those that may start anywhere if their place cannot be told.
 */
export function placesOf(
  old: Workload,
  present: Present,
  free: readonly string[],
): readonly Place[] {
  // A node that has joined since is not in the swarm, and keeps its id.
  const formerIds = new Map(
    present.nodes.map(({ ID, Spec }) => [ID, Spec.Labels?.[FORMER_ID_LABEL] ?? ID]),
  );
  const [oldTasks, tasks] = [byService(old.tasks), byService(present.tasks)];
  return old.services.flatMap((service): Place[] => {
    const settings = settingsOf(service);
    const before = takeoverHoldOf(service.Spec);
    const copy = namesakeIn(present, service);
    const live = (replicas: readonly Replica[]): Replica[] =>
      replicas.filter(({ isAlive }) => isAlive);
    const inSwarmd = copy === undefined ? [] : live(replicasOf(copy, tasks.get(copy.ID) ?? []));
    const inSwarm = live(replicasOf(service, oldTasks.get(service.ID) ?? []));
    const alive = inSwarmd.length > 0 ? inSwarmd : inSwarm;
    const isHeld = settings.isGlobal ? hasLimitedRestarts(service) : true;
    if (settings.isJob || !isHeld || alive.length === 0) return [];
    const tied = isTied(service) && !settings.isGlobal;
    const homes = inSwarmd.length > 0 ? inSwarmd : homesOf(service, present);
    const known = homes?.map(({ slot, nodeId }) => ({
      slot,
      nodeId: formerIds.get(nodeId) ?? nodeId,
    }));
    const placed = tied ? (known ?? inSwarm).filter(({ nodeId }) => nodeId !== "") : [];
    const replicas =
      tied && inSwarmd.length > 0 ? inSwarmd.length : (before?.replicas ?? settings.replicas);
    const isOrdered = hasSlotVolumes(settings);
    const hasGaps =
      isOrdered &&
      placed.length > 0 &&
      (placed.length < replicas || placed.some(({ slot }, i) => slot !== i + 1));
    const isUnknown =
      tied && localMounts(settings, null).length > 0 && placed.length + inSwarmd.length === 0;
    const isFree = free.includes(settings.name);
    return [
      {
        service,
        replicas,
        running: Math.min(replicas, alive.filter(({ isSound }) => isSound).length),
        nodes: hasGaps ? [] : placed.map(({ nodeId }) => nodeId),
        isOrdered,
        hasGaps: hasGaps && !isFree,
        isUnknown: isUnknown && !isFree,
      },
    ];
  });
}

/**
 * For a service that swarmd does not run: where its volumes are. Null if swarmd has never used them, and
 * empty if it has several copies and uses none.
 */
function homesOf(
  service: ApiService,
  { volumes }: Present,
): readonly Pick<Replica, "slot" | "nodeId">[] | null {
  const settings = settingsOf(service);
  const names = localMounts(settings, null).map(({ Source }) => Source);
  const copies = volumes.filter(
    volume => names.includes(volume.name) || volume.service === settings.name,
  );
  if (copies.length === 0) return null;
  const used = copies.filter(({ state }) => state === "in use");
  const isOnly = ({ name }: VolumeView): boolean =>
    copies.filter(other => other.name === name).length === 1;
  const homes = used.length > 0 || !copies.every(isOnly) ? used : copies;
  const bySlot = new Map(homes.map(({ slot, nodeId }) => [slot, { slot, nodeId }]));
  return [...bySlot.values()].sort((a, b) => a.slot - b.slot).slice(0, settings.replicas);
}

export function holdFor(
  { replicas, running, nodes, isOrdered }: Place,
  old: Workload,
): TakeoverHold {
  const others = old.nodes.filter(({ ID }) => nodes.length > 0 && !nodes.includes(ID));
  // The spaces tell them from the user's own constraints.
  return {
    replicas,
    running,
    nodes,
    isOrdered,
    pins: others.map(({ ID }) => ` node.id != ${ID} `),
  };
}
