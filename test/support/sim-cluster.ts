import { newAllocators } from "../../src/allocator/core/allocator.ts";
import { RngIdSource } from "../../src/base/ids.ts";
import { type Rng, randomInt, SeededRng } from "../../src/base/rng.ts";
import { nodeRemoval } from "../../src/control/ops/nodes/nodes.ts";
import {
  isSeeking,
  volumeChanges,
  volumeQuestions,
} from "../../src/features/volumes/core/search.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { NO_SPEC } from "../../src/model/api/service-spec.ts";
import type { FoundVolume } from "../../src/model/node/volume-work.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { sameTasks } from "../../src/model/service/spec-equality.ts";
import { nextStartWait, servicesAfter } from "../../src/model/service/start-order.ts";
import type { RowEvent } from "../../src/model/state/change.ts";
import { type Planner, PlannerCaches } from "../../src/model/state/planner.ts";
import { type Node, specRowId, type Task } from "../../src/model/state/rows.ts";
import { occupiesNode } from "../../src/model/state/serving.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../src/model/state/task-state.ts";
import { specOfTask } from "../../src/model/state/view.ts";
import type { VolumeMark } from "../../src/model/state/volume-rows.ts";
import { volumesOn } from "../../src/model/volumes/slot-volumes.ts";
import { companionPlanner } from "../../src/orchestrator/core/companions.ts";
import { constraintEnforcer } from "../../src/orchestrator/core/constraint-enforcer.ts";
import { nodeHealthPlanner } from "../../src/orchestrator/core/node-health.ts";
import { checkPlan } from "../../src/orchestrator/core/plan-check.ts";
import { reaperPlanner } from "../../src/orchestrator/core/reaper.ts";
import { RemovalOrderPlanner } from "../../src/orchestrator/core/removal-order-planner.ts";
import { servicePlanner } from "../../src/orchestrator/core/service-planner.ts";
import { StartOrderPlanner } from "../../src/orchestrator/core/start-order-planner.ts";
import { volumeRecorder } from "../../src/orchestrator/core/volume-records.ts";
import { WorkQueue } from "../../src/orchestrator/work-queue.ts";
import { type Demand, demandOf } from "../../src/scheduler/core/demand.ts";
import { filtersFor, refusedBy } from "../../src/scheduler/core/filters.ts";
import { claimGeneric } from "../../src/scheduler/core/generic.ts";
import {
  addClaim,
  claimOf,
  emptyNodeInfo,
  type NodeInfo,
} from "../../src/scheduler/core/node-info.ts";
import { PairDemands } from "../../src/scheduler/core/pair-demand.ts";
import { awaitsScheduler } from "../../src/scheduler/core/service-queue.ts";
import { MemoryStore } from "./memory-store.ts";
import { aNode, aService, aStatus, createService } from "./rows.ts";
import { VirtualClock } from "./virtual-clock.ts";

const ALLOCATORS = newAllocators();

/** The leader's planners without the scheduler, in the order of the loop. */
const SIM_PLANNERS: readonly Planner[] = [
  new StartOrderPlanner(),
  new RemovalOrderPlanner(),
  volumeRecorder,
  servicePlanner,
  companionPlanner,
  ALLOCATORS.services,
  ALLOCATORS.tasks,
  nodeHealthPlanner,
  constraintEnforcer,
  reaperPlanner,
];

const MAX_ROUNDS = 50;

/** A service that waits for a place on a node is planned again after at most this time. */
const POLL_MS = 5_000;

/**
 * A cluster with the real planners, a scheduler that takes any node with room, and agents that
 * obey. Tasks advance one step at a time in random order. It checks each plan: the plan must keep
 * the rules, a second plan must be empty, and the leader's loop must know that there is something
 * to plan.
 */
