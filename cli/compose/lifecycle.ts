import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { recreated, withReplicas } from "../../src/model/service/edit-spec.ts";
import { restarted } from "../../src/model/service/kept-containers.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { runsContinuously } from "../../src/model/service/role.ts";
import { sameTasks } from "../../src/model/service/spec-equality.ts";
import { isPlacedNowhere, isStopped, started, stopped } from "../../src/model/service/stopping.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type Wait, type WaitFlags } from "../follow.ts";
import type { Reports } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import { patiently } from "../patience.ts";
import { waitForJobs } from "../releases/job-wait.ts";
import { checkScalable, parseScale } from "../service/write.ts";
import { inStages, withDependencies } from "./core/service-order.ts";
import { withVolumePerReplica } from "./core/storage.ts";
import { restartCauses } from "./core/translate.ts";
import { editSpec } from "./edit.ts";
import { watchHooks } from "./failed-hooks.ts";
import { giveGrace, type StopFlags } from "./grace.ts";
import { downLines, placedTasks, tasksWithWarnings } from "./hosts.ts";
import { type ProjectFlags, statusOf } from "./open.ts";
import { settleRestore } from "./restore.ts";
import {
  type Deployed,
  openDeployed,
  openIfDeployed,
  select,
  shortNames,
  tellLeftOut,
} from "./selection.ts";
import { refuseUnkeptVolumes } from "./unkept-volumes.ts";
import { unsentEdits, warnOfUnsentFiles } from "./unsent-files.ts";

/** The commands that stop and start the services of a project. None of them makes a release. */

const namesOf = (specs: readonly NamedSpec[]): readonly string[] => specs.map(({ Name }) => Name);

/** A companion stops and starts with its main service. */
export function withoutCompanions(specs: readonly NamedSpec[]): readonly NamedSpec[] {
  return specs.filter(spec => !namesOf(specs).includes(readService(spec).main ?? ""));
}

export function refuseCompanions(stack: string, specs: readonly NamedSpec[], verb: string): void {
  for (const spec of specs) {
    const { name, main } = readService(spec);
    if (main === null) continue;
    const [own, other] = [unscoped(stack, name), unscoped(stack, main)];
    throw new CliError(`${own} runs wherever ${other} does: swarmd compose ${verb} ${other}`);
  }
}

/** Dependencies come first, also through a job in `all`, so that the others wait for them. */
async function changeInOrder(
  context: CliContext,
  stack: string,
  specs: readonly NamedSpec[],
  { verb, edit }: { readonly verb: string; edit(spec: NamedSpec): NamedSpec },
  all: readonly NamedSpec[] = specs,
): Promise<void> {
  for (const Name of namesOf(inStages(all).flat()).filter(ordered =>
    namesOf(specs).includes(ordered),
  )) {
    context.interrupt.throwIfAborted();
    context.out(`${verb} ${unscoped(stack, Name)}\n`);
    await editSpec(context, Name, edit);
  }
}

/** Waits until the services work, and names the hosts that are down. */
async function awaitStart(
  context: CliContext,
  {
    stack,
    specs,
    before,
  }: { readonly stack: string; readonly specs: readonly NamedSpec[]; readonly before: Reports },
  wait: Wait,
): Promise<void> {
  const services = namesOf(specs);
  await patiently(context, () =>
    tasksWithWarnings(
      context,
      stack,
      before.services.map(({ name }) => name),
    ),
  );
  const afterwards = `${wait.afterwards}\nThe cluster continues without this command: swarmd compose ps`;
  await awaitOutcome(context, { kind: "start", stack, services, before }, { ...wait, afterwards });
}

/** `swarmd compose stop`. */
export async function stop(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: StopFlags,
): Promise<void> {
  await stopChosen(context, await openIfDeployed(context, project, names), flags);
}

export async function stopChosen(
  context: CliContext,
  deployed: Deployed,
  flags: StopFlags,
): Promise<void> {
  const { stack, chosen } = deployed;
  const specs = withoutCompanions(chosen);
  refuseCompanions(stack, specs, "stop");
  await refuseUnkeptVolumes(context, stack, chosen);
  // A migration must not lose its database.
  await waitForJobs(context, stack, flags);
  const schedules = await activeSchedules(context, specs);
  await giveGrace(context, stack, namesOf(chosen.filter(runsContinuously)), flags);
  await changeInOrder(context, stack, schedules, { verb: "Suspending", edit: stopped });
  const refuseFailedHooks = await watchHooks(context, stack, specs);
  await stopServices(context, stack, specs.filter(runsContinuously), flags, deployed.all);
  await refuseFailedHooks();
  tellLeftOut(context, deployed, "stop");
  const lost = downLines(stack, await placedTasks(context, stack, namesOf(chosen)));
  if (lost.length > 0)
    throw new CliError(
      `${lost.join("\n")}\nThese may still run. They stop when their host returns`,
    );
}

