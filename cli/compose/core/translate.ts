import { isIn } from "../../../src/base/lookups.ts";
import {
  STACK_REQUEST_SHAPE,
  type StackRequest,
} from "../../../src/model/answers/stack-request.ts";
import { DATA_LABEL, STANDBY_VALUE, saysKeep } from "../../../src/model/service/options/data.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { decodeJson } from "../../../src/model/validation/decode.ts";
import { type ApiObject, omitEmpty } from "../../compose-file/core/api-object.ts";
import { mainServiceOf } from "../../compose-file/core/companions.ts";
import { planNetworks } from "../../compose-file/core/convert-objects.ts";
import { planServices } from "../../compose-file/core/convert-service.ts";
import { startOrder } from "../../compose-file/core/depends-on.ts";
import { dictOf } from "../../compose-file/core/dict.ts";
import { unusedAddresses } from "../../compose-file/core/fixed-addresses.ts";
import { type ComposeFile, type ComposeService, volumeOf } from "../../compose-file/core/model.ts";
import { isBuiltInNetwork } from "../../compose-file/core/names.ts";
import { isWithin } from "../../compose-file/core/paths.ts";
import { withHooks } from "./hooks.ts";
import { hostTies } from "./host-ties.ts";
import { ignoredIn } from "./ignored.ts";
import { projectImages } from "./images.ts";
import { exposedTcpPorts, withLabels } from "./labels.ts";
import { withLifecycles } from "./lifecycle.ts";
import { innerName } from "./names.ts";
import { withNetworks } from "./networks.ts";
import type { Differ, Notes, ServiceNote } from "./notes.ts";
import {
  type ContentReader,
  inlineObjects,
  objectSpecs,
  secretsOnDisk,
  withProgramModes,
} from "./objects.ts";
import { NO_MEMORY, type PathMemory } from "./path-memory.ts";
import { withOwners } from "./path-owners.ts";
import type { Project } from "./project.ts";
import { fullName } from "./project.ts";
import {
  type InspectPath,
  type ProjectPath,
  type ProjectPaths,
  projectPaths,
} from "./project-paths.ts";
import { remountOf, type StaleMount, staleMounts } from "./remounts.ts";
import { servicesOf, withServices } from "./services.ts";
import type { ImageSource, ReadyImage, ReadyImages, Sources } from "./sources.ts";
import { localVolumes, volumeName, withStorage } from "./storage.ts";
import { type Reorder, withUpdateOrders } from "./update-order.ts";
import { staticFrontLines } from "./web-servers.ts";

export interface Translation {
  /** Without RegistryAuth and Remove, and without the ids of secrets and configs. */
  readonly request: StackRequest;
  /** The full names by those in the file. */
  readonly serviceNames: ReadonlyMap<string, string>;
  /** Full names of the services that profiles or the command line leave out. */
  readonly inactive: readonly string[];
  /** The project's own volumes. A name may have `{{.Task.Slot}}`. */
  readonly volumes: readonly string[];
  /** Networks that must exist already. */
  readonly externalNetworks: readonly string[];
  /** Paths with data on this machine, whose volumes start empty. */
  readonly localData: readonly {
    readonly shown: string;
    readonly volume: string;
    readonly why: string;
  }[];
  /** Those that the selected services mount, and those of `Remounts`. */
  readonly paths: readonly ProjectPath[];
  /** By full names: the services whose order of updates changes once they get new tasks. */
  readonly reorders: ReadonlyMap<string, Reorder>;
  readonly notes: Notes;
}

/** The selected services that others, which are left out, await with `service_healthy`. */
function awaitedByOthers(project: Project): readonly string[] {
  const awaited = Object.entries(dictOf(project.resolved["services"]))
    .filter(([name]) => !project.selected.has(name))
    .flatMap(([, service]) => Object.entries(dictOf(dictOf(service)["depends_on"])))
    .filter(([, dependency]) => dictOf(dependency)["condition"] === "service_healthy")
    .map(([name]) => name);
  return [...project.selected.intersection(new Set(awaited))].map(name => fullName(project, name));
}

/** For each selected service, its dependencies with `restart: true`, as `RestartsWith` of a request. */
export function restartCauses(project: Project): Readonly<Record<string, string>> {
  const services = dictOf(project.resolved["services"]);
  return Object.fromEntries(
    [...project.selected].flatMap(name => {
      const causes = Object.entries(dictOf(dictOf(services[name])["depends_on"]))
        .filter(([, dependency]) => String(dictOf(dependency)["restart"]) === "true")
        .map(([other]) => fullName(project, other));
      return causes.length === 0 ? [] : [[fullName(project, name), causes.join()]];
    }),
  );
}

/** The images and files that a project needs. `pull` replaces the policies of the file. */
export function sourcesOf(
  project: Project,
  inspect: InspectPath,
  pull?: ImageSource["pull"],
  memory = NO_MEMORY,
): Sources {
  const { paths } = affectedPaths(project, projectPaths(project, inspect, memory), memory);
  const order = startOrder(project.file).filter(name => project.selected.has(name));
  return {
    images: projectImages(project, order, pull).sources,
    files: [...new Set(paths.flatMap(({ source }) => source ?? []))],
  };
}