export class SimCluster {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore(this.clock);
  readonly rng: Rng;
  readonly #ids: RngIdSource;
  /** The tasks with a running container, whatever the state in their rows. */
  readonly containers = new Map<string, Task>();
  /** The volumes of each node by name, with the time of their last change. They outlive the node. */
  readonly volumes = new Map<string, Map<string, number>>();
  /** The marks on the disks, by `node id/name`. */
  readonly marks = new Map<string, VolumeMark>();
  /** Tasks that got a new volume without a note, while another node had one of that name. */
  readonly silentStarts: string[] = [];
  /** Nodes whose tasks make no step. */
  readonly stalled = new Set<string>();
  /** Whether only the beginning of some plans is written. Then the leader plans again. */
  isInterrupted = false;
  readonly #makePlanners: () => readonly Planner[];
  #planners: readonly Planner[] = [];
  #caches = new PlannerCaches([]);
  /** The keys that the leader's loop would plan. */
  #queue = new WorkQueue(0);
  /** When each planner plans a key again, even without a change. */
  readonly #wakes = new Map<string, number>();

  /** @param makePlanners - returns the planners of a new leader. If one of them is the scheduler, it places tasks. */
  constructor(seed: number, makePlanners: () => readonly Planner[] = () => SIM_PLANNERS) {
    this.rng = new SeededRng(seed);
    this.#ids = new RngIdSource(new SeededRng(seed + 1));
    this.#makePlanners = makePlanners;
    this.changeLeader();
    this.store.onCommit(({ events }) => this.#mark(events));
  }

  /** Another manager leads, whose clock differs by this much. */
  changeLeader(clockDiffersByMs = 0): void {
    const { view } = this.store;
    this.clock.correct(clockDiffersByMs);
    this.#planners = this.#makePlanners();
    this.#caches = new PlannerCaches(this.#planners);
    this.#caches.reset(view);
    this.#queue = new WorkQueue(this.#planners.length);
    this.#wakes.clear();
    for (const [i, planner] of this.#planners.entries()) {
      this.#queue.mark(i, planner.allKeys(view));
    }
  }

  #mark(events: readonly RowEvent[]): void {
    const { view } = this.store;
    for (const event of events) this.#caches.observe(event, view);
    for (const [i, planner] of this.#planners.entries()) {
      for (const event of events) this.#queue.mark(i, planner.keysOf(event, view));
    }
  }

  /** Adds nodes with 4 CPUs, 8 GiB and 2 GPUs each. */
  addNodes(count: number): void {
    for (let i = 1; i <= count; i++) {
      const row = aNode({ id: `n${i}` });
      const { description } = row;
      const generic = ["0", "1"].map(Value => ({ NamedResourceSpec: { Kind: "gpu", Value } }));
      const resources = { nanoCpus: 4e9, memoryBytes: 8 * 2 ** 30, generic };
      const fields = { description: description && { ...description, resources } };
      this.store.put({ op: "create", table: "nodes", row: { ...row, ...fields } });
    }
  }

  addService(id: string, spec: NamedSpec): void {
    const startWait = nextStartWait(
      null,
      { spec },
      { nowMs: this.clock.nowMs(), runsAsJob: false },
    );
    this.store.put(...createService(aService({ id, spec, allocated: false, startWait })));
  }

  /** Updates a service like the control service. */
  updateService(serviceId: string, spec: NamedSpec): void {
    const old = this.store.view.table("services").get(serviceId);
    if (old === undefined) throw new Error(`no service ${serviceId}`);
    const specVersion = old.specVersion + 1;
    const runsAsJob = readService(spec).isJob;
    const startWait = nextStartWait(old, { spec }, { nowMs: this.clock.nowMs(), runsAsJob });
    const jobIteration = old.jobIteration + Number(runsAsJob && !sameTasks(old.spec, spec));
    const id = specRowId(serviceId, specVersion);
    this.store.put(
      { op: "create", table: "serviceSpecs", row: { id, serviceId, specVersion, spec } },
      {
        op: "patch",
        table: "services",
        id: serviceId,
        fields: {
          spec,
          specVersion,
          previousSpec: old.spec,
          previousSpecVersion: old.specVersion,
          updateStatus: null,
          startWait,
          jobIteration,
        },
      },
    );
  }

