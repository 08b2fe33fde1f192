import { text } from "node:stream/consumers";
import type { ReleaseView } from "../../src/model/answers/stack-views.ts";
import { ApiError } from "../client.ts";
import { frames } from "../container/frames.ts";
import type { CliContext } from "../context.ts";
import type { ApiTask } from "../types.ts";
import { logExcerpt } from "./log-excerpt.ts";

/** Enough for a long stack trace and its message. */
const LOG_LINES = 300;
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

/** The errors and the end of that task's log. None if the rollback has removed its service. */
export async function lastLines(
  context: CliContext,
  service: string,
  { atMs }: ReleaseView,
): Promise<readonly string[]> {
  const client = context.client();
  const signal = AbortSignal.timeout(LOG_TIMEOUT_MS);
  try {
    const filters = JSON.stringify({ service: [service] });
    const task = taskToBlame(await client.get<ApiTask[]>("/tasks", { filters }), atMs);
    if (task === undefined) return [];
    const query = { stdout: 1, stderr: 1, tail: LOG_LINES };
    const answer = await client.open("GET", `/tasks/${task.ID}/logs`, { query, signal });
    let log = task.Spec.ContainerSpec?.TTY === true ? await text(answer) : "";
    if (log === "")
      for await (const { data } of frames(answer)) log += Buffer.from(data).toString();
    // Each check of a site logs the same error again.
    return logExcerpt(
      log.split(/\r?\n/).filter((line, i, all) => line !== "" && line !== all[i - 1]),
    );
  } catch (error) {
    if (!(error instanceof ApiError || signal.aborted)) throw error;
    // The failure of the release matters more, and the command for the logs follows.
    if (signal.aborted) context.warn("Its host has not sent the log in time.");
    return [];
  }
}
