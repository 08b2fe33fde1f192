import { MS_PER_S, NS_PER_MS } from "../../src/base/units.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { SERVICE_DEFAULTS } from "../../src/model/service/defaults.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { withoutCompanions } from "../../src/model/service/restartable.ts";
import { runsContinuously } from "../../src/model/service/role.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import { ApiError, orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { type JobWaitFlags, waitForJobs } from "../releases/job-wait.ts";
import { downLines, isActive, type PlacedTask, placedTasks } from "./hosts.ts";
import { beginStop, untilStopped } from "./lifecycle.ts";
import type { ProjectFlags } from "./open.ts";
import { requestFor } from "./plans.ts";
import { type Deployed, openIfDeployed, shortNames, withOrphans } from "./selection.ts";
import { unsentEdits } from "./unsent-files.ts";

const KILL = /^(?:(?:SIG)?KILL|9)$/i;
/** These ask a program to exit, which may take its grace period. */
const ENDING = /^(?:(?:SIG)?(?:INT|TERM)|2|15)$/i;
/** This asks nginx to exit, but Java only for a thread dump. The container's stop signal tells which. */
const QUIT = /^(?:(?:SIG)?QUIT|3)$/i;
/** Another signal ends only a program that does not expect it, and does so at once. */
const SURPRISE_MS = MS_PER_S;
/** By custom, this signal makes a server read its configuration again. */
const RELOAD = /^(?:(?:SIG)?HUP|1)$/i;
const NOT_RUNNING = 409;

export interface KillFlags extends JobWaitFlags {
  readonly signal: string;
  readonly removeOrphans?: boolean;
}

/** `swarmd compose kill`. As with docker compose, a service that the signal ends stays stopped. */
export async function kill(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: KillFlags,
): Promise<void> {
  const opened = await openIfDeployed(context, project, names);
  const deployed = opened.isNamed ? opened : withOrphans(opened, flags);
  const { stack, chosen } = deployed;
  const { signal } = flags;
  if ([KILL, ENDING, QUIT].some(kind => kind.test(signal)) && chosen.some(runsContinuously)) {
    // The stop that follows the signal must not be refused.
    const stop = { params: { name: stack }, query: { plan: true }, body: requestFor(deployed, {}) };
    await context.client().own("POST /swarmd/v1/stacks/{name}/stop", stop);
    // A migration must not lose its database.
    await waitForJobs(context, stack, flags);
  }
  const all = await placedTasks(
    context,
    stack,
    chosen.map(({ Name }) => Name),
  );
  const tasks = all.filter(isActive);
  if (tasks.length === 0) context.warn("No container to kill");
  for (const task of tasks) await send(context, stack, task, signal);
  const servers = withoutCompanions(chosen).filter(runsContinuously);
  if (KILL.test(signal))
    await untilStopped(context, stack, await beginStop(context, stack, servers), flags);
  else await stopEnded(context, { ...deployed, chosen: servers }, tasks, flags);
  const lost = downLines(stack, all);
  if (lost.length > 0) throw new CliError(`${lost.join("\n")}\nThese have not got the signal`);
  const stale = RELOAD.test(signal)
    ? await unsentEdits(context, project, deployed, "A signal")
    : null;
  if (stale !== null) throw new CliError(stale);
}

function containerPath({ Status }: PlacedTask, action: string): string {
  return `/containers/${Status.ContainerStatus?.ContainerID}/${action}`;
}

async function send(
  context: CliContext,
  stack: string,
  task: PlacedTask,
  signal: string,
): Promise<void> {
  const own = unscoped(stack, task.service);
  context.out(`Sending ${signal} to ${own} on ${task.host}\n`);
  try {
    const answer = context
      .client()
      .call("POST", containerPath(task, "kill"), { query: { signal } });
    await orNull(answer, [NOT_RUNNING]);
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 403) throw error;
    throw new CliError(
      `${error.message}\nA signal needs the role deploy. ` +
        `To stop the service instead: ${composeCommand(stack, `stop ${own}`)}`,
    );
  }
}

/** Stops each service as soon as all its containers have exited, before its restart policy applies. */
async function stopEnded(
  context: CliContext,
  { stack, chosen }: Deployed,
  tasks: readonly PlacedTask[],
  flags: KillFlags,
): Promise<void> {
  const isEnding =
    ENDING.test(flags.signal) || (QUIT.test(flags.signal) && (await stopsByQuit(context, tasks)));
  const sentMs = context.nowMs();
  const running = new Set(tasks);
  const runs = ({ Name }: NamedSpec): boolean => [...running].some(task => task.service === Name);
  const hasTime = (spec: NamedSpec): boolean => {
    const { StopGracePeriod = SERVICE_DEFAULTS.stopGracePeriodNs } = readService(spec).container;
    return context.nowMs() - sentMs < (isEnding ? StopGracePeriod / NS_PER_MS : SURPRISE_MS);
  };
  let open = chosen.filter(runs);
  const ended: string[] = [];
  const afterwards = "The signal is sent. If a container exits now, its restart policy applies.";
  await follow(context, { ...flags, afterwards }, async () => {
    for (const task of running) if (await hasExited(context, task)) running.delete(task);
    const exited = open.filter(spec => !runs(spec));
    if (exited.length > 0) ended.push(...(await beginStop(context, stack, exited)));
    open = open.filter(runs);
    const awaited = shortNames(stack, open.filter(hasTime));
    return awaited.length === 0 ? undefined : new Pending(`${awaited.join(", ")} must exit`);
  });
  if (ended.length > 0) await untilStopped(context, stack, ended, flags);
  for (const own of isEnding ? shortNames(stack, open) : [])
    context.warn(
      `warning: ${own} still runs. If it exits later, its restart policy applies. ` +
        `To stop it: ${composeCommand(stack, `stop ${own}`)}`,
    );
}

interface InspectedContainer {
  readonly State: { readonly Running: boolean };
  readonly Config?: { readonly StopSignal?: string };
}

function inspect(context: CliContext, task: PlacedTask): Promise<InspectedContainer | null> {
  return orNull(context.client().get<InspectedContainer>(containerPath(task, "json")));
}

async function stopsByQuit(context: CliContext, tasks: readonly PlacedTask[]): Promise<boolean> {
  const containers = await Promise.all(tasks.map(task => inspect(context, task)));
  return containers.some(container => QUIT.test(container?.Config?.StopSignal ?? ""));
}

async function hasExited(context: CliContext, task: PlacedTask): Promise<boolean> {
  return (await inspect(context, task))?.State.Running !== true;
}