  /** Runs the planners, and searches for volumes, until nothing changes. */
  settle(): void {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      this.plan();
      if (this.#findVolumes() === 0) return;
    }
    throw new Error(`the search for volumes does not end in ${MAX_ROUNDS} rounds`);
  }

  /** Runs the planners until nothing changes. */
  plan(): void {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      let changes = 0;
      for (const [i, planner] of this.#planners.entries()) changes += this.#planAll(i, planner);
      // The scheduler may continue at once in another plan.
      if (changes === 0 && this.#queue.nextWakeMs > this.clock.nowMs()) return;
    }
    throw new Error(`the planners do not come to rest in ${MAX_ROUNDS} rounds`);
  }

  /** The tasks that wait until it is known where their volumes are. */
  seeking(): readonly Task[] {
    return [...this.store.view.table("tasks").all()].filter(isSeeking);
  }

  /** Those of the volumes that the node has. */
  find(nodeId: string, names: ReadonlySet<string>): readonly FoundVolume[] {
    return [...(this.volumes.get(nodeId) ?? [])].flatMap(([name, changedAtMs]) => {
      const mark = this.marks.get(`${nodeId}/${name}`);
      return names.has(name) ? { name, changedAtMs, ...(mark && { mark }) } : [];
    });
  }

  /** Asks all nodes at once, as the leader does. Returns the number of changes. */
  #findVolumes(): number {
    const { view } = this.store;
    const tasks = this.seeking();
    const answers = new Map(
      [...volumeQuestions(view, tasks)].map(([nodeId, asked]) => {
        return [nodeId, { asked, found: this.find(nodeId, asked) }];
      }),
    );
    let count = 0;
    for (const { id } of tasks) {
      const task = view.table("tasks").get(id);
      const changes = task === undefined ? [] : volumeChanges(view, task, answers);
      if (changes.length > 0) this.store.put(...changes);
      count += changes.length;
    }
    return count;
  }

  /** Whether the plan of another key has just made this one due. */
  #isMarked(i: number, key: string): boolean {
    const marked = [...this.#queue.take(i)];
    this.#queue.mark(i, marked);
    return marked.includes(key);
  }

