import type { NamedSpec } from "../../model/api/service-spec.ts";
import { fixedHostname } from "../../model/service/container-hostname.ts";
import { localMounts } from "../../model/service/local-volumes.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import { patchOf } from "../../model/state/change.ts";
import type {
  Plan,
  PlanContext,
  PlanNote,
  Planner,
  PlannerCache,
} from "../../model/state/planner.ts";
import { EMPTY_PLAN, earliest } from "../../model/state/planner.ts";
import type { Task, TaskStatus } from "../../model/state/rows.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { PENDING_MESSAGE, waitReason } from "../../model/state/wait-reasons.ts";
import { holdOnTask } from "../../model/volumes/holds.ts";
import { delayingRestore } from "../../model/volumes/moves.ts";
import { awaitsContainer, chooseContainer, nodeOfContainer } from "./adoption.ts";
import { Affinity, neededFirst } from "./affinity.ts";
import { ClusterTracker } from "./cluster-info.ts";
import { dependsOnData } from "./data-need.ts";
import {
  DataPlacement,
  dataRefusal,
  rejectsTasks,
  type VolumeFacts,
  type Wait,
} from "./data-placement.ts";
import { type Explanation, explain, nodeUnsuitable, noSuitableNode } from "./explain.ts";
import { lastResorts } from "./failures.ts";
import { refusedBy } from "./filters.ts";
import { failoverTasks, holdRoom } from "./held-room.ts";
import type { NodeInfo } from "./node-info.ts";
import { PairDemands } from "./pair-demand.ts";
import { PendingServices, type ServiceProgress } from "./pending.ts";
import { claimNode, type Placement, placeTasks } from "./placement.ts";
import type { ServiceQueue, VersionQueue } from "./service-queue.ts";
import { filtersOf, Survey, type TaskGroup } from "./survey.ts";

/**
 * The planner loop plans by key, and the scheduler has only this one. All services share the nodes'
 * resources, so one plan must follow the other: two at the same time could give out the same resources.
 */
export const SCHEDULER_KEY = "cluster";

/**
 * Limit of changes in one plan. The next plan continues, so that no plan blocks the loop for long.
 */
export const CHANGES_PER_PLAN_MAX = 1_000;

/**
 * Limits of "visits" in one plan. A visit is one examination of a node or of a task, and a task takes about
 * a tenth of the time of a node. These limits keep usual plans short. If a plan is slow anyway,
 * `PlanContext.isTimeUp` ends it.
 */
const NODE_VISITS_PER_PLAN_MAX = 10_000;
const TASK_VISITS_PER_PLAN_MAX = 100_000;
/** Reading a task from the state costs as much as examining this many tasks. */
const VISITS_PER_TASK_READ = 40;
/** Each volume of a task costs as much as examining this many tasks. */
const VISITS_PER_VOLUME = 10;
/** Limit of tasks read in one plan while nodes are read from the state. */
const NODE_TASK_READS_PER_PLAN_MAX = 10_000;

/** The limits of one plan. */
export interface PlanLimits {
  readonly changes: number;
  readonly nodeVisits: number;
  readonly taskVisits: number;
  readonly nodeTaskReads: number;
  /**
   * The limits start low and reach their full size after this many plans. A new leader's first plans run
   * at a tenth of the later speed, because Node.js has not optimized the code yet.
   */
  readonly plansToWarmUp: number;
}

export const PLAN_LIMITS: PlanLimits = {
  changes: CHANGES_PER_PLAN_MAX,
  nodeVisits: NODE_VISITS_PER_PLAN_MAX,
  taskVisits: TASK_VISITS_PER_PLAN_MAX,
  nodeTaskReads: NODE_TASK_READS_PER_PLAN_MAX,
  plansToWarmUp: 8,
};

/** The part of a limit that the plan with this number, starting at 1, may use. */
function portionOf(limit: number, { plansToWarmUp }: PlanLimits, plan: number): number {
  return Math.ceil(limit * Math.min(1, plan / plansToWarmUp));
}

