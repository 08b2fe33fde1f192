import {
  anonymousVolume,
  isAnonymousVolume,
} from "../../../src/model/service/anonymous-volumes.ts";
import { isDatabaseDirectory } from "../../../src/model/service/database-servers.ts";
import { isLocalFileSystem } from "../../../src/model/service/local-volumes.ts";
import { DATA_LABEL } from "../../../src/model/service/options/data.ts";
import { CRON_LABEL } from "../../../src/model/service/options/schedule.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { cleanPath } from "../../../src/model/text/clean-path.ts";
import { isStep } from "../../compose-file/core/depends-on.ts";
import { type Dict, dictOf, listOf, textOf } from "../../compose-file/core/dict.ts";
import { composeError, quoted } from "../../compose-file/core/errors.ts";
import {
  type ComposeFile,
  type ComposeService,
  type ServiceVolume,
  serviceOf,
  volumeOf,
} from "../../compose-file/core/model.ts";
import { isWithin, relativePath } from "../../compose-file/core/paths.ts";
import { ownerOfHook } from "../../compose-file/core/project/hooks.ts";
import type { Differ } from "./notes.ts";
import { withObjectsOf } from "./objects.ts";
import { pathLabels } from "./path-labels.ts";
import { dataVolumeAt, mountsBelow, type PathMemory } from "./path-memory.ts";
import { fullName, type Project } from "./project.ts";
import { mountTargets, type ProjectPath, type ProjectPaths } from "./project-paths.ts";
import { hasReplicas, isJob, serviceOfContainer, withServices } from "./services.ts";
import type { ReadyImage } from "./sources.ts";

/** Gives all data a volume with a name, and replaces the mounts of the project's paths. */

export interface StorageDeps {
  readonly project: Project;
  readonly differ: Differ;
  /** The image in the cluster for a source of files. */
  filesOf(source: string): Pick<ReadyImage, "image" | "labels">;
  /** The paths that the image of a service declares as volumes. */
  volumesOf(service: string): readonly string[];
  readonly memory: PathMemory;
}

/** Begins the keys of generated volumes. Those of a file cannot have it. */
const GENERATED = "/";

export function pathMount(
  path: ProjectPath,
  mount: ServiceVolume,
  deps: Pick<StorageDeps, "filesOf">,
): ServiceVolume {
  const { target = "", read_only = false } = mount;
  const { is, source, subpath } = path;
  if (path.volume === null)
    return {
      type: "image",
      source: deps.filesOf(source?.name ?? "").image,
      target,
      read_only: true,
    };
  // STORED(0.7): it let the image fill a path with data. Changing such a mount would restart its service.
  const copiesImage =
    is === "kept" && subpath === "" && path.deployed.some(deployed => deployed.copiesImage);
  const volume = {
    labels: pathLabels(path, source && deps.filesOf(source.name)),
    ...(!copiesImage && { nocopy: true }),
    ...(subpath !== "" && { subpath }),
  };
  return { type: "volume", source: GENERATED + path.volume, target, read_only, volume };
}

/** A written path is a volume of its own. Services that mount a directory above it must see that too. */
export function nestedMounts(
  service: ComposeService,
  { paths }: ProjectPaths,
): readonly ServiceVolume[] {
  const targets = mountTargets(service);
  const written = [...paths.values()].filter(path => path.volume !== null && path.subpath === "");
  return (service.volumes ?? []).flatMap(mount => {
    const { type, source = "", target = "" } = mount;
    if (type !== "bind" || !paths.has(source)) return [];
    const deeper = targets.filter(other => other !== target && isWithin(target, other));
    return written
      .filter(({ path }) => path !== source && isWithin(source, path))
      .map(({ path }) => ({
        ...mount,
        source: path,
        target: cleanPath(`${target}/${relativePath(source, path)}`),
      }))
      .filter(nested => !deeper.some(mountTarget => isWithin(mountTarget, nested.target)));
  });
}

/**
 * As with docker compose, an anonymous mount keeps the volume that the service has there. Otherwise a
 * database would start empty when its line under `volumes` is lost. The volume of a path comes with those
 * of the paths below it.
 */