/** The mounted paths, and the volumes inside them. */
function withNested(
  all: readonly ProjectPath[],
  mounted: readonly ProjectPath[],
): readonly ProjectPath[] {
  const isNested = ({ path, volume }: ProjectPath): boolean =>
    volume !== null && mounted.some(other => isWithin(other.path, path));
  return all.filter(path => mounted.includes(path) || isNested(path));
}

/** The paths of the selected services, and those that other services must mount anew because of them. */
function affectedPaths(
  project: Project,
  planned: ProjectPaths,
  memory: PathMemory,
): { readonly paths: readonly ProjectPath[]; readonly stale: readonly StaleMount[] } {
  const all = [...planned.paths.values()];
  const mounted = all.filter(({ services }) => services.some(name => project.selected.has(name)));
  const stale = staleMounts(project, planned, withNested(all, mounted), memory);
  return { paths: withNested(all, [...mounted, ...stale.map(({ path }) => path)]), stale };
}

/** Where a service does not see what another one writes. */
function unsharedPaths(paths: readonly ProjectPath[]): readonly string[] {
  return paths.flatMap(({ path, shown, volume, services }) => {
    const writer = paths.find(other => other.volume !== null && isWithin(other.path, path));
    if (volume !== null || writer === undefined) return [];
    return (
      `${shown} is sent read-only, so ${services.join(", ")} will not see ` +
      `what containers write to it through ${writer.shown}`
    );
  });
}

function withInnerNames(file: ComposeFile, project: string, differ: Differ): ComposeFile {
  const inner = (name: string): string => innerName(project, name);
  const renamed = (service: ComposeService): ComposeService => {
    const main = mainServiceOf(service);
    return {
      ...service,
      depends_on: (service.depends_on ?? []).map(dependency => ({
        ...dependency,
        name: inner(dependency.name),
      })),
      ...(main === null ? {} : { network_mode: `service:${inner(main)}` }),
    };
  };
  const services = servicesOf(file).map(([name, service]) => {
    if (inner(name) !== name)
      differ(`service ${name}: its name in the cluster is ${scoped(project, inner(name))}`);
    return [inner(name), renamed(service)] as const;
  });
  return { ...file, services: Object.fromEntries(services) };
}

/** The spec has the name of the image's source, which its label keeps. */
function withImage(spec: ApiObject, ready: (source: string) => ReadyImage): ApiObject {
  const task = dictOf(spec["TaskTemplate"]);
  const container = dictOf(task["ContainerSpec"]);
  const { image, platforms } = ready(String(container["Image"]));
  const Placement = { ...dictOf(task["Placement"]), ...omitEmpty({ Platforms: platforms }) };
  return {
    ...spec,
    TaskTemplate: { ...task, ContainerSpec: { ...container, Image: image }, Placement },
  };
}

function volumesOf(
  project: string,
  file: ComposeFile,
): { readonly own: string[]; readonly external: string[] } {
  const mounted = new Set(
    servicesOf(file).flatMap(([, { volumes = [] }]) => volumes.map(({ source }) => source)),
  );
  const isExternal = (key: string): boolean =>
    volumeOf(dictOf(file.volumes[key])).external === true;
  const keys = Object.keys(file.volumes);
  const names = (some: readonly string[]): string[] => [
    ...new Set(some.map(key => volumeName(project, file, key))),
  ];
  return {
    own: names(keys.filter(key => !isExternal(key))),
    external: names(keys.filter(key => isExternal(key) && mounted.has(key))),
  };
}

function dataNotes(project: string, file: ComposeFile): Notes["data"] {
  const all = servicesOf(file)
    .filter(([, { deploy }]) => saysKeep(deploy?.labels))
    .map(([service, definition]) => {
      const names = localVolumes(file, definition).map(({ source = "" }) =>
        volumeName(project, file, source),
      );
      const hasStandby = definition.deploy?.labels?.[DATA_LABEL] === STANDBY_VALUE;
      return { service, volumes: [...new Set(names)], hasStandby };
    });
  // Services that share a volume fail over together.
  const following = new Set(all.filter(({ hasStandby }) => hasStandby));
  for (const { volumes } of following) {
    for (const other of all)
      if (other.volumes.some(name => isIn(volumes, name))) following.add(other);
  }
  return all
    .filter(entry => !following.has(entry))
    .map(({ service, volumes }) => ({ service, volumes }));
}

/**
 * Translates a project into one request with the same meaning. Throws invalid_argument for what a cluster
 * cannot do. A source that is not ready keeps its name, so an empty `ready` checks a project before any
 * build. Variables come from the project.
 */
