import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/deadline.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { withLinked } from "../base/linked-controller.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import type { AssignedTask } from "../model/node/assignment.ts";
import type { HookKind, Hooks } from "../model/service/options/hooks.ts";
import type { Executor } from "./executor.ts";
import { stopGraceMs } from "./graceful-stop.ts";

/**
 * Time-out of `pre_stop`, unless the stop grace period is longer. docker compose has no time-out, but a
 * hanging hook must not block the drain of a node forever.
 */
const PRE_STOP_LIMIT_MS = 10 * MS_PER_MINUTE;

interface HookDeps {
  readonly executor: Pick<Executor, "runHook">;
  readonly clock: Clock;
  readonly onChange: () => void;
}

/**
 * Runs the hooks of one task: the commands `post_start` and `pre_stop` of a compose file, in its container.
 * Outside a release, a failed hook is only reported: it may have failed because its work was done at an
 * earlier start.
 */
export class TaskHooks {
  readonly #hooks: Hooks;
  readonly #deps: HookDeps;
  /** A controller while the hook runs. */
  #postStart: AbortController | "due" | "done";
  #isPreStopDue: boolean;
  readonly #preStop = new AbortController();
  #failure: string | null = null;

  constructor(hooks: Hooks, deps: HookDeps) {
    this.#hooks = hooks;
    this.#deps = deps;
    this.#postStart = hooks.post_start === undefined ? "done" : "due";
    this.#isPreStopDue = hooks.pre_stop !== undefined;
  }

  get failure(): string | null {
    return this.#failure;
  }

  /** Whether `post_start` has begun, and has not ended. */
  get isRunning(): boolean {
    return this.#postStart instanceof AbortController;
  }

  /** Begins `post_start`, once. */
  started(containerId: string): void {
    if (this.#postStart !== "due") return;
    const running = new AbortController();
    this.#postStart = running;
    void this.#run("post_start", containerId, running.signal).then(failure => {
      if (running.signal.aborted) return;
      this.#failure = failure;
      this.#postStart = "done";
      this.#deps.onChange();
    });
  }

  /** Stops waiting for `post_start`. Its command keeps running, because the Engine cannot kill an exec. */
  abandon(): void {
    if (this.#postStart instanceof AbortController) this.#postStart.abort();
    this.#postStart = "done";
  }

  /** Stops waiting for `pre_stop` if the leader has cut the task's stop grace period short. */
  observe({ task }: AssignedTask): void {
    if (task.isGraceOver)
      this.#preStop.abort(new SwarmError("canceled", "the grace period is over"));
  }

  /** Runs `pre_stop`, once. As in docker compose, it is skipped if an update replaces the task. */
  async beforeStop(
    containerId: string,
    assigned: AssignedTask,
    signal: AbortSignal,
  ): Promise<void> {
    if (!this.#isPreStopDue || assigned.isReplaced || assigned.task.isGraceOver) return;
    this.#isPreStopDue = false;
    const limitMs = Math.max(PRE_STOP_LIMIT_MS, stopGraceMs(assigned));
    const failure = await withDeadline(
      this.#deps.clock,
      "the pre_stop hook",
      limitMs,
      signal,
      inner =>
        withLinked([inner, this.#preStop.signal], both => this.#run("pre_stop", containerId, both)),
    ).catch(errorMessage);
    this.#failure = failure ?? this.#failure;
  }

  /** Returns the first failure. Later hooks do not run after it. */
  async #run(kind: HookKind, containerId: string, signal: AbortSignal): Promise<string | null> {
    for (const hook of this.#hooks[kind] ?? []) {
      const failure = await this.#deps.executor
        .runHook(containerId, hook, signal)
        .catch((error: unknown) => errorMessage(signal.reason ?? error));
      if (failure !== null) return `its ${kind} hook failed: ${failure}`;
    }
    return null;
  }
}
