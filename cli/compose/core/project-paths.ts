import {
  CODE_LABEL,
  dataPathsLabel,
  dataPathsOf,
  IGNORED_LABEL,
  isSeed,
  KIND_LABEL,
  PATH_LABEL,
  pathsIn,
  pathsLabel,
  SEED_LABELS,
  traitLabels,
} from "../../../src/model/project-files/file-traits.ts";
import { isAtOrBelow, SINGLE_FILE } from "../../../src/model/project-files/fill-plan.ts";
import { byText, dictOf, listOf, textOf } from "../../compose-file/core/dict.ts";
import { composeError } from "../../compose-file/core/errors.ts";
import type { ComposeFile, ComposeService, ServiceVolume } from "../../compose-file/core/model.ts";
import { isWithin, relativePath } from "../../compose-file/core/paths.ts";
import { boundDirectory } from "../../compose-file/core/project/long-forms.ts";
import {
  differingFiles,
  hasBuildName,
  type IgnoredContent,
  withoutCode,
} from "./ignored-folders.ts";
import type { PathNote } from "./notes.ts";
import { placeObjects } from "./objects.ts";
import { layOut, type MountedPath, type Place } from "./path-layout.ts";
import {
  type DeployedMount,
  factsOf,
  filesName,
  followsProject,
  type KnownVolume,
  NO_MEMORY,
  type PathMemory,
  statesBelow,
  volumeOfPath,
} from "./path-memory.ts";
import type { Project } from "./project.ts";
import { servicesOf, withServices } from "./services.ts";
import type { FileSource, GitFacts, PathFacts, Purpose } from "./sources.ts";

/** Decides what becomes of each path of this machine that services mount. */

/** `covered` has the relative paths below `path` whose content is not sent. */
export type InspectPath = (
  path: string,
  covered?: readonly string[],
  purpose?: Purpose,
) => PathFacts;

export interface ProjectPath extends PathNote {
  readonly path: string;
  /** Its place in the volume of a path above it. Empty if the volume is its own. */
  readonly subpath: string;
  /** Null if nothing is sent. */
  readonly source: FileSource | null;
  /** For the mounts of its volume, without those of the source. */
  readonly labels: Readonly<Record<string, string>>;
  /** The mounts that its volume has now. */
  readonly deployed: readonly DeployedMount[];
  /** As in `FillManifest`. */
  readonly leftBy?: readonly string[] | undefined;
  /** Why the content on this machine stays here. Null if there is none, or if it is sent. */
  readonly localData: string | null;
  readonly ignored?: IgnoredContent | undefined;
  /** Why a directory that may be code cannot be compared with its volume of data. */
  readonly unreadable?: string | undefined;
  /** As in `GitFacts`, if git's answer decides what is sent. */
  readonly gitFailure?: string | undefined;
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
    ...tmpfs.map(entry => entry.split(":", 1)[0] ?? ""),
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
  services: readonly (readonly [string, ComposeService])[],
  isLocal: (path: string) => boolean,
): ReadonlyMap<string, readonly Use[]> {
  const uses = new Map<string, Use[]>();
  for (const [name, service] of services) {
    for (const mount of service.volumes ?? []) {
      const { type, source = "" } = mount;
      if (type !== "bind" || !isLocal(source)) continue;
      uses.getOrInsert(source, []).push({ name, service, mount });
    }
  }
  return uses;
}

/** The mounts of services whose profiles are not active. Those services are not checked or decoded. */
function usesOfProfiles(project: Project): ReadonlyMap<string, readonly Use[]> {
  const services = Object.entries(project.unselected).map(([name, service]) => {
    const volumes = listOf(dictOf(service)["volumes"])
      .map(dictOf)
      .map(({ type, source, target, read_only }) => ({
        type: textOf(type),
        source: textOf(source),
        target: textOf(target),
        read_only: String(read_only) === "true",
      }));
    return [name, { volumes }] as const;
  });
  return usesOf(services, path => shownPath(project, path) !== null);
}

export function below(directory: string, paths: readonly string[]): readonly string[] {
  return paths
    .filter(path => path !== directory && isWithin(directory, path))
    .map(inner => relativePath(directory, inner));
}

/** The paths below a mounted one that no service sees, because each mounts something else there. */
function hidden(uses: readonly Use[]): readonly string[] {
  const [first = [], ...others] = uses.map(({ service, mount }) =>
    below(mount.target ?? "", mountTargets(service)),
  );
  return first.filter(path => others.every(paths => paths.includes(path)));
}

