import {
  type Bond,
  bondsOf,
  bondText,
  ownBonds,
  placeReader,
  servicesNaming,
} from "../../model/service/affinity.ts";
import { readService } from "../../model/service/read-service.ts";
import { reasonToStay } from "../../model/service/relocation.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type PlanNote,
  type Planner,
} from "../../model/state/planner.ts";
import { isRebooting } from "../../model/state/reboot.ts";
import type { Node, Service, Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { isPresent, nodesOfTasks } from "../../scheduler/core/affinity.ts";
import { isUnplaced } from "./free-places.ts";
import { nodeOf } from "./nodes.ts";
import { leavesForReboot } from "./reboot.ts";
import { ServiceIndex } from "./service-index.ts";
import { samePlace } from "./service-planner.ts";

/**
 * Marks tasks that break a hard affinity rule, or whose host is about to reboot. `relocation.ts` then
 * replaces them. The scheduler never breaks a hard rule, but a rule may be added later, or the other
 * service may move. The planner's keys are service ids.
 *
 * A rule says that a service runs "near" or "apart" from another one. It is *hard* unless it is a mere
 * preference. A `Bond` is a rule as one of the two services sees it, and `isReverse` means that the other
 * service has declared it. A *place* is the unit that the rule compares: a node, or a group of nodes.
 */
export class AffinityEnforcer implements Planner {
  readonly name = "affinity-enforcer";
  /** The services that declare a hard rule. */
  readonly #labelled = new ServiceIndex(({ spec }) =>
    readService(spec).affinity.some(({ isSoft }) => !isSoft) ? true : null,
  );
  readonly caches = [this.#labelled];

  keysOf(event: RowEvent, view: StateView): Iterable<string> {
    return [...keysOfReboot(event, view), ...this.#keysOfRules(event, view)];
  }

  #keysOfRules(event: RowEvent, view: StateView): Iterable<string> {
    if (event.table === "services") {
      const { before, after } = event;
      if (before?.spec === after?.spec && before?.pendingDelete === after?.pendingDelete) return [];
      return [before, after].flatMap(row => (row === null ? [] : concernedBy(view, row)));
    }
    if (this.#labelled.size === 0) return [];
    if (event.table === "tasks") {
      const { before, after } = event;
      if (placementKey(before) === placementKey(after)) return [];
      const service = view.table("services").get((after ?? before)?.serviceId ?? "");
      return service === undefined ? [] : concernedBy(view, service);
    }
    if (event.table !== "nodes" && event.table !== "access") return [];
    if (event.table === "nodes" && event.before && event.after) {
      if (samePlace(event.before, event.after)) return [];
    }
    const labelled = this.#labelled.ids.flatMap(id => view.table("services").get(id) ?? []);
    return labelled.flatMap(service => concernedBy(view, service));
  }

  allKeys(view: StateView): Iterable<string> {
    return [...view.table("services").all()].map(({ id }) => id);
  }

  plan(view: StateView, key: string, { nowMs }: PlanContext): Plan {
    const service = view.table("services").get(key);
    if (service === undefined || service.pendingDelete) return EMPTY_PLAN;
    const misplaced = misplacedTasks(view, service);
    const changes: Change[] = [];
    const notes: PlanNote[] = [];
    for (const task of view.tasksOfService(key)) {
      const { id, relocation, desiredState } = task;
      const bond = misplaced.get(id);
      const mustLeave = bond !== undefined || leavesForReboot(view, task);
      if (mustLeave && !relocation) {
        const fields = { relocation: { nodeId: "", sinceMs: nowMs } };
        changes.push({ op: "patch", table: "tasks", id, fields });
        const where = bond?.kind === "near" ? "near" : "apart from";
        const why = bond ? `to run ${where} ${bondText(bond)}` : "because its host reboots";
        notes.push({ kind: "task", id, text: `moves ${why}` });
      } else if (!mustLeave && relocation?.nodeId === "" && isWanted(desiredState)) {
        // The task need not leave any more. This planner's marks have an empty node id. A mark that names a
        // node was set by a rebalancing, and stays.
        changes.push({ op: "patch", table: "tasks", id, fields: { relocation: null } });
      }
    }
    return { changes, wakeAtMs: null, notes };
  }
}

function keysOfReboot(event: RowEvent, view: StateView): readonly string[] {
  if (event.table === "tasks" && event.after !== null && event.after.serviceId !== "") {
    return isRebooting(nodeOf(view, event.after.nodeId)) ? [event.after.serviceId] : [];
  }
  if (event.table !== "nodes" || isRebooting(event.before) === isRebooting(event.after)) return [];
  return view
    .tasksOfNode(event.id)
    .map(({ serviceId }) => serviceId)
    .filter(id => id !== "");
}

/** The ids of the service and of all services that a rule connects it with. Empty without such rules. */
function concernedBy(view: StateView, service: Service): readonly string[] {
  const named = ownBonds(view, service).map(({ other }) => other?.id ?? service.id);
  const others = [...named, ...servicesNaming(view, service).map(({ id }) => id)];
  return others.length === 0 ? [] : [service.id, ...others];
}

/** Encodes all that this planner reads of a task, so that other changes can be ignored. */
function placementKey(task: Task | null): string {
  if (task === null || !isWanted(task.desiredState)) return "";
  return `${occupiesNode(task)} ${isUnplaced(task)} ${Boolean(task.relocation)}`;
}

/** The tasks of the service that must leave their nodes, by id, each with a rule (`Bond`) that it breaks. */
function misplacedTasks(view: StateView, service: Service): ReadonlyMap<string, Bond> {
  const misplaced = new Map<string, Bond>();
  const bonds = bondsOf(view, service).filter(bond => mustMoveFor(view, bond));
  if (bonds.length === 0 || reasonToStay(view, service.spec) !== null) return misplaced;
  const tasks = view.tasksOfService(service.id).filter(task => isPresent(view, task));
  // If two replicas must not share a place, the first in this order stays. So sort by age, but put tasks that
  // are already leaving last, so that they keep leaving.
  tasks.sort((a, b) => Number(!b.relocation) - Number(!a.relocation) || compareByAge(a, b));
  for (const bond of bonds) {
    const violates = violationTest(view, service, bond);
    for (const { id, nodeId } of tasks) {
      const node = nodeOf(view, nodeId);
      if (node !== undefined && !misplaced.has(id) && violates(node)) misplaced.set(id, bond);
    }
  }
  return misplaced;
}

/**
 * Whether this service must move to meet a hard rule. The service that declares the rule moves. For an
 * "apart" rule, the other service moves if the declaring one cannot.
 */
function mustMoveFor(view: StateView, { kind, isSoft, isReverse, other }: Bond): boolean {
  if (isSoft || other === undefined) return false;
  return !isReverse || (kind === "apart" && reasonToStay(view, other.spec) !== null);
}

/** Returns a test of whether a task on a node breaks the rule. It has state: call it once per task. */
function violationTest(view: StateView, service: Service, bond: Bond): (node: Node) => boolean {
  const placeOf = placeReader(bond.unit);
  // A rule that names its own service keeps its replicas apart: the first task in each place stays.
  if (bond.other?.id === service.id) {
    const seen = new Set<string>();
    return node => {
      const place = placeOf(node);
      const isTaken = seen.has(place);
      seen.add(place);
      return isTaken;
    };
  }
  const others = view.tasksOfService(bond.other?.id ?? "");
  const placesOf = (tasks: readonly Task[]) => new Set(nodesOfTasks(view, tasks).map(placeOf));
  if (bond.kind === "apart") {
    const taken = placesOf(others.filter(({ relocation }) => !relocation));
    return node => taken.has(placeOf(node));
  }
  // The rule is "near". Wait until all tasks of the other service have a node, because one of them may still
  // get this node.
  const isSettled = !others.some(task => isWanted(task.desiredState) && isUnplaced(task));
  const served = placesOf(others);
  return node => isSettled && served.size > 0 && !served.has(placeOf(node));
}
