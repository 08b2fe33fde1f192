import { owns } from "../access/projects.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import type { Node, Service } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import { labelReader } from "./constraint.ts";
import { type AffinityRule, affinityLabel, affinityRulesOf } from "./options/affinity.ts";
import { mainNameOf } from "./options/companion.ts";
import { findDependency, fullNames } from "./start-order.ts";

/**
 * Resolves the labels `swarmd.near` and `swarmd.apart` to the services that they name, for the scheduler.
 * A *bond* is such a resolved rule. It binds both services: if `web` is apart from `db`, then `db` is also
 * apart from `web`.
 */

export type NamedService = Pick<Service, "id" | "spec">;

/** An affinity rule between a service and another service, or itself. */
export interface Bond extends AffinityRule {
  /** Undefined if no service has the name. */
  readonly other: NamedService | undefined;
  /** Whether the label is that of the other service. */
  readonly isReverse: boolean;
}

/** The full names that the rules of a spec can stand for. The state has an index of them. */
export function affinityNames(spec: ServiceSpec): readonly string[] {
  return affinityRulesOf(spec.Labels ?? {}).flatMap(({ name }) => fullNames(spec, name));
}

/**
 * The bonds from a service's own labels. A rule that names a companion (a sidecar) applies to its main
 * service, because a companion always runs on that service's node. `written` is a service whose new spec is
 * not in the state yet; it takes the place of the stored one.
 */
export function ownBonds(
  view: StateView,
  { spec }: NamedService,
  written?: NamedService,
): readonly Bond[] {
  const byName = (name: string): NamedService | undefined =>
    name === written?.spec.Name ? written : view.serviceByName(name);
  // Reads only the labels, not whole specs, because the scheduler calls this for every service.
  return affinityRulesOf(spec.Labels ?? {}).map(({ kind, name, unit, isSoft }) => {
    const named = findDependency(byName, spec, name);
    const main = named === undefined ? null : mainNameOf(named.spec.Labels ?? {});
    const other = main === null ? named : byName(main);
    return { kind, name: other?.spec.Name ?? name, unit, isSoft, other, isReverse: false };
  });
}

/** The other services whose labels may name this one or one of its companions. */
export function servicesNaming(view: StateView, { id, spec }: NamedService): readonly Service[] {
  const name = spec.Name;
  const naming = new Set(view.neighboursOf(name));
  for (const companion of view.companionsOf(name)) {
    for (const other of view.neighboursOf(companion.spec.Name)) naming.add(other);
  }
  return [...naming].filter(other => other.id !== id && !other.pendingDelete);
}

/** The rules of a service, and those of other services of its project that name it. */
export function bondsOf(view: StateView, service: NamedService): readonly Bond[] {
  const bonds = [...ownBonds(view, service)];
  for (const other of servicesNaming(view, service)) {
    const name = other.spec.Name;
    if (!isSameProject(view, name, service.spec.Name)) continue;
    for (const bond of ownBonds(view, other)) {
      if (bond.other?.id === service.id) bonds.push({ ...bond, name, other, isReverse: true });
    }
  }
  return bonds;
}

/**
 * Whether both names belong to the same projects, of those in which users have rights. A label of one
 * project must not restrict where the services of another run. This cannot be checked when the label is
 * set, because it may name a service that does not exist yet.
 */
function isSameProject(view: StateView, a: string, b: string): boolean {
  const entries = view.table("access").unordered();
  return entries.every(({ project }) => owns(project, a) === owns(project, b));
}

/**
 * Returns a function that gives a node's *place*. Tasks are near each other if their nodes have the same
 * place. With a `unit` such as `zone`, the place is the value of that node label, and nodes without the
 * label share one place. With an empty `unit`, each node is a place of its own.
 */
export function placeReader(unit: string): (node: Node) => string {
  const readLabel = unit === "" ? null : labelReader(`node.labels.${unit}`);
  return readLabel ?? (node => node.id);
}

/** "service db", or "service db in the same zone". */
export function bondText({ name, unit }: Bond): string {
  return unit === "" ? `service ${name}` : `service ${name} in the same ${unit}`;
}

/** Warns about rules that name no existing service, which are probably mistyped. */
export function affinityWarnings(view: StateView, spec: ServiceSpec): readonly string[] {
  return affinityRulesOf(spec.Labels ?? {})
    .filter(({ name }) => fullNames(spec, name).every(full => !view.serviceByName(full)))
    .map(
      ({ kind, name }) =>
        `label ${affinityLabel(kind)} of ${spec.Name}: there is no service ${name}`,
    );
}
