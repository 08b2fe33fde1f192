import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import type { UpdatePolicy } from "../../src/model/service/read-service.ts";
import type { UpdateState } from "../../src/model/state/rows.ts";
import {
  type DesiredState,
  isTerminal,
  isWanted,
  type TaskState,
} from "../../src/model/state/task-state.ts";
import { duration } from "../../src/model/text/durations.ts";
import { updatePolicyOf } from "../../src/orchestrator/core/policy.ts";
import type { FeedService, FeedTask } from "../../src/state/feed/core/objects.ts";
import { taskLabel } from "./cluster.ts";
import { plural } from "./text.ts";

/** The progress of a rolling update or a rollback. */
export interface Rollout {
  readonly isUnderWay: boolean;
  /** Slots whose new task runs. */
  readonly done: number;
  readonly all: number;
  readonly steps: readonly RolloutStep[];
  /** The service's update settings as a sentence. */
  readonly policy: string;
}

/** A condition that the update waits for. */
export interface RolloutStep {
  /** Empty if the condition concerns no single task. */
  readonly taskId: string;
  readonly text: string;
  /** The latest end of the wait, or null without a limit. */
  readonly untilMs: number | null;
}

/** Returns null if the service was never updated. */
export function rolloutOf(
  service: FeedService,
  spec: NamedSpec,
  tasks: readonly FeedTask[],
): Rollout | null {
  const { update } = service;
  if (update === null) return null;
  const updateStatus = { ...update, state: update.state as UpdateState };
  const policy = updatePolicyOf({ spec, updateStatus });
  const isUnderWay = update.state === "updating" || update.state === "rollback_started";
  const wanted = tasks.filter(({ desired }) => isWanted(desired as DesiredState));
  const slots = Map.groupBy(wanted, ({ slot, nodeId }) => (slot > 0 ? `${slot}` : nodeId));
  // The tasks that the update has created.
  const { startedAtMs, firstVersion } = update;
  const isNew = (task: FeedTask): boolean =>
    task.createdAtMs >= startedAtMs && task.specVersion >= firstVersion;
  const newTasks = [...slots.values()].flatMap(slot => slot.find(isNew) ?? []);
  const running = newTasks.filter(({ state }) => state === "running");
  const left = slots.size - newTasks.length;
  return {
    isUnderWay,
    done: running.length,
    all: slots.size,
    steps: isUnderWay ? stepsOf(service, newTasks, left, policy) : [],
    policy: policyText(policy),
  };
}

function stepsOf(
  service: FeedService,
  newTasks: readonly FeedTask[],
  left: number,
  policy: UpdatePolicy,
): RolloutStep[] {
  const { deadlineMs, monitorMs } = policy;
  const starting = newTasks.filter(
    ({ state }) => !isTerminal(state as TaskState) && state !== "running",
  );
  const steps = starting.map(task => ({
    taskId: task.id,
    text: `${taskLabel(task, service)} is ${task.state} and not yet running`,
    untilMs: Number.isFinite(deadlineMs) ? task.createdAtMs + deadlineMs : null,
  }));
  const runningSince = newTasks
    .filter(({ state }) => state === "running")
    .map(({ sinceMs }) => sinceMs);
  if (left > 0) return [...steps, nextStep(left, starting.length, runningSince, policy)];
  if (steps.length > 0) return steps;
  const untilMs = Math.max(0, ...runningSince) + monitorMs;
  return [
    { taskId: "", text: "All tasks are updated, and the last one is being monitored", untilMs },
  ];
}

/** A task occupies the update until it runs, and then for the delay between steps. */
function nextStep(
  left: number,
  starting: number,
  runningSince: readonly number[],
  { delayMs, parallelism }: UpdatePolicy,
): RolloutStep {
  const text = `${plural(left, "task")} to go, the next one`;
  if (starting >= parallelism) return { taskId: "", text: `${text} after that`, untilMs: null };
  const latestFirst = runningSince.map(sinceMs => sinceMs + delayMs).sort((a, b) => b - a);
  return { taskId: "", text, untilMs: latestFirst[parallelism - starting - 1] ?? null };
}

const ORDER_TEXTS: Readonly<Record<UpdatePolicy["order"], string>> = {
  "start-first": "the new task starts first",
  "stop-first": "the old task stops first",
  "prepare-first": "the old task stops when the new one is prepared",
};

/** The update settings as a sentence. */
export function policyText(policy: UpdatePolicy): string {
  const { parallelism, delayMs, monitorMs, order, failureAction, maxFailureRatio } = policy;
  const atOnce = Number.isFinite(parallelism) ? `${parallelism} at a time` : "all at once";
  const failures = maxFailureRatio > 0 ? ` above ${maxFailureRatio * 100} % failures` : "";
  return [
    atOnce,
    ORDER_TEXTS[order],
    ...(delayMs > 0 ? [`${duration(delayMs)} between steps`] : []),
    `failures within ${duration(monitorMs)} count`,
    `${failureAction}${failures === "" ? " on the first failure" : failures}`,
  ].join(", ");
}
