import type { Clock } from "../base/clock.ts";
import { isSwarmError } from "../base/errors.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import type { FoundContainer } from "./core/container-view.ts";
import type { ContainerRef, Executor } from "./executor.ts";

/** The container of a task that should run counts as damaged once inspections have failed for this long. */
export const DAMAGE_LIMIT_MS = 2 * MS_PER_MINUTE;
/** Maximum number of other containers that are inspected to prove that the Engine works. */
const COMPARED_MAX = 8;
const SLOWNESS = /deadline exceeded|timeout|timed out/i;

/** Whether the Engine reported an internal error (status 500). Outages and time-outs do not count. */
export function isEngineFault(error: unknown): boolean {
  return (
    isSwarmError(error, "internal") &&
    error.details["status"] === 500 &&
    !SLOWNESS.test(error.message)
  );
}

/**
 * Detects a *damaged* container: the Engine lists it, but fails every inspection of it with status 500,
 * while it can inspect others. The task's runner then removes the container by force.
 */
export class ContainerDamage {
  readonly #executor: Pick<Executor, "list" | "inspect">;
  readonly #clock: Clock;
  #failingSinceMs: number | null = null;

  constructor(deps: {
    readonly executor: Pick<Executor, "list" | "inspect">;
    readonly clock: Clock;
  }) {
    this.#executor = deps.executor;
    this.#clock = deps.clock;
  }

  /** Restarts the count towards `DAMAGE_LIMIT_MS`. */
  reset(): void {
    this.#failingSinceMs = null;
  }

  /**
   * Returns the task's container from the Engine's listing if the inspection error proves that it is
   * damaged. With `mustStop`, it does not wait for `DAMAGE_LIMIT_MS`.
   */
  async find(
    error: unknown,
    { taskId, containerId, mustStop }: ContainerRef & { readonly mustStop: boolean },
    signal: AbortSignal,
  ): Promise<FoundContainer | undefined> {
    const nowMs = this.#clock.monoMs();
    this.#failingSinceMs = isEngineFault(error) ? (this.#failingSinceMs ?? nowMs) : null;
    if (this.#failingSinceMs === null) return undefined;
    if (!mustStop && nowMs - this.#failingSinceMs < DAMAGE_LIMIT_MS) return undefined;
    const all = await this.#executor.list(signal);
    // The task's label counts only with a task's name: a user's container may inherit it from an image.
    const own = all.find(
      found => found.id === containerId || (found.taskId === taskId && !found.hasOtherName),
    );
    if (own === undefined) return undefined;
    // A container that has never run, or must stop anyway, needs no further proof.
    if (own.phase === "created" || mustStop) return own;
    const others = all.filter(container => container !== own).slice(0, COMPARED_MAX);
    const inspections = await Promise.allSettled(
      others.map(container =>
        this.#executor.inspect({ ...container, containerId: container.id }, signal),
      ),
    );
    // With no other container to compare, the whole Engine may be at fault. Keep a running container then.
    if (inspections.length === 0) return own.phase === "running" ? undefined : own;
    return inspections.some(({ status }) => status === "fulfilled") ? own : undefined;
  }
}
