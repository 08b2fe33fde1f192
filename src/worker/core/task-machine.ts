import type { TaskStatus } from "../../model/state/rows.ts";
import {
  compareTaskStates,
  type DesiredState,
  ENGINE_STOPPED_TEXT,
  INTERRUPTED_TEXT,
  isTerminal,
  STOPPED_BY_HAND_TEXT,
  type TaskState,
  UNHEALTHY_TEXT,
} from "../../model/state/task-state.ts";
import { isWaitReason, waitReason } from "../../model/state/wait-reasons.ts";
import type { CheckStatus } from "./check-tally.ts";
import type { ContainerView } from "./container-view.ts";

/**
 * Decides the next step of one task from its goal, its reported status and its container. task-runner.ts
 * calls `decide` in a loop, and carries out each step. Nothing here waits or stores anything, so a
 * restarted daemon reaches the same decision.
 *
 * A task normally passes through accepted, preparing (pull and create), ready, starting and running.
 */

/**
 * The task's desired state, or `gone` if the task no longer belongs to this node. Then the node stops it,
 * removes its container and forgets it.
 */
export type Goal = DesiredState | "gone";

const GOAL_ORDER: readonly Goal[] = ["ready", "running", "complete", "shutdown", "remove", "gone"];

/** Returns the later goal, because goals only move forward. */
export function laterGoal(a: Goal, b: Goal): Goal {
  return GOAL_ORDER.indexOf(a) >= GOAL_ORDER.indexOf(b) ? a : b;
}

/** Whether the task must end. */
export function isEndingGoal(goal: Goal): boolean {
  return goal === "shutdown" || goal === "remove" || goal === "gone";
}

export type StepKind =
  "inspect" | "pull" | "create" | "start" | "restart" | "stop" | "kill" | "remove";

/** The next step. `afterBackoff`: the step has failed before, so wait for the backoff first. */
export type Step =
  | { readonly kind: StepKind; readonly afterBackoff: boolean }
  /** Wait for a change of the goal, the container or the Engine. */
  | { readonly kind: "wait" }
  /** Decide again at once, with the new status. */
  | { readonly kind: "again" }
  /** Nothing of the task is left: forget it. */
  | { readonly kind: "forget" };

/** How the last step failed. */
export interface StepFailure {
  readonly step: StepKind;
  readonly kind: /** The Engine does not answer, or says "later": try again. */
    | "temporary"
    /** Another try would fail too. */
    | "permanent"
    /** Only for `create`: the image is not on this node, even after a pull. */
    | "missingImage"
    /** The Engine did not finish in time. */
    | "timeout";
  readonly message: string;
}

/** Why swarmd stops the container. It is saved before the stop. */
export type StopReason = "shutdown" | "unhealthy" | "disconnected" | "damaged" | "hook" | "ungated";

export interface MachineInput {
  readonly goal: Goal;
  readonly status: TaskStatus;
  /** Null if unknown, after a restart, a failure or an event. Then the next step is `inspect`. */
  readonly container: ContainerView | null;
  /** The task's IPv4 address on each of its networks. */
  readonly addresses: readonly string[];
  /**
   * The result of swarmd's own checks, as opposed to Docker's health check in `container.health`. A task
   * that is not `isReady` gets no connections. One that is not `isLive` is stopped.
   */
  readonly checks: CheckStatus;
  /** The `post_start` hook is running. Until it ends, the container does not count as started. */
  readonly isInHook?: boolean;
  /** The error of a `post_start` hook that the task must pass. */
  readonly failedHook?: string | null;
  /** A failing health check makes the task not ready, and does not stop it. */
  readonly keepsUnhealthy?: boolean;
  /** A dropped task with the same volume still runs, so this one must not start. */
  readonly awaitsDropped?: boolean;
  readonly stopReason: StopReason | null;
  readonly failure: StepFailure | null;
  /** The last error, once steps have been failing for some time. Otherwise null. */
  readonly lastingError: string | null;
  /** A pull was attempted after the task arrived. `pullError` is the reason if it failed. */
  readonly pulled: boolean;
  readonly pullError: string | null;
  /** A step of this task has failed for lack of disk space. */
  readonly isDiskFull?: boolean;
  /** A warning that the container can run but differs from the service's spec. Null if there is none. */
  readonly note: string | null;
  /** The Engine or the host went down and ended the running container. */
  readonly interrupted: boolean;
  /** Somebody else stopped the container a moment ago and may start it again. */
  readonly awaitsRestart: boolean;
  /** What the Engine has last reported of a container that the replica keeps. */
  readonly lastEvent?: "stopping" | "stopped" | "started" | null;
  /** The task's volumes have a standby, so its container needs a gate (docs/design/standby.md). */
  readonly needsGate?: boolean;
  /** The Engine has been unreachable for so long that the status should mention it. */
  readonly engineLost: boolean;
  /** The Engine is lost, and the task certainly has no process. */
  readonly isDeadWithoutEngine?: boolean;
  /**
   * Set if the container is damaged, so that the Engine lists it but cannot inspect it: the Engine's error.
   */
  readonly damage?: string | undefined;
}

