import { assert } from "../../../base/errors.ts";
import { RngIdSource } from "../../../base/ids.ts";
import { SeededRng } from "../../../base/rng.ts";
import { compareText } from "../../../base/text.ts";
import type {
  NodePlan,
  PlannedNode,
  PlannedWait,
  ServicePlan,
  TasksPlan,
} from "../../../model/answers/service-plan.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { withParallelism } from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { ReadDueTimes } from "../../../model/service/schedule.ts";
import { currentRun, startRun } from "../../../model/service/schedule-state.ts";
import type { Change, TransactionResult } from "../../../model/state/change.ts";
import { inParts } from "../../../model/state/change.ts";
import { earliest, type Planner, PlannerCaches } from "../../../model/state/planner.ts";
import type { Availability, Node, Service, Task } from "../../../model/state/rows.ts";
import {
  compareTaskStates,
  isTerminal,
  isWanted,
  type TaskState,
} from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { waitText } from "../../../orchestrator/core/dependency-wait.ts";
import { newPlanners } from "../../../orchestrator/core/planners.ts";
import { isUpdating } from "../../../orchestrator/core/update.ts";
import { applyTransaction } from "../../../state/core/apply.ts";
import type { StateTables } from "../../../state/core/tables.ts";
import { rpcError } from "../errors.ts";
import { nodeHostname } from "../lookup.ts";
import { copyOfState, type Pause } from "./state-copy.ts";

/** A rehearsal is the dry run behind `swarmd plan`: it shows where tasks would go after a change. */

const COPIED_TABLES = [
  "cluster",
  "members",
  "nodes",
  "services",
  "serviceSpecs",
  "networks",
  "volumes",
  "access",
] as const;
/** Limit of planning rounds. Then the rehearsal returns what it has. */
const ROUNDS_MAX = 2_000;
/** Services with more tasks are refused, because each round examines all of them. */
export const REHEARSED_TASKS_MAX = 20_000;
/** Largest number of steps of an update. Longer updates use larger steps. */
const UPDATE_STEPS_MAX = 100;

/** The spec with fewer, larger update steps. They lead to the same nodes and take less time. */
export function rehearsedSpec(spec: NamedSpec, tasks: number): NamedSpec {
  return withParallelism(spec, Math.ceil(tasks / UPDATE_STEPS_MAX));
}

/** Throws failed_precondition if the service has too many tasks for a rehearsal. */
export function refuseLarge(spec: NamedSpec): void {
  const { replicas, concurrent, completions } = readService(spec);
  refuseMany(Math.max(replicas, concurrent, completions));
}

function refuseMany(tasks: number): void {
  if (tasks <= REHEARSED_TASKS_MAX) return;
  const text = `${tasks} tasks are too many to plan: the limit is ${REHEARSED_TASKS_MAX}`;
  throw rpcError("failed_precondition", text);
}

interface RehearsalContext {
  readonly view: StateView;
  readonly nowMs: number;
  readonly pause: Pause;
}

/** A planner, and the keys (usually ids of services or nodes) that it plans in the rehearsal. */
interface PlannerKeys {
  readonly planner: Planner;
  readonly keys: Set<string>;
}

/** The services and the node that a rehearsal plans. */
interface Subject {
  readonly serviceIds: readonly string[];
  readonly nodeId?: string;
}

/** No schedule is ever due in a rehearsal, so that simulated time starts no unrelated runs of cron jobs. */
const NEVER_DUE: ReadDueTimes = () => ({ next: () => null, latest: () => null });

/**
 * Runs the leader's planners on a copy of the state that contains a change. Simulated nodes carry out all
 * orders at once. Only tasks of the given services are planned. Nothing reaches the real state.
 */
class Rehearsal {
  readonly state: StateTables;
  readonly #serviceIds: readonly string[];
  readonly #subjects: ReadonlySet<string | undefined>;
  readonly #planners: readonly PlannerKeys[];
  readonly #caches: PlannerCaches;
  readonly #ids = new RngIdSource(new SeededRng(1));
  readonly #pause: Pause;
  #nowMs: number;