function limitsOf(limits: PlanLimits, plan: number): PlanLimits {
  return {
    ...limits,
    changes: portionOf(limits.changes, limits, plan),
    nodeVisits: portionOf(limits.nodeVisits, limits, plan),
    taskVisits: portionOf(limits.taskVisits, limits, plan),
  };
}

/**
 * A waiting task stores an explanation, such as "insufficient resources on 3 nodes". If only its numbers
 * change, it is updated at most this often. The interval grows by this much for every EXPLAIN_REFRESH_TASKS
 * tasks that share the explanation. Otherwise a full cluster with many waiting tasks would write all the
 * time.
 */
export const EXPLAIN_REFRESH_MS = 10_000;
const EXPLAIN_REFRESH_TASKS = 1_000;

const ASSIGNED_MESSAGE = "scheduler assigned task to node";
const CONFIRMED_MESSAGE = "scheduler confirmed task can run on preassigned node";

/** Keeps the last `Survey`, the ranking of the nodes for one group of tasks, while it is valid. */
class SurveyCache {
  readonly #cluster: ClusterTracker;
  #survey: Survey | null = null;

  constructor(cluster: ClusterTracker) {
    this.#cluster = cluster;
  }

  clear(): void {
    this.#survey = null;
  }

  /** Returns a survey for the group, with all changes of nodes applied. */
  of(group: TaskGroup): Survey {
    const { touched } = this.#cluster;
    if (this.#survey?.isOf(group)) for (const id of touched) this.#survey.refresh(id);
    else this.#survey = new Survey(group, this.#cluster);
    touched.clear();
    return this.#survey;
  }
}

/**
 * Chooses nodes for PENDING tasks (SwarmKit manager/scheduler). A task of a replicated service gets
 * the best node that passes its filters. A task of a global service has a node already, which is
 * only checked. A task without a suitable node stays PENDING, with the reason.
 */
export class Scheduler implements Planner, PlannerCache {
  readonly name = "scheduler";
  readonly caches = [this];
  /**
   * The changes of a plan need not be committed together: each expects a certain version of its task, and
   * no two use the same resources.
   */
  readonly changesAreIndependent = true;
  readonly #limits: PlanLimits;
  readonly #pairs = new PairDemands();
  readonly #nodes = new ClusterTracker();
  readonly #surveys = new SurveyCache(this.#nodes);
  readonly #pending = new PendingServices();
  /** Changes that may give a waiting task its node. */
  readonly #relevant = new WeakSet<RowEvent>();
  /** Number of plans that read nodes, and of plans that placed tasks. */
  #reads = 0;
  #plans = 0;

  constructor(limits: PlanLimits = PLAN_LIMITS) {
    this.#limits = limits;
  }

  reset(view: StateView): void {
    this.#pending.reset(view);
    this.#nodes.reset();
    this.#surveys.clear();
  }

