import { isSwarmError } from "../../src/base/errors.ts";
import type { StackStatus } from "../../src/model/answers/stack-views.ts";
import type { NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { scoped, unscoped } from "../../src/model/state/stack-names.ts";
import { ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import type { Project } from "./core/project.ts";
import { type Shares, sharesOf } from "./core/shares.ts";
import { readProject } from "./read.ts";

/** The flags before the command. */
export interface ProjectFlags {
  readonly file: readonly string[];
  readonly projectName?: string;
  readonly envFile: readonly string[];
  readonly profile: readonly string[];
  readonly projectDirectory?: string;
}

export function openProject(
  { input, warn }: Pick<CliContext, "input" | "warn">,
  flags: ProjectFlags,
  services: readonly string[] = [],
): Promise<Project> {
  const { file: files, projectName: name, envFile: envFiles, profile: profiles } = flags;
  const options = { files, name, envFiles, profiles, directory: flags.projectDirectory, services };
  return readProject(options, { environment: process.env, cwd: process.cwd(), input, warn });
}

/** Null unless the project's name extends that of its directory's usual project, as `shop-staging` does. */
export async function sharesWithOriginal(
  { input }: CliContext,
  flags: ProjectFlags,
  copy: Project,
): Promise<Shares | null> {
  const { COMPOSE_PROJECT_NAME: _name, COMPOSE_ENV_FILES: _files, ...environment } = process.env;
  if (copy.name === copy.defaultName || flags.file.includes("-")) return null;
  // Further files usually have what the copy changes.
  const options = {
    files: flags.file.slice(0, 1),
    envFiles: [],
    profiles: flags.profile,
    directory: flags.projectDirectory,
    services: [],
  };
  const original = await readProject(options, {
    environment,
    cwd: process.cwd(),
    input,
    warn: () => undefined,
  }).catch((error: unknown) => {
    if (!isSwarmError(error) && !(error instanceof CliError)) throw error;
    return null;
  });
  const name = original?.name ?? copy.defaultName;
  return name !== "" && copy.name !== name && copy.name.includes(name)
    ? sharesOf(copy, original)
    : null;
}

/** With `-p`, no file is needed. What the file warns of concerns only deployments. */
export async function projectName({ input }: CliContext, flags: ProjectFlags): Promise<string> {
  return flags.projectName ?? (await openProject({ input, warn: () => undefined }, flags)).name;
}

/** The stack as the cluster has it. It has no services if it does not exist. */
export async function statusOf(context: CliContext, name: string): Promise<StackStatus> {
  try {
    const input = { params: { name }, query: { specs: true } };
    return await context.client().own("GET /swarmd/v1/stacks/{name}", input);
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
    // COMPAT(0.2): its managers do not have this route.
    throw new CliError("swarmd compose needs a cluster with swarmd 0.3 or newer: swarmd upgrade");
  }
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

/** The deployed services of a project. */
export interface Deployed {
  readonly stack: string;
  readonly all: readonly NamedSpec[];
  /** Those that the user has named, in that order. Without names, all of them. */
  readonly chosen: readonly NamedSpec[];
  readonly isNamed: boolean;
}

/** `names` are those of the file. */
export async function openDeployed(
  context: CliContext,
  flags: ProjectFlags,
  names: readonly string[],
): Promise<Deployed> {
  const stack = await projectName(context, flags);
  const { specs: all } = await statusOf(context, stack);
  if (all.length === 0) throw new CliError(`project ${stack} is not deployed: swarmd compose up`);
  const named = names.map(name => {
    const spec = specNamed(stack, all, name);
    if (spec !== undefined) return spec;
    const known = all.map(({ Name }) => unscoped(stack, Name)).join(", ");
    throw new CliError(`no such service: ${name}. ${stack} has ${known}`);
  });
  const isNamed = names.length > 0;
  return { stack, all, chosen: isNamed ? [...new Set(named)] : all, isNamed };
}