/** The fields of a TaskStatus that a decision sets. The runner adds the time. */
export type StatusChange = Omit<TaskStatus, "timestampMs">;

export interface Decision {
  /** Save and report this before the step. */
  readonly status: StatusChange | null;
  /** Save this before the step. */
  readonly stopReason: StopReason | null;
  readonly step: Step;
}

export const ENGINE_LOST_TEXT = waitReason("engineLost", {});
const LOST_TEXT = "the task's container is gone: it was removed without swarmd";
const DAMAGED_TEXT = "the task's container was damaged";
const UNGATED_TEXT = "the cluster starts the container again, because its volumes have a standby";
export const DISCONNECTED_TEXT = "the task's container was disconnected from one of its networks";

/**
 * Returns the next step of a task, for every combination of inputs. The first case that applies decides:
 * 1. The status must start or stop saying that the Engine is lost.
 * 2. The task has ended: clean up its container.
 * 3. The Engine is lost and the task has no process: end the task.
 * 4. The container is damaged: remove it, and end the task.
 * 5. The status must stop saying that the container's state is unknown.
 * 6. A user has started the container that they had stopped: the task continues.
 * 7. The goal is to end: stop the container.
 * 8. Otherwise the handler of the task's state advances it (`ADVANCE`).
 */
export function decide(given: MachineInput): Decision {
  const input = withHealthAsReadiness(given);
  const outage = outageChange(input);
  if (outage !== null) return report(input, outage);
  if (isTerminal(input.status.state)) return { ...NO_CHANGE, step: cleanUp(input) };
  if (input.isDeadWithoutEngine) return endWithoutEngine(input);
  const { container, status } = input;
  if (container !== null && (input.damage !== undefined || input.stopReason === "damaged")) {
    return { ...discardDamaged(input, container), stopReason: "damaged" };
  }
  const isKnown = container !== null && container.phase !== "removing";
  // An inspection has succeeded again, so the message that the state is unknown leaves the status.
  if (isKnown && isWaitReason("unknown", status.err)) {
    return report(input, { err: status.state === "running" ? (input.note ?? "") : "" });
  }
  const wasStarted = container?.phase === "running" || input.lastEvent === "started";
  if (status.isStoppedByHand && wasStarted) return resume(input);
  if (isEndingGoal(input.goal)) return end(input);
  const handler = ADVANCE[input.status.state];
  return handler === undefined ? reportState(input, "accepted", "accepted") : handler(input);
}

/**
 * Ends a stop by hand. A container that a user starts has no gate, and its volumes may have failed over
 * unknown to this node. So such a task ends instead, and the leader decides about the next start.
 */
function resume(input: MachineInput): Decision {
  const { isStoppedByHand: _stopped, ...status } = input.status;
  // A running task stays `hasExited` until `run` has reported its new process.
  const change = {
    err: "",
    exitCode: 0,
    ...(status.state !== "running" && { state: status.state }),
  };
  const resumed = report({ ...input, status }, change);
  return input.needsGate ? { ...stop(input, "ungated"), status: resumed.status } : resumed;
}

