import { BoundedQueue, withSignal } from "../../src/base/async.ts";
import { type Clock, sleep, type Timer } from "../../src/base/clock.ts";
import { SwarmError } from "../../src/base/errors.ts";
import type { InitDirectory } from "../../src/model/service/database-servers.ts";
import type { CheckTarget } from "../../src/model/service/options/checks.ts";
import { isClusterImage } from "../../src/model/service/options/cluster-image.ts";
import type { Hook } from "../../src/model/service/options/hooks.ts";
import { taskName } from "../../src/model/service/task-context.ts";
import { byFamily } from "../../src/model/state/overlay.ts";
import type { NodeDescription } from "../../src/model/state/rows.ts";
import type { SiteAnswer, SiteCheck } from "../../src/model/state/site-check.ts";
import { containerConfig, TASK_LABEL } from "../../src/worker/core/container-config.ts";
import {
  ABSENT_CONTAINER,
  type ContainerHealth,
  type ContainerView,
  type FoundContainer,
} from "../../src/worker/core/container-view.ts";
import type { LogRecord, LogRecords } from "../../src/worker/core/log-frames.ts";
import { type Stranger, writtenVolumes } from "../../src/worker/core/rivals.ts";
import type { TaskWork } from "../../src/worker/core/task-work.ts";
import type {
  ContainerEvent,
  ContainerRef,
  CreatedContainer,
  Executor,
  ExecutorEvent,
  LogReadOptions,
  SiteTarget,
} from "../../src/worker/executor.ts";

/** What a simulated container does and how long the Engine takes over it. */
export interface SimBehaviour {
  readonly pullMs: number;
  readonly createMs: number;
  readonly startMs: number;
  /** Time from the stop signal to the exit. After the grace period, the container is killed. */
  readonly stopMs: number;
  readonly removeMs: number;
  /** The image is on the node without a pull. */
  readonly imageIsLocal: boolean;
  /** The Engine's error; empty if the call succeeds. */
  readonly pullError: string;
  readonly createError: string;
  readonly startError: string;
  /** Ends by itself after this time; null for never. */
  readonly exitAfterMs: number | null;
  readonly exitCode: number;
  /** The final result of the health check, and when; null without a check. */
  readonly health: { readonly becomes: "healthy" | "unhealthy"; readonly afterMs: number } | null;
  /** How long after its start it answers checks well; null = never. */
  readonly answersAfterMs: number | null;
  /** By TCP port: how long after its start it listens there. */
  readonly listensAfterMs: Readonly<Record<number, number>>;
  /** The HTTP status of its site. */
  readonly siteStatus: () => number;
  /** Lines it writes when it starts. */
  readonly output: readonly string[];
}

const SIM_BEHAVIOUR: SimBehaviour = {
  pullMs: 1000,
  createMs: 20,
  startMs: 250,
  stopMs: 50,
  removeMs: 20,
  imageIsLocal: true,
  pullError: "",
  createError: "",
  startError: "",
  exitAfterMs: null,
  exitCode: 0,
  health: null,
  answersAfterMs: 0,
  listensAfterMs: {},
  siteStatus: () => 200,
  output: [],
};

const STOP_EXIT_CODE = 143;
const KILL_EXIT_CODE = 137;
/** Exit code that dockerd reports for a container that it lost. */
const LOST_EXIT_CODE = 255;
/** A watcher that falls further behind is disconnected and must list the containers again. */
const WATCH_LIMIT_EVENTS = 10_000;
const CALL_MS = 1;

interface SimContainer {
  /** The task that has created it. */
  readonly creatorId: string;
  /** These follow the task that has last started it. */
  taskId: string;
  work: TaskWork;
  behaviour: SimBehaviour;
  name: string;
  readonly log: LogRecord[];
  readonly logReaders: Set<BoundedQueue<LogRecord>>;
  readonly timers: Set<Timer>;
  startedMs: number;
  /** Its network namespace, by the process for which it was made. */
  network: number;
  view: ContainerView;
}

