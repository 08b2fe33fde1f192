import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import type { ComposeContainer, ComposeMount } from "../node/compose-mounts.ts";
import { PATH_LABEL } from "../project-files/file-traits.ts";
import { databaseDirectories } from "../service/database-servers.ts";
import { readService } from "../service/read-service.ts";
import { scoped, stackOf } from "../state/stack-names.ts";

/** Relates the containers of `docker compose` to the services that take their place. */

type ComposeService = Pick<ComposeMount, "project" | "service">;
type OldMount = ComposeService & Pick<ComposeMount, "directory" | "source" | "target">;

/** Whether the spec is the same service of the same project. The job of a `compose run` is not. */
export function replaces(spec: ServiceSpec, { project, service }: ComposeService): boolean {
  return spec.Name === scoped(project, service);
}

/**
 * The mount that takes over an old mount's data: the volume of the same project path, or else the
 * volume at the same target of the same service.
 */
export function successorOf(old: OldMount, specs: readonly ServiceSpec[]): Mount | undefined {
  const volumesOf = (spec: ServiceSpec): readonly Mount[] =>
    readService(spec).mounts.filter(
      ({ Type, VolumeOptions }) => Type === "volume" && !VolumeOptions?.Subpath,
    );
  // The label has a path of the project, such as `./data`, in which `.` is the project's directory.
  const isOfPath = ({ VolumeOptions }: Mount): boolean =>
    VolumeOptions?.Labels?.[PATH_LABEL]?.replace(/^\./, () => old.directory) === old.source;
  const same = specs.filter(
    spec =>
      replaces(spec, old) ||
      readService(spec).networks.some(({ Aliases }) => Aliases.includes(old.service)),
  );
  return (
    specs.flatMap(volumesOf).find(isOfPath) ??
    same.flatMap(volumesOf).find(({ Target = "" }) => Target.replace(/\/$/, "") === old.target)
  );
}

/** Whether a service of the same project uses the container's data, or has got a copy of it. */
export function passesData(old: ComposeContainer, specs: readonly ServiceSpec[]): boolean {
  const own = specs.filter(({ Labels }) => stackOf(Labels) === old.project);
  const volumes = own.flatMap(spec => readService(spec).mounts).map(({ Source }) => Source);
  // Of the host's paths, only those of databases count: unrelated projects share `/etc/localtime` too.
  const paths = own.flatMap(databaseDirectories).map(({ mount }) => mount.Source);
  return old.mounts.some(
    mount =>
      (mount.volume === "" ? paths.includes(mount.source) : volumes.includes(mount.volume)) ||
      successorOf({ ...old, ...mount }, own) !== undefined,
  );
}

/**
 * Of one host's containers, those whose project has moved to swarmd if it has these services. The name
 * alone does not show that, because it is only that of a directory, such as `app`. So a project that still
 * runs counts only if the services have its data.
 */
export function movedContainers<C extends ComposeContainer>(
  containers: readonly C[],
  specs: readonly ServiceSpec[],
): readonly C[] {
  const projects = Map.groupBy(containers, ({ project, directory }) => `${project} ${directory}`);
  return [...projects.values()]
    .filter(all => !all.some(old => old.isRunning) || all.some(old => passesData(old, specs)))
    .flat();
}
