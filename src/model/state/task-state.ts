/**
 * The states of a task in swarm mode's order (SwarmKit design/task_model.md). The observed state
 * only moves forward. A restart creates a new task in the same slot.
 */
export const TASK_STATES = [
  /** Waits for the allocator. */
  "new",
  /** Waits for the scheduler. */
  "pending",
  /** Has a node. */
  "assigned",
  /** The node's agent has received the task. */
  "accepted",
  /** The agent pulls the image and creates the container. */
  "preparing",
  /** The container exists, and waits for the desired state RUNNING. */
  "ready",
  "starting",
  "running",
  /** Ended with exit code 0. */
  "complete",
  /** Stopped on request. */
  "shutdown",
  /** Failed after STARTING. */
  "failed",
  /** Cannot run on this node. */
  "rejected",
  /** Only as a desired state: the task must stop, and then its row is deleted. */
  "remove",
  /** The node was away for too long, so the state of the container is unknown. */
  "orphaned",
] as const;

export type TaskState = (typeof TASK_STATES)[number];

/** The state that the orchestrator wants for a task. */
export type DesiredState = "ready" | "running" | "complete" | "shutdown" | "remove";

const ORDER: ReadonlyMap<string, number> = new Map(TASK_STATES.map((state, i) => [state, i]));

/** The position in the order of states. A later state has a higher number. */
export function taskStateOrder(state: TaskState): number {
  return ORDER.get(state) ?? 0;
}

/** Negative if `a` comes before `b`. */
export function compareTaskStates(a: TaskState, b: TaskState): number {
  return taskStateOrder(a) - taskStateOrder(b);
}

/** Whether the task has ended, in any way. */
export function isTerminal(state: TaskState): boolean {
  return taskStateOrder(state) > taskStateOrder("running");
}

/** Whether the orchestrator wants the task to be alive. */
export function isWanted(desired: DesiredState): boolean {
  return desired === "ready" || desired === "running" || desired === "complete";
}

/** The error of a task that must stop because its node has changed. */
export const MISPLACED_TEXT = "assigned node no longer meets constraints";

/** The end of the error of a task whose container ended with the Engine or the host. */
export const INTERRUPTED_TEXT = "the Docker Engine or the host was restarted";
/** Like `INTERRUPTED_TEXT`, while the Engine is still down. */
export const ENGINE_STOPPED_TEXT = "the Docker Engine has stopped";

/** Whether the task's container ended with the Engine or the host. That is not a failure of the task. */
export function wasInterrupted(status: {
  readonly state: TaskState;
  readonly isInterrupted?: true;
}): boolean {
  return status.state === "failed" && status.isInterrupted === true;
}

/** Prefixes a task's error with a reason, unless it already has it. */
export function withReason(reason: string, err: string): string {
  if (err.startsWith(reason)) return err;
  return err === "" ? reason : `${reason}; ${err}`;
}

/** The beginning of the error of a task whose node has no disk space for its image. */
export const NO_IMAGE_ROOM_TEXT = "not enough disk space for the image";

/** The error of a task that must stop because its container is unhealthy. */
export const UNHEALTHY_TEXT = "dockerexec: unhealthy container";

/** How long a task that has ended was running. */
export function ranMs(task: {
  readonly runningSinceMs: number;
  readonly endedAtMs: number;
}): number {
  return task.runningSinceMs === 0 ? 0 : task.endedAtMs - task.runningSinceMs;
}

/** Whether the task's program was started, and may have written files. */
export function hasRun({
  status,
  runningSinceMs,
}: {
  readonly status: { readonly state: TaskState; readonly containerId: string };
  readonly runningSinceMs: number;
}): boolean {
  // A program may run, and even end, before its task counts as running.
  const isStarted = ["starting", "failed", "complete"].includes(status.state);
  return runningSinceMs > 0 || (isStarted && status.containerId !== "");
}

/** The error of a task with `isStoppedByHand`. */
export const STOPPED_BY_HAND_TEXT = "stopped with docker stop";
