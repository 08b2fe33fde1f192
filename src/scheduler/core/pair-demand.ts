import type { ServiceSpec } from "../../model/api/service-spec.ts";
import type { StateView } from "../../model/state/view.ts";
import { tasksAtOnce, type VolumeGroup } from "../../model/volumes/users.ts";
import { type Demand, demandOf } from "./demand.ts";
import type { GenericDemand, GenericWish } from "./generic.ts";

/**
 * What tasks require of their nodes together with their companions, which run on the same node. The
 * result stays the same object as long as no demand changes.
 */
export class PairDemands {
  /** By the task's own demand. */
  readonly #known = new WeakMap<Demand, Demand>();

  of(view: StateView, spec: ServiceSpec): Demand {
    const own = demandOf(spec);
    const companions = view.companionsOf(spec.Name ?? "");
    if (companions.length === 0) return own;
    const parts = [own, ...companions.map(service => demandOf(service.spec))];
    const known = this.#known.get(own);
    if (known?.parts !== undefined && isSame(known.parts, parts)) return known;
    const demand = demandOfAll(own, parts);
    this.#known.set(own, demand);
    return demand;
  }
}

function isSame(a: readonly Demand[], b: readonly Demand[]): boolean {
  return a.length === b.length && a.every((part, i) => part === b[i]);
}

/** At most this many tasks of a service are added up. No node fits more tasks that have reservations. */
const COUNTED_TASKS_MAX = 1_000;

/**
 * The combined demand of all tasks that share a group of volumes, and so must fit on one node. `own` is the
 * demand of the task that is placed first.
 */
export function demandOfGroup({ users }: VolumeGroup, own: Demand): Demand {
  if (users.length === 1 && users.every(user => tasksAtOnce(user) <= 1)) return own;
  const all = [own, ...users.map(({ service }) => demandOf(service.spec))];
  const tasks = users.flatMap(user => {
    const length = Math.min(tasksAtOnce(user), COUNTED_TASKS_MAX);
    return Array.from({ length }, () => demandOf(user.service.spec));
  });
  return {
    ...demandOfAll(own, tasks.length === 0 ? [own] : tasks),
    constraints: all.flatMap(({ constraints }) => constraints ?? []),
    meets: node => all.every(({ meets }) => meets(node)),
    hostPorts: all.flatMap(({ hostPorts }) => hostPorts),
  };
}

function demandOfAll(own: Demand, parts: readonly Demand[]): Demand {
  const sum = (amountOf: (part: Demand) => number): number =>
    parts.reduce((total, part) => total + amountOf(part), 0);
  return {
    ...own,
    nanoCpus: sum(part => part.nanoCpus),
    memoryBytes: sum(part => part.memoryBytes),
    generic: sumOfGeneric(parts),
    plugins: parts.flatMap(part => part.plugins),
    platforms: parts.flatMap(part => part.platforms),
    clusterVolumes: parts.some(part => part.clusterVolumes),
    engineFeatures: parts.flatMap(part => part.engineFeatures),
    versions: parts.flatMap(part => part.versions),
    requirements: parts.flatMap(part => part.requirements),
    parts,
  };
}

function sumOfGeneric(parts: readonly Demand[]): GenericDemand {
  const total = new Map<string, GenericWish>();
  for (const [kind, { count, named }] of parts.flatMap(part => [...part.generic])) {
    const before = total.get(kind) ?? { count: 0, named: [] };
    total.set(kind, { count: before.count + count, named: [...before.named, ...named] });
  }
  return total;
}
