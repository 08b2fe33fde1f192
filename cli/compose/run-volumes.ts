import { existsSync, realpathSync } from "node:fs";
import { homedir } from "node:os";
import { basename, dirname, join, posix, resolve } from "node:path";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { shownBelow } from "../../src/model/project-files/path-mounts.ts";
import { cleanPath } from "../../src/model/text/clean-path.ts";
import type { ServiceVolume } from "../compose-file/core/model.ts";
import { isWithin, relativePath } from "../compose-file/core/paths.ts";
import { parseVolume } from "../compose-file/core/volume-spec.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import type { Project } from "./core/project.ts";
import { type ProjectPath, projectPaths } from "./core/project-paths.ts";
import { withServices } from "./core/services.ts";
import { cachedInspector } from "./path-content.ts";
import { PathVolumes } from "./remember.ts";

/** Decides what each `-v` of `swarmd compose run` means: data in the cluster, or files of this machine. */

export interface RunVolume extends ServiceVolume {
  readonly source: string;
  readonly target: string;
}

export interface LocalMount {
  /** Absolute, and without links. */
  readonly path: string;
  /** As the user has typed it. */
  readonly shown: string;
  readonly target: string;
  readonly isReadOnly: boolean;
}

export function parseRunVolumes(words: readonly string[]): readonly RunVolume[] {
  const volumes = words.map(word => {
    const { source = "", target = "", ...rest } = parseVolume(word);
    if (source === "" || !target.startsWith("/") || cleanPath(target) === "/") {
      const forms = "VOLUME:/TARGET or ./PATH:/TARGET, optionally with :ro";
      throw new CliError(`invalid volume "${word}": use ${forms}`, EXIT_USAGE);
    }
    return { ...rest, source, target: cleanPath(target) };
  });
  return [...new Map(volumes.map(volume => [volume.target, volume])).values()];
}

/** Returns the project with the mounts of volumes, and the paths that must be sent. */
export async function withRunVolumes(
  context: CliContext,
  project: Project,
  { service, deployed }: { readonly service: string; readonly deployed: readonly ServiceSpec[] },
  volumes: readonly RunVolume[],
): Promise<{ readonly project: Project; readonly local: readonly LocalMount[] }> {
  const hasPaths = volumes.some(({ type }) => type === "bind");
  const inVolumes = hasPaths ? await pathsInVolumes(context, project, deployed) : [];
  const [declared, localPaths] = [{ ...project.file.volumes }, new Map(project.localPaths)];
  const added: ServiceVolume[] = [];
  const local: LocalMount[] = [];
  for (const volume of volumes) {
    const { type, source, target, read_only: isReadOnly = false } = volume;
    if (type === "volume") {
      // As with docker compose, a name that the file lacks gets no prefix.
      declared[source] ??= { name: source };
      added.push(volume);
      continue;
    }
    const path = realPathOf(resolve(source.replace(/^~(?=\/|$)/, homedir)));
    const around = inVolumes.find(other => isWithin(realPathOf(other.path), path));
    if (around === undefined || around.is === "filled") {
      local.push({ path, shown: source, target, isReadOnly });
      const unseen = inVolumes.filter(
        other => other === around || isWithin(path, realPathOf(other.path)),
      );
      if (unseen.length > 0)
        context.warn(
          `warning: ${source} is sent from this machine, without what the services have written to ` +
            unseen.map(({ shown }) => shown).join(", "),
        );
      continue;
    }
    // This machine does not have the data that the services keep there.
    const inner = relativePath(realPathOf(around.path), path);
    const inProject = posix.join(around.path, inner);
    localPaths.set(inProject, shownBelow(around.shown, inner));
    added.push({ ...volume, source: inProject });
    context.warn(`${source} is in volume ${around.volume}, so nothing is sent or fetched`);
  }
  const isReplaced = ({ target }: ServiceVolume): boolean =>
    volumes.some(volume => volume.target === target);
  const file = withServices(project.file, (definition, name) =>
    name === service
      ? {
          ...definition,
          volumes: [...(definition.volumes ?? []).filter(own => !isReplaced(own)), ...added],
        }
      : definition,
  );
  return { project: { ...project, localPaths, file: { ...file, volumes: declared } }, local };
}

/** An inner path comes before those around it. */
async function pathsInVolumes(
  context: CliContext,
  project: Project,
  deployed: readonly ServiceSpec[],
): Promise<readonly ProjectPath[]> {
  const memory = await new PathVolumes(context, project).memory(deployed);
  const { paths } = projectPaths(project, cachedInspector(project.directory), memory);
  return [...paths.values()]
    .filter(({ volume }) => volume !== null)
    .sort((a, b) => b.path.length - a.path.length);
}

/** Its end may be missing. */
function realPathOf(path: string): string {
  return existsSync(path)
    ? realpathSync.native(path)
    : join(realPathOf(dirname(path)), basename(path));
}
