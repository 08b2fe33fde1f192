import type { Clock } from "../../../src/base/clock.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { NS_PER_MS } from "../../../src/base/units.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import type { NodeDescription } from "../../../src/model/state/rows.ts";
import type { ContainerView } from "../../../src/worker/core/container-view.ts";
import type { TaskWork } from "../../../src/worker/core/task-work.ts";
import { volumeMissing } from "../../../src/worker/core/volume-check.ts";
import type { ContainerRef, CreatedContainer } from "../../../src/worker/executor.ts";
import { FOREIGN_RECORD } from "../../chaos/project/core/history.ts";
import { aNode } from "../../support/rows.ts";
import { SimExecutor } from "../../support/sim-executor.ts";
import type { Scene } from "./scene.ts";
import { isForkName, leaksOf } from "./seal.ts";
import { PORT, programOf } from "./shop.ts";
import { DISK_BYTES, type Folder, type Volumes } from "./volumes.ts";

/** One run of a task's container. */
export interface Container extends ReturnType<typeof programOf> {
  /** That of its task. */
  readonly id: string;
  readonly containerId: string;
  /** The first task that ran in it. A new machine of the same name repeats the ids of containers. */
  readonly creatorId: string;
  readonly host: string;
  readonly addresses: readonly string[];
  /** By volume. Like a real mount, it keeps a folder that is exchanged. */
  readonly mounts: ReadonlyMap<string, Folder>;
  readonly startMs: number;
  readonly listensAtMs: number;
  endMs: number | null;
  isKilled: boolean;
  /** When it got its first signal. */
  signalMs?: number;
  /** The requests that wait for the end of its pause. Null if it is not paused. */
  waiting: (() => void)[] | null;
}

export interface EngineEvent {
  readonly Action: "mount" | "unpause" | "kill";
  readonly Actor: { readonly ID: string; readonly Attributes: { readonly container: string } };
  readonly timeNano: number;
}

function volumesOf({ assigned }: TaskWork): readonly string[] {
  return readService(assigned.spec).mounts.flatMap(({ Source }) => Source || []);
}

/** An Engine whose containers mount volumes, and can be paused. */
export class SimEngine extends SimExecutor {
  readonly running = new Map<string, Container>();
  readonly events: EngineEvent[] = [];
  /** Each gets null when the Engine dies. */
  readonly listeners = new Set<(event: EngineEvent | null) => void>();
  readonly volumes: Volumes;
  isUp = true;
  /** By container id. */
  readonly #tasks = new Map<string, string>();
  /** By the id of the container. */
  readonly #firstTasks = new Map<string, string>();
  readonly #scene: Scene;
  readonly #clock: Clock;

  constructor(hostname: string, volumes: Volumes, clock: Clock, scene: Scene) {
    const { description } = aNode({ id: hostname });
    if (description === null) throw new Error("a node has a description");
    const onRunning = (work: TaskWork, isRunning: boolean): void =>
      isRunning ? this.#begin(work, hostname) : this.#end(work.assigned.task.id);
    super({ description, behaviour: scene.behaviourOf, onRunning }, { clock });
    this.volumes = volumes;
    this.#scene = scene;
    this.#clock = clock;
  }

  override setReachable(isUp: boolean): void {
    super.setReachable(isUp);
    this.isUp = isUp;
    if (!isUp) for (const listener of this.listeners) listener(null);
  }

  override async describe(signal: AbortSignal): Promise<NodeDescription> {
    const disk = {
      totalBytes: DISK_BYTES,
      freeBytes: this.volumes.freeBytes,
      totalInodes: 0,
      freeInodes: 0,
    };
    return { ...(await super.describe(signal)), disk, edge: "" };
  }

  override async create(work: TaskWork, signal: AbortSignal): Promise<CreatedContainer> {
    await this.describe(signal);
    const missing = work.assigned.task.requiredVolumes?.find(
      name => !this.volumes.byName.has(name),
    );
    if (missing !== undefined) throw volumeMissing(missing);
    if (this.volumes.isFull) throw new SwarmError("internal", "no space left on device");
    for (const name of volumesOf(work)) this.volumes.create(name);
    return super.create(work, signal);
  }