function mountedPaths(
  project: Project,
  uses: ReadonlyMap<string, readonly Use[]>,
): ReadonlyMap<string, MountedPath> {
  const ofProfiles = [...usesOfProfiles(project)]
    .filter(([, others]) => others.some(({ mount }) => !mount.read_only))
    .flatMap(([path]) => (isWithin(path, project.directory) ? [] : path));
  return new Map(
    [...uses.keys(), ...ofProfiles].map((path): [string, MountedPath] => {
      const mounts = (uses.get(path) ?? []).map(({ mount }) => mount);
      const later = ofProfiles.includes(path) ? "profile" : null;
      const writer = mounts.some(({ read_only }) => !read_only) ? "service" : later;
      const targets = mounts.map(({ target = "" }) => target);
      return [path, { shown: shownPath(project, path) ?? path, targets, writer }];
    }),
  );
}

function declaredPaths({ resolved }: Project, key: "data" | "code"): readonly string[] {
  return listOf(dictOf(resolved["x-swarmd"])[key]).map(textOf);
}

/** The volumes whose content decides something: mounts have changed, or data may turn out to be code. */
export function volumesToRead(project: Project, memory: PathMemory): readonly string[] {
  const { name: stack } = project;
  const uses = usesOf(
    servicesOf(withBoundVolumes(project, project.file)),
    path => shownPath(project, path) !== null,
  );
  const mounted = [...mountedPaths(project, uses)];
  const isNew = (shown: string): boolean =>
    !memory.volumes.get(volumeOfPath(stack, shown))?.mounts.length &&
    !memory.sent.has(filesName(stack, shown));
  const settled = mounted
    .filter(([, { writer }]) => writer === "service")
    .filter(
      ([path]) => !mounted.some(([inner, { shown }]) => isWithin(path, inner) && isNew(shown)),
    )
    .map(([, { shown }]) => volumeOfPath(stack, shown));
  const listed = declaredPaths(project, "data");
  const undeclared = mounted
    .filter(([path]) => !listed.some(dataPath => isWithin(dataPath, path)))
    .map(([, { shown }]) => volumeOfPath(stack, shown));
  return [...memory.volumes]
    .filter(([name, volume]) =>
      followsProject(volume) ? !settled.includes(name) : undeclared.includes(name),
    )
    .map(([name]) => name);
}

/** Decides what each place holds: data, or files of the project. */
class Contents {
  readonly #project: Project;
  readonly #uses: ReadonlyMap<string, readonly Use[]>;
  readonly #memory: PathMemory;
  readonly #inspect: InspectPath;
  readonly #listed: readonly string[];
  readonly #code: readonly string[];
  readonly #places: readonly Place[];
  readonly paths = new Map<string, ProjectPath>();

  constructor(
    project: Project,
    uses: ReadonlyMap<string, readonly Use[]>,
    memory: PathMemory,
    inspect: InspectPath,
  ) {
    this.#project = project;
    this.#uses = uses;
    this.#memory = memory;
    this.#inspect = inspect;
    this.#listed = declaredPaths(project, "data");
    this.#code = declaredPaths(project, "code");
    const layout = layOut({
      project,
      memory,
      mounted: mountedPaths(project, uses),
      isListed: path => this.#isListed(path),
      hasContent: path => !["missing", "empty directory"].includes(inspect(path).is),
      isDataFile: path => this.#isDataFile(path),
    });
    this.#places = [...layout.values()];
    for (const place of this.#places) this.paths.set(place.path, this.#decide(place));
    for (const [path, others] of usesOfProfiles(project)) this.#addForRemounts(path, others);
  }

  /** A service that runs although its profile is not active may need new mount points in its files. */
  #addForRemounts(path: string, uses: readonly Use[]): void {
    const shown = shownPath(this.#project, path) ?? path;
    if (this.paths.has(path) || !this.#memory.sent.has(filesName(this.#project.name, shown)))
      return;
    const source = this.#sourceOf({ path, shown, home: null }, [
      ...below(path, this.#listed),
      ...hidden(uses),
    ]);
    const plain = { services: [], subpath: "", labels: {}, deployed: [], localData: null };
    this.paths.set(path, { ...plain, path, shown, is: "sent", volume: null, source });
  }

  #isListed(path: string): boolean {
    return this.#listed.some(dataPath => isWithin(dataPath, path));
  }

