import { setMaxListeners } from "node:events";
import { TaskGroup, withSignal } from "../base/async.ts";
import { sleep } from "../base/clock.ts";
import { waitAtMost } from "../base/deadline.ts";
import { assert, errorMessage, isDiskFull, SwarmError } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import { PRODUCT_VERSION } from "../base/version.ts";
import type {
  AgentPort,
  AssignedTask,
  AssignmentChange,
  LogSubscription,
} from "../model/node/assignment.ts";
import type { LogBatch } from "../model/node/logs.ts";
import type { Question } from "../model/node/questions.ts";
import { PREVIOUS_ABILITIES } from "../model/previous-release/abilities.ts";
import { taskName } from "../model/service/task-context.ts";
import { isOverlayChange } from "../model/state/overlay.ts";
import type { NodeDescription, Task } from "../model/state/rows.ts";
import type { SiteAnswers } from "../model/state/site-check.ts";
import { compareTaskStates } from "../model/state/task-state.ts";
import { waitReason } from "../model/state/wait-reasons.ts";
import { ContainerAudit } from "./container-audit.ts";
import { ContainerNamer } from "./container-namer.ts";
import { ABSENT_CONTAINER, type FoundContainer } from "./core/container-view.ts";
import { registryAuthOf } from "./core/credentials.ts";
import { planAssignments, type TaskAction } from "./core/reconcile.ts";
import type { TaskWork } from "./core/task-work.ts";
import { DependencyStore } from "./dependency-store.ts";
import { DescriptionCache } from "./description-cache.ts";
import { EngineWatch } from "./engine-watch.ts";
import type { ContainerEvent } from "./executor.ts";
import { FormerWriters } from "./former-writers.ts";
import type { TaskRecord } from "./local-store.ts";
import { type ContainerRun, readTaskLogs, type TaskLogSource } from "./logs/task-logs.ts";
import { TaskPairs } from "./pairs.ts";
import { SharedContainers } from "./shared-containers.ts";
import { askSites } from "./site-gate.ts";
import { newStepSlots, START_SLOTS, type StepSlots, slotsOfCompanions } from "./step-slots.ts";
import { type RunnerDeps, TaskRunner } from "./task-runner.ts";
import { VolumeGuard } from "./volume-guard.ts";

/** `leave` waits this long for the first answer of the Engine. */
const FIRST_LISTING_WAIT_MS = 5_000;
/**
 * How long `applyAssignments` waits for its write to disk. The next assignments wait behind it, and they
 * may have urgent changes of the overlay networks.
 */
const SAVE_WAIT_MS = 1_000;

export interface AgentOptions {
  readonly nodeId: string;
  readonly clusterId: string;
  /** Value of `{{.Node.Hostname}}` until the Engine has reported its own. */
  readonly hostname: string;
  /** When the host started, in epoch ms; 0 if unknown. */
  readonly bootedAtMs: number;
  readonly startSlots?: number;
}

export interface AgentDeps
  extends Pick<
    RunnerDeps,
    "executor" | "store" | "reporter" | "networks" | "clock" | "rng" | "logger"
  > {
  /** Called when the node's description has changed and should be sent to the leader at once. */
  readonly onChange?: () => void;
}

/**
 * Runs the tasks of a node as the managers last assigned them, whether or not a manager answers. The
 * session with the leader (session/client.ts) calls `applyAssignments`. The agent saves each task and
 * gives it a `TaskRunner`, which drives its container. A task may *adopt* the stopped container of its
 * predecessor, so several tasks can share one. The first of them is the container's *creator*.
 *
 * A container stops only because of an assignment or a failure of its task. It keeps running while swarmd
 * is stopped, without a session, and while the Engine does not answer.
 */
export class Agent implements AgentPort {
  readonly #options: AgentOptions;
  readonly #deps: AgentDeps;
  readonly #dependencies = new DependencyStore();
  readonly #engine: EngineWatch;
  readonly #audit: ContainerAudit;
  readonly #description: DescriptionCache;
  readonly #runners = new Map<string, TaskRunner>();
  /** Tasks that the leader assigned again while this node was removing them. They start after the removal. */
  readonly #reassigned = new Map<string, AssignedTask>();
  /** Runners of new tasks whose records are still being saved. They start after the save. */
  readonly #unsaved = new Set<TaskRunner>();
  /** Number of running calls of `#saveAndStart`. */
  #saving = 0;
  /** The main tasks and their companions (sidecars), which share a network namespace. */
  readonly #pairs = new TaskPairs(this.#runners);
  /** Tracks which tasks use each container, and which of them is in charge of it. */
  readonly #shared = new SharedContainers<TaskRunner>();
  readonly #namer: ContainerNamer;
  readonly #guard: VolumeGuard;
  readonly #runnerDeps: RunnerDeps;
  readonly #companionSlots: StepSlots;
  #group: TaskGroup | null = null;
  #loading: Promise<void> | null = null;
  /** The first attempt to list the Engine's containers has ended, so runners may start. */
  #hasListed = false;
  readonly #firstListing = Promise.withResolvers<void>();
  #engineLost = false;
  /** Resolves when the last task is gone, while this node leaves. */
  #allTasksGone: PromiseWithResolvers<void> | null = null;
  #isLeaving = false;