/** With `keepsUnhealthy`, turns a failing health check into a failing readiness check. */
function withHealthAsReadiness(input: MachineInput): MachineInput {
  const isUnready = input.keepsUnhealthy === true && input.container?.health === "unhealthy";
  if (!isUnready || !input.checks.isLive) return input;
  return { ...input, checks: { ...input.checks, isReady: false, why: "its health check fails" } };
}

const NO_CHANGE: Pick<Decision, "status" | "stopReason"> = { status: null, stopReason: null };

/** Decides on a step. If that step has been failing for some time, its error is reported first. */
function step(kind: StepKind, input: MachineInput): Decision {
  const failed = input.failure !== null && input.failure.step === kind;
  const { lastingError: error } = input;
  if (failed && error !== null && mayShowError(input)) {
    const err = kind === "inspect" ? waitReason("unknown", { error }) : error;
    if (err !== input.status.err) return report(input, { err });
  }
  return { ...NO_CHANGE, step: { kind, afterBackoff: failed } };
}

function mayShowError({ status, goal, engineLost }: MachineInput): boolean {
  return !isTerminal(status.state) && goal !== "gone" && !engineLost;
}

const SHUT_DOWN = { state: "shutdown", message: "shutdown", err: "", pid: 0 } as const;
const WAIT: Decision = { ...NO_CHANGE, step: { kind: "wait" } };

/** Decides to report a changed status, and then to decide again. The state never moves backwards. */
export function report(input: MachineInput, change: Partial<StatusChange>): Decision {
  const {
    timestampMs: _stamped,
    isAwaitingSites: _awaiting,
    health,
    hasExited,
    ...now
  } = input.status;
  // A change that sets the state, even to the same one, clears `health` and `hasExited`. Any change clears
  // `isAwaitingSites`, unless it sets that again.
  const kept = change.state === undefined && {
    ...(health && { health }),
    ...(hasExited && { hasExited }),
  };
  const next = { ...now, ...kept, ...change };
  const state = compareTaskStates(next.state, now.state) < 0 ? now.state : next.state;
  return { ...NO_CHANGE, status: { ...next, state }, step: { kind: "again" } };
}

function reportState(input: MachineInput, state: TaskState, message: string): Decision {
  return report(input, { state, message, err: "" });
}

/** An error before STARTING rejects the task, a later one fails it (SwarmKit agent/exec). */
function reportError(
  input: MachineInput,
  err: string,
  facts: Partial<StatusChange> = {},
): Decision {
  const isBeforeStart = compareTaskStates(input.status.state, "starting") < 0;
  if (!isBeforeStart) return report(input, { state: "failed", err, pid: 0, ...facts });
  return report(input, { state: "rejected", err, pid: 0, isDiskFull: input.isDiskFull === true });
}

/** Adds the "Engine lost" message to the status or removes it. Null if the status is already right. */
function outageChange(input: MachineInput): Partial<StatusChange> | null {
  if (isTerminal(input.status.state) || input.goal === "gone") return null;
  const isReported = input.status.err === ENGINE_LOST_TEXT;
  if (input.engineLost === isReported) return null;
  return { err: input.engineLost ? ENGINE_LOST_TEXT : "" };
}

/**
 * Ends a task that has no process while the Engine is lost. The state is never `rejected`, because the
 * scheduler would then place the next task on another node, away from this one's volumes.
 */
function endWithoutEngine(input: MachineInput): Decision {
  return isEndingGoal(input.goal)
    ? report(input, SHUT_DOWN)
    : report(input, { state: "failed", err: ENGINE_STOPPED_TEXT, pid: 0, isInterrupted: true });
}

/**
 * Stops a damaged container and removes it by force. The task ends only after that, so its successor never
 * runs beside it.
 */