  override start(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    this.#tasks.set(containerId, work.assigned.task.id);
    if (!this.#firstTasks.has(containerId))
      this.#firstTasks.set(containerId, work.assigned.task.id);
    return super.start(containerId, work, signal);
  }

  override async inspect(ref: ContainerRef, signal: AbortSignal): Promise<ContainerView> {
    const view = await super.inspect(ref, signal);
    return this.running.get(this.#tasks.get(view.id) ?? "")?.waiting
      ? { ...view, isPaused: true }
      : view;
  }

  override stop(containerId: string, graceMs: number, signal: AbortSignal): Promise<void> {
    this.#signal(containerId);
    return super.stop(containerId, graceMs, signal);
  }

  override kill(containerId: string, signal: AbortSignal): Promise<void> {
    this.#signal(containerId);
    return super.kill(containerId, signal);
  }

  override remove(containerId: string, taskId: string, signal: AbortSignal): Promise<void> {
    this.#signal(containerId);
    return super.remove(containerId, taskId, signal);
  }

  /** Returns false if it was not paused. */
  resume(id: string): boolean {
    const container = this.running.get(id);
    if (!container?.waiting) return false;
    const { waiting } = container;
    container.waiting = null;
    this.#tell("unpause", id);
    for (const request of waiting) request();
    return true;
  }

  /** A signal resumes a paused container. */
  #signal(containerId: string): void {
    const container = this.running.get(this.#tasks.get(containerId) ?? "");
    if (container === undefined) return;
    container.isKilled = true;
    container.signalMs ??= this.#scene.clock.nowMs();
    this.#tell("kill", container.id);
    this.resume(container.id);
  }

  #begin(work: TaskWork, host: string): void {
    const { id, serviceName } = work.assigned.task;
    const startMs = this.#scene.clock.nowMs();
    const mounts = new Map(volumesOf(work).map(name => [name, this.volumes.create(name).folder]));
    const listensAtMs =
      startMs + (this.#scene.behaviourOf(work).listensAfterMs?.[PORT] ?? Number.POSITIVE_INFINITY);
    const [containerId = ""] = [...this.#tasks].findLast(([, taskId]) => taskId === id) ?? [];
    const container = {
      ...programOf(work),
      id,
      containerId,
      creatorId: this.#firstTasks.get(containerId) ?? "",
      host,
      addresses: work.assigned.task.networks.flatMap(({ addresses }) => addresses),
      mounts,
      startMs,
      listensAtMs,
      endMs: null,
      isKilled: false,
      waiting: null,
    };
    this.running.set(id, container);
    if (isForkName(serviceName)) this.#beginInFork(work, mounts.values());
    else this.#scene.containers.push(container);
    this.#scene.say(`  ${host} starts ${serviceName}:${container.version} as ${id.slice(0, 6)}`);
    for (const name of mounts.keys()) this.#tell("mount", name, id);
  }

  #beginInFork(work: TaskWork, folders: Iterable<Folder>): void {
    const { view, cluster } = this.#scene;
    for (const leak of leaksOf(work, view))
      cluster.witness.fail("no-broken-invariant", `${work.assigned.task.serviceName} ${leak}`);
    for (const folder of folders)
      folder.records.splice(0, Number.POSITIVE_INFINITY, FOREIGN_RECORD);
  }

  #end(id: string): void {
    const container = this.running.get(id);
    if (container === undefined) return;
    container.endMs = this.#scene.clock.nowMs();
    this.resume(id);
    this.running.delete(id);
    this.#scene.say(`  ${container.host} ends ${container.program} ${id.slice(0, 6)}`);
  }

  #tell(Action: EngineEvent["Action"], ID: string, container = ID): void {
    const event = {
      Action,
      Actor: { ID, Attributes: { container } },
      timeNano: this.#clock.nowMs() * NS_PER_MS,
    };
    this.events.push(event);
    for (const listener of this.listeners) listener(event);
  }
}