export function translate(
  project: Project,
  inspect: InspectPath,
  ready: ReadyImages,
  read: ContentReader,
  memory = NO_MEMORY,
): Translation {
  const { name: stack } = project;
  const differences = [...ignoredIn(project)];
  const differ: Differ = line => differences.push(line);
  const images = projectImages(project, startOrder(project.file));
  const sourceOf = (service: string): string => images.names.get(service) ?? "";
  const built = new Set(images.sources.filter(({ build }) => build).map(({ name }) => name));
  const readyOf = (source: string): ReadyImage =>
    ready.get(source) ?? { image: source, platforms: [], volumes: [] };
  const planned = projectPaths(project, inspect, memory);
  const stored = withStorage(planned, {
    project,
    differ,
    filesOf: readyOf,
    volumesOf: service => readyOf(sourceOf(service)).volumes,
    memory,
  });
  const owned = withOwners(stored, {
    project,
    paths: [...planned.paths.values()],
    memory,
    inspect,
    differ,
    imageOf: sourceOf,
  });
  const seen = (service: string) => project.seen?.get(fullName(project, service));
  const ties = hostTies(
    withLabels(
      withLifecycles(
        withNetworks(withHooks(owned, project), project, differ),
        differ,
        service => readyOf(sourceOf(service)),
        seen,
      ),
      differ,
    ),
    differ,
  );
  const {
    file: whole,
    stopping,
    reorders,
  } = withUpdateOrders(ties.file, {
    builtImage: service => (built.has(sourceOf(service)) ? sourceOf(service) : null),
    seen,
  });
  differences.push(...staticFrontLines(whole));
  const others = Object.keys(whole.services).filter(name => !project.selected.has(name));
  const file = {
    ...whole,
    services: Object.fromEntries(servicesOf(whole).filter(([name]) => project.selected.has(name))),
  };
  const isSelected = ({ service }: ServiceNote): boolean => project.selected.has(service);
  const tied = ties.tied.filter(isSelected);
  unusedAddresses(file).forEach(differ);
  const networks = planNetworks(stack, withInnerNames(file, stack, differ));
  // With --no-deps, a selected service still starts after others that are not.
  const named = withInnerNames(
    withServices(withProgramModes(whole, read), (service, name) => ({
      ...service,
      image: sourceOf(name),
    })),
    stack,
    () => undefined,
  );
  const deployed = new Set([...project.selected].map(name => fullName(project, name)));
  const volumes = volumesOf(stack, file);
  const { paths, stale } = affectedPaths(project, planned, memory);
  const Remounts = stale.map(mount =>
    remountOf(mount, planned, owned, { project, filesOf: readyOf }),
  );
  const request = {
    Networks: [...networks.own.values()],
    Secrets: objectSpecs(file, "secrets", { project, read, differ }),
    Configs: objectSpecs(file, "configs", { project, read, differ }),
    ...omitEmpty({
      InlineSecrets: inlineObjects(stack, file, "secrets"),
      InlineConfigs: inlineObjects(stack, file, "configs"),
    }),
    Services: planServices(stack, named)
      .map(({ placeholderSpec }) => withImage(placeholderSpec, readyOf))
      .filter(spec => deployed.has(String(spec["Name"]))),
    Exposed: Object.fromEntries(
      servicesOf(file).map(([name, service]) => [
        fullName(project, name),
        exposedTcpPorts(service).join(),
      ]),
    ),
    ...omitEmpty({
      RestartsWith: restartCauses(project),
      AwaitedHealthy: awaitedByOthers(project),
      MaySwitch: servicesOf(file).flatMap(([name, { deploy }]) => {
        const { parallelism, delay } = deploy?.update_config ?? {};
        return (parallelism ?? delay) === undefined ? fullName(project, name) : [];
      }),
    }),
    ...(Remounts.length > 0 && { Remounts }),
    ContainerNames: Object.fromEntries(
      servicesOf(whole).map(([name, { container_name = "" }]) => [
        fullName(project, name),
        container_name,
      ]),
    ),
    OnOneHost: tied.map(({ service }) => fullName(project, service)),
    HostPaths: tied.length === 0 ? [] : ties.hostPaths,
    ExternalVolumes: volumes.external,
  };
  secretsOnDisk(project.file, inspect).forEach(differ);
  unsharedPaths(paths).forEach(differ);
  return {
    request: decodeJson(STACK_REQUEST_SHAPE, request) ?? {},
    serviceNames: new Map(Object.keys(file.services).map(name => [name, fullName(project, name)])),
    inactive: [...Object.keys(project.unselected), ...others].map(name => fullName(project, name)),
    volumes: volumes.own,
    externalNetworks: networks.external.filter(name => !isBuiltInNetwork(name)),
    localData: paths.flatMap(({ shown, volume, localData: why }) =>
      why === null || volume === null ? [] : [{ shown, volume, why }],
    ),
    paths,
    reorders: new Map([...reorders].map(([name, order]) => [fullName(project, name), order])),
    notes: {
      paths: paths.map(({ shown, services, is, volume }) => ({ shown, services, is, volume })),
      data: dataNotes(stack, file),
      tied,
      stopping: stopping.filter(isSelected),
      differences,
    },
  };
}