  constructor(options: AgentOptions, deps: AgentDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#description = new DescriptionCache(deps);
    const slots = newStepSlots(options.startSlots ?? START_SLOTS);
    this.#guard = new VolumeGuard(options.clusterId, {
      ...deps,
      tasks: () => this.tasks(),
      shared: this.#shared,
      isConfirmed: () => this.#audit.isConfirmed,
    });
    this.#runnerDeps = {
      ...deps,
      slots,
      pairs: this.#pairs,
      formerWriters: new FormerWriters(),
      guard: this.#guard,
      shared: this.#shared,
      onStateChange: record => this.#updateNames([record]),
      workOf: assigned => this.#workOf(assigned),
      wasInterrupted: container => this.#engine.hasInterrupted(container),
    };
    this.#companionSlots = slotsOfCompanions(slots);
    const runners = this.#runners;
    this.#namer = new ContainerNamer({
      ...deps,
      tasks: () =>
        [...runners.values()]
          .filter(runner => !this.#shared.hasPassedOn(runner))
          .map(({ record }) => record),
    });
    this.#audit = new ContainerAudit({
      ...deps,
      slots,
      runners,
      shared: this.#shared,
      onCompared: found => this.#afterAudit(found),
      group: () => this.#group,
    });
    this.#engine = new EngineWatch(options, {
      ...deps,
      onConnected: signal => this.#onEngineConnected(signal),
      onContainer: event => {
        for (const runner of this.#runnersOf(event)) runner.onContainer(event);
      },
      onListed: () => this.#startRunners(),
      onDisconnected: () => {
        for (const runner of runners.values()) runner.forgetStop();
      },
      onLost: lost => this.#setEngineLost(lost),
      checkProcesses: isEngineAway => {
        for (const runner of runners.values()) void runner.checkProcess(isEngineAway);
      },
      onStillLost: mayKeepContainers => {
        for (const runner of runners.values()) void runner.checkWithoutEngine(mayKeepContainers);
      },
    });
  }

  /** Works until the signal aborts, then closes the store. Containers keep running. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#load();
    const group = new TaskGroup(signal);
    // Each task and each call to the Engine adds a listener, so a large number is not a leak.
    setMaxListeners(0, group.signal);
    this.#group = group;
    for (const runner of this.#runners.values()) runner.report();
    group.start("engine watch", inner => this.#engine.run(inner));
    group.start("container audit", inner => this.#audit.run(inner));
    group.start("container names", inner => this.#namer.run(inner));
    try {
      await group.ended();
    } finally {
      try {
        await group.close();
      } finally {
        await this.#deps.store.close();
      }
    }
  }

  /** The tasks of this node and their last states, for status pages and tests. */
  tasks(): readonly TaskRecord[] {
    return [...this.#runners.values()].map(runner => runner.record);
  }

  /**
   * The description of this node. It is a few seconds old at most while the Engine answers in time;
   * otherwise it is the last one. Throws `unavailable` if the Engine has never answered.
   */
  async describe(): Promise<NodeDescription> {
    await this.#load();
    const signal = this.#group?.signal ?? new AbortController().signal;
    const known = await this.#description.get(signal);
    const missing = await this.#deps.executor.missing();
    const outage = this.#engineLost && ({ isEngineLost: true } as const);
    const { rivals } = this.#guard;
    const strays = rivals.length > 0 && { rivals };
    const description = {
      ...known,
      version: PRODUCT_VERSION,
      ...PREVIOUS_ABILITIES,
      missing,
      ...outage,
      ...strays,
    };
    const overlay = await this.#deps.networks.capability();
    return overlay === undefined ? description : { ...description, overlay };
  }

  /** Requests sites from one task for a manager, and returns each response's status and redirect target. */
  async siteAnswers(
    { taskId, checks, limitMs }: Question<"site-answers">,
    signal: AbortSignal,
  ): Promise<SiteAnswers> {
    const target = this.#runners.get(taskId)?.siteTarget ?? null;
    const answers = await askSites({ target, checks, limitMs }, this.#deps, signal);
    return {
      statuses: answers.map(({ status }) => status),
      locations: answers.map(({ location = "" }) => location),
    };
  }

  /** The networks that the host used when it was last described. */
  get hostNetworks(): readonly string[] {
    return this.#description.latest?.networks ?? [];
  }

  /** Applies changes from the leader. With `complete`, they list everything, and other tasks are dropped. */
  async applyAssignments(changes: readonly AssignmentChange[], complete: boolean): Promise<void> {
    await this.#load();
    // Ignore assignments that were in flight when the node began to leave. If it stays, they are sent
    // again.
    if (this.#isLeaving) return;
    this.#dependencies.apply(changes, complete);
    // Networks come first, because tasks need them.
    this.#deps.networks.apply({
      changes: changes.filter(isOverlayChange),
      isComplete: complete,
    });
    const touched: TaskRunner[] = [];
    const added: TaskRunner[] = [];
    for (const action of planAssignments(this.#runners, changes, complete)) {
      if (action.kind === "add") added.push(this.#add(newRecord(action.assigned)));
      else touched.push(...this.#change(action));
    }
    const saved = this.#saveAndStart(added, touched);
    // Wait only if no earlier save is still in progress, so that a slow disk delays one message at most.
    if (this.#saving === 1)
      await waitAtMost(this.#deps.clock, SAVE_WAIT_MS, saved, new AbortController().signal);
    // Tasks may have waited for a secret or a network that has arrived now.
    if (complete || changes.some(({ kind }) => kind !== "task")) {
      for (const runner of this.#runners.values()) runner.poke();
    }
    if (complete) this.#confirmTaskList();
  }

  async #saveAndStart(added: readonly TaskRunner[], touched: readonly TaskRunner[]): Promise<void> {
    const { store, logger } = this.#deps;
    this.#saving += 1;
    for (const runner of added) this.#unsaved.add(runner);
    let ready = added;
    try {
      await store.save(
        [...added, ...touched].map(runner => runner.record),
        [],
      );
    } catch (error) {
      logger.error("cannot save new tasks", { error: errorMessage(error) });
      ready = added.map(runner => this.#rejectUnsaved(runner, error));
    }
    this.#saving -= 1;
    for (const runner of added) this.#unsaved.delete(runner);
    if (this.#hasListed) for (const runner of ready) this.#startRunner(runner);
  }

  /** Marks a new task that could not be saved as rejected, so that another node gets its replacement. */
  #rejectUnsaved(runner: TaskRunner, error: unknown): TaskRunner {
    // A task that has made progress during the save keeps its state.
    if (!isNew(runner.record)) return runner;
    const { assigned, goal, status } = runner.record;
    // The runner has not started, so it is replaced by one that begins in the state `rejected`.
    this.#delete(assigned.task);
    const err = `this node cannot save the task: ${errorMessage(error)}`;
    const timestampMs = this.#deps.clock.nowMs();
    const rejected = {
      ...status,
      state: "rejected",
      timestampMs,
      message: "preparing",
      err,
      isDiskFull: isDiskFull(error),
    } as const;
    const refused = this.#add({ ...newRecord(assigned), goal, status: rejected });
    refused.report();
    return refused;
  }

  /** Resolves when the kernel has the routes and rules of all assignments so far. */
  async programmed(): Promise<void> {
    await this.#deps.networks.programmed();
  }

  /**
   * Called when the leader has sent all tasks of this node. Only from then on is a container without a task
   * certainly an orphan, which may be removed.
   */
  #confirmTaskList(): void {
    this.#audit.confirm();
    if (this.#hasListed) this.#group?.start("orphans", signal => this.#audit.tryOnce(signal));
  }

  /** Passes an update or a drop to the runner of a known task. Returns the runners that must be saved. */
  #change(action: Exclude<TaskAction, { kind: "add" }>): readonly TaskRunner[] {
    const taskId = action.kind === "drop" ? action.taskId : action.assigned.task.id;
    const runner = this.#runners.get(taskId);
    assert(runner !== undefined, `assignment for ${taskId}, which is not known`);
    if (action.kind === "drop") {
      this.#reassigned.delete(taskId);
      runner.drop();
    } else if (runner.record.goal === "gone") {
      this.#reassigned.set(taskId, action.assigned);
      return [];
    } else {
      const before = runner.record;
      runner.update(action.assigned);
      this.#updateNames([before, runner.record]);
    }
    return [runner];
  }

  /**
   * Makes the namer check the names of containers if one of these tasks may need a rename: an adopted
   * container still has its predecessor's name, and a `container_name` passes from task to task.
   */
  #updateNames(records: readonly TaskRecord[]): void {
    const mayNeedName = ({ assigned: { task, containerName } }: TaskRecord): boolean =>
      task.adopts !== undefined || containerName !== undefined;
    if (records.some(mayNeedName)) this.#namer.poke();
  }

  /** The guard works in the background, because the first starts wait for the first audit. */
  #afterAudit(found: readonly FoundContainer[]): void {
    this.#group?.start("volume guard", async signal => {
      await this.#guard.audit(found, signal);
      this.#updateNames(this.tasks());
    });
  }

  async *readLogs(
    subscription: LogSubscription,
    signal: AbortSignal,
  ): AsyncGenerator<LogBatch, void> {
    const { executor, clock } = this.#deps;
    const sourceOf = (taskId: string): TaskLogSource =>
      this.#runners.get(taskId)?.logSource ?? "none";
    const nameOf = (taskId: string): string => {
      const assigned = this.#runners.get(taskId)?.record.assigned;
      return assigned === undefined ? taskId : taskName(assigned.task);
    };
    const runsOf = (taskId: string): readonly ContainerRun[] => {
      const runner = this.#runners.get(taskId);
      return (runner === undefined ? [] : this.#shared.sharersOf(runner))
        .filter(({ logSource }) => logSource !== "pending" && logSource !== "none")
        .map(({ record }) => ({
          taskId: record.assigned.task.id,
          sinceMs: record.adoption?.atMs ?? 0,
        }));
    };
    const deps = { executor, clock, sourceOf, runsOf, nameOf, nodeId: this.#options.nodeId };
    yield* readTaskLogs(subscription, signal, deps);
  }

  /**
   * Stops and removes everything that this node owns, for `leave`. Resolves when nothing is left,
   * and rejects if the signal aborts. `run` must be running. Throws unavailable if the Engine has
   * not answered since it started.
   */
  async shutdownAll(signal: AbortSignal): Promise<void> {
    if (!this.#hasListed) await this.#untilFirstListing(signal);
    this.#isLeaving = true;
    try {
      await this.#endAll(signal);
    } finally {
      this.#isLeaving = false;
    }
  }

  async #endAll(signal: AbortSignal): Promise<void> {
    this.#reassigned.clear();
    for (const runner of this.#runners.values()) runner.drop();
    await this.#logIfFailed("leaving", this.#deps.store.save(this.tasks(), []));
    if (this.#runners.size > 0) {
      this.#allTasksGone ??= Promise.withResolvers();
      await withSignal(this.#allTasksGone.promise, signal);
    }
    await this.#audit.removeAll(signal);
    await this.#logIfFailed("left", this.#deps.store.clear());
  }

  /**
   * Waits for the first listing of containers, because a node may leave right after it has joined or
   * started.
   */
  async #untilFirstListing(signal: AbortSignal): Promise<void> {
    const waited = sleep(this.#deps.clock, FIRST_LISTING_WAIT_MS, signal);
    await firstOf([this.#firstListing.promise, waited]);
    if (this.#hasListed) return;
    throw new SwarmError(
      "unavailable",
      "the Docker Engine does not answer, so this node's tasks cannot be stopped: leave with --force",
    );
  }

  #load(): Promise<void> {
    this.#loading ??= this.#readStore();
    return this.#loading;
  }

  async #readStore(): Promise<void> {
    await this.#description.load();
    for (const record of await this.#deps.store.load()) this.#add(record);
  }

  #add(record: TaskRecord): TaskRunner {
    const { task } = record.assigned;
    const logger = this.#deps.logger.child({ task: task.id, service: task.serviceName });
    // Null: the container's state is unknown until the runner inspects it.
    const container = isNew(record) ? ABSENT_CONTAINER : null;
    const slots = task.mainTaskId === undefined ? this.#runnerDeps.slots : this.#companionSlots;
    const runner = new TaskRunner(record, container, { ...this.#runnerDeps, logger, slots });
    runner.setEngineLost(this.#engineLost);
    this.#runners.set(task.id, runner);
    this.#pairs.add(task);
    this.#shared.add(runner);
    this.#runnerDeps.formerWriters.observe(runner);
    return runner;
  }

  #delete(task: Task): void {
    const runner = this.#runners.get(task.id);
    if (runner !== undefined) this.#shared.remove(runner);
    this.#runners.delete(task.id);
    this.#pairs.remove(task);
  }

  #startRunner(runner: TaskRunner): void {
    const { task } = runner.record.assigned;
    this.#group?.start(`task ${task.id}`, async signal => {
      const isGone = await runner.run(signal);
      if (isGone) await this.#forget(task);
    });
  }

  /** Deletes a task whose container is gone, or starts it anew if it was assigned again meanwhile. */
  async #forget(task: Task): Promise<void> {
    const taskId = task.id;
    this.#delete(task);
    const again = this.#reassigned.get(taskId);
    this.#reassigned.delete(taskId);
    if (again === undefined)
      await this.#logIfFailed("forgotten", this.#deps.store.save([], [taskId]));
    else {
      const runner = this.#add(newRecord(again));
      await this.#logIfFailed("returned", this.#deps.store.save([runner.record], []));
      this.#startRunner(runner);
    }
    if (this.#runners.size > 0) return;
    this.#allTasksGone?.resolve();
    this.#allTasksGone = null;
  }

  /**
   * Awaits a write and only logs a failure. No task stops for it: a restart reads the state from the
   * Engine.
   */
  async #logIfFailed(what: string, writing: Promise<void>): Promise<void> {
    try {
      await writing;
    } catch (error) {
      this.#deps.logger.error("cannot write to the worker's database", {
        what,
        error: errorMessage(error),
      });
    }
  }

  #workOf(assigned: AssignedTask): TaskWork {
    this.#checkReuse(assigned.task);
    const { nodeId, clusterId, hostname } = this.#options;
    const seen = this.#description.latest;
    const main = this.#pairs.runningMainOf(assigned.task);
    const node = {
      nodeId,
      clusterId,
      hostname: seen?.hostname ?? hostname,
      os: seen?.os ?? "linux",
      architecture: seen?.architecture ?? "",
    };
    return {
      assigned,
      node,
      files: this.#dependencies.filesOf({ assigned, node }),
      registryAuth: registryAuthOf(assigned),
      ...(main === undefined ? {} : { mainContainerId: main.containerId }),
    };
  }

  /**
   * Throws `unavailable` if the task may not start a used container yet. The leader must confirm the task
   * first: after a power cut, the stored tasks may be outdated, and the cluster may have replaced them.
   */
  #checkReuse({ id, adopts }: Task): void {
    if (adopts === undefined && !this.#runners.get(id)?.record.status.isStoppedByHand) return;
    if (!this.#audit.isConfirmed)
      throw new SwarmError("unavailable", waitReason("unconfirmed", {}));
    if (adopts !== undefined && this.#shared.isOccupied(id, adopts.creatorId))
      throw new SwarmError("unavailable", waitReason("occupied", {}));
  }

  /**
   * Handles a (re)connect to the Engine. Events may have been missed, so all containers are inspected
   * again. The audit's listing is not enough: it shows neither a restart nor a change of health.
   */
  async #onEngineConnected(signal: AbortSignal): Promise<void> {
    this.#description.expire();
    // Called to refresh the cached description.
    await this.describe();
    await this.#audit.once(signal);
    for (const runner of this.#runners.values()) runner.recheck();
  }

  #runnersOf(event: ContainerEvent): readonly TaskRunner[] {
    if (event.kind === "disconnected")
      return [...this.#runners.values()].filter(runner => runner.containerId === event.containerId);
    // `event.taskId` is the creator of the container. Skip tasks that are only about to adopt it: they
    // inspect it after the adoption.
    return this.#shared.usersOf(event.taskId).filter(({ creatorId }) => creatorId === event.taskId);
  }

  #startRunners(): void {
    if (this.#hasListed) return;
    this.#hasListed = true;
    this.#firstListing.resolve();
    for (const runner of this.#runners.values()) {
      if (!this.#unsaved.has(runner)) this.#startRunner(runner);
    }
  }

  #setEngineLost(lost: boolean): void {
    const hasChanged = lost !== this.#engineLost;
    this.#engineLost = lost;
    if (hasChanged) this.#deps.onChange?.();
    for (const runner of this.#runners.values()) runner.setEngineLost(lost);
  }
}

/** Whether the task has no container yet. */
function isNew({ status }: TaskRecord): boolean {
  return compareTaskStates(status.state, "assigned") <= 0;
}

function newRecord(assigned: AssignedTask): TaskRecord {
  const { desiredState, status } = assigned.task;
  return { assigned, goal: desiredState, status, stopReason: null };
}
