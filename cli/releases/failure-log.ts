import { text } from "node:stream/consumers";
import type { ReleaseView } from "../../src/model/answers/stack-views.ts";
import { ApiError, orNull } from "../client.ts";
import { frames } from "../container/frames.ts";
import type { CliContext } from "../context.ts";
import { follow, Pending } from "../follow.ts";
import { keptLogsOf, linesOf } from "../service/kept-logs.ts";
import type { ApiTask } from "../types.ts";
import { logExcerpt } from "./log-excerpt.ts";

/** Enough for a chain of long stack traces and their messages. */
const LOG_LINES = 1_000;
/** The host may be busy with the rollback. */
const LOG_TIMEOUT_MS = 15_000;

/**
 * The task whose log explains the failure. One that is unhealthy or exits with 0 has not failed, and the
 * newest may be of the rollback. Earlier tasks count only if the release has made none.
 */
export function taskToBlame<T extends Pick<ApiTask, "CreatedAt" | "Status">>(
  tasks: readonly T[],
  releasedAtMs: number,
): T | undefined {
  const all = [...tasks].sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  const own = all.filter(({ CreatedAt }) => Date.parse(CreatedAt) >= releasedAtMs);
  const isFaulty = ({ Status }: T): boolean =>
    Status.State === "failed" || Status.Health !== undefined;
  return (
    (own.length > 0 ? own : all).findLast(isFaulty) ??
    own[0] ??
    all.findLast(({ Status }) => Status.State === "running")
  );
}

/** The errors and the end of that task's log. */
export function lastLines(
  context: CliContext,
  service: string,
  { atMs }: Pick<ReleaseView, "atMs">,
): Promise<readonly string[]> {
  return excerptOf(context, async signal => {
    const tasks = await tasksOf(context, service);
    return tasks === null
      ? logOfRemoved(context, service, atMs)
      : logOfTask(context, taskToBlame(tasks, atMs), signal);
  });
}

/** The errors and the end of this task's log. */
export function lastLinesOfTask(context: CliContext, task: ApiTask): Promise<readonly string[]> {
  return excerptOf(context, signal => logOfTask(context, task, signal));
}

/** Null if the service does not exist. */
export function tasksOf(context: CliContext, service: string): Promise<readonly ApiTask[] | null> {
  const filters = JSON.stringify({ service: [service] });
  return orNull(context.client().get<ApiTask[]>("/tasks", { filters }), [404]);
}

async function excerptOf(
  context: CliContext,
  read: (signal: AbortSignal) => Promise<string>,
): Promise<readonly string[]> {
  const signal = AbortSignal.timeout(LOG_TIMEOUT_MS);
  try {
    return logExcerpt(await read(signal));
  } catch (error) {
    if (!(error instanceof ApiError || signal.aborted)) throw error;
    // The outcome of the release matters more than its log.
    if (signal.aborted) context.warn("Its host has not sent the log in time.");
    return [];
  }
}

async function logOfTask(
  context: CliContext,
  task: ApiTask | undefined,
  signal: AbortSignal,
): Promise<string> {
  if (task === undefined) return "";
  const query = { stdout: 1, stderr: 1, tail: LOG_LINES };
  const answer = await context.client().open("GET", `/tasks/${task.ID}/logs`, { query, signal });
  if (task.Spec.ContainerSpec?.TTY === true) return text(answer);
  let log = "";
  for await (const batch of frames(answer)) log += Buffer.concat(batch.map(({ data }) => data));
  return log;
}

/**
 * A rollback removes a service that the release has added, and its node keeps the log once the container is
 * gone. A task that has had no container leaves none.
 */
function logOfRemoved(context: CliContext, service: string, releasedAtMs: number): Promise<string> {
  const afterwards = `The rollback continues without this command. See the logs: swarmd logs ${service}`;
  const endMs = context.nowMs() + LOG_TIMEOUT_MS;
  return follow(context, { afterwards, quiet: true }, async () => {
    const logs = await keptLogsOf(context.client(), service);
    const first = logs.find(({ untilMs }) => untilMs >= releasedAtMs);
    if (first !== undefined)
      return (await linesOf(context, first)).map(([, , line]) => line).join("");
    return context.nowMs() < endMs ? new Pending(`the log of ${service}`) : "";
  });
}
