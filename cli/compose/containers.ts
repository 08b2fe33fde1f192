import { unscoped } from "../../src/model/state/stack-names.ts";
import { changeEach } from "../changes.ts";
import { type CopyFlags, copyIn, copyOut, type Place, parsePlace } from "../container/archive.ts";
import { type ExecFlags, execInTask } from "../container/exec.ts";
import { printStats, type StatsFlags } from "../container/stats.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE, faultText } from "../errors.ts";
import { formatTable } from "../format/table.ts";
import { visibleCell } from "../format/visible.ts";
import { variable } from "../variables.ts";
import type { Project } from "./core/project.ts";
import { isReachable, type PlacedTask, tasksWithWarnings } from "./hosts.ts";
import type { ProjectFlags } from "./open.ts";
import { containersOf, type IndexFlags, newestOfEachReplica } from "./replicas.ts";
import { openDeployed, openListed } from "./selection.ts";
import { warnOfUnsentFiles } from "./unsent-files.ts";
import { tellWrittenPaths, withContainerPath } from "./written-paths.ts";

/** The commands that reach into the containers of a project. */

/** A command and where it runs. */
export interface ServiceCommand {
  readonly service: string;
  readonly command: readonly string[];
}

export interface TerminalFlags {
  /** False with `-T`. */
  readonly TTY: boolean;
}

/** As with docker compose, there is a terminal unless input or output is redirected. */
export function wantsTerminal(context: CliContext, { TTY }: TerminalFlags): boolean {
  return TTY && context.streams.stdin.isTTY === true && context.stdoutIsTty;
}

/** For `-e NAME` without a value: the caller's variable, or else that of the project's `.env`. */
export function withValues(words: readonly string[], project: Project | null): string[] {
  return words.flatMap(word => {
    const value = project?.variable(word);
    return value === undefined ? variable(word) : `${word}=${value}`;
  });
}

export interface ProjectExecFlags extends ExecFlags, TerminalFlags, IndexFlags {}

/** `swarmd compose exec`. */
export async function exec(
  context: CliContext,
  project: ProjectFlags,
  { service, command }: ServiceCommand,
  flags: ProjectExecFlags,
): Promise<void> {
  const deployed = await openDeployed(context, project, [service]);
  if (deployed.project !== null) await warnOfUnsentFiles(context, project, deployed);
  const [task] = await containersOf(context, deployed, service, flags);
  const env = withValues(flags.env ?? [], deployed.project);
  const tty = wantsTerminal(context, flags);
  const spec = { TaskTemplate: task.Spec };
  const [stack, directory] = [deployed.stack, deployed.project?.directory ?? "."];
  const finished = {
    stack,
    service,
    directory,
    taskId: task.ID,
    spec,
    running: spec,
    startMs: context.nowMs(),
  };
  const afterwards = (): Promise<void> => tellWrittenPaths(context, finished);
  await execInTask(context, task.ID, command, {
    ...flags,
    env,
    interactive: true,
    tty,
    afterwards,
  });
}

export interface ProjectCopyFlags extends CopyFlags, IndexFlags {}

/** `swarmd compose cp`. As with docker compose, it copies from one replica, and to all. */
export async function cp(
  context: CliContext,
  project: ProjectFlags,
  { from, to }: Readonly<Record<"from" | "to", string>>,
  flags: ProjectCopyFlags,
): Promise<void> {
  const [source, target] = [parsePlace(from), parsePlace(to)];
  if ((source.container === "") === (target.container === "")) {
    const text =
      "one of the two paths must be in a service, as in: swarmd compose cp web:/etc/hosts .";
    throw new CliError(text, EXIT_USAGE);
  }
  const service = source.container || target.container;
  const deployed = await openDeployed(context, project, [service]);
  // A copy to a stopped container could be lost, because the next start may be in a new one.
  const orStopped = source.container !== "";
  const tasks = await containersOf(context, deployed, service, { ...flags, orStopped });
  const nameOf = ({ service: full, Slot, NodeID, ID }: PlacedTask): string =>
    `${full}.${Slot || NodeID}.${ID}`;
  const inContainer = (place: Place): Place =>
    withContainerPath(place, { TaskTemplate: tasks[0].Spec });
  if (source.container !== "")
    return copyOut(context, { ...inContainer(source), container: nameOf(tasks[0]) }, to, flags);
  if (from === "-" && tasks.length > 1) {
    const text = `standard input can be read only once, and ${service} has ${tasks.length} containers`;
    throw new CliError(`${text}: choose one with --index`, EXIT_USAGE);
  }
  await changeEach(context, tasks.map(nameOf), container =>
    copyIn(context, from, { ...inContainer(target), container }, flags),
  );
}

interface Processes {
  readonly Titles: readonly string[];
  readonly Processes: readonly (readonly string[])[] | null;
}

/** `swarmd compose top`. */
export async function top(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
): Promise<void> {
  const { stack, chosen } = await openListed(context, project, names);
  const full = chosen.map(({ Name }) => Name);
  const all = await tasksWithWarnings(context, stack, full);
  const tasks = newestOfEachReplica(all.filter(isReachable));
  const answers = await Promise.allSettled(
    tasks.map(({ ID }) => context.client().get<Processes>(`/containers/${ID}/top`)),
  );
  const found = answers.map(answer => (answer.status === "fulfilled" ? answer.value : null));
  const titles = [...new Set(found.flatMap(processes => processes?.Titles ?? []))];
  const rows = tasks.flatMap(({ service, Slot, host }, i) =>
    (found[i]?.Processes ?? []).map(cells => [
      unscoped(stack, service),
      Slot ? String(Slot) : "-",
      host,
      ...titles.map(title => visibleCell(cells[found[i]?.Titles.indexOf(title) ?? -1] ?? "-")),
    ]),
  );
  if (rows.length > 0) context.out(formatTable(["SERVICE", "#", "HOST", ...titles], rows));
  const failures = tasks.flatMap(({ service, host }, i) => {
    const answer = answers[i];
    if (answer?.status !== "rejected") return [];
    return `${unscoped(stack, service)} on ${host}: ${faultText(answer.reason)}`;
  });
  if (failures.length > 0) throw new CliError(failures.join("\n"));
}

/** `swarmd compose stats`. */
export async function stats(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: StatsFlags,
): Promise<void> {
  const { stack, chosen } = await openListed(context, project, names);
  const full = chosen.map(({ Name }) => Name);
  await tasksWithWarnings(context, stack, full);
  await printStats(context, full, flags);
}
