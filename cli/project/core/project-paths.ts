import { FILES_TAG } from "../../../src/model/service/options/project-files.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { byText, dictOf, listOf, textOf } from "../../compose/core/dict.ts";
import { composeError } from "../../compose/core/errors.ts";
import type { ComposeFile, ComposeService, ServiceVolume } from "../../compose/core/model.ts";
import { isWithin, relativePath } from "../../compose/core/paths.ts";
import { boundDirectory } from "../../compose/core/project/long-forms.ts";
import { repositoryName, uniqueName } from "./names.ts";
import type { PathNote } from "./notes.ts";
import { placeObjects } from "./objects.ts";
import type { Project } from "./project.ts";
import { servicesOf, withServices } from "./services.ts";
import type { FileSource, PathFacts } from "./sources.ts";

/** Decides what becomes of each path of this machine that services mount. */

/** `covered` has the relative paths below `path` whose content is not sent. */
export type Look = (path: string, covered?: readonly string[]) => PathFacts;

export interface ProjectPath extends PathNote {
  readonly path: string;
  /** Null if nothing is sent. */
  readonly source: FileSource | null;
  /** Why the content on this machine stays here. Null if there is none, or if it is sent. */
  readonly localData: string | null;
}

export interface ProjectPaths {
  /** All paths of the project are bind mounts in it. */
  readonly file: ComposeFile;
  /** By absolute path. */
  readonly paths: ReadonlyMap<string, ProjectPath>;
}

interface Use {
  readonly name: string;
  readonly service: ComposeService;
  readonly mount: ServiceVolume;
}

/** The targets of all that a service mounts. */
export function mountTargets({ volumes = [], tmpfs = [] }: ComposeService): readonly string[] {
  return [
    ...volumes.map(({ target = "" }) => target),
    ...tmpfs.map(one => one.split(":", 1)[0] ?? ""),
  ];
}

/** The form for users. Null for a path of the hosts. */
export function shownPath({ directory, localPaths }: Project, path: string): string | null {
  const isInside = directory !== "/" && isWithin(directory, path);
  return localPaths.get(path) ?? (isInside ? `./${relativePath(directory, path)}` : null);
}

/** A volume that binds a directory of the project is that directory. */
function withBoundVolumes(project: Project, file: ComposeFile): ComposeFile {
  const bound = new Map(
    Object.entries(file.volumes).flatMap(([key, volume]) => {
      const path = boundDirectory(volume);
      return path === null || shownPath(project, path) === null ? [] : [[key, path] as const];
    }),
  );
  const unbound = (mount: ServiceVolume): ServiceVolume => {
    const { volume, ...rest } = mount;
    const path = mount.type === "volume" ? bound.get(mount.source ?? "") : undefined;
    if (path === undefined) return mount;
    return { ...rest, type: "bind", source: volume?.subpath ? `${path}/${volume.subpath}` : path };
  };
  const volumes = Object.entries(file.volumes).filter(([key]) => !bound.has(key));
  return {
    ...withServices(file, service => ({
      ...service,
      volumes: (service.volumes ?? []).map(unbound),
    })),
    volumes: Object.fromEntries(volumes),
  };
}

function usesOf(
  file: ComposeFile,
  isLocal: (path: string) => boolean,
): ReadonlyMap<string, readonly Use[]> {
  const uses = new Map<string, readonly Use[]>();
  for (const [name, service] of servicesOf(file)) {
    for (const mount of service.volumes ?? []) {
      const { type, source = "" } = mount;
      if (type !== "bind" || !isLocal(source)) continue;
      uses.set(source, [...(uses.get(source) ?? []), { name, service, mount }]);
    }
  }
  return uses;
}

function below(directory: string, paths: readonly string[]): readonly string[] {
  return paths
    .filter(one => one !== directory && isWithin(directory, one))
    .map(one => relativePath(directory, one));
}

/** The paths below a mounted one that no service sees, because each mounts something else there. */
function hidden(uses: readonly Use[]): readonly string[] {
  const [first = [], ...others] = uses.map(({ service, mount }) =>
    below(mount.target ?? "", mountTargets(service)),
  );
  return first.filter(path => others.every(paths => paths.includes(path)));
}

/** What the file says about a path. */
interface Said {
  readonly path: string;
  readonly shown: string;
  readonly services: readonly string[];
  readonly covered: readonly string[];
  readonly isWritten: boolean;
  readonly isData: boolean;
}

function decide(project: string, said: Said, look: Look): ProjectPath {
  const { path, shown, services, covered } = said;
  const name = `${repositoryName(project, "files")}/${uniqueName(shown)}:${FILES_TAG}`;
  const source = { name, path, shown, covered };
  const volume = scoped(project, uniqueName(shown));
  const kept = {
    path,
    shown,
    services,
    is: "kept",
    volume,
    source: null,
    localData: null,
  } as const;
  if (said.isData) return kept;
  const facts = look(path, covered);
  if (said.isWritten) {
    if (facts.is === "local data") return { ...kept, localData: facts.why };
    return facts.is === "file" || facts.is === "directory"
      ? { ...kept, is: "filled", source }
      : kept;
  }
  if (facts.is !== "local data") {
    return { ...kept, is: facts.is === "missing" ? "missing" : "sent", volume: null, source };
  }
  throw composeError(
    `${shown} cannot be sent to the cluster for ${services.join(", ")}: ${facts.why}. ` +
      `Mount less of it, or start with an empty volume: x-swarmd: {data: [${shown}]}`,
  );
}

export function projectPaths(project: Project, look: Look): ProjectPaths {
  const placed = placeObjects(project, look);
  const file = withBoundVolumes(project, placed.file);
  const uses = usesOf(
    file,
    path => placed.paths.includes(path) || shownPath(project, path) !== null,
  );
  const data = listOf(dictOf(project.resolved["x-swarmd"])["data"]).map(textOf);
  const writable = [...uses]
    .filter(([, all]) => all.some(({ mount }) => !mount.read_only))
    .map(([path]) => path);
  // `.:/app` must not tie all other users of the project's files to a host.
  const roots = writable.filter(path => !isWithin(path, project.directory));
  const isData = (path: string): boolean => data.some(one => isWithin(one, path));
  const isWritten = (path: string): boolean =>
    isData(path) || writable.includes(path) || roots.some(root => isWithin(root, path));
  const apart = [...data, ...[...uses.keys()].filter(isWritten)];
  const paths = [...uses]
    .sort(([a], [b]) => byText(a, b))
    .map(([path, all]) => {
      const said: Said = {
        path,
        shown: shownPath(project, path) ?? path,
        services: [...new Set(all.map(({ name }) => name))],
        covered: [...new Set([...below(path, apart), ...hidden(all)])].sort(byText),
        isWritten: isWritten(path),
        isData: isData(path),
      };
      return [path, decide(project.name, said, look)] as const;
    });
  return { file, paths: new Map(paths) };
}
