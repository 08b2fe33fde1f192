import { MS_PER_MINUTE } from "../../src/base/units.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import type { Progress } from "../format/progress.ts";
import type { Finding } from "../outcome/core/operation.ts";
import { taskName } from "../tasks.ts";
import type { ApiTask } from "../types.ts";
import { lastLinesOfTask, tasksOf } from "./failure-log.ts";

const PATIENCE_MS = MS_PER_MINUTE;
/** Further replicas would mostly repeat the same lines. */
const TASKS_PER_SERVICE = 3;

/**
 * The tasks of a service whose logs may explain a wait: the newest of each replica that does not run yet, or
 * else one that runs. Tasks that have run since before the release are not waited for.
 */
export function awaitedTasks(tasks: readonly ApiTask[], releasedAtMs: number): readonly ApiTask[] {
  const createdMs = ({ CreatedAt }: ApiTask): number => Date.parse(CreatedAt);
  const own = tasks
    .filter(({ Status }) => Status.ContainerStatus?.ContainerID)
    .filter(
      task =>
        createdMs(task) >= releasedAtMs ||
        (task.Status.State === "starting" && task.DesiredState === "running"),
    )
    .sort((a, b) => createdMs(a) - createdMs(b));
  const newest = [...new Map(own.map(task => [task.Slot || task.NodeID, task])).values()].filter(
    ({ Status }) => Status.State !== "complete" && Status.State !== "shutdown",
  );
  const late = newest.filter(({ Status }) => Status.State !== "running");
  return late.length > 0 ? late.slice(0, TASKS_PER_SERVICE) : newest.slice(0, 1);
}

/** Shows the end of a service's logs once, when a release has waited for that service for a minute. */
export class WaitingLogs {
  readonly #context: CliContext;
  readonly #stack: string;
  /** By service: when to show its logs. */
  readonly #dueMs = new Map<string, number>();

  constructor(context: CliContext, stack: string) {
    this.#context = context;
    this.#stack = stack;
  }

  /** `releasedAtMs` is undefined without a release. Any changed service may be why a site does not answer. */
  async show(
    progress: Progress,
    services: readonly Finding[],
    { releasedAtMs, awaitsSite }: { releasedAtMs: number | undefined; awaitsSite: boolean },
  ): Promise<void> {
    const nowMs = this.#context.nowMs();
    for (const { service, state, code } of services) {
      const isAwaited =
        state === "waiting"
          ? code !== "awaiting-dependency"
          : awaitsSite && releasedAtMs !== undefined;
      if (!isAwaited || nowMs < this.#dueMs.getOrInsert(service, nowMs + PATIENCE_MS)) continue;
      const tasks = awaitedTasks((await tasksOf(this.#context, service)) ?? [], releasedAtMs ?? 0);
      // Without a container, as during a pull, there is no log yet.
      this.#dueMs.set(service, tasks.length > 0 ? Number.POSITIVE_INFINITY : nowMs + PATIENCE_MS);
      for (const task of tasks) await this.#showLog(progress, service, task);
    }
  }

  async #showLog(progress: Progress, service: string, task: ApiTask): Promise<void> {
    progress.erase();
    const lines = await lastLinesOfTask(this.#context, task);
    const name = taskName(unscoped(this.#stack, service), task);
    this.#context.warn(
      lines.length === 0
        ? `Still waiting, with no log of ${name}`
        : `Still waiting. Log of ${name}:`,
    );
    for (const line of lines) this.#context.warn(`  | ${line}`);
  }
}
