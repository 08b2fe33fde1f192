import { isTerminal, taskStateOrder } from "../../src/model/state/task-state.ts";
import { filtersQuery, orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, ExitCode } from "../errors.ts";
import { patiently } from "../patience.ts";
import type { ApiTask } from "../types.ts";
import { runSession } from "./session.ts";

const POLL_MS = 100;
/** Most tasks wait a moment, for example for an answer about their volumes. */
const QUIET_MS = 2_000;
/** As with `docker run`: the container could not run. */
const EXIT_NOT_RUN = 125;

export interface OneOffJob {
  /** The service, whose container waits. */
  readonly name: string;
  readonly tty: boolean;
  /** Whether the container gets this program's standard input. */
  readonly interactive: boolean;
  readonly start: () => Promise<unknown>;
}

/** Connects this terminal with a one-off job, starts and removes it. Ends with its exit code. */
export async function attachToJob(
  context: CliContext,
  { name, tty, interactive, start }: OneOffJob,
): Promise<void> {
  const client = context.client();
  const reach = async (state: "ready" | "running"): Promise<ApiTask> => {
    const task = await untilTask(context, name, state);
    const { State, Err = "", ContainerStatus } = task.Status;
    const hasRun = State === "complete" || (ContainerStatus?.ExitCode ?? 0) > 0;
    if (isTerminal(State) && !hasRun)
      throw new CliError(Err || `the task has ended (${State})`, EXIT_NOT_RUN);
    return task;
  };
  // A cancelled CI job or a closed terminal removes the job, as Ctrl-C does.
  for (const name of ["SIGTERM", "SIGHUP"])
    process.once(name, () => process.kill(process.pid, "SIGINT"));
  try {
    const { ContainerStatus } = (await reach("ready")).Status;
    const container = `/containers/${ContainerStatus?.ContainerID}`;
    await runSession(context, client, {
      path: `${container}/attach?stream=1&stdin=${Number(interactive)}&stdout=1&stderr=1`,
      resizePath: `${container}/resize`,
      start: async () => {
        await start();
        await reach("running");
      },
      tty,
      interactive,
    });
    const { Status } = await untilTask(context, name, "complete");
    if (Status.State === "complete") return;
    const code = Status.ContainerStatus?.ExitCode ?? 0;
    throw code > 0 ? new ExitCode(code) : new CliError(Status.Err || "the task was stopped");
  } finally {
    await orNull(client.call("DELETE", `/services/${encodeURIComponent(name)}`));
  }
}

/** Waits until the task has reached or passed a state, and says why if that takes long. */
async function untilTask(
  context: CliContext,
  service: string,
  state: "ready" | "running" | "complete",
): Promise<ApiTask> {
  const query = { filters: filtersQuery([`service=${service}`]) };
  const sinceMs = context.nowMs();
  let told = "";
  for (;;) {
    context.interrupt.throwIfAborted();
    const [task] = await patiently(context, () => context.client().get<ApiTask[]>("/tasks", query));
    if (task !== undefined && taskStateOrder(task.Status.State) >= taskStateOrder(state))
      return task;
    if (task?.DesiredState === "shutdown")
      throw new CliError("the task's host is no longer available");
    const problem = task?.Status.Err ?? "";
    if (problem !== "" && problem !== told && context.nowMs() - sinceMs > QUIET_MS) {
      context.warn(`${service}: ${problem}`);
      told = problem;
    }
    await context.sleep(POLL_MS);
  }
}