function discardDamaged(input: MachineInput, { phase }: ContainerView): Decision {
  const { failure, damage } = input;
  const hasStopFailed = failure?.step === "stop" && failure.kind !== "temporary";
  if (phase === "running") {
    return step(hasStopFailed || failure?.step === "remove" ? "remove" : "stop", input);
  }
  // After a restart of swarmd, only the saved `stopReason` tells of the damage. `damage` is then absent if
  // the container is gone or can be inspected again.
  if (damage !== undefined && phase !== "absent") return step("remove", input);
  const err = damage === undefined ? DAMAGED_TEXT : `${DAMAGED_TEXT}: ${damage}`;
  return report(
    input,
    isEndingGoal(input.goal) ? { ...SHUT_DOWN, err } : { state: "failed", err, pid: 0 },
  );
}

type Handler = (input: MachineInput) => Decision;

/** Handlers for tasks that should be alive, by state. */
const ADVANCE: Readonly<Partial<Record<TaskState, Handler>>> = {
  accepted: input => reportState(input, "preparing", "preparing"),
  preparing: prepare,
  ready: whenReady,
  starting: start,
  running: run,
};

function prepare(input: MachineInput): Decision {
  const { container } = input;
  if (container === null) return step("inspect", input);
  if (container.phase === "removing") return awaitRemoval(input);
  if (container.phase === "exited") return finish(input, container);
  if (container.phase !== "absent") {
    const message = withImageNote("prepared", input);
    return report(input, { state: "ready", message, err: "", containerId: container.id });
  }
  return create(input);
}

/** Pulls and creates the container. Also replaces one that `docker system prune` removed before its start. */
function create(input: MachineInput): Decision {
  const { failure, status } = input;
  // Clear the old id first, so that the new container is found by name if the Engine's response is lost.
  if (status.containerId !== "") return report(input, { containerId: "" });
  if (failure?.kind === "permanent") return reportError(input, failure.message);
  if (failure?.kind === "missingImage") return reportError(input, missingImage(input, failure));
  return step(input.pulled ? "create" : "pull", input);
}

/**
 * Inspects the container again after a backoff, to poll for a change that needs no action of swarmd. To get
 * the backoff, it pretends that the last inspection has failed. `lastingError` is shown in the status.
 */
function recheck(input: MachineInput, lastingError: string | null = null): Decision {
  const failure = { step: "inspect", kind: "temporary", message: lastingError ?? "" } as const;
  return step("inspect", { ...input, failure, lastingError });
}

function awaitRemoval(input: MachineInput): Decision {
  return recheck(input, "the Docker Engine is removing it");
}

/** Adds a note if the image may be older than the registry's. */
function withImageNote(message: string, { pullError }: MachineInput): string {
  return pullError === null ? message : `${message} from the local image: ${pullError}`;
}

function missingImage(input: MachineInput, failure: StepFailure): string {
  return input.pullError === null ? failure.message : `${failure.message} (${input.pullError})`;
}

function whenReady(input: MachineInput): Decision {
  const { container, goal } = input;
  if (container === null) return step("inspect", input);
  if (container.phase === "removing") return awaitRemoval(input);
  if (container.phase === "absent") return create(input);
  if (goal === "ready") return WAIT;
  if (input.awaitsDropped) {
    const message = waitReason("dropped", {});
    return input.status.message === message ? WAIT : report(input, { message });
  }
  return report(input, {
    state: "starting",
    message: "starting",
    err: "",
    containerId: container.id,
  });
}

/** Starts the container, and reports `running` once its hook has ended and all its checks pass. */
function start(input: MachineInput): Decision {
  const { container, failure } = input;
  if (container === null) return step("inspect", input);
  if (container.phase === "created") {
    return failure?.kind === "permanent"
      ? reportError(input, `starting container failed: ${failure.message}`)
      : step("start", input);
  }
  if (container.phase !== "running") return ended(input, container);
  const reason = reasonToStop(input, container);
  if (reason !== null || input.failedHook) return stop(input, reason ?? "hook");
  if (input.isInHook)
    return awaitReady({
      ...input,
      checks: { ...input.checks, why: "its post_start hook is running" },
    });
  const isChecked = container.health !== "starting" && input.checks.isReady;
  // Report the pid now: dependents that only need the task to be started need not wait for its checks.
  if (!isChecked && input.status.pid !== container.pid) {
    return report(input, { err: "", containerId: container.id, pid: container.pid });
  }
  if (container.health === "starting") return WAIT;
  if (container.health === "unsure") return awaitHealth(input, container);
  return input.checks.isReady ? reportRunning(input, container) : awaitReady(input);
}