/**
 * The leader stops a service only after those that depend on it, if it knows that they stop too. So these
 * are changed first. `all` has the jobs through which one service may depend on another.
 */
export async function stopServices(
  context: CliContext,
  stack: string,
  specs: readonly NamedSpec[],
  flags: WaitFlags,
  all: readonly NamedSpec[] = specs,
): Promise<void> {
  for (const stage of inStages(all).toReversed()) {
    const chosen = specs.filter(({ Name }) => namesOf(stage).includes(Name));
    await changeInOrder(context, stack, chosen, { verb: "Stopping", edit: stopped });
  }
  await untilStopped(context, stack, namesOf(specs), flags);
}

/** A schedule that a user has suspended is left alone, because `start` would resume it. */
async function activeSchedules(
  context: CliContext,
  specs: readonly NamedSpec[],
): Promise<readonly NamedSpec[]> {
  if (specs.every(spec => readService(spec).schedule === null)) return [];
  const jobs = await context.client().own("GET /swarmd/v1/cron");
  return specs.filter(({ Name }) => jobs.some(job => job.name === Name && !job.suspended));
}

export function untilStopped(
  context: CliContext,
  stack: string,
  names: readonly string[],
  { timeout }: WaitFlags,
): Promise<void> {
  const afterwards = "The services above stop without this command. Repeat it to stop any others.";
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
  flags: WaitFlags,
): Promise<void> {
  const opened = await openDeployed(context, project, names);
  await settleRestore(context, opened, opened.chosen);
  // The end of a restore changes the services.
  const deployed = await select(context, opened, names);
  const { stack, all, chosen } = deployed;
  if (names.length > 0) refuseEmpty(stack, chosen);
  const specs = withDependencies(chosen, all);
  const before = await reportsBefore(context, { stack });
  const starting = specs.filter(isStopped);
  await changeInOrder(context, stack, starting, { verb: "Starting", edit: started }, all);
  tellLeftOut(context, { ...deployed, chosen: specs }, "start");
  await warnOfUnsentFiles(context, project, { ...deployed, chosen: specs });
  const part = chosen.length < all.length ? shortNames(stack, chosen) : names;
  const back = composeCommand(stack, ["stop", ...part].join(" "));
  const afterwards = `The services are started. To stop them: ${back}`;
  await awaitStart(
    context,
    { stack, specs: specs.filter(runsContinuously), before },
    { ...flags, afterwards },
  );
}

function refuseEmpty(stack: string, specs: readonly NamedSpec[]): void {
  for (const spec of specs.filter(runsContinuously)) {
    const { name, mode, replicas, main } = readService(started(spec));
    if (mode !== "replicated" || replicas > 0 || main !== null) continue;
    const own = unscoped(stack, name);
    throw new CliError(`${own} has no replicas: swarmd compose scale ${own}=1`);
  }
}

/** A rollback leaves a job without runs. Only the compose file knows how many it had. */
function isDisabledJob(spec: NamedSpec): boolean {
  const { mode, completions, schedule } = readService(spec);
  if (schedule !== null || isStopped(spec)) return false;
  return mode === "replicated-job"
    ? completions === 0
    : mode === "global-job" && isPlacedNowhere(spec);
}

function refuseDisabledJobs(stack: string, specs: readonly NamedSpec[]): void {
  for (const own of shortNames(stack, specs.filter(isDisabledJob))) {
    throw new CliError(
      `a rollback has switched off the job ${own}, so a restart would run nothing. ` +
        `To run it, check out the code that is deployed, and run: swarmd compose up ${own}`,
    );
  }
}

export function restartable(chosen: readonly NamedSpec[], withJobs: boolean): NamedSpec[] {
  const isRepeated = (spec: NamedSpec): boolean =>
    withJobs && readService(spec).schedule === null && !isDisabledJob(spec);
  return withoutCompanions(chosen).filter(spec => runsContinuously(spec) || isRepeated(spec));
}