export interface SimExecutorOptions {
  readonly description: NodeDescription;
  readonly behaviour: (work: TaskWork) => Partial<SimBehaviour>;
  /** Called after each new container. */
  readonly onCreated?: (work: TaskWork) => void;
  /** Called when a container starts or ends. */
  readonly onRunning?: (work: TaskWork, isRunning: boolean) => void;
}

/**
 * A simulated Engine on the injected clock, for simulations, benchmarks and tests. It keeps its
 * containers when its agent is replaced, and can be made to fail.
 */
export class SimExecutor implements Executor {
  /** The volumes that have the files of a database. */
  readonly databases = new Set<string>();
  /** The containers that pass a health check which the Engine does not make. */
  readonly passing = new Set<string>();
  earlyChecks = 0;
  /** The containers of users, by id. */
  readonly strangers = new Map<string, Stranger>();
  /** The commands of the hooks that have begun. */
  readonly hooks: string[] = [];
  readonly #options: SimExecutorOptions;
  readonly #clock: Clock;
  readonly #containers = new Map<string, SimContainer>();
  /** Ids by name. */
  readonly #names = new Map<string, string>();
  /** Tasks whose secrets and configs are on the node. */
  readonly filesOf = new Set<string>();
  readonly #watchers = new Set<BoundedQueue<ExecutorEvent>>();
  readonly #images = new Set<string>();
  #reachable = true;
  #answers = true;
  #counter = 0;
  hasLiveRestore = false;
  /** Number of calls by name, for assertions. */
  readonly calls = new Map<string, number>();

  constructor(options: SimExecutorOptions, deps: { readonly clock: Clock }) {
    this.#options = options;
    this.#clock = deps.clock;
  }

  /** Whether the programs in the containers answer checks. */
  setAnswering(answers: boolean): void {
    this.#answers = answers;
  }

