import type { NamedSpec } from "../../../model/api/service-spec.ts";
import {
  type Bond,
  bondsOf,
  type NamedService,
  ownBonds,
  placeReader,
  servicesNaming,
} from "../../../model/service/affinity.ts";
import { type AffinityKind, affinityLabel } from "../../../model/service/options/affinity.ts";
import { reasonToStay } from "../../../model/service/relocation.ts";
import { hostnameOf } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { nodesOfTasks } from "../../../scheduler/core/affinity.ts";
import { rpcError } from "../errors.ts";

/**
 * Checks the labels `swarmd.near` and `swarmd.apart`. A `Bond` is one such rule, and is hard unless it ends
 * in `:soft`. Its `unit` is the node label that defines a place, such as a zone, or "" for a single node.
 */

/**
 * Refuses affinity rules that no placement can meet. Services that the rules name may still be missing,
 * because the docker command line creates the services of a stack in any order.
 */
export function checkAffinity(view: StateView, written: NamedService, present?: NamedSpec): void {
  const rules = new Rules(view, written);
  if (rules.neededBy(written, null).has(written.id)) {
    const why = `service ${written.spec.Name} would wait for its own tasks: remove a rule, or add :soft`;
    throw refused("near", why);
  }
  for (const service of rules.withDependents()) checkTogether(rules, service);
  if (present === undefined) return;
  const had = new Set(bondsOf(view, { id: written.id, spec: present }).filter(isHard).map(keyOf));
  for (const bond of rules.hard(written, "apart")) {
    if (!had.has(keyOf(bond))) checkSeparable(view, written, bond);
  }
}

function isHard({ isSoft }: Bond): boolean {
  return !isSoft;
}

function keyOf({ kind, name, unit }: Bond): string {
  return `${kind} ${name} ${unit}`;
}

/** The hard rules of all services, as they are after the write. */
class Rules {
  readonly #view: StateView;
  readonly #written: NamedService;

  constructor(view: StateView, written: NamedService) {
    this.#view = view;
    this.#written = written;
  }

  hard(service: NamedService, kind: AffinityKind): readonly Bond[] {
    const bonds = ownBonds(this.#view, service, this.#written);
    return bonds.filter(bond => bond.kind === kind && isHard(bond));
  }

  /** By id: all services that must share this one's place of `unit`, directly or not. Null: any unit. */
  neededBy(service: NamedService, unit: string | null): Map<string, NamedService> {
    const needed = new Map<string, NamedService>();
    const unvisited = [service];
    for (let next = unvisited.pop(); next !== undefined; next = unvisited.pop()) {
      for (const { other, unit: ruleUnit } of this.hard(next, "near")) {
        const isWithin = unit === null || ruleUnit === "" || ruleUnit === unit;
        if (other === undefined || !isWithin || needed.has(other.id)) continue;
        needed.set(other.id, other);
        unvisited.push(other);
      }
    }
    return needed;
  }

  /** The written service, and those that need it directly. */
  withDependents(): readonly NamedService[] {
    const { id } = this.#written;
    const needsIt = (service: NamedService): boolean =>
      this.hard(service, "near").some(({ other }) => other?.id === id);
    return [this.#written, ...servicesNaming(this.#view, this.#written).filter(needsIt)];
  }
}

/** Refuses an "apart" rule between two services that "near" rules keep in the same place. */
function checkTogether(rules: Rules, service: NamedService): void {
  const near = rules.hard(service, "near");
  for (const apart of rules.hard(service, "apart")) {
    const isAlsoNear = near.some(
      ({ name, unit }) => name === apart.name && ["", apart.unit].includes(unit),
    );
    if (isAlsoNear) throw contradiction(service, apart);
  }
  for (const unit of new Set(near.map(bond => bond.unit))) {
    const together = rules.neededBy(service, unit).set(service.id, service);
    for (const member of together.values()) {
      for (const bond of rules.hard(member, "apart")) {
        // Skip a rule that names a missing service, or only spreads the member's own tasks.
        if (bond.other === undefined || bond.other.id === member.id) continue;
        const isWithin = unit === "" || unit === bond.unit;
        if (isWithin && together.has(bond.other.id)) throw contradiction(member, bond);
      }
    }
  }
}

function contradiction({ spec }: NamedService, { name }: Bond): Error {
  return refused(
    "apart",
    `it keeps services ${spec.Name} and ${name} apart, and ${affinityLabel("near")} keeps them ` +
      "together: remove a rule, or add :soft",
  );
}

/** Refuses a new "apart" rule if the tasks share a place and neither may leave: a restart would hang. */
function checkSeparable(view: StateView, service: NamedService, { other, unit }: Bond): void {
  if (other === undefined) return;
  const reason = reasonToStay(view, service.spec);
  if (reason === null || reasonToStay(view, other.spec) === null) return;
  const placeOf = placeReader(unit);
  const nodesOf = ({ id }: NamedService) => {
    const tasks = view.tasksOfService(id).filter(task => task.desiredState === "running");
    return nodesOfTasks(view, tasks);
  };
  const isSelf = other.id === service.id;
  const taken = new Set(isSelf ? [] : nodesOf(other).map(placeOf));
  for (const node of nodesOf(service)) {
    if (taken.has(placeOf(node))) {
      const place = unit === "" ? "node" : `the ${unit} of node`;
      throw refused(
        "apart",
        `a task of ${service.spec.Name} shares ${place} ${hostnameOf(node)} with one of ` +
          `${other.spec.Name}, and cannot leave because ${reason}: separate them first ` +
          "(swarmd volume move, or --constraint-add), or add :soft",
      );
    }
    if (isSelf) taken.add(placeOf(node));
  }
}

function refused(kind: AffinityKind, why: string): Error {
  return rpcError("invalid_argument", `label ${affinityLabel(kind)}: ${why}`);
}