/** Adds the services that depend on the chosen ones with `restart: true`, unless they are stopped. */
function withDependents({ project, all, chosen }: Deployed): readonly NamedSpec[] {
  const causes = project && restartCauses(project);
  const found = new Set(chosen);
  for (const { Name } of found) {
    for (const other of all)
      if (causes?.get(other.Name)?.includes(Name) && !isStopped(other)) found.add(other);
  }
  return [...found];
}

export interface RestartFlags extends StopFlags {
  /** False with `--no-deps`. */
  readonly deps?: boolean;
}

/** `swarmd compose restart`. As with docker compose, it also starts what is stopped. */
export async function restart(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: RestartFlags,
): Promise<void> {
  const deployed = await openIfDeployed(context, project, names);
  const { stack, chosen, isNamed } = deployed;
  if (chosen.length === 0) return tellLeftOut(context, deployed, "restart");
  if (isNamed) {
    refuseEmpty(stack, chosen);
    refuseDisabledJobs(stack, chosen);
  }
  const reached = flags.deps === false ? chosen : withDependents(deployed);
  // A restart of the whole project repeats no migration.
  const specs = [...new Set([...restartable(reached, isNamed), ...chosen.filter(isStopped)])];
  const [first] = chosen;
  if (specs.length === 0 && first !== undefined && isNamed)
    throw new CliError(`${names[0]} runs on a schedule: swarmd cron run ${first.Name}`);
  await refuseUnkeptVolumes(context, stack, specs);
  if (chosen.some(isStopped)) await settleRestore(context, deployed, chosen);
  await waitForJobs(context, stack, flags);
  const before = await reportsBefore(context, { stack });
  const edit = (spec: NamedSpec): NamedSpec => (isStopped(spec) ? started(spec) : restarted(spec));
  await giveGrace(context, stack, namesOf(specs), flags);
  await changeInOrder(context, stack, specs, { verb: "Restarting", edit }, deployed.all);
  tellLeftOut(context, deployed, "restart");
  const stale = await unsentEdits(context, project, { ...deployed, chosen: specs }, "A restart");
  const afterwards =
    "The services are restarted, with the same code and data. " +
    `For earlier versions: ${composeCommand(stack, "history")}`;
  const wayOn = stale === null ? afterwards : `${afterwards}\n${stale}`;
  await awaitStart(context, { stack, specs, before }, { ...flags, afterwards: wayOn });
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
  await changeInOrder(context, stack, untouched, { verb: "Recreating", edit: recreated });
}

/** `swarmd compose scale`. */
export async function scale(
  context: CliContext,
  project: ProjectFlags,
  words: readonly string[],
  flags: WaitFlags,
): Promise<void> {
  const wanted = new Map(words.map(parseScale));
  const deployed = await openDeployed(context, project, [...wanted.keys()]);
  const { stack, chosen } = deployed;
  refuseCompanions(stack, chosen, "scale");
  const counts = new Map([...wanted].map((entry, i) => [chosen[i]?.Name, entry]));
  const edit = (spec: NamedSpec): NamedSpec => {
    const [name = "", count = 0] = counts.get(spec.Name) ?? [];
    const draft = started(count > 1 ? withVolumePerReplica(spec, stack, name) : spec);
    if (!runsContinuously(spec) || readService(spec).isGlobal)
      throw new CliError(`${unscoped(stack, spec.Name)} is a job or global, and cannot be scaled`);
    checkScalable(draft, count);
    return withReplicas(draft, count);
  };
  // A refusal comes before the first change.
  chosen.forEach(edit);
  const starting = chosen.filter(spec => isStopped(spec) && readService(edit(spec)).replicas > 0);
  if (starting.length > 0) await settleRestore(context, deployed, []);
  const before = await reportsBefore(context, { stack });
  await changeInOrder(context, stack, chosen, { verb: "Scaling", edit });
  await warnOfUnsentFiles(context, project, deployed, "files and variables");
  const earlier = chosen.map(spec => `${unscoped(stack, spec.Name)}=${readService(spec).replicas}`);
  const back = composeCommand(stack, `scale ${earlier.join(" ")}`);
  const afterwards = `The services are scaled. To undo it: ${back}`;
  await awaitStart(context, { stack, specs: chosen, before }, { ...flags, afterwards });
}
