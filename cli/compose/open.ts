import { isSwarmError } from "../../src/base/errors.ts";
import type { StackStatus } from "../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { scoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import type { Project } from "./core/project.ts";
import { type ProjectOptions, readProject } from "./read.ts";

/** The flags before the command. */
export interface ProjectFlags {
  readonly file: readonly string[];
  readonly projectName?: string;
  readonly envFile: readonly string[];
  readonly profile: readonly string[];
  readonly projectDirectory?: string;
  /** The user's words before the command, and the rest as a shell needs it. */
  readonly words?: readonly [readonly string[], readonly string[]];
}

function optionsOf(flags: ProjectFlags, services: readonly string[]): ProjectOptions {
  const { file: files, projectName: name, envFile: envFiles, profile: profiles } = flags;
  return { files, name, envFiles, profiles, directory: flags.projectDirectory, services };
}

export function openProject(
  { input, warn }: Pick<CliContext, "input" | "warn">,
  flags: ProjectFlags,
  services: readonly string[] = [],
): Promise<Project> {
  const deps = { environment: process.env, cwd: process.cwd(), input, warn };
  return readProject(optionsOf(flags, services), deps);
}

/** The project without the `env_file`s of its services. These and the warnings concern only deployments. */
export function openOutline(
  { input }: Pick<CliContext, "input">,
  flags: ProjectFlags,
  services: readonly string[] = [],
  warn: CliContext["warn"] = () => undefined,
): Promise<Project> {
  const deps = { environment: process.env, cwd: process.cwd(), input, warn };
  return readProject({ ...optionsOf(flags, services), skipsEnvFiles: true }, deps);
}

/** For a project that the user has not asked for: its file may be missing or invalid. */
export function nullIfUnreadable(error: unknown): null {
  if (!isSwarmError(error) && !(error instanceof CliError)) throw error;
  return null;
}

/** With `-p`, no file is needed. */
export async function projectName(context: CliContext, flags: ProjectFlags): Promise<string> {
  return flags.projectName ?? (await openOutline(context, flags)).name;
}

/** The stack as the cluster has it. It has no services if it does not exist. */
export function statusOf(context: CliContext, name: string): Promise<StackStatus> {
  const input = { params: { name }, query: { specs: true } };
  return context.client().own("GET /swarmd/v1/stacks/{name}", input);
}

/** A name that services cannot have, such as `wazuh.manager`, is one of their aliases. */
export function specNamed<S extends ServiceSpec>(
  stack: string,
  specs: readonly S[],
  name: string,
): S | undefined {
  return (
    specs.find(({ Name }) => Name === scoped(stack, name)) ??
    specs.find(spec => readService(spec).networks.some(({ Aliases }) => Aliases.includes(name)))
  );
}
