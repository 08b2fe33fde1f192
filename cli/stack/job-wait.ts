import { Option } from "commander";
import { isRefusal } from "../../src/model/api/answer-notes.ts";
import { orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { patiently } from "../patience.ts";
import { endOfWait } from "../service/progress.ts";

const POLL_MS = 500;

export interface JobWaitFlags {
  readonly interruptJobs?: boolean;
  readonly timeout?: string | undefined;
}

export function interruptJobsFlag(): Option {
  return new Option("--interrupt-jobs", "do not wait for the end of the stack's running jobs");
}

/** Waits until no job of the stack runs, and says so. Throws after `--timeout` or Ctrl-C. */
export async function waitForJobs(
  context: CliContext,
  name: string,
  { interruptJobs, timeout }: JobWaitFlags,
): Promise<void> {
  if (interruptJobs === true) return;
  const untilMs = endOfWait(context, timeout);
  for (let shown = ""; ; await context.sleep(POLL_MS)) {
    // COMPAT(0.2): its managers do not have this route.
    const status = await patiently(context, () =>
      orNull(context.client().own("GET /swarmd/v1/stacks/{name}", { params: { name } })),
    );
    const jobs = status?.runningJobs?.join(", ") ?? "";
    if (jobs === "") return;
    if (context.interrupt.aborted || context.nowMs() >= untilMs) {
      throw new CliError(`job ${jobs} is still running, so no service was changed`);
    }
    if (jobs !== shown)
      context.warn(`Waiting for the end of job ${jobs}. --interrupt-jobs does not wait`);
    shown = jobs;
  }
}

/** Sends a deployment or rollback. While the leader refuses it for a running job, waits and tries again. */
export async function afterJobs<T>(
  context: CliContext,
  stack: string,
  flags: JobWaitFlags,
  send: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (!isRefusal(error, "job-running")) throw error;
    }
    await waitForJobs(context, stack, flags);
  }
}
