import { replicaName } from "../../model/answers/slot-views.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { tiesOf, volumesOfSlot } from "../../model/service/slot-volumes.ts";
import type { StateView } from "../../model/state/view.ts";
import { rpcError } from "./errors.ts";
import { visibleServices } from "./lookup.ts";

/**
 * Limit of compared slots. If the names of two services differ in these slots, they differ in all.
 */
const COMPARED_SLOTS_MAX = 100;

function slotsOf(spec: ServiceSpec): readonly number[] {
  const count = Math.min(Math.max(1, readService(spec).replicas), COMPARED_SLOTS_MAX);
  return Array.from({ length: count }, (_, i) => i + 1);
}

function refuse(name: string, owner: string, { Name = "" }: ServiceSpec): never {
  const text = `volume ${name} has the data of ${owner}: choose another name, such as ${Name}-${name}`;
  throw rpcError("invalid_argument", text);
}

/**
 * Refuses a stateful service whose local volumes belong to another one, or whose slots would need
 * volumes of two nodes.
 */
export function checkSlotVolumes(view: StateView, spec: ServiceSpec, selfId: string): void {
  if (!readService(spec).stateful) return;
  const slots = slotsOf(spec);
  const wanted = new Set(slots.flatMap(slot => volumesOfSlot(spec, slot)));
  if (wanted.size === 0) return;
  for (const { id, spec: other } of visibleServices(view)) {
    if (id === selfId || !readService(other).stateful) continue;
    for (const slot of slotsOf(other)) {
      const shared = volumesOfSlot(other, slot).find(name => wanted.has(name));
      if (shared !== undefined) refuse(shared, replicaName(other.Name ?? "", slot), spec);
    }
  }
  // Volumes of slots that were scaled down.
  for (const { name, serviceName, slot } of view.table("volumes").all()) {
    if (serviceName === spec.Name || !wanted.has(name)) continue;
    if (view.serviceByName(serviceName) !== undefined) {
      refuse(name, replicaName(serviceName, slot), spec);
    }
  }
  for (const slot of slots) checkOneNode(view, spec, selfId, slot);
}

function checkOneNode(view: StateView, spec: ServiceSpec, id: string, slot: number): void {
  const [first, ...others] = tiesOf(view, { id, spec }, slot);
  const other = others.find(({ nodeId }) => nodeId !== first?.nodeId);
  if (first === undefined || other === undefined) return;
  const replica = replicaName(spec.Name ?? "", slot);
  const text = `${replica} would need volumes ${first.name} and ${other.name}, which are on two nodes`;
  throw rpcError("failed_precondition", text);
}