function inherited(
  mount: ServiceVolume,
  name: string,
  { file, paths }: ProjectPaths,
  deps: StorageDeps,
): readonly ServiceVolume[] {
  const { type, source = "", target = "" } = mount;
  if (type !== "volume" || source !== "") return [mount];
  const [project, service] = [deps.project.name, fullName(deps.project, name)];
  const volume = dataVolumeAt(deps.memory, service, target);
  if (volume === undefined || isAnonymousVolume(volume) || volume.includes("{{")) return [mount];
  const key = Object.keys(file.volumes).find(
    candidate => volumeName(project, file, candidate) === volume,
  );
  // An external volume must not become one that `down -v` removes.
  if (key === undefined && !volume.startsWith(scoped(project, ""))) return [mount];
  deps.differ(
    `${name} keeps volume ${volume} at ${target} until down, although the file names none`,
  );
  const nested = mountsBelow(deps.memory, project, service, target).flatMap(inner => {
    const place = { ...mount, target: inner.target };
    const path = [...paths.values()].find(
      ({ volume, subpath }) => volume === inner.volume && subpath === "",
    );
    if (path !== undefined) return pathMount(path, place, deps);
    const options = { labels: inner.labels, nocopy: !inner.copiesImage };
    // Without the path in the file, no image has the files that such a mount needs.
    if (inner.image !== null) return [];
    return { ...place, source: GENERATED + inner.volume, volume: options };
  });
  return [{ ...mount, source: key ?? GENERATED + volume }, ...nested];
}

/** Each replica has its own. The first one keeps its volume when the service gets more. */
function named(
  mount: ServiceVolume,
  name: string,
  service: ComposeService,
  project: string,
): ServiceVolume {
  if (mount.type !== "volume" || (mount.source ?? "") !== "") return mount;
  const slot = hasReplicas(service) ? "{{.Task.Slot}}" : "1";
  const volume = anonymousVolume(project, name, mount.target ?? "", slot);
  return { ...mount, source: GENERATED + volume };
}

function ofFirstReplica(mount: ServiceVolume): ServiceVolume {
  const { source = "" } = mount;
  if (!source.startsWith(GENERATED)) return mount;
  return { ...mount, source: source.replace("{{.Task.Slot}}", "1") };
}

/** The service and the mode of each entry of `volumes_from`. */
function lenders(
  name: string,
  file: ComposeFile,
  project: Project,
): readonly (readonly [string, boolean])[] {
  const entries = listOf(dictOf(dictOf(project.resolved["services"])[name])["volumes_from"]);
  return entries.map(textOf).map(entry => {
    const [, container, other = "", mode = ""] = /^(container:)?([^:]*):?(.*)$/s.exec(entry) ?? [];
    const lender = container === undefined ? other : serviceOfContainer(project.name, file, other);
    if (lender !== null && Object.hasOwn(file.services, lender))
      return [lender, mode.split(",").includes("ro")];
    throw composeError(
      `service ${name}: volumes_from: ${quoted(other)} is not a service of the project`,
    );
  });
}

function withLentObjects(name: string, file: ComposeFile, project: Project): ComposeService {
  const chain = new Set([name]);
  for (const member of chain)
    for (const [lender] of lenders(member, file, project)) chain.add(lender);
  return [...chain]
    .map(member => serviceOf(dictOf(file.services[member])))
    .reduce((service, lender) => withObjectsOf(file, service, lender));
}