/**
 * Handles the health `unsure`: the Engine calls a paused container unhealthy, and keeps that status until
 * its next good check. This waits for the unpause event and then polls, because the Engine sends no event
 * if the checks fail from then on.
 */
function awaitHealth(input: MachineInput, container: ContainerView): Decision {
  return container.isPaused ? WAIT : recheck(input);
}

/** Waits for the task to become ready, and keeps the reason up to date in its status. */
function awaitReady(input: MachineInput): Decision {
  const err = notReadyText(input);
  // Docker's health check says "unhealthy" only after all its retries, so that is reported as `health`. A
  // failing readiness check of swarmd may just mean that the task is still starting.
  const health = input.container?.health === "unhealthy" && { health: "notReady" as const };
  const sites = input.checks.isAwaitingSites && err !== "" && { isAwaitingSites: true as const };
  return input.engineLost || input.status.err === err
    ? WAIT
    : report(input, { err, ...health, ...sites });
}

function notReadyText({ checks: { why } }: MachineInput): string {
  return why === null ? "" : waitReason("notReady", { why });
}

function reportRunning(input: MachineInput, container: ContainerView): Decision {
  return report(input, {
    state: "running",
    // Exactly as in swarm mode, because clients compare it.
    message: "started",
    err: input.note ?? "",
    containerId: container.id,
    pid: container.pid,
    ports: container.ports,
  });
}

/**
 * Watches a running task. While nothing is wrong, it only reports changes of readiness. If the container
 * must stop, it first reports the task as unhealthy, and stops it at the next decision.
 */
function run(input: MachineInput): Decision {
  const { container } = input;
  if (container === null) return step("inspect", input);
  if (container.phase !== "running") return ended(input, container);
  // The pid has changed: somebody restarted the container, and the task continues.
  if (container.pid !== input.status.pid || input.status.hasExited)
    return reportRunning(input, container);
  const isReportedUnhealthy = input.status.health === "unhealthy";
  const reason = reasonToStop(input, container);
  if (!isReportedUnhealthy && reason === null) {
    const decision = reportReadiness(input);
    return decision === WAIT && container.health === "unsure"
      ? awaitHealth(input, container)
      : decision;
  }
  // The report comes before the stop, so that other nodes send no more connections.
  if (!isReportedUnhealthy && input.stopReason === null) {
    const err = reason === "disconnected" ? DISCONNECTED_TEXT : UNHEALTHY_TEXT;
    return report(input, { err, health: "unhealthy" });
  }
  return stop(input, reason ?? "unhealthy");
}

/** Reports changes of readiness. A task that is not ready keeps running, but gets no new connections. */
function reportReadiness(input: MachineInput): Decision {
  const { checks, status, note, engineLost } = input;
  const wasReady = status.health !== "notReady";
  if (checks.isReady) return wasReady ? WAIT : report(input, { state: "running", err: note ?? "" });
  const err = notReadyText(input);
  if (!wasReady && (engineLost || status.err === err)) return WAIT;
  return report(input, { err, health: "notReady" });
}

/**
 * Why the running container must stop; null if it may run. A requested stop is completed even if the
 * container becomes healthy again.
 */
function reasonToStop(input: MachineInput, container: ContainerView): StopReason | null {
  if (input.stopReason !== null) return input.stopReason;
  if (input.addresses.some(address => !container.addresses.includes(address)))
    return "disconnected";
  const hasFailed = container.health === "unhealthy" && input.keepsUnhealthy !== true;
  return hasFailed || !input.checks.isLive ? "unhealthy" : null;
}