  /** Whether a service can write there, also through the mount of a folder above it. */
  #isWritable(path: string): boolean {
    if (!this.#uses.has(path)) return true;
    return [...this.#uses].some(
      ([above, uses]) =>
        isWithin(above, path) &&
        uses.some(
          use => !use.mount.read_only && !hidden([use]).includes(relativePath(above, path)),
        ),
    );
  }

  /** The entry of a directory above does not count for a mount, which may well be a database's. */
  #isCode(path: string, facts: GitFacts = {}): boolean {
    return facts.isBuildOutput === true || this.#code.includes(path);
  }

  /** If git knows nothing of the project, what it has said for the deployed mounts still holds. */
  #ignoredIn({ path, deployed }: ProjectPath, facts: GitFacts): IgnoredContent {
    const all =
      facts.ignoredFolders ?? deployed.flatMap(({ labels }) => pathsIn(labels, IGNORED_LABEL));
    const declared = this.#code.filter(codePath => isWithin(path, codePath));
    const isCode = (candidate: string): boolean =>
      declared.some(code => isWithin(code, candidate)) || !this.#isWritable(candidate);
    const follows =
      this.#isCode(path) || (all.includes("") && (facts.isBuildOutput || isCode(path)));
    if (follows) return withoutCode([], { ...facts, ignoredFiles: [] }, isCode);
    return withoutCode(all, facts, relative => isCode(`${path}/${relative}`));
  }

  /** Adds what this machine has for a path with data, if that may be code after all. */
  #compared(data: ProjectPath, wasSeeded: boolean): ProjectPath {
    const { path, shown } = data;
    if (this.#isListed(path) || this.#memory.keepsFiles === true) return data;
    const { covered } = this.#sourceOf({ path, shown, home: path }, below(path, this.#listed));
    const facts = this.#inspect(path, covered, "compare");
    const isSuspect = wasSeeded || this.#isCode(path);
    if (facts.is === "local data" && (isSuspect || hasBuildName(path)))
      return { ...data, unreadable: facts.why };
    if (facts.is !== "directory") return data;
    if (!isSuspect && !facts.ignoredFolders?.includes("") && !facts.gitFailure) return data;
    const ignored = withoutCode([""], facts, relative => this.#isCode(`${path}/${relative}`));
    return { ...data, ignored: this.#isCode(path, facts) ? { ...ignored, code: [""] } : ignored };
  }

  #isDataFile(path: string): boolean {
    if (this.#inspect(path, [""], "follow").is !== "file") return false;
    const facts = this.#inspect(path, [], "follow");
    return facts.is !== "file" || facts.isDatabase === true;
  }

  #decide(place: Place): ProjectPath {
    const { path, shown, home } = place;
    const services = [...new Set(this.#uses.get(path)?.map(({ name }) => name))];
    const plain = { path, shown, services, subpath: "", source: null, localData: null };
    if (home === null) return this.#sent(place, { ...plain, labels: {}, deployed: [] });
    const parent = this.paths.get(home);
    if (parent !== undefined) return this.#part(parent, { path, shown, services });
    const volume = volumeOfPath(this.#project.name, shown);
    const known = this.#memory.volumes.get(volume);
    const own = { volume, labels: { [PATH_LABEL]: shown }, deployed: known?.mounts ?? [] };
    return this.#own(place, { ...plain, ...own, is: "kept" }, known);
  }

  #sourceOf({ path, shown }: Place, data: readonly string[]): FileSource {
    const homes = this.#places.filter(place => place.home === place.path).map(place => place.path);
    const parts = this.#places.filter(place => place.home === path).map(place => place.path);
    const unseen = hidden(this.#uses.get(path) ?? []).filter(relative =>
      below(path, parts).every(part => !isAtOrBelow(relative, part)),
    );
    const covered = [...new Set([...below(path, homes), ...data, ...unseen])].sort(byText);
    return { name: filesName(this.#project.name, shown), path, shown, covered };
  }

  #sent(place: Place, rest: Omit<ProjectPath, "is" | "volume">): ProjectPath {
    const { path, shown } = place;
    const source = this.#sourceOf(place, below(path, this.#listed));
    const facts = this.#inspect(path, source.covered);
    if (facts.is !== "local data")
      return { ...rest, is: facts.is === "missing" ? "missing" : "sent", volume: null, source };
    throw composeError(
      `${shown} cannot be sent to the cluster for ${rest.services.join(", ")}: ${facts.why}. ` +
        `Mount less of it, or start with an empty volume: x-swarmd: {data: [${shown}]}`,
    );
  }

  /** A path in the volume of one above it. */
  #part(parent: ProjectPath, own: Pick<ProjectPath, "path" | "shown" | "services">): ProjectPath {
    const subpath = relativePath(parent.path, own.path);
    const part = { ...parent, ...own, subpath, localData: null, unreadable: undefined };
    const isData = dataPathsOf(parent.labels).some(path => isAtOrBelow(path, subpath));
    if (parent.is === "filled" && !isData && parent.services.length > 0) return part;
    const data = this.#data({
      ...part,
      ignored: undefined,
      labels: { [PATH_LABEL]: parent.shown },
    });
    return isData ? this.#compared(data, false) : data;
  }

  #data(path: ProjectPath): ProjectPath {
    const facts = this.#inspect(path.path, [""], "follow");
    const traits = traitLabels([{ access: ("access" in facts && facts.access) || "" }]);
    const kind = path.subpath !== "" && facts.is === "file" && { [KIND_LABEL]: "file" };
    return { ...path, is: "kept", source: null, labels: { ...path.labels, ...traits, ...kind } };
  }

  /** The paths in the volume of a place that are data, now or since an earlier deployment. */
  #dataIn({ path }: Place, known: KnownVolume | undefined): readonly string[] {
    const isDeployedWithFiles = (part: string): boolean =>
      (known?.mounts ?? []).some(
        ({ subpath, image }) => image !== null && subpath === relativePath(path, part),
      );
    const isSendable = (part: string): boolean => {
      const { is } = this.#inspect(part, [], "new");
      if (is === "file" || is === "directory") return true;
      const mayGetFiles = this.#isCode(part) || hasBuildName(part) || isDeployedWithFiles(part);
      return is !== "local data" && mayGetFiles;
    };
    const wasData = (shown: string): boolean => {
      const own = this.#memory.volumes.get(volumeOfPath(this.#project.name, shown));
      return own !== undefined && !followsProject(own);
    };
    const isData = ({ path: part, shown }: Place): boolean =>
      known !== undefined &&
      !statesBelow(known, relativePath(path, part))?.some(({ sent }) => sent !== undefined) &&
      (wasData(shown) || this.#isDataFile(part) || !isSendable(part));
    const parts = this.#places.filter(place => place.home === path && place.path !== path);
    const ofMounts = (known?.mounts ?? []).flatMap(({ image, subpath, labels }) =>
      image === null ? [subpath] : dataPathsOf(labels),
    );
    const now = below(path, [...this.#listed, ...parts.filter(isData).map(place => place.path)]);
    return [...new Set([...now, ...ofMounts, ...(factsOf(known)?.data ?? [])])].sort(byText);
  }

  /** A path with a volume of its own. */
  #own(place: Place, kept: ProjectPath, known: KnownVolume | undefined): ProjectPath {
    const { shown, volume, deployed } = kept;
    if (
      typeof known?.view?.facts === "string" &&
      deployed.length === 0 &&
      kept.services.length > 0
    ) {
      throw composeError(
        `${known.view.host} cannot tell whether volume ${volume} of ${shown} is data: ` +
          `${known.view.facts}. Start that host, and try again`,
      );
    }
    const isData = known !== undefined && (hasSeedMount(kept) || !followsProject(known));
    return isData ? this.#ownData(place, kept, known) : this.#ownFiles(place, kept, known);
  }

  /** A volume with data begins to follow the project when there is new code for it. */
  #ownData(place: Place, kept: ProjectPath, known: KnownVolume): ProjectPath {
    const { path } = place;
    const content = known.view?.content ?? [];
    const wasSeeded = hasSeedMount(kept) || content.length > 0;
    // The mounts of a seed stay as they are, so that nothing restarts.
    const isHeld = hasSeedMount(kept) && !this.#isListed(path);
    const data = this.#compared(isHeld ? { ...kept, is: "seeded" } : this.#data(kept), wasSeeded);
    const { ignored } = data;
    if (ignored === undefined) return data;
    // Without a record of what was sent, all files may be those of containers, whatever the name.
    const hasRecord = content.length > 0 || (isHeld && factsOf(known) === null);
    const isEmptyBuild = factsOf(known)?.holds === "nothing" && ignored.code.includes("");
    const hasNewCode =
      (hasRecord || isEmptyBuild) && differingFiles(ignored, ignored.code, content).length > 0;
    if (!hasNewCode && !this.#isCode(path)) return data;
    const mounts = known.mounts.filter(({ image }) => image !== null);
    const inner = this.#dataIn(place, { ...known, mounts });
    const folders = ignored.code.includes("") ? [] : ignored.folders;
    return filled(
      { ...kept, ignored: { ...ignored, folders } },
      this.#sourceOf(place, inner),
      inner,
    );
  }

  /** A volume that is new, or follows the project. */
  #ownFiles(place: Place, kept: ProjectPath, known: KnownVolume | undefined): ProjectPath {
    const { path, shown, volume } = kept;
    const isListed = this.#isListed(path);
    const holds = factsOf(known)?.holds;
    const data = holds === "file" ? [] : this.#dataIn(place, known);
    const source = this.#sourceOf(place, data);
    const purpose = known === undefined ? "new" : "follow";
    const facts = this.#inspect(path, isListed ? [""] : source.covered, purpose);
    const images = imagesOf(kept);
    const unchanged: ProjectPath = { ...kept, is: "filled", labels: dataLabels(kept, data) };
    if (this.#memory.keepsFiles === true && images.length > 0) return unchanged;
    if (facts.is === "file" || holds === "file") {
      const wasData = data.includes("") || factsOf(known)?.data.includes(SINGLE_FILE) === true;
      const isData = isListed || wasData || (facts.is === "file" && facts.isDatabase === true);
      if (facts.is === "file" && !isData) return filled(kept, source, []);
      if (images.length > 0 && (wasData || !isListed)) return unchanged;
      // A database that is mounted alone is the first content of its volume, and then stays as it is.
      return filled(kept, source, [""], isListed || known !== undefined);
    }
    if (isListed) return this.#data(kept);
    if (facts.is === "local data") {
      if (known === undefined && !this.#isCode(path)) return { ...kept, localData: facts.why };
      throw composeError(
        `${shown} cannot be sent to volume ${volume}, which follows the project: ${facts.why}. ` +
          `List the paths that are data: x-swarmd: {data: [${shown}]}`,
      );
    }
    if (known === undefined && facts.is !== "directory" && !this.#isCode(path))
      return this.#data(kept);
    if (known !== undefined && facts.is === "missing" && holds === undefined) return unchanged;
    const ignored = this.#ignoredIn(kept, facts);
    if (known === undefined && ignored.folders.includes("")) {
      const first = filled(kept, source, data);
      return { ...first, is: "seeded", labels: { ...first.labels, ...SEED_LABELS } };
    }
    const gitFailure = this.#isCode(path) ? undefined : facts.gitFailure;
    return filled({ ...kept, ignored, gitFailure, leftBy: factsOf(known)?.leftBy }, source, data);
  }
}

function hasSeedMount({ deployed }: ProjectPath): boolean {
  return deployed.some(({ labels }) => isSeed(labels));
}

function imagesOf({ deployed }: ProjectPath): readonly string[] {
  return [...new Set(deployed.flatMap(({ image }) => image ?? []))];
}

/** The path with a volume that gets these files. */
function filled(
  path: ProjectPath,
  source: FileSource,
  data: readonly string[],
  isBlank = false,
): ProjectPath {
  const { folders = [], code = [] } = path.ignored ?? {};
  const fills = {
    volume: path.volume ?? "",
    data,
    ...(folders.length > 0 && { ignored: folders }),
    ...(code.length > 0 && { code }),
    deployed: imagesOf(path),
    ...(isBlank && { isBlank }),
  };
  const labels = {
    ...dataLabels(path, data),
    ...pathsLabel(IGNORED_LABEL, folders),
    ...pathsLabel(CODE_LABEL, code),
  };
  return { ...path, is: "filled", labels, source: { ...source, fills } };
}

function dataLabels({ labels }: ProjectPath, data: readonly string[]): ProjectPath["labels"] {
  return { ...labels, ...dataPathsLabel(data) };
}

export function projectPaths(
  project: Project,
  inspect: InspectPath,
  memory = NO_MEMORY,
): ProjectPaths {
  const placed = placeObjects(project, inspect);
  const file = withBoundVolumes(project, placed.file);
  const uses = usesOf(
    servicesOf(file),
    path => placed.paths.includes(path) || shownPath(project, path) !== null,
  );
  return { file, paths: new Contents(project, uses, memory, inspect).paths };
}