  observe(event: RowEvent, view: StateView): void {
    this.#nodes.observe(event, view);
    if (this.#pending.observe(event)) this.#relevant.add(event);
  }

  keysOf(event: RowEvent): Iterable<string> {
    return this.#relevant.has(event) ? [SCHEDULER_KEY] : [];
  }

  allKeys(): Iterable<string> {
    return [SCHEDULER_KEY];
  }

  plan(view: StateView, key: string, ctx: PlanContext): Plan {
    if (key !== SCHEDULER_KEY) return EMPTY_PLAN;
    const { isTimeUp = () => false } = ctx;
    const due = this.#pending.due(ctx.nowMs);
    if (due.length === 0) return { ...EMPTY_PLAN, wakeAtMs: this.#pending.nextRefreshMs() };
    this.#reads += 1;
    const readsMax = portionOf(this.#limits.nodeTaskReads, this.#limits, this.#reads);
    if (!this.#nodes.read(view, readsMax)) return { ...EMPTY_PLAN, wakeAtMs: ctx.nowMs };
    this.#plans += 1;
    const limits = limitsOf(this.#limits, this.#plans);
    const tools = { cluster: this.#nodes, surveys: this.#surveys, demands: this.#pairs };
    const pass = new Pass({ view, nowMs: ctx.nowMs, limits, isTimeUp }, tools);
    let left = due.length;
    let unfinished = false;
    const coming = failoverTasks(view);
    // When a node is lost, its tasks with a standby move to the node with the copy of their volumes.
    // `holdRoom` reserves their resources there, so that other tasks do not take them. If such services are
    // due themselves, this plan is only for them, and reserves nothing.
    const first =
      coming.length === 0 ? [] : due.filter(id => coming.some(task => task.serviceId === id));
    try {
      if (first.length === 0) holdRoom(this.#nodes, coming);
      for (const serviceId of neededFirst(view, first.length > 0 ? first : due)) {
        ctx.onService?.(serviceId);
        const outcome = pass.planService(serviceId, this.#pending.queueOf(serviceId));
        this.#pending.planned(serviceId, outcome);
        left -= 1;
        unfinished = outcome.unfinished;
        if (unfinished || pass.exhausted) break;
      }
    } finally {
      this.#nodes.release();
    }
    const more = left > 0 || unfinished || pass.exhausted;
    const wakeAtMs = earliest(more ? ctx.nowMs : null, this.#pending.nextRefreshMs());
    return { changes: pass.changes, wakeAtMs, notes: pass.notes };
  }
}

interface PassOptions {
  readonly view: StateView;
  readonly nowMs: number;
  readonly limits: PlanLimits;
  readonly isTimeUp: () => boolean;
}

interface PassTools {
  readonly cluster: ClusterTracker;
  readonly surveys: SurveyCache;
  readonly demands: PairDemands;
}

type Tasks = Iterable<Task> & { readonly size: number };

/**
 * One planning pass over the services that are due. It groups the waiting tasks of a service by spec
 * version, and places each group by its volumes, by its stopped containers or by a survey of the nodes. The
 * pass ends at a limit of `PlanLimits`, and the next plan continues.
 */
class Pass {
  readonly changes: Change[] = [];
  readonly notes: PlanNote[] = [];
  readonly #view: StateView;
  readonly #nowMs: number;
  readonly #limits: PlanLimits;
  readonly #isTimeUp: () => boolean;
  readonly #tools: PassTools;
  readonly #cluster: ClusterTracker;
  readonly #data: DataPlacement;
  /** Groups that have found no node in this pass. */
  readonly #refused = new Map<TaskGroup, Explanation>();
  #nodeVisits = 0;
  #taskVisits = 0;
  #unfinished = false;
  #hasAffinity = false;
  #refreshAtMs: number | null = null;

  constructor({ view, nowMs, limits, isTimeUp }: PassOptions, tools: PassTools) {
    this.#view = view;
    this.#nowMs = nowMs;
    this.#limits = limits;
    this.#isTimeUp = isTimeUp;
    this.#tools = tools;
    this.#cluster = tools.cluster;
    this.#data = new DataPlacement({
      view,
      cluster: tools.cluster,
      choose: (group, task) => this.#choose(group, task),
      besideContainer: (group, task) => this.#besideContainer(group, task),
    });
  }

  get exhausted(): boolean {
    const { nodeVisits, taskVisits } = this.#limits;
    const isFull = this.#nodeVisits >= nodeVisits || this.#taskVisits >= taskVisits;
    return isFull || this.#changesLeft === 0 || this.#isTimeUp();
  }

  get #changesLeft(): number {
    return Math.max(0, this.#limits.changes - this.changes.length);
  }

  planService(serviceId: string, queue: ServiceQueue): ServiceProgress {
    const changesBefore = this.changes.length;
    this.#refreshAtMs = null;
    this.#unfinished = false;
    this.#hasAffinity = false;
    if (!this.#read(serviceId, queue)) this.#unfinished = true;
    else {
      for (const version of queue.versions()) {
        if (!this.#unfinished) this.#planVersion(serviceId, version, queue);
      }
    }
    return {
      waiting: queue.waiting > 0 || !queue.complete,
      unfinished: this.#unfinished || this.#changesLeft === 0,
      changed: this.changes.length > changesBefore,
      refreshAtMs: this.#refreshAtMs,
      hasAffinity: this.#hasAffinity,
    };
  }

  /** Returns false if there was too much to read in one plan. */
  #read(serviceId: string, queue: ServiceQueue): boolean {
    const visits = Math.max(0, this.#limits.taskVisits - this.#taskVisits);
    const tasksMax = Math.ceil(visits / VISITS_PER_TASK_READ);
    this.#taskVisits += VISITS_PER_TASK_READ * queue.read(this.#view, serviceId, tasksMax);
    this.#taskVisits += queue.waiting;
    return queue.complete;
  }

  /** Places the waiting tasks of one spec version: `bound` ones have a node already, `free` ones do not. */
  #planVersion(serviceId: string, version: VersionQueue, queue: ServiceQueue): void {
    const { specVersion, bound, free } = version;
    const first = bound.first() ?? free.first();
    if (first === undefined || isObsolete(this.#view, first)) return;
    const spec = specOfTask(this.#view, first)?.spec;
    if (spec === undefined) return;
    const demand = this.#tools.demands.of(this.#view, spec);
    const last = lastResorts(queue.failed(), free, { specVersion, nowMs: this.#nowMs });
    const affinity = this.#affinityOf(serviceId);
    this.#hasAffinity = affinity !== null;
    const avoided = this.#tools.cluster.avoided(this.#view);
    const group: TaskGroup = { serviceId, demand, lastResorts: last, avoided, affinity };
    const reusesContainers = readService(spec).keepsContainer;
    const placeable = (tasks: Tasks): Tasks =>
      reusesContainers ? this.#holdForContainers(tasks) : tasks;
    // These tasks may be tied to the node with their data, or have to wait until that data is usable.
    const isPlacedByData =
      first.stateful === true ||
      dependsOnData(this.#view, spec) ||
      holdOnTask(this.#view, first, "start", "") !== undefined ||
      delayingRestore(this.#view, spec) !== undefined;
    if (isPlacedByData) {
      this.#planByData(group, spec, [...placeable(bound), ...placeable(free)]);
      return;
    }
    // Each step may set `#unfinished`, which leaves the rest to the next plan: at a limit, or if a
    // placement has changed which nodes meet the affinity rules.
    this.#planPreassigned(group, placeable(bound));
    const others =
      reusesContainers && !this.#unfinished ? this.#planByContainer(group, placeable(free)) : free;
    if (!this.#unfinished) this.#planGroup(group, others);
  }

  /** Writes the reason to the tasks that wait for an old container. Returns the others. */
  #holdForContainers(tasks: Tasks): Tasks {
    const others = new Set<Task>();
    const message = waitReason("container", {});
    for (const task of tasks) {
      if (!awaitsContainer(this.#view, task)) others.add(task);
      else if (task.status.message !== message && this.#changesLeft > 0)
        this.changes.push(patchOf("tasks", task, { status: { ...task.status, message, err: "" } }));
    }
    return others;
  }

  /** Assigns tasks to the nodes of their stopped containers. Returns the tasks that need another node. */
  #planByContainer(group: TaskGroup, tasks: Tasks): Tasks {
    const others = new Set<Task>();
    for (const task of tasks) {
      if (this.#changesLeft === 0 || this.#unfinished) break;
      const info = this.#besideContainer(group, task);
      if (info === null) others.add(task);
      else {
        this.#assign(claimNode(this.#cluster, group, task, info), ASSIGNED_MESSAGE);
        this.#unfinished = group.affinity?.isOutdatedBy(info) === true;
      }
    }
    return others;
  }

  /** The node of the task's stopped container, unless it does not fit, is sick or rejects tasks. */
  #besideContainer(group: TaskGroup, task: Task): NodeInfo | null {
    const nodeId = nodeOfContainer(this.#view, task);
    if (nodeId === null || group.avoided.has(nodeId)) return null;
    if (group.lastResorts.has(nodeId) && rejectsTasks(this.#view, task, nodeId)) return null;
    const info = this.#cluster.get(nodeId);
    return info !== undefined && dataRefusal(group, info) === null ? info : null;
  }

  /** The service's current affinity rules, which apply to the tasks of all its versions. */
  #affinityOf(serviceId: string): Affinity | null {
    const service = this.#view.table("services").get(serviceId);
    if (service === undefined) return null;
    return Affinity.of(this.#view, service, id => this.#cluster.nodesWith(id));
  }

  /** Each of these tasks may need another node, so they are placed one by one. */
  #planByData(group: TaskGroup, spec: NamedSpec, tasks: readonly Task[]): void {
    const changesBefore = this.changes.length;
    const volumes = localMounts(readService(spec), []).length;
    for (const [examined, task] of tasks.entries()) {
      // At the limit, stop only if most examined tasks have changed. The next plan starts again with the
      // tasks that still wait. If those alone used up the limit, it would never reach the tasks after them.
      const changed = this.changes.length - changesBefore;
      this.#unfinished = changed > examined - changed && this.exhausted;
      if (this.#unfinished || this.#changesLeft === 0) return;
      // If its node is gone, another planner handles the task.
      if (task.nodeId !== "" && this.#cluster.get(task.nodeId) === undefined) continue;
      this.#nodeVisits += 1;
      this.#taskVisits += VISITS_PER_VOLUME * volumes;
      const decision = this.#data.decide(group, task, spec);
      if ("wait" in decision) this.#recordWait(task, decision, EXPLAIN_REFRESH_MS);
      else {
        const message = task.nodeId === "" ? ASSIGNED_MESSAGE : CONFIRMED_MESSAGE;
        this.#assign(claimNode(this.#cluster, group, task, decision.info), message, decision.facts);
        this.#unfinished = group.affinity?.isOutdatedBy(decision.info) === true;
        if (this.#unfinished) return;
      }
    }
  }

  #choose(group: TaskGroup, task: Task): NodeInfo | Explanation {
    const known = this.#refused.get(group);
    if (known !== undefined) return known;
    const survey = this.#tools.surveys.of(group);
    this.#nodeVisits += survey.advance(Number.POSITIVE_INFINITY);
    const info = survey.choose(task.id);
    if (info !== null) return info;
    const why = explain(survey.refusals(), group.demand);
    this.#refused.set(group, why);
    return why;
  }

  /**
   * Checks tasks that have a node already. If the node is gone, another planner handles the task.
   */
  #planPreassigned(group: TaskGroup, tasks: Tasks): void {
    if (tasks.size === 0) return;
    const filters = filtersOf(group);
    for (const task of tasks) {
      if (this.#changesLeft === 0) return;
      const info = this.#cluster.get(task.nodeId);
      if (info === undefined) continue;
      this.#nodeVisits += 1;
      const refusing = refusedBy(filters, info, group.demand, group.serviceId);
      if (refusing === null) {
        this.#assign(claimNode(this.#cluster, group, task, info), CONFIRMED_MESSAGE);
        this.#unfinished = group.affinity?.isOutdatedBy(info) === true;
        if (this.#unfinished) return;
      } else {
        const why = explain(new Map([[refusing, [info]]]), group.demand);
        this.#recordWait(task, { wait: nodeUnsuitable(why), why }, EXPLAIN_REFRESH_MS);
      }
    }
  }

  #planGroup(group: TaskGroup, tasks: Tasks): void {
    if (tasks.size === 0 || this.#changesLeft === 0) return;
    const survey = this.#tools.surveys.of(group);
    const { placements, visits, unfinished } = placeTasks(this.#cluster, survey, tasks, {
      tasks: Math.min(this.#changesLeft, this.#maxPlacements(survey)),
      visits: Math.max(1, this.#limits.nodeVisits - this.#nodeVisits),
      isTimeUp: this.#isTimeUp,
    });
    this.#nodeVisits += visits;
    for (const placement of placements) this.#assign(placement, ASSIGNED_MESSAGE);
    if (unfinished) this.#unfinished = true;
    else if (placements.length < tasks.size) this.#explain(survey, tasks, placements.length);
  }

  /**
   * How many tasks a plan may place. Only the random strategy is limited: it examines every node per task.
   */
  #maxPlacements(survey: Survey): number {
    if (survey.group.demand.strategy !== "random") return Number.POSITIVE_INFINITY;
    return Math.ceil(this.#limits.nodeVisits / Math.max(1, this.#cluster.ids.length));
  }

  /** Writes the reason to the tasks after the first `placed`. */
  #explain(survey: Survey, tasks: Tasks, placed: number): void {
    this.#nodeVisits += this.#cluster.ids.length;
    const why = explain(survey.refusals(), survey.group.demand);
    const err = noSuitableNode(why);
    const unplaced = tasks.size - placed;
    const refreshMs = EXPLAIN_REFRESH_MS * Math.ceil(unplaced / EXPLAIN_REFRESH_TASKS);
    let i = 0;
    for (const task of tasks) {
      i += 1;
      if (i <= placed) continue;
      if (this.#changesLeft === 0) return;
      this.#recordWait(task, { wait: err, why }, refreshMs);
    }
  }

  #assign(
    { task, nodeId, assignedGeneric }: Placement,
    message: string,
    facts: VolumeFacts = {},
  ): void {
    const status: TaskStatus = {
      ...task.status,
      state: "assigned",
      timestampMs: this.#nowMs,
      message,
      err: "",
    };
    // The task may have waited for the node with its data, so the deadline of an update counts from now.
    const hasWaited = task.stateful === true || facts.requiredVolumes !== undefined;
    const since = hasWaited ? { assignedAtMs: this.#nowMs } : {};
    const hostname = this.#hostnameOf(task, nodeId);
    const { changes, ...container } = chooseContainer(this.#view, task, nodeId);
    this.changes.push(
      ...changes,
      patchOf("tasks", task, {
        ...container,
        nodeId,
        status,
        assignedGeneric,
        ...since,
        ...facts,
        ...(hostname && { hostname }),
      }),
    );
  }

  #hostnameOf(task: Task, nodeId: string): string | undefined {
    const spec = specOfTask(this.#view, task)?.spec;
    const node = this.#view.table("nodes").get(nodeId);
    return spec && node && fixedHostname(task, spec, node);
  }

  /**
   * Writes why the task waits, if the reason is new. If only its numbers have changed, the write is delayed.
   */
  #recordWait(task: Task, refusal: Wait, refreshMs: number): void {
    const { wait: err, why, blocker = why?.blocker ?? "other" } = refusal;
    if (task.status.err === err) return;
    const writtenAtMs = task.status.timestampMs;
    const refreshAtMs = writtenAtMs + refreshMs;
    // A time in the future comes from a leader whose clock was ahead.
    const isRecent = writtenAtMs <= this.#nowMs && this.#nowMs < refreshAtMs;
    if (isRecent && why !== undefined && sameReason(task.status.err, why)) {
      this.#refreshAtMs = earliest(this.#refreshAtMs, refreshAtMs);
      return;
    }
    const status: TaskStatus = {
      ...task.status,
      timestampMs: this.#nowMs,
      message: PENDING_MESSAGE,
      err,
    };
    this.changes.push(patchOf("tasks", task, { status, obstacle: blocker }));
    this.notes.push({ kind: "task", id: task.id, text: err });
  }
}

/**
 * Whether the task's service was removed, or got a new job run, since the service planner last ran. The
 * next round stops such a task. If it got a node now, it could start a migration that is then stopped
 * half-way.
 */
function isObsolete(view: StateView, { serviceId, jobIteration }: Task): boolean {
  const service = view.table("services").get(serviceId);
  return service !== undefined && (service.pendingDelete || service.jobIteration !== jobIteration);
}

/** Whether the text gives the same reasons, apart from the numbers. */
function sameReason(text: string, { phrase }: Explanation): boolean {
  const uncounted = (words: string) => words.replace(/\d+ nodes?/g, "nodes");
  return phrase !== "" && uncounted(text).includes(uncounted(phrase));
}
