import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { belongsTo } from "../compose-file/core/project/hooks.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import type { Project } from "./core/project.ts";
import { fullName } from "./core/project.ts";
import { readProjectAhead } from "./hosts.ts";
import { nullIfUnreadable, openOutline, type ProjectFlags, specNamed, statusOf } from "./open.ts";

/** Chooses the deployed services on which a command acts: those that `up` would deploy, or the named ones. */

export interface Deployed {
  readonly stack: string;
  /** Null with `-p` and without a file, which selects all services. */
  readonly project: Project | null;
  readonly all: readonly NamedSpec[];
  /** Those that the user has named, in that order. Without names, those of the files and profiles. */
  readonly chosen: readonly NamedSpec[];
  readonly isNamed: boolean;
  /** The named services that are in the file, but not deployed. */
  readonly absent: readonly string[];
  /** The ids of the tasks that run an earlier version of their service. */
  readonly outdatedTasks: readonly string[];
}

type Scope = Pick<Deployed, "stack" | "project">;

export async function openScope(context: CliContext, flags: ProjectFlags): Promise<Scope> {
  const hasFile = flags.file.length > 0 || Boolean(process.env["COMPOSE_FILE"]);
  if (flags.projectName !== undefined && !hasFile)
    return { stack: flags.projectName, project: null };
  const project = await openOutline(context, flags);
  return { stack: project.name, project };
}

/** With `-p` alone, the file of the working directory counts if it has all deployed services. */
export async function likelyProject(
  context: CliContext,
  flags: ProjectFlags,
  { project, all }: Deployed,
): Promise<Project | null> {
  if (project !== null) return project;
  const found = await openOutline(context, flags).catch(nullIfUnreadable);
  const names = found ? servicesInFile(found).map(name => fullName(found, name)) : [];
  return all.every(({ Name }) => names.includes(Name)) ? found : null;
}

/** Also those of inactive profiles. */
export function servicesInFile({ file, unselected }: Project): readonly string[] {
  return Object.keys({ ...file.services, ...unselected });
}

/** `names` are those of the file. A service that is no longer in the file can be named too. */
export async function select(
  context: CliContext,
  { stack, project }: Scope,
  names: readonly string[],
): Promise<Deployed> {
  readProjectAhead(context, stack);
  const { specs: all, outdatedTasks } = await statusOf(context, stack);
  const absent = names.filter(name => specNamed(stack, all, name) === undefined);
  const unknown = absent.find(name => project === null || !servicesInFile(project).includes(name));
  if (unknown !== undefined) {
    const known = all.length === 0 ? "is not deployed" : `has ${shortNames(stack, all).join(", ")}`;
    throw new CliError(`no such service: ${unknown}. ${stack} ${known}`);
  }
  const isNamed = names.length > 0;
  const selected = project && [...project.selected].map(name => fullName(project, name));
  const chosen = isNamed
    ? [...new Set(names.flatMap(name => specNamed(stack, all, name) ?? []))]
    : all.filter(({ Name }) => selected?.includes(Name) ?? true);
  return { stack, project, all, chosen, isNamed, absent, outdatedTasks };
}

/** Null if the project and all named services are deployed. */
function absenceOf({ stack, all, absent }: Deployed): string | null {
  if (all.length === 0) return `project ${stack} is not deployed`;
  if (absent.length === 0) return null;
  return `${absent.join(", ")} ${absent.length === 1 ? "is" : "are"} not deployed`;
}

/** Throws unless the project and all named services are deployed. */
export async function openDeployed(
  context: CliContext,
  flags: ProjectFlags,
  names: readonly string[],
): Promise<Deployed> {
  const deployed = await select(context, await openScope(context, flags), names);
  const absence = absenceOf(deployed);
  if (absence === null) return deployed;
  throw new CliError(`${absence}: ${["swarmd compose up", ...deployed.absent].join(" ")}`);
}

/** For a command that ends or shows containers. A service that is not deployed is not an error. */
export async function openIfDeployed(
  context: CliContext,
  flags: ProjectFlags,
  names: readonly string[],
): Promise<Deployed> {
  const deployed = await select(context, await openScope(context, flags), names);
  const absence = absenceOf(deployed);
  if (absence !== null) context.warn(absence);
  return deployed;
}

/** As with docker compose, lists show all that runs in the project, whatever the files and profiles are. */
export async function openListed(
  context: CliContext,
  flags: ProjectFlags,
  names: readonly string[],
): Promise<Deployed> {
  const deployed = await openIfDeployed(context, flags, names);
  return deployed.isNamed ? deployed : { ...deployed, chosen: deployed.all };
}

export function shortNames(stack: string, specs: readonly NamedSpec[]): readonly string[] {
  return specs.map(({ Name }) => unscoped(stack, Name));
}

/** Names the services that a command for the whole project does not reach. */
export function tellLeftOut(
  context: CliContext,
  { stack, all, chosen, isNamed }: Deployed,
  command: "down" | "stop" | "start" | "restart",
): void {
  const isConcerned = (spec: NamedSpec): boolean =>
    command === "down" || showsStop(spec) === (command === "start");
  const left = all.filter(spec => !chosen.includes(spec) && isConcerned(spec));
  if (isNamed || left.length === 0) return;
  context.warn(
    `Left ${left.every(showsStop) ? "stopped" : "running"}, because the files and profiles ` +
      `do not select them: ${shortNames(stack, left).join(", ")}\n` +
      `For all services of the project: swarmd compose -p ${stack} ${command}`,
  );
}

/** The flag `--remove-orphans`, or else its variable. */
export function removesOrphans(project: Project, flag: boolean | undefined): boolean {
  return flag ?? /^(?:1|t|true|y)$/i.test(project.variable("COMPOSE_REMOVE_ORPHANS") ?? "");
}

/** With `--remove-orphans`, also chooses the services that are not in the file. */
export function withOrphans(
  deployed: Deployed,
  { removeOrphans }: { readonly removeOrphans?: boolean },
): Deployed {
  const { project, all, chosen } = deployed;
  if (project === null || !removesOrphans(project, removeOrphans)) return deployed;
  const known = servicesInFile(project).map(name => fullName(project, name));
  return {
    ...deployed,
    chosen: all.filter(spec => chosen.includes(spec) || !known.includes(spec.Name)),
  };
}

/** A service is removed together with the jobs of its `pre_start` hooks, which mount its volumes. */
export function withHookJobs(deployed: Deployed): Deployed {
  const { all, chosen } = deployed;
  return {
    ...deployed,
    chosen: all.filter(spec => chosen.some(({ Name }) => belongsTo(spec.Name, Name))),
  };
}
