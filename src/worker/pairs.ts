import { withSignal } from "../base/async.ts";
import { readService } from "../model/service/read-service.ts";
import type { Task } from "../model/state/rows.ts";
import { compareTaskStates, isTerminal } from "../model/state/task-state.ts";
import { mainWait, textOf } from "../model/state/wait-reasons.ts";
import type { MainTask } from "./core/companion-machine.ts";
import type { TaskRecord } from "./local-store.ts";

/** The runner of a task, as its main task and its companions see it. */
export interface Partner {
  readonly record: TaskRecord;
  /** The container's pid; 0 if it does not run. While its state is unknown, the last known pid. */
  readonly pid: number;
  readonly containerId: string;
  /** Makes the runner decide again. */
  poke(): void;
  /** Makes the runner inspect its container again. */
  invalidate(): void;
}

/**
 * Connects the runners of main tasks and their companions on this node. A *companion* runs in the network
 * namespace of its main task, so it starts after that task and stops before it (options/companion.ts).
 */
export class TaskPairs {
  readonly #partners: ReadonlyMap<string, Partner>;
  /** Ids of companions by main task. */
  readonly #companions = new Map<string, Set<string>>();
  /** By main task: its pid and whether it has ended, as last told to its companions. */
  readonly #announced = new Map<string, string>();
  /** Main tasks that will stop when their companions have ended. */
  readonly #stoppingMains = new Map<string, PromiseWithResolvers<void>>();

  constructor(partners: ReadonlyMap<string, Partner>) {
    this.#partners = partners;
  }

  add({ id, mainTaskId }: Task): void {
    if (mainTaskId === undefined) return;
    this.#companions.getOrInsert(mainTaskId, new Set()).add(id);
  }

  /** Removes a task that is no longer on this node. It may be a main task, a companion or neither. */
  remove({ id, mainTaskId = "" }: Task): void {
    this.#announced.delete(id);
    this.#stoppingMains.delete(id);
    for (const companion of this.#companionsOf(id)) companion.poke();
    const others = this.#companions.get(mainTaskId);
    // If it was a companion, its main task may have been waiting for it to end.
    others?.delete(id);
    if (others?.size === 0) this.#companions.delete(mainTaskId);
    this.#resolveIfAlone(mainTaskId);
  }

  /** The main task, as the companion sees it. Null for a task that is not a companion. */
  mainOf({ assigned: { task, spec }, status }: TaskRecord): MainTask | null {
    const { mainTaskId, slot } = task;
    if (mainTaskId === undefined) return null;
    const main = this.#partners.get(mainTaskId);
    if (main === undefined) {
      // A missing main task may still arrive. If the companion has already started, the main task is gone.
      const hasStarted = compareTaskStates(status.state, "starting") >= 0;
      const serviceName = readService(spec).main ?? "";
      return {
        phase: hasStarted ? "ends" : "waits",
        waitsText: textOf(mainWait({ serviceName, slot })),
      };
    }
    const isEnding = this.#stoppingMains.has(mainTaskId) || isTerminal(main.record.status.state);
    const livePhase = main.pid > 0 ? "runs" : "waits";
    const phase = isEnding ? "ends" : livePhase;
    return { phase, waitsText: textOf(mainWait(main.record.assigned.task)) };
  }

  /** The main task of a companion, or the task that a one-off job joins, while it runs. */
  runningMainOf({ mainTaskId, joinedTaskId }: Task): Partner | undefined {
    const main = this.#partners.get(mainTaskId ?? joinedTaskId ?? "");
    return main !== undefined && main.pid > 0 ? main : undefined;
  }

  /** Tells the companions or the main task of this task about its new state. */
  observe({ record, pid }: Partner): void {
    const { id, mainTaskId } = record.assigned.task;
    if (mainTaskId !== undefined) this.#resolveIfAlone(mainTaskId);
    if (!this.#companions.has(id)) return;
    const now = `${pid} ${isTerminal(record.status.state)}`;
    if (this.#announced.get(id) === now) return;
    this.#announced.set(id, now);
    // A restarted main task has a new network namespace, so each companion must check whether it is in it.
    for (const companion of this.#companionsOf(id)) companion.invalidate();
  }

  /** Ends the companions of a task that is about to stop. Resolves when none of them runs. */
  async endCompanions({ id }: Task, signal: AbortSignal): Promise<void> {
    if (!this.#companions.has(id)) return;
    const companionsEnded = this.#stoppingMains.getOrInsert(id, Promise.withResolvers());
    for (const companion of this.#companionsOf(id)) companion.poke();
    this.#resolveIfAlone(id);
    await withSignal(companionsEnded.promise, signal);
  }

  /** Lets a main task that waits in `endCompanions` continue, once none of its companions runs. */
  #resolveIfAlone(mainTaskId: string): void {
    if (!this.#hasLiveCompanion(mainTaskId)) this.#stoppingMains.get(mainTaskId)?.resolve();
  }

  #hasLiveCompanion(mainTaskId: string): boolean {
    return this.#companionsOf(mainTaskId).some(({ record: { status } }) => {
      return compareTaskStates(status.state, "starting") >= 0 && !isTerminal(status.state);
    });
  }

  #companionsOf(mainTaskId: string): readonly Partner[] {
    return [...(this.#companions.get(mainTaskId) ?? [])]
      .map(id => this.#partners.get(id))
      .filter(partner => partner !== undefined);
  }
}
