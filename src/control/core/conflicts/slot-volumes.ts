import { replicaName } from "../../../model/answers/slot-views.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { NO_SPEC } from "../../../model/api/service-spec.ts";
import { hasSlotVolumes } from "../../../model/service/local-volumes.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { StateView } from "../../../model/state/view.ts";
import { homesOf, hostOfVolume } from "../../../model/volumes/homes.ts";
import { readVolume } from "../../../model/volumes/read-volume.ts";
import { tiesOf, volumesOfSlot } from "../../../model/volumes/slot-volumes.ts";
import {
  groupOf,
  isKeptByLabel,
  keepsData,
  type Mounting,
  mountedNames,
  namesOfSlot,
} from "../../../model/volumes/users.ts";
import { rpcError } from "../errors.ts";
import { visibleServices } from "../lookup.ts";

/** Only this many slots are compared. Volume names that differ in these are taken to differ in all. */
const COMPARED_SLOTS_MAX = 100;

function slotsOf(spec: NamedSpec): readonly number[] {
  const count = Math.min(Math.max(1, readService(spec).startedReplicas), COMPARED_SLOTS_MAX);
  return Array.from({ length: count }, (_, i) => i + 1);
}

function refuseTaken(name: string, owner: string, { Name = "" }: NamedSpec): never {
  const text = `volume ${name} has the data of ${owner}: choose another name, such as ${Name}-${name}`;
  throw rpcError("invalid_argument", text);
}

/**
 * Refuses a stateful service whose local volumes belong to another stateful service, or whose slots would
 * need volumes of two nodes. In a *stateful* service, each slot (replica number) has its own volumes.
 */
export function checkSlotVolumes(view: StateView, spec: NamedSpec, selfId: string): void {
  if (!readService(spec).stateful) return;
  const slots = slotsOf(spec);
  const wanted = new Set(slots.flatMap(slot => volumesOfSlot(spec, slot)));
  if (wanted.size === 0) return;
  for (const { id, spec: other } of visibleServices(view)) {
    if (id === selfId || !readService(other).stateful) continue;
    for (const slot of slotsOf(other)) {
      const shared = volumesOfSlot(other, slot).find(name => wanted.has(name));
      if (shared !== undefined) refuseTaken(shared, replicaName(other.Name, slot), spec);
    }
  }
  // A slot that was scaled down still owns its volumes.
  for (const volume of [...wanted].flatMap(name => view.volumesNamed(name))) {
    const { name, serviceName, slot } = volume;
    if (serviceName === spec.Name || readVolume(volume).owner !== "stateful") continue;
    if (view.serviceByName(serviceName) !== undefined) {
      refuseTaken(name, replicaName(serviceName, slot), spec);
    }
  }
  for (const slot of slots) checkOneNode(view, spec, selfId, slot);
}

/** Refuses a slot whose volumes are on two different nodes. */
function checkOneNode(view: StateView, spec: NamedSpec, id: string, slot: number): void {
  // Ignore `plain` volumes, from before the service was stateful: they are sorted out once its task starts.
  const homes = tiesOf(view, { id, spec }, slot).filter(tie => readVolume(tie).owner !== "plain");
  const [first, ...others] = homes;
  const other = others.find(({ nodeId, name }) => nodeId !== first?.nodeId && name !== first?.name);
  if (first === undefined || other === undefined) return;
  const replica = replicaName(spec.Name, slot);
  const text = `${replica} would need volumes ${first.name} and ${other.name}, which are on two nodes`;
  throw rpcError("failed_precondition", text);
}

/**
 * Refuses a service that begins to share kept volumes which no single node can serve. Existing mounts are
 * accepted, because clients change the services of a stack one after another. A *kept* volume ties all its
 * users to the node with its data, its *home*. Volumes that are kept by default cause no refusal.
 */
export function checkSharedVolumes(
  view: StateView,
  service: Mounting,
  present: NamedSpec = NO_SPEC,
): void {
  const { name, isGlobal, placement } = readService(service.spec);
  const slots = hasSlotVolumes(readService(service.spec)) ? slotsOf(service.spec) : [1];
  const had = mountedNames({ id: service.id, spec: present });
  const tiesToNode = (volume: string): boolean => keepsData(service) || isKeptByLabel(view, volume);
  for (const slot of isGlobal ? [] : slots) {
    const kept = namesOfSlot(service, slot).filter(tiesToNode);
    if (kept.every(volume => had.has(volume))) continue;
    const group = groupOf(view, kept, volume => isKeptByLabel(view, volume));
    // Skip volumes with several homes: the user still has to choose a copy.
    const homes = group.names
      .map(volume => homesOf(view, volume))
      .filter(all => all.length === 1)
      .flat();
    const [first] = homes;
    const other = homes.find(({ nodeId }) => nodeId !== first?.nodeId);
    if (first !== undefined && other !== undefined) {
      const [here, there] = [hostOfVolume(view, first), hostOfVolume(view, other)];
      throw rpcError(
        "failed_precondition",
        `${name} would need volume ${first.name} of node ${here} and volume ${other.name} of node ` +
          `${there}. ` +
          `Bring them together first: swarmd volume move ${other.name} ${here}`,
      );
    }
    // Services that share a kept volume need a node that meets the constraints of both.
    const nodes = view.table("nodes").unordered();
    const fitting = nodes.filter(placement.meets);
    const rival = group.users.find(({ service: { id, spec } }) => {
      const { meets } = readService(spec).placement;
      // Each of the two has nodes on which it can run, but they have none in common.
      return id !== service.id && fitting.length > 0 && nodes.some(meets) && !fitting.some(meets);
    });
    if (rival === undefined) continue;
    throw rpcError(
      "invalid_argument",
      `${name} and ${rival.service.spec.Name} share the kept volume ${kept[0]} and must run on one node, ` +
        "but their constraints exclude each other",
    );
  }
}