  #planAll(i: number, planner: Planner): number {
    let changes = 0;
    const ctx = { nowMs: this.clock.nowMs(), ids: this.#ids };
    this.#queue.wake(ctx.nowMs);
    const due = new Set(this.#queue.take(i));
    for (const key of planner.allKeys(this.store.view)) {
      const plan = planner.plan(this.store.view, key, ctx);
      const faults = checkPlan(this.store.view, plan.changes);
      if (faults.length > 0) throw new Error(`${planner.name} ${key}: ${faults.join("; ")}`);
      const isSoon = (this.#wakes.get(`${i} ${key}`) ?? Infinity) <= ctx.nowMs + POLL_MS;
      this.#wakes.set(`${i} ${key}`, plan.wakeAtMs ?? Infinity);
      this.#queue.setWake(i, key, plan.wakeAtMs);
      if (plan.changes.length === 0) continue;
      if (!due.has(key) && !isSoon && !this.#isMarked(i, key)) {
        const what = JSON.stringify(plan.changes[0]);
        throw new Error(`nothing tells the loop that ${planner.name} ${key} has work: ${what}`);
      }
      changes += plan.changes.length;
      if (this.isInterrupted && plan.changes.length > 1 && this.rng.uint32() % 4 === 0) {
        this.store.put(...plan.changes.slice(0, randomInt(this.rng, plan.changes.length)));
        this.#queue.mark(i, [key]);
        continue;
      }
      this.store.put(...plan.changes);
      // The scheduler's reasons for waiting tasks follow from its own placements.
      if (this.isInterrupted || planner.name === "scheduler") continue;
      const again = planner.plan(this.store.view, key, ctx);
      if (again.changes.length > 0) {
        throw new Error(`${planner.name} ${key} is not idle: ${JSON.stringify(again.changes[0])}`);
      }
    }
    return changes;
  }

  /**
   * Advances random tasks by one step. `share` is the share of them, from 0 to 1, and `ending` that
   * of tasks that are stopping.
   */
  step(share: number, ending = share): void {
    const tasks = this.store.view.table("tasks");
    for (const task of [...tasks.all()]) {
      const chance = isWanted(task.desiredState) ? share : ending;
      if (this.rng.uint32() / 2 ** 32 < chance) this.#stepTask(task);
    }
    for (const [id, task] of this.containers) {
      const isOver =
        isTerminal((tasks.get(id) ?? task).status.state) || tasks.get(id) === undefined;
      if (isOver && this.rng.uint32() / 2 ** 32 < ending) this.containers.delete(id);
    }
  }

  #stepTask(task: Task): void {
    const { id, desiredState, status } = task;
    if (this.stalled.has(task.nodeId)) return;
    if (isTerminal(status.state) || this.#followsMain(task)) return;
    if (task.nodeId === "" || compareTaskStates(status.state, "assigned") < 0) {
      const hasScheduler = this.#planners.some(({ name }) => name === "scheduler");
      if (!hasScheduler && awaitsScheduler(task)) this.#place(task);
      return;
    }
    const node = this.store.view.table("nodes").get(task.nodeId);
    if (node === undefined || node.status.state === "down") return;
    const to = desiredState === "ready" ? "ready" : isWanted(desiredState) ? "running" : "shutdown";
    if (to === status.state) return;
    this.store.put({ op: "taskStatus", id, status: aStatus(to) });
    if (to === "running") {
      this.containers.set(id, task);
      this.#writeData(task, node);
    } else this.containers.delete(id);
  }

  #writeData(task: Task, node: Node): void {
    const spec = specOfTask(this.store.view, task)?.spec ?? NO_SPEC;
    const volumes = this.volumes.get(node.id) ?? new Map<string, number>();
    for (const name of volumesOn({ id: task.serviceId, spec }, task.slot, node)) {
      const isElsewhere = [...this.volumes.values()].some(others => others.has(name));
      // The node itself says so if it lacks a known volume.
      const isSaid = task.volumeNote || task.knownVolumes?.includes(name);
      if (!volumes.has(name) && isElsewhere && !isSaid) {
        this.silentStarts.push(`${task.id} on ${node.id} with ${name}`);
      }
      volumes.set(name, this.clock.nowMs());
    }
    this.volumes.set(node.id, volumes);
  }

  /** Makes a companion follow its main task. Returns true if nothing else decides about it. */
  #followsMain({ id, nodeId, mainTaskId }: Task): boolean {
    if (mainTaskId === undefined || nodeId === "") return false;
    const main = this.store.view.table("tasks").get(mainTaskId);
    if (this.containers.has(mainTaskId)) return false;
    if (main === undefined || isTerminal(main.status.state)) {
      this.store.put({ op: "taskStatus", id, status: aStatus("shutdown") });
      this.containers.delete(id);
    }
    return true;
  }

  #place(task: Task): void {
    const own = this.#demandOf(task);
    const spec = specOfTask(this.store.view, task)?.spec ?? NO_SPEC;
    const demand = new PairDemands().of(this.store.view, spec);
    const filters = filtersFor(demand);
    const free = [...this.store.view.table("nodes").all()]
      .filter(({ id }) => task.nodeId === "" || id === task.nodeId)
      .map(node => this.#infoOf(node))
      .filter(info => refusedBy(filters, info, demand, task.serviceId) === null);
    const info = free[randomInt(this.rng, Math.max(1, free.length))];
    if (info === undefined) return;
    const assignedGeneric = claimGeneric(info.generic, own.generic);
    const status = { ...task.status, state: "assigned" } as const;
    const assignedAtMs = this.clock.nowMs();
    const fields = { nodeId: info.node.id, status, assignedGeneric, assignedAtMs };
    this.store.put({ op: "patch", table: "tasks", id: task.id, fields });
  }