  /** Whether the Engine answers. Running containers continue. */
  setReachable(reachable: boolean): void {
    this.#reachable = reachable;
    if (reachable) return;
    for (const watcher of this.#watchers) watcher.close(unreachable());
    this.#watchers.clear();
  }

  /** Stops the Engine without live-restore, so that every container ends. */
  crash(): void {
    this.setReachable(false);
    for (const container of this.#containers.values()) {
      if (container.view.phase === "running") this.#exit(container, LOST_EXIT_CODE);
    }
  }

  /** Ends a task's container from outside. */
  exitTask(taskId: string, exitCode: number): void {
    for (const container of this.#containers.values()) {
      if (container.taskId === taskId) this.#exit(container, exitCode);
    }
  }

  /** Ends a task's container by a signal from outside, as `docker kill -s TERM` does. */
  signalTask(taskId: string): void {
    for (const container of this.#containersOf(taskId)) {
      this.#publish(container, "stopping");
      this.#exit(container, STOP_EXIT_CODE);
    }
  }

  /** As `docker stop` does. An Engine that shuts down sends the same events. */
  stopTask(taskId: string): void {
    this.signalTask(taskId);
    for (const container of this.#containersOf(taskId)) this.#publish(container, "stopped");
  }

  /** As `docker start` does. */
  startTask(taskId: string): void {
    for (const container of this.#containersOf(taskId)) {
      container.network = ++this.#counter;
      this.#change(container, { phase: "running", pid: container.network });
      this.#publish(container, "started");
    }
  }

  /** As `docker restart` does. */
  restartTask(taskId: string, pauseMs: number): void {
    this.stopTask(taskId);
    for (const container of this.#containersOf(taskId))
      this.#later(container, pauseMs, () => this.startTask(taskId));
  }

  #containersOf(taskId: string): readonly SimContainer[] {
    return [...this.#containers.values()].filter(container => container.taskId === taskId);
  }

  /** Disconnects a task's container from its last network, as `docker network disconnect` does. */
  disconnectTask(taskId: string): void {
    for (const container of this.#containers.values()) {
      if (container.taskId !== taskId) continue;
      this.#change(container, { addresses: container.view.addresses.slice(0, -1) });
      this.#publish(container, "disconnected");
    }
  }

  /** Removes a task's container from outside. */
  deleteTask(taskId: string): void {
    for (const [id, container] of this.#containers) {
      if (container.taskId === taskId) this.#delete(id, container);
    }
  }

  /** The id of the container with this name. */
  idOf(name: string): string | undefined {
    return this.#names.get(name);
  }

  /** Tasks whose container runs, sorted. */
  runningTasks(): readonly string[] {
    return [...this.#containers.values()]
      .filter(container => container.view.phase === "running")
      .map(container => container.taskId)
      .sort();
  }

  async describe(signal: AbortSignal): Promise<NodeDescription> {
    await this.#call("describe", CALL_MS, signal);
    return this.#options.description;
  }

  async missing(): Promise<readonly string[]> {
    return [];
  }

  async list(signal: AbortSignal): Promise<readonly FoundContainer[]> {
    await this.#call("list", CALL_MS, signal);
    return [...this.#containers].map(([id, { name, creatorId, view }]) => {
      const hasOtherName = !name.includes(".") && ({ hasOtherName: true } as const);
      return { id, name, taskId: creatorId, phase: view.phase, ...hasOtherName };
    });
  }

  async volumeWriters(names: readonly string[]): Promise<readonly string[]> {
    this.calls.set("volumeWriters", (this.calls.get("volumeWriters") ?? 0) + 1);
    if (!this.#reachable) throw unreachable();
    const own = [...this.#containers.values()]
      .filter(({ view }) => view.phase === "running")
      .filter(({ work }) => names.some(name => writtenVolumes(work.assigned).has(name)));
    const others = [...this.strangers.values()].filter(
      ({ isRunning, writes }) => isRunning && writes.some(({ volume }) => names.includes(volume)),
    );
    return [...own.map(({ view }) => view.id), ...others.map(({ id }) => id)];
  }

  async examine(id: string): Promise<Stranger | null> {
    const container = this.#get(id);
    if (container === undefined) return this.strangers.get(id) ?? null;
    const { work, creatorId, name, view } = container;
    const { Labels, Image } = containerConfig(work, []);
    const program = { Entrypoint: [], Cmd: [], Labels: {} };
    return {
      ...program,
      Labels: { ...Labels, [TASK_LABEL]: creatorId },
      id,
      name,
      isRunning: view.phase === "running",
      stopGraceMs: null,
      imageName: Image,
      image: { ...program, Volumes: {} },
      env: [],
      writes: [...writtenVolumes(work.assigned)].map(([volume, { Target = "" }]) => ({
        volume,
        target: Target,
      })),
    };
  }

  async inspect(ref: ContainerRef, signal: AbortSignal): Promise<ContainerView> {
    await this.#call("inspect", CALL_MS, signal);
    const found = ref.containerId === "" ? this.#byName(ref.name) : this.#get(ref.containerId);
    return found === undefined || found.creatorId !== ref.taskId ? ABSENT_CONTAINER : found.view;
  }

  async pull(work: TaskWork, signal: AbortSignal): Promise<void> {
    const behaviour = this.#behaviour(work);
    await this.#call("pull", behaviour.imageIsLocal ? CALL_MS : behaviour.pullMs, signal);
    if (behaviour.pullError !== "") {
      const isRequired = isClusterImage(imageOf(work));
      throw new SwarmError("failed_precondition", behaviour.pullError, { isRequired });
    }
    this.#images.add(imageOf(work));
  }

  async create(work: TaskWork, signal: AbortSignal): Promise<CreatedContainer> {
    const behaviour = this.#behaviour(work);
    await this.#call("create", behaviour.createMs, signal);
    const kept = this.#get(work.assigned.task.adopts?.containerId ?? "");
    if (kept !== undefined)
      return { id: kept.view.id, existed: true, finishedAtMs: kept.view.finishedAtMs };
    const name = taskName(work.assigned.task);
    const existing = this.#byName(name);
    if (existing !== undefined) return { id: existing.view.id, existed: true };
    const image = imageOf(work);
    if (!behaviour.imageIsLocal && !this.#images.has(image)) {
      throw new SwarmError("not_found", `No such image: ${image}`, { missing: "image" });
    }
    if (behaviour.createError !== "") throw refused(behaviour.createError);
    if (work.files.length > 0) this.filesOf.add(work.assigned.task.id);
    // Ids are unique in the cluster, and differ at their beginning.
    const id = `${this.#options.description.hostname}c${++this.#counter}x`;
    this.#names.set(name, id);
    this.#containers.set(id, {
      creatorId: work.assigned.task.id,
      taskId: work.assigned.task.id,
      work,
      name,
      behaviour,
      log: [],
      logReaders: new Set(),
      timers: new Set(),
      startedMs: 0,
      network: 0,
      view: { ...ABSENT_CONTAINER, phase: "created", id, addresses: addressesOf(work) },
    });
    this.#options.onCreated?.(work);
    return { id, existed: false };
  }

  async start(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    const container = this.#require(containerId);
    await this.#call("start", container.behaviour.startMs, signal);
    if (container.view.phase === "running") return;
    if (container.taskId !== work.assigned.task.id) this.#adopt(container, work);
    const { startError, health, exitAfterMs, exitCode, output } = container.behaviour;
    if (startError !== "") throw refused(startError);
    const pid = ++this.#counter;
    container.network = this.#networkFor(work, pid);
    container.startedMs = this.#clock.monoMs();
    this.#change(container, {
      phase: "running",
      pid,
      health: health === null ? "none" : "starting",
    });
    for (const line of output) this.#write(container, line);
    if (exitAfterMs !== null) {
      this.#later(container, exitAfterMs, () => this.#exit(container, exitCode));
    }
    if (health !== null) {
      this.#later(container, health.afterMs, () => this.#setHealth(container, health.becomes));
    }
  }

  async prepareStart(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    const container = this.#require(containerId);
    await this.#call("inspect", CALL_MS, signal);
    if (work.files.length > 0) this.filesOf.add(container.creatorId);
  }

  #adopt(container: SimContainer, work: TaskWork): void {
    container.taskId = work.assigned.task.id;
    container.work = work;
    container.behaviour = this.#behaviour(work);
    container.view = { ...container.view, addresses: addressesOf(work) };
    if (work.files.length > 0) this.filesOf.add(container.creatorId);
  }