  /** @param copy - a copy of the state that the rehearsal may change. */
  constructor(
    copy: StateTables,
    { serviceIds, nodeId }: Subject,
    { nowMs, pause }: RehearsalContext,
  ) {
    this.state = copy;
    this.#serviceIds = serviceIds;
    this.#nowMs = nowMs;
    this.#pause = pause;
    this.#subjects = new Set([...serviceIds, nodeId]);
    const planners = newPlanners(NEVER_DUE);
    this.#planners = planners.map(planner => ({ planner, keys: new Set() }));
    this.#caches = new PlannerCaches(planners);
    this.#caches.reset(copy);
    for (const part of this.#planners) this.#mark(part, part.planner.allKeys(copy));
  }

  /** By service id: why the allocator gives the service no ports or addresses. */
  readonly refusals = new Map<string, string>();

  async run(): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const { changed, wakeAtMs } = await this.#plan();
      const haveNodesActed = await this.#simulateNodes();
      const isPlannerDue = wakeAtMs !== null && wakeAtMs <= this.#nowMs;
      if (haveNodesActed || changed || isPlannerDue) continue;
      // Advance the clock only if an update's delay is the only thing to wait for.
      if (!this.isUpdating() || wakeAtMs === null || this.waiting().length > 0) return;
      this.#nowMs = wakeAtMs;
    }
  }

  /** Starts a run of a service on a schedule, to see where its tasks would go. */
  async startScheduled(serviceId: string): Promise<void> {
    const service = this.state.table("services").get(serviceId);
    const schedule = service?.schedule ?? null;
    if (service === undefined || schedule === null || currentRun(service) !== null) return;
    const fields = startRun(service, schedule, this.#nowMs);
    await this.apply([{ op: "patch", table: "services", id: service.id, fields }]);
  }

  /** Skips the service's wait for its dependencies, to place its tasks. Returns what it would wait for. */
  async startWaiting(serviceId: string, view: StateView): Promise<string | null> {
    const service = this.state.table("services").get(serviceId);
    if (!service?.startWait) return null;
    const fields = { startWait: null };
    await this.apply([{ op: "patch", table: "services", id: serviceId, fields }]);
    return waitText(view, service, this.#nowMs);
  }

  isUpdating(): boolean {
    const services = this.#serviceIds.map(id => this.state.table("services").get(id));
    return services.some(service => service !== undefined && isUpdating(service));
  }

  tasks(): readonly Task[] {
    return tasksOf(this.state, this.#serviceIds);
  }

  /** Tasks that should run and have no node. */
  waiting(): readonly Task[] {
    return this.tasks().filter(task => isWanted(task.desiredState) && !isPlaced(task));
  }

  async #plan(): Promise<{ readonly changed: boolean; readonly wakeAtMs: number | null }> {
    let changed = false;
    let wakeAtMs: number | null = null;
    for (const { planner, keys } of this.#planners) {
      for (const key of [...keys]) {
        await this.#pause();
        const plan = planner.plan(this.state, key, { nowMs: this.#nowMs, ids: this.#ids });
        await this.apply(plan.changes);
        changed ||= plan.changes.length > 0;
        wakeAtMs = earliest(wakeAtMs, plan.wakeAtMs);
        if (planner.name !== "service-allocator") continue;
        if (plan.notes.length === 0) this.refusals.delete(key);
        else this.refusals.set(key, plan.notes.map(({ text }) => text).join("; "));
      }
    }
    return { changed, wakeAtMs };
  }

  /** Simulates the nodes. Returns false if no task has changed. */
  async #simulateNodes(): Promise<boolean> {
    const changes: Change[] = [];
    for (const task of this.tasks()) {
      if (task.seeksVolumes === true) {
        // The task waits for a search of its volumes on the nodes. A rehearsal uses the stored records.
        changes.push({ op: "patch", table: "tasks", id: task.id, fields: { seeksVolumes: false } });
      }
      const state = nextState(task);
      if (state === null || state === task.status.state) continue;
      const status = { ...task.status, state, timestampMs: this.#nowMs };
      changes.push({ op: "taskStatus", id: task.id, status });
    }
    await this.apply(changes);
    return changes.length > 0;
  }

  /** Applies the change that the user wants planned. Throws as a write would, such as for a taken name. */
  async request(changes: readonly Change[]): Promise<void> {
    const result = this.#commit(changes);
    if (!result.ok) throw rpcError(result.code, result.message);
    await this.#pause();
  }

  async apply(changes: readonly Change[]): Promise<void> {
    for (const part of inParts(changes)) {
      const result = this.#commit(part);
      assert(result.ok, `a rehearsed plan fits its own state: ${result.ok ? "" : result.message}`);
      await this.#pause();
    }
  }

  #commit(changes: readonly Change[]): TransactionResult {
    const tx = { nowMs: this.#nowMs, changes };
    const { result, commit } = applyTransaction(this.state, tx, this.state.index + 1);
    const events = commit?.events ?? [];
    for (const event of events) this.#caches.observe(event, this.state);
    for (const part of this.#planners) {
      for (const event of events) this.#mark(part, part.planner.keysOf(event, this.state));
    }
    return result;
  }

  /** Adds keys for the planner to plan, except the ids of services and nodes that are not rehearsed. */
  #mark(part: PlannerKeys, keys: Iterable<string>): void {
    for (const key of keys) {
      const row = this.state.table("services").get(key) ?? this.state.table("nodes").get(key);
      if (row === undefined || this.#subjects.has(key)) part.keys.add(key);
    }
  }
}

function isPlaced(task: Task): boolean {
  return task.nodeId !== "" && compareTaskStates(task.status.state, "assigned") >= 0;
}

/** The next state of the task on a simulated node; null if it stays. */
function nextState(task: Task): TaskState | null {
  if (isTerminal(task.status.state)) return null;
  if (!isWanted(task.desiredState)) return "shutdown";
  if (!isPlaced(task)) return null;
  if (task.desiredState === "complete") return "complete";
  const wanted = task.desiredState === "running" ? "running" : "ready";
  return compareTaskStates(task.status.state, wanted) < 0 ? wanted : null;
}

/** Returns where the tasks of a service would go after these changes, and why some have no node. */
export async function rehearse(
  context: RehearsalContext,
  serviceId: string,
  changes: readonly Change[],
): Promise<ServicePlan> {
  const { view } = context;
  // The view may change during the rehearsal.
  const before = [...view.tasksOfService(serviceId)];
  const name = view.table("services").get(serviceId)?.spec.Name;
  const companions = name === undefined ? [] : view.companionsOf(name);
  const ids = [serviceId, ...companions.map(({ id }) => id)];
  const rehearsal = new Rehearsal(
    await copyOfState(context, COPIED_TABLES),
    { serviceIds: ids },
    context,
  );
  await rehearsal.request(changes);
  await rehearsal.startScheduled(serviceId);
  const waits = await rehearsal.startWaiting(serviceId, view);
  await rehearsal.run();
  const service = rehearsal.state.table("services").get(serviceId)?.spec.Name ?? "";
  const isOwn = (task: Task): boolean => task.serviceId === serviceId;
  const waiting = rehearsal.waiting().filter(isOwn);
  const outcome = outcomeOf(rehearsal, before, rehearsal.tasks().filter(isOwn), waiting);
  return { service, ...outcome, ...(waits !== null && { waits }) };
}

/** Returns where tasks would go if the node had this availability. Omits tasks that waited already. */
export async function rehearseNode(
  context: RehearsalContext,
  node: Node,
  Availability: Availability,
): Promise<NodePlan> {
  const { view } = context;
  const serviceIds = [...view.table("services").all()]
    .filter(service => isAffected(view, service, node))
    .map(({ id }) => id);
  // The view may change during the rehearsal.
  const before = tasksOf(view, serviceIds);
  refuseMany(before.length);
  const rehearsal = new Rehearsal(
    await copyOfState(context, COPIED_TABLES),
    { serviceIds, nodeId: node.id },
    context,
  );
  const spec = { ...node.spec, Availability };
  await rehearsal.apply([{ op: "patch", table: "nodes", id: node.id, fields: { spec } }]);
  await rehearsal.run();
  const waited = new Set(before.filter(task => !isPlaced(task)).map(({ id }) => id));
  const waiting = rehearsal.waiting().filter(({ id }) => !waited.has(id));
  const after = rehearsal.tasks();
  const { added, removed } = fatesOf(before, after);
  const replicas = new Set(added.map(({ serviceId, slot }) => `${serviceId}.${slot}`));
  const recreated = removed.filter(
    ({ serviceId, slot }) =>
      replicas.has(`${serviceId}.${slot}`) &&
      readService(rehearsal.state.table("services").get(serviceId)?.spec).keepsContainer,
  );
  return {
    ...outcomeOf(rehearsal, before, after, waiting),
    starting: serviceNames(added),
    stopping: serviceNames(removed),
    recreated: serviceNames(recreated),
  };
}

function serviceNames(tasks: readonly Task[]): readonly string[] {
  return [...new Set(tasks.map(({ serviceName }) => serviceName))].sort(compareText);
}

/** Whether the service is global, has tasks on the node, or has tasks that wait for a node. */
function isAffected(view: StateView, { id, spec }: Service, node: Node): boolean {
  if (readService(spec).isGlobal) return true;
  const wanted = view.tasksOfService(id).filter(task => isWanted(task.desiredState));
  return wanted.some(task => task.nodeId === node.id || !isPlaced(task));
}

function outcomeOf(
  rehearsal: Rehearsal,
  before: readonly Task[],
  after: readonly Task[],
  waiting: readonly Task[],
): TasksPlan {
  return {
    nodes: plannedNodes(rehearsal.state, before, after),
    waiting: plannedWaits(rehearsal.state, waiting, rehearsal.refusals),
    unfinished: rehearsal.isUpdating(),
  };
}

function tasksOf(view: StateView, serviceIds: readonly string[]): readonly Task[] {
  return serviceIds.flatMap(id => view.tasksOfService(id));
}

function isAlive(task: Task): boolean {
  return isWanted(task.desiredState) && isPlaced(task) && !isTerminal(task.status.state);
}

const FATES = ["kept", "added", "removed"] as const;

/** What becomes of the tasks. One that has waited, and gets a node, counts as added. */
function fatesOf(
  before: readonly Task[],
  after: readonly Task[],
): Readonly<Record<(typeof FATES)[number], readonly Task[]>> {
  const old = new Set(before.filter(isPlaced).map(({ id }) => id));
  const remaining = after.filter(task => isWanted(task.desiredState) && isPlaced(task));
  const stay = new Set(remaining.map(({ id }) => id));
  const alive = before.filter(isAlive);
  return {
    kept: alive.filter(({ id }) => stay.has(id)),
    added: remaining.filter(({ id }) => !old.has(id)),
    removed: alive.filter(({ id }) => !stay.has(id)),
  };
}

function plannedNodes(
  view: StateView,
  before: readonly Task[],
  after: readonly Task[],
): readonly PlannedNode[] {
  const fates = fatesOf(before, after);
  const nodes = new Map<string, { kept: number; added: number; removed: number }>();
  const of = ({ nodeId }: Task): { kept: number; added: number; removed: number } =>
    nodes.getOrInsertComputed(nodeId, () => ({ kept: 0, added: 0, removed: 0 }));
  for (const fate of FATES) for (const task of fates[fate]) of(task)[fate] += 1;
  return [...nodes]
    .map(([nodeId, counts]) => ({ nodeId, hostname: nodeHostname(view, nodeId), ...counts }))
    .sort((a, b) => compareText(a.hostname, b.hostname) || compareText(a.nodeId, b.nodeId));
}

function plannedWaits(
  view: StateView,
  waiting: readonly Task[],
  refusals: ReadonlyMap<string, string>,
): readonly PlannedWait[] {
  const byReason = Map.groupBy(
    waiting,
    ({ serviceId, status }) => refusals.get(serviceId) || status.err || status.message,
  );
  return [...byReason].map(([reason, tasks]) => {
    const placed = tasks.filter(({ nodeId }) => nodeId !== "");
    const nodes = placed.map(({ nodeId }) => nodeHostname(view, nodeId)).sort();
    return { tasks: tasks.length, reason, nodes };
  });
}