  #demandOf(task: Task): Demand {
    return demandOf(specOfTask(this.store.view, task)?.spec ?? NO_SPEC);
  }

  #infoOf(node: Node): NodeInfo {
    const info = emptyNodeInfo(node);
    for (const task of this.store.view.tasksOfNode(node.id)) {
      if (occupiesNode(task)) addClaim(info, claimOf(task, this.#demandOf(task)));
    }
    return info;
  }

  /** Makes a random running task fail. */
  failOne(): void {
    const running = [...this.store.view.table("tasks").all()].filter(
      task => task.status.state === "running" && isWanted(task.desiredState),
    );
    const task = running[randomInt(this.rng, Math.max(1, running.length))];
    if (task === undefined) return;
    this.store.put({ op: "taskStatus", id: task.id, status: aStatus("failed") });
    this.containers.delete(task.id);
  }

  /** Makes all running tasks of the image fail. */
  failAll(image: string): void {
    for (const task of [...this.store.view.table("tasks").all()]) {
      const spec = specOfTask(this.store.view, task)?.spec.TaskTemplate?.ContainerSpec;
      if (task.status.state !== "running" || spec?.Image !== image) continue;
      this.store.put({ op: "taskStatus", id: task.id, status: aStatus("failed") });
    }
  }

  setNode(id: string, state: "ready" | "down", availability: "active" | "drain" | "pause"): void {
    const node = this.store.view.table("nodes").get(id);
    if (node === undefined) return;
    const fields = {
      status: { ...node.status, state },
      spec: { ...node.spec, Availability: availability },
    };
    this.store.put({ op: "patch", table: "nodes", id, fields });
  }

  /**
   * The host of the node leaves the cluster, and joins again under another id. Its containers end,
   * and its volumes stay.
   */
  joinAgain(id: string, nextId: string, { keepsEntry = false } = {}): void {
    const node = this.store.view.table("nodes").get(id);
    if (node === undefined) return;
    for (const [taskId, task] of this.containers) {
      if (task.nodeId === id) this.containers.delete(taskId);
    }
    this.volumes.set(nextId, this.volumes.get(id) ?? new Map());
    for (const { name, mark } of this.find(id, new Set(this.volumes.get(id)?.keys()))) {
      if (mark) this.marks.set(`${nextId}/${name}`, mark);
    }
    this.volumes.delete(id);
    const removal = keepsEntry ? [] : nodeRemoval(this.store.view, id, this.clock.nowMs());
    this.store.put(...removal, {
      op: "create",
      table: "nodes",
      row: { ...node, id: nextId, status: { ...node.status, state: "ready" } },
    });
  }

  /**
   * Removes all containers of the node that do not run, and then the volumes without a container, as
   * `docker system prune` and `docker volume prune --all` do.
   */
  pruneVolumes(id: string): void {
    const { view } = this.store;
    const node = view.table("nodes").get(id);
    if (node === undefined) return;
    const running = [...this.containers.values()].filter(({ nodeId }) => nodeId === id);
    const used = running.flatMap(task => {
      const spec = specOfTask(view, task)?.spec ?? NO_SPEC;
      return volumesOn({ id: task.serviceId, spec }, task.slot, node);
    });
    const volumes = this.volumes.get(id);
    for (const name of volumes?.keys() ?? []) if (!used.includes(name)) volumes?.delete(name);
  }

  setLabel(id: string, label: string, value: string): void {
    const node = this.store.view.table("nodes").get(id);
    if (node === undefined) return;
    const Labels = { ...node.spec.Labels, [label]: value };
    this.store.put({ op: "patch", table: "nodes", id, fields: { spec: { ...node.spec, Labels } } });
  }

  removeService(id: string): void {
    const service = this.store.view.table("services").get(id);
    if (service === undefined) return;
    const isNeeded = servicesAfter(this.store.view, service).length > 0;
    const fields = { pendingDelete: true, isNeeded };
    this.store.put({ op: "patch", table: "services", id, fields });
  }

  /** Returns the running tasks of the service with its present image. */
  running(serviceId: string): Task[] {
    return this.store.view
      .tasksOfService(serviceId)
      .filter(task => task.status.state === "running" && isWanted(task.desiredState));
  }
}
