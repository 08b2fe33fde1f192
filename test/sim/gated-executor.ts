import type { CheckTarget } from "../../src/model/service/options/checks.ts";
import type { NodeDescription } from "../../src/model/state/rows.ts";
import type { SiteAnswer, SiteCheck } from "../../src/model/state/site-check.ts";
import type { ContainerView, FoundContainer } from "../../src/worker/core/container-view.ts";
import type { LogRecords } from "../../src/worker/core/log-frames.ts";
import type { TaskWork } from "../../src/worker/core/task-work.ts";
import type {
  ContainerRef,
  CreatedContainer,
  Executor,
  ExecutorEvent,
  LogReadOptions,
  SiteTarget,
} from "../../src/worker/executor.ts";
import type { SimProcess } from "./process.ts";

/** The Engine for one process of swarmd. Answers reach the process only while it lives. */
export class GatedExecutor implements Executor {
  readonly #engine: Executor;
  readonly #process: SimProcess;

  constructor(engine: Executor, process: SimProcess) {
    this.#engine = engine;
    this.#process = process;
  }

  describe(signal: AbortSignal): Promise<NodeDescription> {
    return this.#gate(this.#engine.describe(signal));
  }
  missing(): Promise<readonly string[]> {
    return this.#gate(this.#engine.missing());
  }
  list(signal: AbortSignal): Promise<readonly FoundContainer[]> {
    return this.#gate(this.#engine.list(signal));
  }
  volumeWriters(...args: Parameters<Executor["volumeWriters"]>): Promise<readonly string[]> {
    return this.#gate(this.#engine.volumeWriters(...args));
  }
  examine(...args: Parameters<Executor["examine"]>): ReturnType<Executor["examine"]> {
    return this.#gate(this.#engine.examine(...args));
  }
  inspect(ref: ContainerRef, signal: AbortSignal): Promise<ContainerView> {
    return this.#gate(this.#engine.inspect(ref, signal));
  }
  pull(work: TaskWork, signal: AbortSignal): Promise<void> {
    return this.#gate(this.#engine.pull(work, signal));
  }
  create(work: TaskWork, signal: AbortSignal): Promise<CreatedContainer> {
    return this.#gate(this.#engine.create(work, signal));
  }
  start(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    return this.#gate(this.#engine.start(containerId, work, signal));
  }
  prepareStart(...args: Parameters<Executor["prepareStart"]>): Promise<void> {
    return this.#gate(this.#engine.prepareStart(...args));
  }
  ask(pid: number, target: CheckTarget, signal: AbortSignal): Promise<void> {
    return this.#gate(this.#engine.ask(pid, target, signal));
  }
  requestSite(target: SiteTarget, check: SiteCheck, signal: AbortSignal): Promise<SiteAnswer> {
    return this.#gate(this.#engine.requestSite(target, check, signal));
  }
  hasEnded(pid: number, containerId: string): Promise<boolean> {
    return this.#gate(this.#engine.hasEnded(pid, containerId));
  }
  listeningPorts(pid: number): Promise<readonly number[]> {
    return this.#gate(this.#engine.listeningPorts(pid));
  }
  runHook(...args: Parameters<Executor["runHook"]>): Promise<string | null> {
    return this.#gate(this.#engine.runHook(...args));
  }
  passesHealthCheck(...args: Parameters<Executor["passesHealthCheck"]>): Promise<boolean> {
    return this.#gate(this.#engine.passesHealthCheck(...args));
  }
  hasDatabase(...args: Parameters<Executor["hasDatabase"]>): Promise<boolean> {
    return this.#gate(this.#engine.hasDatabase(...args));
  }
  sharesNetwork(pid: number, other: number, signal: AbortSignal): Promise<boolean> {
    return this.#gate(this.#engine.sharesNetwork(pid, other, signal));
  }
  stop(containerId: string, graceMs: number, signal: AbortSignal): Promise<void> {
    return this.#gate(this.#engine.stop(containerId, graceMs, signal));
  }
  kill(containerId: string, signal: AbortSignal): Promise<void> {
    return this.#gate(this.#engine.kill(containerId, signal));
  }
  rename(containerId: string, name: string, signal: AbortSignal): Promise<void> {
    return this.#gate(this.#engine.rename(containerId, name, signal));
  }
  remove(containerId: string, taskId: string, signal: AbortSignal): Promise<void> {
    return this.#gate(this.#engine.remove(containerId, taskId, signal));
  }
  removeFiles(isWanted: (taskId: string) => boolean): Promise<void> {
    return this.#gate(this.#engine.removeFiles(isWanted));
  }
  watch(signal: AbortSignal): AsyncIterable<ExecutorEvent> {
    return this.#gateAll(this.#engine.watch(signal));
  }
  logs(
    containerId: string,
    options: LogReadOptions,
    signal: AbortSignal,
  ): AsyncIterable<LogRecords> {
    return this.#gateAll(this.#engine.logs(containerId, options, signal));
  }

  #gate<T>(answer: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      answer.then(
        value => this.#process.deliver(() => resolve(value)),
        (error: unknown) => this.#process.deliver(() => reject(error)),
      );
    });
  }

  async *#gateAll<T>(items: AsyncIterable<T>): AsyncGenerator<T, void> {
    const iterator = items[Symbol.asyncIterator]();
    try {
      for (;;) {
        const { done, value } = await this.#gate(iterator.next());
        if (done === true) return;
        yield value;
      }
    } finally {
      await iterator.return?.();
    }
  }
}
