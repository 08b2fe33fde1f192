import { setMaxListeners } from "node:events";
import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { BIG_NS_PER_MS } from "../../base/units.ts";
import type { LogSubscription } from "../../model/node/assignment.ts";
import type { LogBatch, LogMessage } from "../../model/node/logs.ts";
import type { LogRecord, LogRecords } from "../core/log-frames.ts";
import type { Executor, LogReadOptions } from "../executor.ts";
import { mergeArrivals, mergeSorted } from "./merge.ts";

/** Time between two checks whether a followed task has started. */
const CONTAINER_POLL_MS = 200;

/**
 * A "run" is the part of a container's log that belongs to one task. Several tasks can use one container in
 * turn (shared-containers.ts), and each run ends where the next begins.
 */
export interface ContainerRun {
  readonly taskId: string;
  readonly sinceMs: number;
}

/** The container with a task's log. `pending`: it has not started yet. `none`: there never will be one. */
export type TaskLogSource = { readonly containerId: string } | "pending" | "none";

export interface TaskLogDeps {
  readonly executor: Pick<Executor, "logs">;
  readonly clock: Clock;
  readonly nodeId: string;
  readonly sourceOf: (taskId: string) => TaskLogSource;
  /** The runs in the task's container so far, the oldest first. */
  readonly runsOf: (taskId: string) => readonly ContainerRun[];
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
): AsyncGenerator<LogBatch, void> {
  const reading = new AbortController();
  setMaxListeners(0, reading.signal);
  const stop = (): void => reading.abort(new SwarmError("canceled", "the reader has disconnected"));
  signal.addEventListener("abort", stop, { once: true });
  if (signal.aborted) stop();
  const problems: string[] = [];
  const asked = subscription.taskIds.filter(taskId => deps.sourceOf(taskId) !== "none");
  // Read each container once, even if several tasks have used it, so that no line is repeated.
  const readings = Map.groupBy(asked, taskId => {
    const source = deps.sourceOf(taskId);
    return typeof source === "object" ? source.containerId : taskId;
  });
  const sources = [...readings.values()].map(taskIds =>
    readableLog(taskIds, subscription, reading.signal, deps, problems),
  );
  try {
    if (subscription.options.follow) yield* mergeArrivals(sources, stop);
    else yield* mergeSorted(sources, line => line.timestampNs);
    if (problems.length > 0) throw new SwarmError("failed_precondition", problems.join("; "));
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    signal.removeEventListener("abort", stop);
    stop();
  }
}

/**
 * Reads the log of a container as far as possible. If it fails, the reason goes to `problems`, which are
 * reported at the end. With `follow` there may be no end, so the reason becomes a line of the log instead.
 */
async function* readableLog(
  taskIds: readonly string[],
  subscription: LogSubscription,
  signal: AbortSignal,
  deps: TaskLogDeps,
  problems: string[],
): AsyncGenerator<LogBatch, void> {
  try {
    yield* containerLog(taskIds, subscription, signal, deps);
  } catch (error) {
    if (signal.aborted) throw error;
    const [taskId = ""] = taskIds;
    const reason = errorMessage(error);
    if (subscription.options.follow)
      yield [noteOf(taskId, `cannot read this log: ${reason}`, deps)];
    else problems.push(`task ${deps.nameOf(taskId)}: ${reason}`);
  }
}

function noteOf(taskId: string, text: string, { clock, nodeId }: TaskLogDeps): LogMessage {
  const timestampNs = BigInt(clock.nowMs()) * BIG_NS_PER_MS;
  const data = new TextEncoder().encode(`swarmd: ${text}\n`);
  return { taskId, nodeId, stream: "stderr", timestampNs, data, attrs: {} };
}

/** Reads the log of the container that these tasks share, and labels each line with its task. */
async function* containerLog(
  taskIds: readonly string[],
  { options }: LogSubscription,
  signal: AbortSignal,
  deps: TaskLogDeps,
): AsyncGenerator<LogBatch, void> {
  const [someId = ""] = taskIds;
  let source = deps.sourceOf(someId);
  const wasPending = source === "pending";
  while (source === "pending" && options.follow) {
    await sleep(deps.clock, CONTAINER_POLL_MS, signal);
    source = deps.sourceOf(someId);
  }
  if (source === "none" || source === "pending") return;
  const { containerId } = source;
  const runs = deps.runsOf(someId);
  const isAsked = ({ taskId }: ContainerRun): boolean => taskIds.includes(taskId);
  const first = runs.findIndex(isAsked);
  const last = runs.findLastIndex(isAsked);
  // Read from the start of the first requested run. The oldest known run also gets all earlier lines, whose
  // tasks are no longer known, unless it has started only during this call.
  const startMs = first === 0 && !wasPending ? 0 : (runs[first]?.sinceMs ?? 0);
  const part = { ...options, sinceMs: Math.max(options.sinceMs, startMs) };
  const read = (how: LogReadOptions): AsyncIterable<LogRecords> =>
    deps.executor.logs(containerId, how, signal);
  const next = runs[last + 1];
  /** The task in whose run the line was written, if it was requested. Otherwise the first requested one. */
  const taskIdOf = (record: LogRecord): string => {
    const run = runs.length > 1 ? runs.findLast(own => isSinceStartOf(own, record)) : undefined;
    if (run !== undefined && isAsked(run)) return run.taskId;
    return runs[first]?.taskId ?? someId;
  };
  try {
    const { nodeId } = deps;
    for await (const records of next ? recordsBefore(next, part, read) : read(part)) {
      yield records.map(record => {
        const { stream, timestampNs, data, attrs } = record;
        return { taskId: taskIdOf(record), nodeId, stream, timestampNs, data, attrs };
      });
    }
  } catch (error) {
    // The container was removed meanwhile, so the log has ended.
    if (!isSwarmError(error, "not_found")) throw error;
  }
}

function isSinceStartOf({ sinceMs }: ContainerRun, { timestampNs }: LogRecord): boolean {
  return timestampNs >= BigInt(sinceMs) * BIG_NS_PER_MS;
}

/** Yields the records before the next run. Applies `tail` itself: the Engine counts from the log's end. */
async function* recordsBefore(
  next: ContainerRun,
  options: LogReadOptions,
  read: (options: LogReadOptions) => AsyncIterable<LogRecords>,
): AsyncGenerator<LogRecords, void> {
  const { tail } = options;
  /** The newest batches. All but the first one together have fewer than `tail` records. */
  const kept: LogRecords[] = [];
  let count = 0;
  for await (const records of read({ ...options, follow: false, tail: -1 })) {
    const end = records.findIndex(record => isSinceStartOf(next, record));
    const before = end < 0 ? records : records.slice(0, end);
    // A negative `tail` means all lines.
    if (tail < 0) yield before;
    else {
      kept.push(before);
      count += before.length;
      while (kept[0] && count - kept[0].length >= tail) count -= kept.shift()?.length ?? 0;
    }
    if (end >= 0) break;
  }
  const [oldest = [], ...newer] = kept;
  yield* [oldest.slice(Math.max(0, count - tail)), ...newer];
}
