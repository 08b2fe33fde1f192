import { Option } from "commander";
import { isRefusal } from "../../src/model/api/answer-notes.ts";
import type { CliContext } from "../context.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";

export interface JobWaitFlags extends WaitFlags {
  readonly interruptJobs?: boolean;
}

export function interruptJobsFlag(): Option {
  return new Option("--interrupt-jobs", "do not wait for the end of the stack's running jobs");
}

/** Waits until no job of the stack runs, and says so. */
export async function waitForJobs(
  context: CliContext,
  name: string,
  { interruptJobs, timeout }: JobWaitFlags,
): Promise<void> {
  if (interruptJobs === true) return;
  await follow(
    context,
    { afterwards: "So far, no service was changed.", timeout },
    async progress => {
      const { runningJobs } = await context
        .client()
        .own("GET /swarmd/v1/stacks/{name}", { params: { name } });
      const jobs = runningJobs.join(", ");
      if (jobs === "") return;
      progress.warn(`Waiting for the end of job ${jobs}. --interrupt-jobs does not wait`);
      return new Pending(`job ${jobs} is still running`);
    },
  );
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
