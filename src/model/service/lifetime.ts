import type { ServiceSpec } from "../api/service-spec.ts";
import type { Task } from "../state/rows.ts";
import { ranMs, wasInterrupted } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { hasCallers } from "./callers.ts";
import { readService } from "./read-service.ts";
import { sameTasks } from "./spec-equality.ts";

/**
 * Infers whether a service's tasks are meant to keep running, and so whether the end of a task is a crash.
 */

/** With a longer restart delay, the service is meant to run at intervals. */
const RESTART_AT_ONCE_MS = 10_000;

/**
 * How the tasks of a service are meant to run:
 * - `once`: a task that exits with 0 has done its work.
 * - `at intervals`: it runs again after a long restart delay.
 * - `always`: it is restarted at once, or it is a server in a compose project.
 */
export function lifetimeOf(spec: ServiceSpec | undefined): "once" | "at intervals" | "always" {
  const service = readService(spec);
  const { isJob, isCompose, startsFirst, restart } = service;
  if (isJob) return "once";
  // swarmd compose chooses start-first for services that look like servers. A one-time step that shares a
  // server's health check looks the same, but it has `restart: "no"` and no ports.
  const isServer = restart.condition !== "none" || hasCallers(service);
  if (isCompose && startsFirst && isServer) return "always";
  if (restart.condition !== "any") return "once";
  return restart.delayMs > RESTART_AT_ONCE_MS ? "at intervals" : "always";
}

/** The spec whose restart policy applies to the task. The service may have a newer one for the same tasks. */
export function rulingSpecOf(view: StateView, task: Task): ServiceSpec | undefined {
  const own = specOfTask(view, task)?.spec;
  if (own === undefined || !readService(own).takesNewRestartPolicy) return own;
  const present = view.table("services").get(task.serviceId)?.spec ?? own;
  return sameTasks(own, present, task.slot) ? present : own;
}

/** Programs often crash once or twice while their database starts. This many crashes are a loop. */
export const LOOP_CRASHES = 3;

/** A task that ends within this time of its start has only run briefly. */
const FAST_MS = 10_000;

export function ranBriefly(task: Task): boolean {
  return ranMs(task) < FAST_MS;
}

/** Whether the task ended without being told to, and not because of its host. */
export function endedByItself(task: Task): boolean {
  const { state } = task.status;
  const isEnd = state === "complete" || state === "failed" || state === "rejected";
  return isEnd && !wasInterrupted(task.status);
}

/** Whether the task's program ended by itself. It has not if its node could not get its image or start it. */
export function hasExited(task: Task): boolean {
  const { state, exitCode, hookFailure } = task.status;
  const hasStarted =
    task.runningSinceMs > 0 || state === "complete" || exitCode !== 0 || hookFailure !== undefined;
  return hasStarted && endedByItself(task);
}

/**
 * Whether the task crashed. An immediate exit with 0 counts too if the task should always run, as when
 * a server daemonizes.
 */
export function hasCrashed(view: StateView, task: Task): boolean {
  if (task.status.state !== "complete") return endedByItself(task);
  return ranBriefly(task) && lifetimeOf(rulingSpecOf(view, task)) === "always";
}

export function hasFailedAtStart(view: StateView, task: Task): boolean {
  return hasCrashed(view, task) && ranBriefly(task);
}
