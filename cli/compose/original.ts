import type { CliContext } from "../context.ts";
import type { Project } from "./core/project.ts";
import { type Shares, sharesOf } from "./core/shares.ts";
import { nullIfUnreadable, type ProjectFlags } from "./open.ts";
import { readProject } from "./read.ts";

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
  }).catch(nullIfUnreadable);
  const name = original?.name ?? copy.defaultName;
  return name !== "" && copy.name !== name && copy.name.includes(name)
    ? sharesOf(copy, original)
    : null;
}