/** Stops the container, or kills it if a stop has failed or timed out. */
function stop(input: MachineInput, reason: StopReason): Decision {
  const failure = input.failure;
  const stopFailed = failure?.step === "stop" && failure.kind !== "temporary";
  const decision = step(stopFailed || failure?.step === "kill" ? "kill" : "stop", input);
  return { ...decision, stopReason: input.stopReason ?? reason };
}

/** The container of a started task has ended. */
function ended(input: MachineInput, container: ContainerView): Decision {
  if (container.phase === "exited") {
    if (input.status.isStoppedByHand || input.lastEvent === "stopped")
      return stayStopped(input, container);
    return input.awaitsRestart ? WAIT : finish(input, container);
  }
  if (container.phase === "removing") return awaitRemoval(input);
  if (container.phase === "created") {
    return reportError(input, container.error || "the task's container is no longer running");
  }
  return input.interrupted
    ? reportError(input, INTERRUPTED_TEXT, { isInterrupted: true })
    : reportError(input, LOST_TEXT);
}

/** Waits for `docker start`, however long that takes. */
function stayStopped(input: MachineInput, { exitCode }: ContainerView): Decision {
  const { status, engineLost } = input;
  if (status.isStoppedByHand && (engineLost || status.err === STOPPED_BY_HAND_TEXT)) return WAIT;
  const facts = { isStoppedByHand: true, hasExited: true, health: "notReady" } as const;
  return report(input, { ...facts, exitCode, err: STOPPED_BY_HAND_TEXT });
}

/**
 * The final status after an exit: requested, complete or failed (texts of moby's container
 * executor).
 */
function finish(input: MachineInput, container: ContainerView): Decision {
  const seen = { containerId: container.id, pid: 0, exitCode: container.exitCode };
  if (input.stopReason === "ungated")
    return report(input, { ...seen, state: "failed", err: UNGATED_TEXT, isInterrupted: true });
  if (input.stopReason === "shutdown" || input.status.isStoppedByHand) {
    const early = input.status.state === "starting" && { wasStarting: true as const };
    return report(input, { ...seen, ...early, state: "shutdown", message: "shutdown", err: "" });
  }
  const cause = exitCause(input, container);
  if (cause === null && input.interrupted) {
    const err = exitText(container.exitCode, INTERRUPTED_TEXT);
    return report(input, { ...seen, state: "failed", err, isInterrupted: true });
  }
  if (container.exitCode === 0 && cause === null) {
    return report(input, { ...seen, state: "complete", message: "finished", err: "" });
  }
  return report(input, { ...seen, state: "failed", err: exitText(container.exitCode, cause) });
}

function exitCause(input: MachineInput, container: ContainerView): string | null {
  if (input.stopReason === "disconnected") return DISCONNECTED_TEXT;
  if (input.stopReason === "hook") return input.failedHook ?? "its post_start hook failed";
  if (input.stopReason === "unhealthy")
    return input.checks.isLive ? UNHEALTHY_TEXT : input.checks.why;
  if (container.error !== "") return container.error;
  return container.oomKilled ? "out of memory" : null;
}

function exitText(exitCode: number, cause: string | null): string {
  if (exitCode === 0) return cause ?? "";
  const text = `task: non-zero exit (${exitCode})`;
  return cause === null ? text : `${text}: ${cause}`;
}

/** Ends a task that has not ended yet. */
function end(input: MachineInput): Decision {
  const { container } = input;
  if (container === null) return step("inspect", input);
  if (container.phase === "running") return stop(input, "shutdown");
  if (container.phase === "exited") return finish(input, container);
  return report(input, SHUT_DOWN);
}

/** The task has ended. Its container stays for its logs until the task is removed. */
function cleanUp(input: MachineInput): Step {
  const { container, goal } = input;
  const removing = goal === "gone" || goal === "remove";
  if (container === null) return step("inspect", input).step;
  if (container.phase === "running") return stop(input, "shutdown").step;
  if (!removing) return { kind: "wait" };
  if (container.phase === "absent") return { kind: goal === "gone" ? "forget" : "wait" };
  if (container.phase === "removing") return awaitRemoval(input).step;
  return step("remove", input).step;
}
