import {
  dataPathsLabel,
  dataPathsOf,
  IGNORED_LABEL,
  isSeed,
  KIND_LABEL,
  PATH_LABEL,
  SEED_LABELS,
  traitLabels,
} from "../../../src/model/volumes/file-traits.ts";
import { isAtOrBelow, SINGLE_FILE } from "../../../src/model/volumes/fill-plan.ts";
import { byText, dictOf, listOf, textOf } from "../../compose-file/core/dict.ts";
import { composeError } from "../../compose-file/core/errors.ts";
import type { ComposeFile, ComposeService, ServiceVolume } from "../../compose-file/core/model.ts";
import { isWithin, relativePath } from "../../compose-file/core/paths.ts";
import { boundDirectory } from "../../compose-file/core/project/long-forms.ts";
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
import type { FileSource, PathFacts, Purpose } from "./sources.ts";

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

function mountedPaths(
  project: Project,
  uses: ReadonlyMap<string, readonly Use[]>,
): ReadonlyMap<string, MountedPath> {
  const ofProfiles = Object.values(project.unselected)
    .flatMap(service => listOf(dictOf(service)["volumes"]).map(dictOf))
    .filter(({ type, read_only }) => type === "bind" && String(read_only) !== "true")
    .map(({ source }) => textOf(source))
    .filter(path => shownPath(project, path) !== null && !isWithin(path, project.directory));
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

/** The volumes whose content decides something, because mounts have changed. */
export function volumesToRead(project: Project, memory: PathMemory): readonly string[] {
  const { name: stack } = project;
  const uses = usesOf(
    withBoundVolumes(project, project.file),
    path => shownPath(project, path) !== null,
  );
  const mounted = [...mountedPaths(project, uses)];
  const isNew = (shown: string): boolean =>
    !memory.volumes.get(volumeOfPath(stack, shown))?.mounts.length &&
    !memory.sent.has(filesName(stack, shown));
  const settled = mounted
    .filter(([, { writer }]) => writer === "service")
    .filter(([path]) => !mounted.some(([one, { shown }]) => isWithin(path, one) && isNew(shown)))
    .map(([, { shown }]) => volumeOfPath(stack, shown));
  const unwritten = mounted
    .filter(([, { writer }]) => writer === null)
    .map(([, { shown }]) => volumeOfPath(stack, shown));
  return [...memory.volumes]
    .filter(([name, volume]) =>
      followsProject(volume) ? !settled.includes(name) : unwritten.includes(name),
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
    this.#listed = listOf(dictOf(project.resolved["x-swarmd"])["data"]).map(textOf);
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
  }

  #isListed(path: string): boolean {
    return this.#listed.some(one => isWithin(one, path));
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

  #ignoredIn(path: string, facts: PathFacts): readonly string[] | undefined {
    if (facts.is !== "directory") return undefined;
    return facts.ignoredFolders?.filter(one => this.#isWritable(`${path}/${one}`));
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
    const homes = this.#places.filter(one => one.home === one.path).map(one => one.path);
    const parts = this.#places.filter(one => one.home === path).map(one => one.path);
    const unseen = hidden(this.#uses.get(path) ?? []).filter(one =>
      below(path, parts).every(part => !isAtOrBelow(one, part)),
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
    const part = { ...parent, ...own, subpath, localData: null };
    const isData = dataPathsOf(parent.labels).some(one => isAtOrBelow(one, subpath));
    if (parent.is === "filled" && !isData && parent.services.length > 0) return part;
    return this.#data({ ...part, labels: { [PATH_LABEL]: parent.shown } });
  }

  #data(path: ProjectPath): ProjectPath {
    const facts = this.#inspect(path.path, [""], "follow");
    const traits = traitLabels([{ access: ("access" in facts && facts.access) || "" }]);
    const kind = path.subpath !== "" && facts.is === "file" && { [KIND_LABEL]: "file" };
    return { ...path, is: "kept", source: null, labels: { ...path.labels, ...traits, ...kind } };
  }

  /** The paths in the volume of a place that are data, now or since an earlier deployment. */
  #dataIn({ path }: Place, known: KnownVolume | undefined): readonly string[] {
    const wasData = (shown: string): boolean => {
      const own = this.#memory.volumes.get(volumeOfPath(this.#project.name, shown));
      return own !== undefined && !followsProject(own);
    };
    const isData = ({ path: part, shown }: Place): boolean =>
      known !== undefined &&
      !statesBelow(known, relativePath(path, part))?.some(({ sent }) => sent !== undefined) &&
      (wasData(shown) ||
        this.#isDataFile(part) ||
        !["file", "directory"].includes(this.#inspect(part, [], "new").is));
    const parts = this.#places.filter(one => one.home === path && one.path !== path);
    const ofMounts = (known?.mounts ?? []).flatMap(({ image, subpath, labels }) =>
      image === null ? [subpath] : dataPathsOf(labels),
    );
    const now = below(path, [...this.#listed, ...parts.filter(isData).map(one => one.path)]);
    return [...new Set([...now, ...ofMounts, ...(factsOf(known)?.data ?? [])])].sort(byText);
  }

  /** A path with a volume of its own. Only a new volume can begin to follow the project. */
  #own(place: Place, kept: ProjectPath, known: KnownVolume | undefined): ProjectPath {
    const { path, shown } = place;
    const { volume, deployed } = kept;
    if (
      typeof known?.view?.facts === "string" &&
      deployed.length === 0 &&
      kept.services.length > 0
    ) {
      throw composeError(
        `${known.view.host} cannot tell whether volume ${volume} of ${shown} is data: ` +
          `${known.view.facts}. Start or upgrade that host, and try again`,
      );
    }
    const isListed = this.#isListed(path);
    // The mounts stay as they are, so that nothing restarts.
    if (!isListed && deployed.some(({ labels }) => isSeed(labels)))
      return { ...kept, is: "seeded" };
    if (known !== undefined && !followsProject(known)) return this.#data(kept);
    const holds = factsOf(known)?.holds;
    const data = holds === "file" ? [] : this.#dataIn(place, known);
    const source = this.#sourceOf(place, data);
    const purpose = known === undefined ? "new" : "follow";
    const facts = this.#inspect(path, isListed ? [""] : source.covered, purpose);
    const images = [...new Set(deployed.flatMap(({ image }) => image ?? []))];
    const ignored = this.#ignoredIn(path, facts);
    const filled = (paths: readonly string[], isBlank = false): ProjectPath => {
      const fills = {
        volume: volume ?? "",
        data: paths,
        ...(ignored && { ignored }),
        deployed: images,
        ...(isBlank && { isBlank }),
      };
      const labels = {
        ...kept.labels,
        ...dataPathsLabel(paths),
        ...(ignored && { [IGNORED_LABEL]: ignored.join("\n") }),
      };
      return { ...kept, is: "filled", labels, source: { ...source, fills } };
    };
    const unchanged: ProjectPath = { ...kept, is: "filled", labels: dataLabels(kept, data) };
    if (this.#memory.keepsFiles === true && images.length > 0) return unchanged;
    if (facts.is === "file" || holds === "file") {
      const wasData = data.includes("") || factsOf(known)?.data.includes(SINGLE_FILE) === true;
      const isData = isListed || wasData || (facts.is === "file" && facts.isDatabase === true);
      if (facts.is === "file" && !isData) return filled([]);
      if (images.length > 0 && (wasData || !isListed)) return unchanged;
      // A database that is mounted alone is the first content of its volume, and then stays as it is.
      return filled([""], isListed || known !== undefined);
    }
    if (isListed) return this.#data(kept);
    if (known === undefined) {
      if (facts.is === "local data") return { ...kept, localData: facts.why };
      if (facts.is !== "directory") return this.#data(kept);
      const first = filled(data);
      return facts.isIgnored && this.#isWritable(path)
        ? { ...first, is: "seeded", labels: { ...first.labels, ...SEED_LABELS } }
        : first;
    }
    if (facts.is === "missing" && holds === undefined) return unchanged;
    if (facts.is !== "local data") return filled(data);
    throw composeError(
      `${shown} cannot be sent to volume ${volume}, which follows the project: ${facts.why}. ` +
        `List the paths that are data: x-swarmd: {data: [${shown}]}`,
    );
  }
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
    file,
    path => placed.paths.includes(path) || shownPath(project, path) !== null,
  );
  return { file, paths: new Contents(project, uses, memory, inspect).paths };
}