export function withStorage(planned: ProjectPaths, deps: StorageDeps): ComposeFile {
  const { file, paths } = planned;
  const { project } = deps;
  const done = new Map<string, readonly ServiceVolume[]>();
  /** `SERVICE TARGET` for the volumes that only an image asks for. */
  const ofImages = new Set<string>();
  const mountsOf = (name: string): readonly ServiceVolume[] => {
    const known = done.get(name);
    if (known !== undefined) return known;
    // This ends a circle, which only the names of containers can form.
    done.set(name, []);
    const service = serviceOf(dictOf(file.services[name]));
    const odd = service.volumes?.find(({ target = "" }) => !target.startsWith("/"));
    if (odd?.target?.includes(":")) {
      throw composeError(
        `service ${name}: ${quoted(odd.target)} is a path of Windows: give the volume a longer name`,
      );
    }
    const owner = ownerOfHook(service);
    const ofOwner = owner === undefined ? [] : mountsOf(owner).map(ofFirstReplica);
    // A hook has the anonymous volumes of its service, and none of its own in their place.
    const said = (service.volumes ?? []).filter(
      ({ type, source, target }) =>
        type !== "volume" || source || !ofOwner.some(mount => mount.target === target),
    );
    const own = [...said, ...nestedMounts(service, planned)].map(mount => {
      const path = mount.type === "bind" ? paths.get(mount.source ?? "") : undefined;
      return path === undefined ? mount : pathMount(path, mount, deps);
    });
    const ofLenders = lenders(name, file, project).flatMap(([lender, isReadOnly]) =>
      mountsOf(lender)
        .filter(({ type }) => type !== "tmpfs")
        .map(mount => (isReadOnly ? { ...mount, read_only: true } : mount)),
    );
    const lent = [...ofOwner, ...ofLenders];
    const ofImage = deps.volumesOf(name).map(path => ({ type: "volume", target: cleanPath(path) }));
    const taken = new Set(mountTargets({ ...service, volumes: own }));
    const all = [...own];
    for (const { target } of ofImage)
      if (!taken.has(target) && !lent.some(mount => mount.target === target))
        ofImages.add(`${name} ${target}`);
    for (const mount of [...lent.reverse(), ...ofImage]) {
      if (!taken.has(mount.target ?? "")) all.push(mount);
      taken.add(mount.target ?? "");
    }
    const sourced = all.flatMap(mount =>
      inherited(mount, name, planned, deps).filter(
        ({ target = "" }) => target === mount.target || !taken.has(target),
      ),
    );
    for (const { source, target } of sourced) if (source) ofImages.delete(`${name} ${target}`);
    const mounts = sourced.map(mount => named(mount, name, service, project.name));
    done.set(name, mounts);
    return mounts;
  };
  const changed = withServices(file, (service, name) => {
    const whole = { ...withLentObjects(name, file, project), volumes: mountsOf(name) };
    const local = localVolumes(file, whole);
    const labels = { ...service.labels, ...service.deploy?.labels };
    const runsToEnd = isJob(service) || isStep(file, name) || CRON_LABEL in labels;
    // A client in a database's image, such as pg_dump, stores nothing in the server's directory.
    const isUnused = ({ target = "" }: ServiceVolume): boolean =>
      ofImages.has(`${name} ${target}`) && isDatabaseDirectory(target);
    const isFree = local.length > 0 && local.every(isUnused);
    if (!runsToEnd || !isFree || DATA_LABEL in labels) return whole;
    return { ...whole, labels: { ...service.labels, [DATA_LABEL]: "disposable" } };
  });
  const generated = [...done.values()]
    .flat()
    .flatMap(({ type, source = "" }): readonly [string, Dict][] =>
      type === "volume" && source.startsWith(GENERATED)
        ? [[source, { name: source.slice(GENERATED.length) }]]
        : [],
    );
  return { ...changed, volumes: { ...file.volumes, ...Object.fromEntries(generated) } };
}

/** The name in the cluster of a volume of the file. */
export function volumeName(project: string, file: ComposeFile, key: string): string {
  return volumeOf(dictOf(file.volumes[key])).name || scoped(project, key);
}

/** The mounts of volumes whose data may exist on one host only. The cluster knows its drivers. */
export function localVolumes(
  file: ComposeFile,
  { volumes = [] }: ComposeService,
): readonly ServiceVolume[] {
  return volumes.filter(({ type, source = "" }) => {
    const { driver_opts: { type: system = "" } = {} } = volumeOf(dictOf(file.volumes[source]));
    return type === "volume" && isLocalFileSystem(system);
  });
}
