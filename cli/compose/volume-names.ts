import { resolve } from "node:path";
import { errorMessage, isSwarmError } from "../../src/base/errors.ts";
import { boundDirectory } from "../compose-file/core/project/long-forms.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { volumeOfPath } from "./core/path-memory.ts";
import type { Project } from "./core/project.ts";
import { fullName } from "./core/project.ts";
import { shownPath } from "./core/project-paths.ts";
import { servicesOf } from "./core/services.ts";
import { volumeName } from "./core/storage.ts";
import { openProject } from "./open.ts";

/** The names that a compose file has for the volumes of the cluster. */

/** The cluster's names by those of the file: `db` and `./uploads`. A path may not have become a volume. */
export function volumeNamesOf(project: Project): ReadonlyMap<string, string> {
  const { name: stack, file } = project;
  const ofPath = (path: string | null): readonly [string, string] | null => {
    const shown = path === null ? null : shownPath(project, path);
    return shown === null ? null : [shown, volumeOfPath(stack, shown)];
  };
  const named = Object.entries(file.volumes).map(([key, volume]): readonly [string, string] => [
    key,
    ofPath(boundDirectory(volume))?.[1] ?? volumeName(stack, file, key),
  ]);
  const paths = servicesOf(file)
    .flatMap(([, { volumes = [] }]) => volumes)
    .map(({ type, source = "" }) => (type === "bind" ? ofPath(source) : null));
  return new Map([...named, ...paths.filter(path => path !== null)]);
}

const PATH = /^(?:\.\.?|~)(?:\/|$)/;

/** The cluster's name for `db` or `./uploads`. Null if the file has no such volume or path. */
export function clusterVolumeName(project: Project, name: string): string | null {
  const names = volumeNamesOf(project);
  if (!PATH.test(name)) return names.get(name) ?? null;
  // The shell's completion ends a directory with a slash, and the user may be in a subdirectory.
  const paths = [process.cwd(), project.directory].map(from => resolve(from, name));
  const shown = [...paths.map(path => shownPath(project, path) ?? ""), name];
  return shown.map(word => names.get(word)).find(Boolean) ?? null;
}

/** The project of the working directory, or why there is none. */
export async function projectHere({ input }: CliContext): Promise<Project | string> {
  try {
    const flags = { file: [], envFile: [], profile: ["*"] };
    return await openProject({ input, warn: () => undefined }, flags);
  } catch (error) {
    if (isSwarmError(error) || error instanceof CliError) return errorMessage(error);
    throw error;
  }
}

/**
 * Replaces the file's names in `NAME`, `NODE/NAME` or `NAME,NAME`, and says so. The name of a volume of
 * the cluster always means that volume.
 */
export async function withClusterNames(context: CliContext, ref: string): Promise<string> {
  const project = await projectHere(context);
  const parts: string[] = [];
  for (const part of ref.split(",")) {
    const at = PATH.test(part) ? 0 : part.indexOf("/") + 1;
    parts.push(part.slice(0, at) + (await nameInCluster(context, project, part.slice(at))));
  }
  return parts.join(",");
}

async function nameInCluster(
  context: CliContext,
  project: Project | string,
  name: string,
): Promise<string> {
  if (typeof project === "string") {
    if (PATH.test(name)) throw new CliError(`cannot find the volume of ${name}: ${project}`);
    return name;
  }
  const found = clusterVolumeName(project, name);
  if (found === null && PATH.test(name)) {
    const known = [...volumeNamesOf(project).keys()].join(", ") || "none";
    throw new CliError(`project ${project.name} does not mount ${name}. It has: ${known}`);
  }
  const service = Object.keys(project.file.services)
    .map(own => [own, fullName(project, own)])
    .find(names => names.includes(name))?.[1];
  if (found === name || (found === null && service === undefined)) return name;
  // Also those that no service uses, which only their hosts know.
  const same = await context.client().own("GET /swarmd/v1/volumes", { query: { all: true, name } });
  if (same.some(volume => volume.name === name)) return name;
  if (found !== null) {
    context.warn(`${name} is volume ${found}`);
    return found;
  }
  const query = { all: true, quick: true };
  const recorded = await context.client().own("GET /swarmd/v1/volumes", { query });
  const used = recorded.filter(({ users }) => users?.includes(service ?? ""));
  if (used.length === 0) return name;
  const own = new Map([...volumeNamesOf(project)].map(([inFile, full]) => [full, inFile]));
  const names = new Set(used.map(volume => own.get(volume.name) ?? volume.name));
  throw new CliError(`${name} is a service. Name one of its volumes: ${[...names].join(", ")}`);
}
