import type {
  LifecycleAction,
  LifecycleRequest,
  ProjectPlan,
} from "../../src/model/answers/project-plan.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { recreated } from "../../src/model/service/edit-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { sameTasks } from "../../src/model/service/spec-equality.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, POLL_MS, type Wait, type WaitFlags } from "../follow.ts";
import type { Reports } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import { patiently } from "../patience.ts";
import { afterJobs, waitForJobs } from "../releases/job-wait.ts";
import { parseScale } from "../service/write.ts";
import { restartCauses } from "./core/translate.ts";
import { editSpec } from "./edit.ts";
import { watchHooks } from "./failed-hooks.ts";
import { giveGrace, type StopFlags } from "./grace.ts";
import { downLines, placedTasks, tasksWithWarnings } from "./hosts.ts";
import { type ProjectFlags, specNamed, statusOf } from "./open.ts";
import { type PlanFlags, printPlan, requestFor } from "./plans.ts";
import {
  type Deployed,
  openDeployed,
  openIfDeployed,
  shortNames,
  tellLeftOut,
} from "./selection.ts";
import { unsentEdits, warnOfUnsentFiles } from "./unsent-files.ts";

/**
 * The commands that stop and start the services of a project. The daemon has their rules. They choose the
 * services by the files of the checkout, and wait for the result.
 */

/** A container starts again within a second, and the report of a few services costs the leader little. */
const POLL_MS_PER_SERVICE = 50;

const namesOf = (specs: readonly NamedSpec[]): readonly string[] => specs.map(({ Name }) => Name);

/** Has the daemon carry out the operation, and prints its plan. */
async function operate(
  context: CliContext,
  action: LifecycleAction,
  name: string,
  body: LifecycleRequest,
  flags: PlanFlags,
): Promise<ProjectPlan> {
  const query = { plan: flags.dryRun, interruptJobs: flags.interruptJobs };
  const plan = await afterJobs(context, name, flags, () => {
    context.interrupt.throwIfAborted();
    const input = { params: { name }, query, body };
    return context.client().own(`POST /swarmd/v1/stacks/{name}/${action}`, input);
  });
  printPlan(context, plan, flags);
  return plan;
}

/** The services that the operation has reached, as the chosen ones. */
function reachedBy({ services }: ProjectPlan, deployed: Deployed): Deployed {
  const isReached = (spec: NamedSpec): boolean =>
    services.includes(spec.Name) || deployed.chosen.includes(spec);
  return { ...deployed, chosen: deployed.all.filter(isReached) };
}

/** Waits until the services work, and names the hosts that are down. */
async function awaitStart(
  context: CliContext,
  started: {
    readonly stack: string;
    readonly services: readonly string[];
    readonly before: Reports;
  },
  wait: Wait,
): Promise<void> {
  const all = started.before.services.map(({ name }) => name);
  await patiently(context, () => tasksWithWarnings(context, started.stack, all));
  const afterwards = `${wait.afterwards}\nThe cluster continues without this command: swarmd compose ps`;
  const everyMs = Math.min(POLL_MS, POLL_MS_PER_SERVICE * started.services.length);
  await awaitOutcome(context, { kind: "start", ...started }, { ...wait, afterwards, everyMs });
}

/** `swarmd compose stop`. */
export async function stop(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: PlanFlags,
): Promise<void> {
  await stopChosen(context, await openIfDeployed(context, project, names), flags);
}

export async function stopChosen(
  context: CliContext,
  deployed: Deployed,
  flags: PlanFlags,
): Promise<void> {
  const { stack, chosen } = deployed;
  const refuseFailedHooks = await watchHooks(context, stack, chosen);
  const { services } = await operate(context, "stop", stack, requestFor(deployed, flags), flags);
  if (flags.dryRun) return;
  await untilStopped(context, stack, services, flags);
  await refuseFailedHooks();
  tellLeftOut(context, deployed, "stop");
  const lost = downLines(stack, await placedTasks(context, stack, namesOf(chosen)));
  if (lost.length > 0)
    throw new CliError(
      `${lost.join("\n")}\nThese may still run. They stop when their host returns`,
    );
}

/** For a command that has waited for the project's jobs. Returns when the services are told to stop. */
export async function beginStop(
  context: CliContext,
  stack: string,
  specs: readonly NamedSpec[],
): Promise<readonly string[]> {
  const request = { Services: namesOf(specs) };
  return (await operate(context, "stop", stack, request, { interruptJobs: true })).services;
}