  async rename(containerId: string, name: string, signal: AbortSignal): Promise<void> {
    await this.#call("rename", CALL_MS, signal);
    const container = this.#get(containerId);
    if (container === undefined) return;
    if (this.#names.has(name)) throw new SwarmError("already_exists", `the name ${name} is in use`);
    this.#names.delete(container.name);
    this.#names.set(name, containerId);
    container.name = name;
  }

  async ask(pid: number, _target: CheckTarget, signal: AbortSignal): Promise<void> {
    await this.#call("ask", CALL_MS, signal);
    const asked = [...this.#containers.values()].find(({ view }) => view.pid === pid);
    const { answersAfterMs } = asked?.behaviour ?? SIM_BEHAVIOUR;
    const sinceMs = this.#clock.monoMs() - (asked?.startedMs ?? 0);
    if (this.#answers && answersAfterMs !== null && sinceMs >= answersAfterMs) return;
    throw new SwarmError("failed_precondition", "nothing listens there");
  }

  async requestSite(
    { pid }: SiteTarget,
    _check: SiteCheck,
    signal: AbortSignal,
  ): Promise<SiteAnswer> {
    await this.#call("requestSite", CALL_MS, signal);
    const asked = [...this.#containers.values()].find(({ view }) => view.pid === pid);
    return { status: (asked?.behaviour ?? SIM_BEHAVIOUR).siteStatus() };
  }

  async hasEnded(pid: number, containerId: string): Promise<boolean> {
    const view = this.#containers.get(containerId)?.view;
    return view?.phase !== "running" || view.pid !== pid;
  }

  async listeningPorts(pid: number): Promise<readonly number[]> {
    this.calls.set("listeningPorts", (this.calls.get("listeningPorts") ?? 0) + 1);
    const asked = [...this.#containers.values()].find(({ view }) => view.pid === pid);
    if (asked === undefined) return [];
    return Object.entries(asked.behaviour.listensAfterMs)
      .filter(([, afterMs]) => this.#clock.monoMs() >= asked.startedMs + afterMs)
      .map(([port]) => Number(port));
  }

  async passesHealthCheck(containerId: string): Promise<boolean> {
    this.earlyChecks += 1;
    return this.passing.has(containerId);
  }

  /** The command is an exit code, and the milliseconds until then. */
  async runHook(_containerId: string, { Cmd }: Hook, signal: AbortSignal): Promise<string | null> {
    const [code = "0", ms = "0"] = Cmd;
    this.hooks.push(Cmd.join(" "));
    await sleep(this.#clock, Number(ms), signal);
    return code === "0" ? null : `exit code ${code}`;
  }

  async hasDatabase({ volume }: InitDirectory): Promise<boolean> {
    return this.databases.has(volume);
  }

  async sharesNetwork(pid: number, other: number, signal: AbortSignal): Promise<boolean> {
    await this.#call("sharesNetwork", CALL_MS, signal);
    const [own, others] = [pid, other].map(one =>
      [...this.#containers.values()].find(({ view }) => view.pid === one),
    );
    return own === undefined || others === undefined || own.network === others.network;
  }

  #networkFor({ mainContainerId }: TaskWork, pid: number): number {
    if (mainContainerId === undefined) return pid;
    const main = this.#get(mainContainerId);
    if (main?.view.phase === "running") return main.network;
    throw refused("cannot join network of a non running container");
  }

  async stop(containerId: string, graceMs: number, signal: AbortSignal): Promise<void> {
    const container = this.#get(containerId);
    const stopMs = container?.behaviour.stopMs ?? 0;
    if (container?.view.phase === "running") this.#publish(container, "stopping");
    await this.#call("stop", Math.min(stopMs, graceMs), signal);
    if (container === undefined) return;
    this.#exit(container, stopMs > graceMs ? KILL_EXIT_CODE : STOP_EXIT_CODE);
  }

  async kill(containerId: string, signal: AbortSignal): Promise<void> {
    await this.#call("kill", CALL_MS, signal);
    const container = this.#get(containerId);
    if (container !== undefined) this.#exit(container, KILL_EXIT_CODE);
  }

  async remove(containerId: string, taskId: string, signal: AbortSignal): Promise<void> {
    this.filesOf.delete(taskId);
    const container = this.#get(containerId);
    await this.#call("remove", container?.behaviour.removeMs ?? CALL_MS, signal);
    if (container !== undefined) this.#delete(containerId, container);
  }

  async removeFiles(isWanted: (taskId: string) => boolean): Promise<void> {
    for (const taskId of this.filesOf) if (!isWanted(taskId)) this.filesOf.delete(taskId);
  }

  async *watch(signal: AbortSignal): AsyncGenerator<ExecutorEvent, void> {
    if (!this.#reachable) throw unreachable();
    const queue = new BoundedQueue<ExecutorEvent>({ maxItems: WATCH_LIMIT_EVENTS });
    const onAbort = (): void => queue.close(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });
    this.#watchers.add(queue);
    try {
      yield { kind: "connected", engine: { startedAtMs: 0, keepsContainers: this.hasLiveRestore } };
      yield* queue;
    } finally {
      signal.removeEventListener("abort", onAbort);
      this.#watchers.delete(queue);
    }
  }

  async *logs(
    containerId: string,
    options: LogReadOptions,
    signal: AbortSignal,
  ): AsyncGenerator<LogRecords, void> {
    await this.#call("logs", CALL_MS, signal);
    const container = this.#require(containerId);
    const queue = new BoundedQueue<LogRecord>({ maxItems: WATCH_LIMIT_EVENTS });
    const sinceNs = BigInt(options.sinceMs) * 1_000_000n;
    const lines = container.log.filter(line => line.timestampNs >= sinceNs && options[line.stream]);
    const skipped = options.tail < 0 ? 0 : Math.max(0, lines.length - options.tail);
    for (const line of lines.slice(skipped)) {
      queue.push(line);
    }
    const live = options.follow && container.view.phase === "running";
    if (live) container.logReaders.add(queue);
    else queue.close();
    const onAbort = (): void => queue.close(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      for await (const line of queue) if (options[line.stream]) yield [line];
    } finally {
      signal.removeEventListener("abort", onAbort);
      container.logReaders.delete(queue);
    }
  }

  /** Simulates a call. It fails if the Engine is away at its start or its end. */
  async #call(name: string, durationMs: number, signal: AbortSignal): Promise<void> {
    this.calls.set(name, (this.calls.get(name) ?? 0) + 1);
    if (!this.#reachable) throw unreachable();
    await withSignal(sleep(this.#clock, durationMs, signal), signal);
    if (!this.#reachable) throw unreachable();
  }

  #behaviour(work: TaskWork): SimBehaviour {
    return { ...SIM_BEHAVIOUR, ...this.#options.behaviour(work) };
  }

  #get(id: string): SimContainer | undefined {
    return this.#containers.get(id);
  }

  #byName(name: string): SimContainer | undefined {
    const id = this.#names.get(name);
    return id === undefined ? undefined : this.#containers.get(id);
  }

  #require(id: string): SimContainer {
    const container = this.#containers.get(id);
    if (container !== undefined) return container;
    throw new SwarmError("not_found", `No such container: ${id}`, { missing: "container" });
  }

  #change(container: SimContainer, change: Partial<ContainerView>): void {
    const wasRunning = container.view.phase === "running";
    container.view = { ...container.view, ...change };
    const isRunning = container.view.phase === "running";
    if (isRunning !== wasRunning) this.#options.onRunning?.(container.work, isRunning);
  }

  #setHealth(container: SimContainer, health: ContainerHealth): void {
    this.#change(container, { health });
    this.#publish(container);
  }

  #exit(container: SimContainer, exitCode: number): void {
    if (container.view.phase !== "running") return;
    const finishedAtMs = this.#clock.nowMs();
    this.#change(container, { phase: "exited", pid: 0, exitCode, finishedAtMs });
    this.#silence(container);
    this.#publish(container);
  }

  #delete(id: string, container: SimContainer): void {
    if (container.view.phase === "running") this.#options.onRunning?.(container.work, false);
    this.#containers.delete(id);
    this.#names.delete(container.name);
    this.#silence(container);
    this.#publish(container);
  }

  #silence(container: SimContainer): void {
    for (const timer of container.timers) timer.cancel();
    container.timers.clear();
    for (const reader of container.logReaders) reader.close();
  }

  #later(container: SimContainer, delayMs: number, fn: () => void): void {
    container.timers.add(this.#clock.setTimer("sim container", delayMs, fn));
  }

  #write(container: SimContainer, line: string): void {
    const record: LogRecord = {
      stream: "stdout",
      timestampNs: BigInt(this.#clock.nowMs()) * 1_000_000n,
      data: new TextEncoder().encode(`${line}\n`),
      attrs: {},
    };
    container.log.push(record);
    for (const reader of container.logReaders) reader.push(record);
  }

  #publish(container: SimContainer, kind: ContainerEvent["kind"] = "changed"): void {
    const event = { kind, taskId: container.creatorId, containerId: container.view.id };
    for (const watcher of this.#watchers) {
      if (watcher.push(event)) continue;
      watcher.close(unreachable());
      this.#watchers.delete(watcher);
    }
  }
}

function addressesOf({ assigned }: TaskWork): readonly string[] {
  return assigned.task.networks.map(({ addresses }) => byFamily(addresses).addr);
}

function imageOf(work: TaskWork): string {
  return work.assigned.spec.TaskTemplate?.ContainerSpec?.Image ?? "";
}

function unreachable(): SwarmError {
  return new SwarmError("unavailable", "the Docker Engine does not answer (simulated)");
}

function refused(words: string): SwarmError {
  return new SwarmError("invalid_argument", words);
}
