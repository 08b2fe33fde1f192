import { setMaxListeners } from "node:events";
import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { BIG_NS_PER_MS } from "../../base/units.ts";
import type { LogMessage, LogSubscription } from "../../model/node/assignment.ts";
import type { Executor } from "../executor.ts";
import { mergeArrivals, mergeSorted } from "./merge.ts";

/** Time between two checks whether a followed task has started. */
const CONTAINER_POLL_MS = 200;

export interface TaskLogDeps {
  readonly executor: Pick<Executor, "logs">;
  readonly clock: Clock;
  readonly nodeId: string;
  /** The task's container. Empty until it has started, null if there never will be one. */
  readonly sourceOf: (taskId: string) => string | null;
  /** The task's name for users. */
  readonly nameOf: (taskId: string) => string;
}

/**
 * Reads the logs of this node's tasks for a subscription, in order of time, or with `follow` as
 * they arrive. It waits for followed tasks that have not started. Ends quietly on abort. If a log
 * cannot be read, the others continue, and without `follow` an error at the end names its task.
 */
export async function* readTaskLogs(
  subscription: LogSubscription,
  signal: AbortSignal,
  deps: TaskLogDeps,
): AsyncGenerator<LogMessage, void> {
  const reading = new AbortController();
  setMaxListeners(0, reading.signal);
  const stop = (): void => reading.abort(new SwarmError("canceled", "the reader has disconnected"));
  signal.addEventListener("abort", stop, { once: true });
  if (signal.aborted) stop();
  const problems: string[] = [];
  const sources = subscription.taskIds
    .filter(taskId => deps.sourceOf(taskId) !== null)
    .map(taskId => readableLog(taskId, subscription, reading.signal, deps, problems));
  try {
    if (subscription.options.follow) yield* mergeArrivals(sources, stop);
    else yield* mergeSorted(sources, isInOrder);
    if (problems.length > 0) throw new SwarmError("failed_precondition", problems.join("; "));
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    signal.removeEventListener("abort", stop);
    stop();
  }
}

function isInOrder(a: LogMessage, b: LogMessage): boolean {
  return BigInt(a.timestampNs) <= BigInt(b.timestampNs);
}

/**
 * Reads the log of a task as far as possible. The reason of an early end goes to `problems`. A
 * follower may never reach the end, so it gets the reason as a line of the log.
 */
async function* readableLog(
  taskId: string,
  subscription: LogSubscription,
  signal: AbortSignal,
  deps: TaskLogDeps,
  problems: string[],
): AsyncGenerator<LogMessage, void> {
  try {
    yield* taskLog(taskId, subscription, signal, deps);
  } catch (error) {
    if (signal.aborted) throw error;
    const reason = errorMessage(error);
    if (subscription.options.follow) yield noteOf(taskId, `cannot read this log: ${reason}`, deps);
    else problems.push(`task ${deps.nameOf(taskId)}: ${reason}`);
  }
}

function noteOf(taskId: string, text: string, { clock, nodeId }: TaskLogDeps): LogMessage {
  const timestampNs = String(BigInt(clock.nowMs()) * BIG_NS_PER_MS);
  const data = new TextEncoder().encode(`swarmd: ${text}\n`);
  return { taskId, nodeId, stream: "stderr", timestampNs, data, attrs: {} };
}

async function* taskLog(
  taskId: string,
  { options }: LogSubscription,
  signal: AbortSignal,
  deps: TaskLogDeps,
): AsyncGenerator<LogMessage, void> {
  let containerId = deps.sourceOf(taskId);
  while (containerId === "" && options.follow) {
    await sleep(deps.clock, CONTAINER_POLL_MS, signal);
    containerId = deps.sourceOf(taskId);
  }
  if (containerId === null || containerId === "") return;
  try {
    const { nodeId } = deps;
    for await (const record of deps.executor.logs(containerId, options, signal)) {
      const { stream, timestampNs, data, attrs } = record;
      yield { taskId, nodeId, stream, timestampNs, data, attrs };
    }
  } catch (error) {
    // The container was removed meanwhile, so the log has ended.
    if (!isSwarmError(error, "not_found")) throw error;
  }
}