export function untilStopped(
  context: CliContext,
  stack: string,
  names: readonly string[],
  { timeout }: WaitFlags,
): Promise<void> {
  const afterwards = "The services above stop without this command.";
  return follow(context, { afterwards, timeout }, async () => {
    const tasks = await placedTasks(context, stack, names);
    const live = tasks.filter(({ isLost, Status }) => !isLost && !isTerminal(Status.State));
    const places = live.map(({ service, host }) => `${unscoped(stack, service)} on ${host}`);
    return live.length === 0 ? undefined : new Pending(`${places.join(", ")} must stop`);
  });
}

/** `swarmd compose start`. */
export async function start(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: PlanFlags,
): Promise<void> {
  const deployed = await openDeployed(context, project, names);
  const { stack, all, chosen } = deployed;
  const before = await reportsBefore(context, { stack });
  const plan = await operate(context, "start", stack, requestFor(deployed, {}), flags);
  if (flags.dryRun) return;
  tellLeftOut(context, reachedBy(plan, deployed), "start");
  await warnOfUnsentFiles(context, project, reachedBy(plan, deployed));
  const part = chosen.length < all.length ? shortNames(stack, chosen) : names;
  const back = composeCommand(stack, ["stop", ...part].join(" "));
  const afterwards = `The services are started. To stop them: ${back}`;
  await awaitStart(context, { stack, services: plan.services, before }, { ...flags, afterwards });
}

export interface RestartFlags extends PlanFlags {
  /** False with `--no-deps`. */
  readonly deps?: boolean;
}

/** `swarmd compose restart`. */
export async function restart(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: RestartFlags,
): Promise<void> {
  const deployed = await openIfDeployed(context, project, names);
  const { stack, all, chosen } = deployed;
  if (chosen.length === 0) return tellLeftOut(context, deployed, "restart");
  // As with docker compose, the present file decides about `restart: true`.
  const RestartsWith =
    flags.deps === false ? {} : deployed.project && restartCauses(deployed.project);
  const request = { ...requestFor(deployed, flags), ...(RestartsWith && { RestartsWith }) };
  // The reports must not be older than the wait for a long job.
  if (!flags.dryRun) await waitForJobs(context, stack, flags);
  const before = await reportsBefore(context, { stack });
  const { services } = await operate(context, "restart", stack, request, flags);
  if (flags.dryRun) return;
  tellLeftOut(context, deployed, "restart");
  const restarted = { ...deployed, chosen: all.filter(({ Name }) => services.includes(Name)) };
  const stale = await unsentEdits(context, project, restarted, "A restart");
  const afterwards =
    "The services are restarted, with the same code and data. " +
    `For earlier versions: ${composeCommand(stack, "history")}`;
  const wayOn = stale === null ? afterwards : `${afterwards}\n${stale}`;
  await awaitStart(context, { stack, services, before }, { ...flags, afterwards: wayOn });
  // With docker compose, a restart is the way to apply an edited file.
  if (stale !== null) throw new CliError(stale);
}

/**
 * For `up --force-recreate`: recreates those of the earlier services that the deployment has left as they
 * were. Jobs run again, because what they have set up may have been in a container that is replaced.
 */
export async function recreate(
  context: CliContext,
  stack: string,
  chosen: readonly NamedSpec[],
  flags: StopFlags,
): Promise<void> {
  const { specs } = await statusOf(context, stack);
  const untouched = chosen.filter(old =>
    specs.some(now => now.Name === old.Name && sameTasks(old, now)),
  );
  if (untouched.length > 0) await waitForJobs(context, stack, flags);
  await giveGrace(context, stack, namesOf(untouched), flags);
  for (const { Name } of untouched) {
    context.out(`Recreating ${unscoped(stack, Name)}\n`);
    await editSpec(context, Name, recreated);
  }
}

/** `swarmd compose scale`. */
export async function scale(
  context: CliContext,
  project: ProjectFlags,
  words: readonly string[],
  flags: PlanFlags,
): Promise<void> {
  const wanted = new Map(words.map(parseScale));
  const deployed = await openDeployed(context, project, [...wanted.keys()]);
  const { stack, all, chosen } = deployed;
  const Replicas = Object.fromEntries(
    [...wanted].map(([name, count]) => [specNamed(stack, all, name)?.Name ?? name, count]),
  );
  const before = await reportsBefore(context, { stack });
  const { services } = await operate(context, "scale", stack, { Replicas }, flags);
  if (flags.dryRun) return;
  await warnOfUnsentFiles(context, project, deployed, "files and variables");
  const earlier = chosen.map(spec => `${unscoped(stack, spec.Name)}=${readService(spec).replicas}`);
  const back = composeCommand(stack, `scale ${earlier.join(" ")}`);
  const afterwards = `The services are scaled. To undo it: ${back}`;
  await awaitStart(context, { stack, services, before }, { ...flags, afterwards });
}
