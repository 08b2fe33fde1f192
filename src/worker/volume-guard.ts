import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { AssignedTask } from "../model/node/assignment.ts";
import { type Rival, retiredName } from "../model/state/stray-containers.ts";
import { isTerminal } from "../model/state/task-state.ts";
import { waitReason } from "../model/state/wait-reasons.ts";
import type { FoundContainer } from "./core/container-view.ts";
import { provenCreatorOf, rivalOf, type Stranger, writtenVolumes } from "./core/rivals.ts";
import type { Executor } from "./executor.ts";
import { DEFAULT_STOP_GRACE_MS } from "./graceful-stop.ts";
import type { TaskRecord } from "./local-store.ts";
import type { SharedContainers } from "./shared-containers.ts";

export interface VolumeGuardDeps {
  readonly executor: Pick<Executor, "volumeWriters" | "examine" | "stop" | "rename">;
  readonly tasks: () => readonly TaskRecord[];
  readonly shared: Pick<SharedContainers, "usersOf">;
  /** Whether the managers have sent all tasks of this node. Only then is a container certainly forgotten. */
  readonly isConfirmed: () => boolean;
  /** Called when `rivals` has changed. */
  readonly onChange?: () => void;
  readonly logger: Logger;
}

/**
 * Asks the Engine who else writes to the volumes of tasks, because the cluster's records know only tasks. A
 * *forgotten* container, which this cluster has created and no task has, is stopped. A *rival* belongs to
 * somebody else, so it only holds a start back, and is reported.
 */
export class VolumeGuard {
  readonly #clusterId: string;
  readonly #deps: VolumeGuardDeps;
  /** By task id. */
  readonly #rivals = new Map<string, readonly Rival[]>();

  constructor(clusterId: string, deps: VolumeGuardDeps) {
    this.#clusterId = clusterId;
    this.#deps = deps;
  }

  get rivals(): readonly Rival[] {
    return this.#liveTasks().flatMap(({ task }) => this.#rivals.get(task.id) ?? []);
  }

  /** Throws `unavailable`, on which the start is retried, unless the task is certain to have no rival. */
  async admit(assigned: AssignedTask, signal: AbortSignal): Promise<void> {
    const volumes = [...writtenVolumes(assigned).keys()];
    if (volumes.length === 0) return;
    const strangers = await this.#clear(volumes, [], signal).catch((error: unknown) => {
      const reason = waitReason("writersUnknown", { error: errorMessage(error) });
      throw new SwarmError("unavailable", reason, {}, error);
    });
    const [rival] = this.#note(assigned, strangers);
    if (rival === undefined) return;
    const { name: container, volume } = rival;
    throw new SwarmError("unavailable", waitReason("rival", { container, volume }));
  }

  /**
   * Looks at the volumes of all tasks, and at the containers of a listing that have a `container_name`. It
   * never stops a task. After a failure, the last findings stay.
   */
  async audit(listed: readonly FoundContainer[], signal: AbortSignal): Promise<void> {
    const tasks = this.#liveTasks();
    const volumes = new Set(tasks.flatMap(assigned => [...writtenVolumes(assigned).keys()]));
    const named = listed.filter(({ hasOtherName }) => hasOtherName);
    try {
      const strangers = await this.#clear([...volumes], named, signal);
      for (const assigned of tasks) this.#note(assigned, strangers);
    } catch (error) {
      this.#deps.logger.info("cannot tell who writes to volumes", { error: errorMessage(error) });
    }
    const live = new Set(this.#liveTasks().map(({ task }) => task.id));
    for (const id of this.#rivals.keys()) if (!live.has(id)) this.#rivals.delete(id);
  }

  #liveTasks(): readonly AssignedTask[] {
    const live = this.#deps.tasks().filter(({ status }) => !isTerminal(status.state));
    return live.map(({ assigned }) => assigned);
  }

  /** Stops the forgotten ones among the volumes' writers and `named`. Returns those of other owners. */
  async #clear(
    volumes: readonly string[],
    named: readonly FoundContainer[],
    signal: AbortSignal,
  ): Promise<readonly Stranger[]> {
    const { executor, tasks, shared, isConfirmed } = this.#deps;
    const writers = volumes.length === 0 ? [] : await executor.volumeWriters(volumes, signal);
    const unsettled = named.filter(one => one.phase === "running" || one.name !== retiredName(one));
    const ids = new Set([...writers, ...unsettled.map(({ id }) => id)]);
    for (const { status } of tasks()) ids.delete(status.containerId);
    const others: Stranger[] = [];
    for (const id of ids) {
      const stranger = await executor.examine(id, signal);
      if (stranger === null) continue;
      const creatorId = provenCreatorOf(stranger, this.#clusterId);
      if (creatorId === null) others.push(stranger);
      else if (shared.usersOf(creatorId).length > 0) continue;
      else if (isConfirmed()) await this.#retire(stranger, named, signal);
      else others.push(stranger);
    }
    return others;
  }

  /** Stops a forgotten container, and frees its `container_name`. It stays: a user may want its files. */
  async #retire(
    stranger: Stranger,
    named: readonly FoundContainer[],
    signal: AbortSignal,
  ): Promise<void> {
    const { executor, tasks, logger } = this.#deps;
    const { id, name, isRunning, stopGraceMs } = stranger;
    if (isRunning) {
      logger.warn("stopping a container that no task owns", { container: name });
      await executor.stop(id, stopGraceMs ?? DEFAULT_STOP_GRACE_MS, signal);
    }
    const isWanted = tasks().some(({ assigned }) => assigned.containerName === name);
    // A container that is named like a task keeps its name, by which the audit removes it.
    const hasOwnName = named.some(other => other.id === id) && name !== retiredName(stranger);
    if (isWanted || (isRunning && hasOwnName))
      await executor.rename(id, retiredName(stranger), signal);
  }

  #note(assigned: AssignedTask, strangers: readonly Stranger[]): readonly Rival[] {
    const { id } = assigned.task;
    const rivals = strangers.flatMap(stranger => rivalOf(stranger, assigned) ?? []);
    if (deepEqual(rivals, this.#rivals.get(id) ?? [])) return rivals;
    this.#rivals.set(id, rivals);
    this.#deps.onChange?.();
    return rivals;
  }
}
