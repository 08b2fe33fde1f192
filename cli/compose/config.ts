import type { CliContext } from "../context.ts";
import { projectImages } from "./core/images.ts";
import type { Project } from "./core/project.ts";
import { openProject, type ProjectFlags } from "./open.ts";
import { printProject } from "./read.ts";

export interface ConfigFlags {
  readonly format?: "yaml" | "json";
  readonly images?: boolean;
  readonly quiet?: boolean;
  readonly services?: boolean;
  readonly volumes?: boolean;
}

/** `swarmd compose config`. */
export async function config(
  context: CliContext,
  projectFlags: ProjectFlags,
  flags: ConfigFlags,
): Promise<void> {
  const project = await openProject(context, projectFlags);
  if (flags.quiet === true) return;
  const names = namesOf(project, flags);
  if (names !== null) context.out(names.map(name => `${name}\n`).join(""));
  else if (flags.format === "json") context.out(`${JSON.stringify(project.resolved, null, 2)}\n`);
  else context.out(printProject(project));
}

/** Null if no flag asks for a list. */
function namesOf(project: Project, flags: ConfigFlags): readonly string[] | null {
  const services = Object.keys(project.file.services);
  if (flags.services === true) return services;
  if (flags.volumes === true) return Object.keys(project.file.volumes);
  if (flags.images !== true) return null;
  return projectImages(project, services).sources.map(({ name }) => name);
}
