import { hasFeature, VOLUME_SUBPATH } from "../../../src/model/service/engine-features.ts";
import { cleanPath } from "../../../src/model/text/clean-path.ts";
import { byText } from "../../compose-file/core/dict.ts";
import { composeError } from "../../compose-file/core/errors.ts";
import { isWithin, parentOf, relativePath } from "../../compose-file/core/paths.ts";
import {
  filesName,
  followsProject,
  guessedPaths,
  isOccupied,
  isSurelyOccupied,
  isWritten,
  type KnownVolume,
  labelledPath,
  mayHaveData,
  type PathMemory,
  statesBelow,
  volumeOfPath,
} from "./path-memory.ts";
import type { Project } from "./project.ts";

/**
 * Decides which paths of a project live in volumes, and in which. A path never leaves its data, so
 * that folders and their subfolders see each other whenever their mounts come or go.
 */

/** What the file says about a path. */
export interface MountedPath {
  readonly shown: string;
  /** Where active services mount it. */
  readonly targets: readonly string[];
  /** `profile`: only a service whose profile is not active writes there. */
  readonly writer: "service" | "profile" | null;
}

export interface Place {
  readonly path: string;
  readonly shown: string;
  /** The path whose volume has this one: itself or one above it. Null if it is sent read-only. */
  readonly home: string | null;
}

export interface LayoutFacts {
  readonly project: Project;
  /** By absolute path. */
  readonly mounted: ReadonlyMap<string, MountedPath>;
  readonly memory: PathMemory;
  isListed(path: string): boolean;
  hasContent(path: string): boolean;
  /** Whether it is a file that is not sent with its directory, such as a database. */
  isDataFile(path: string): boolean;
}

/** The paths that have volumes in the cluster, also those that the file no longer mounts. */
function rememberedPaths({ project, mounted, memory }: LayoutFacts): ReadonlyMap<string, string> {
  const { name: stack, directory } = project;
  const above = (path: string): readonly string[] =>
    path === "/" ? [] : [parentOf(path), ...above(parentOf(path))];
  const shown = (path: string): string =>
    `${isWithin(directory, path) ? "./" : ""}${relativePath(directory, path)}`;
  const ancestors = [...mounted.keys()].flatMap(above).map(shown);
  const inFile = new Set([...mounted.values()].map(path => volumeOfPath(stack, path.shown)));
  const found = [...memory.volumes].flatMap(([name, volume]) => {
    if (inFile.has(name) || !/-[0-9a-f]{6}$/.test(name)) return [];
    const nested = volume.mounts.flatMap(({ target }) =>
      [...mounted].flatMap(([path, { targets }]) =>
        targets
          .filter(other => isWithin(other, target))
          .map(mountTarget => shown(cleanPath(`${path}/${relativePath(mountTarget, target)}`))),
      ),
    );
    const candidates = [
      labelledPath(volume),
      ...ancestors,
      ...nested,
      ...guessedPaths(stack, name),
    ];
    return (
      candidates.find(
        candidate => /^\.\.?(\/|$)/.test(candidate) && volumeOfPath(stack, candidate) === name,
      ) ?? []
    );
  });
  return new Map(found.map(relative => [cleanPath(`${directory}/${relative}`), relative]));
}

function hasSubpaths({ view }: KnownVolume): boolean {
  return view !== undefined && view.engine !== "" && hasFeature(view.engine, VOLUME_SUBPATH);
}

/**
 * Whether a path now lives in the volume above it. Its own volume has been left out because it had no
 * data, and would cover what containers have written since. A rollback may have mounted it again.
 *
 * @param isData - the outer path is listed as data, so the files that were sent there count as data too.
 */
function isSuperseded(
  own: KnownVolume,
  outer: KnownVolume,
  subpath: string,
  isData: boolean,
): boolean {
  if (mayHaveData(own)) return false;
  if (isData && hasSubpaths(outer) && outer.view?.occupied?.includes(subpath)) return true;
  // On an old Engine, a deployed mount stays and gets a warning, because a refusal would uncover nothing.
  if (own.mounts.length > 0) return hasSubpaths(outer) && isSurelyOccupied(outer, subpath);
  if (isOccupied(outer, subpath) || outer.mounts.some(mount => mount.subpath === subpath))
    return true;
  // A container that runs may write there at any moment. But code would get no updates among data.
  const isInUse = outer.mounts.some(mount => mount.subpath === "");
  return isInUse && hasSubpaths(outer) && (followsProject(outer) || !followsProject(own));
}

class Layout {
  readonly places = new Map<string, Place>();
  readonly #facts: LayoutFacts;

  constructor(facts: LayoutFacts) {
    this.#facts = facts;
    const inFile = [...facts.mounted].map(([path, { shown }]) => [path, shown] as const);
    const all = new Map([...rememberedPaths(facts), ...inFile]);
    // A directory comes before what is in it.
    for (const [path, shown] of [...all].sort(([a], [b]) => byText(a, b))) {
      if (this.#needsVolume(path, shown))
        this.places.set(path, { path, shown, home: this.#homeOf(path, shown) });
      else if (this.#isMounted(path)) this.places.set(path, { path, shown, home: null });
    }
  }

  #volumeOf(shown: string): KnownVolume | undefined {
    const { memory, project } = this.#facts;
    return memory.volumes.get(volumeOfPath(project.name, shown));
  }

  #isMounted(path: string): boolean {
    return (this.#facts.mounted.get(path)?.targets.length ?? 0) > 0;
  }

  #isSent(shown: string): boolean {
    const { memory, project } = this.#facts;
    return memory.sent.has(filesName(project.name, shown));
  }

  #isDeployed(shown: string): boolean {
    return this.#isSent(shown) || (this.#volumeOf(shown)?.mounts.length ?? 0) > 0;
  }

  /** The places above the path, the nearest first. */
  #above(path: string): readonly Place[] {
    return [...this.places.values()].filter(place => isWithin(place.path, path)).reverse();
  }

  #needsVolume(path: string, shown: string): boolean {
    const { mounted, project, isListed, hasContent } = this.#facts;
    const { writer = null } = mounted.get(path) ?? {};
    const own = this.#volumeOf(shown);
    const isMounted = this.#isMounted(path);
    if (writer === "service" || (isMounted && isListed(path))) return true;
    const above = this.#above(path);
    // What is deployed without this volume stays so until something writes to it.
    const isLeftOut =
      above.some(place => this.#isDeployed(place.shown)) ||
      [...mounted].some(
        ([other, otherPath]) => isWithin(path, other) && this.#isSent(otherPath.shown),
      );
    if (writer === "profile" && (own !== undefined || !isLeftOut)) return true;
    // STORED(0.3): it has left volumes behind when a mount was removed or became read-only.
    const isLeft = own?.mounts.length === 0 && labelledPath(own) === "" && isLeftOut;
    if (own !== undefined && !isLeft && mayHaveData(own)) return true;
    const inVolumes = above.filter(({ home }) => home !== null);
    if (!isMounted) return inVolumes.length > 0 && (own?.mounts.length ?? 0) > 0;
    if (inVolumes.some(volume => !isWithin(volume.path, project.directory))) return true;
    // `.:/app` must not tie all readers of the project's files to a host, only those of what it generates.
    const isGenerated = (): boolean => (own?.mounts.length ?? 0) > 0 || !hasContent(path);
    return (
      inVolumes.some(volume => this.#isMounted(volume.path)) &&
      !this.#isSent(shown) &&
      isGenerated()
    );
  }

  #homeOf(path: string, shown: string): string {
    const parent = this.#above(path).find(place => place.home === place.path);
    const volume = parent && this.#volumeOf(parent.shown);
    if (parent === undefined || volume === undefined) return path;
    const { view, mounts } = volume;
    const subpath = relativePath(parent.path, path);
    const own = this.#volumeOf(shown);
    const isData = this.#facts.isListed(parent.path);
    if (own !== undefined && !isSuperseded(own, volume, subpath, isData)) return path;
    if (mounts.some(mount => mount.subpath === subpath)) return parent.path;
    if (view === undefined) return path;
    // Files that were only sent can be sent again, to a volume of their own.
    const states = followsProject(volume) ? statesBelow(volume, subpath) : null;
    const isReplaceable =
      states?.length === 0 || (states?.some(isWritten) === false && this.#facts.hasContent(path));
    if (isReplaceable && !this.#isMounted(parent.path)) return path;
    // Only a volume of its own can get its content.
    if (states?.length === 0 && this.#facts.isDataFile(path)) return path;
    if (hasSubpaths(volume)) return parent.path;
    if (isReplaceable) return path;
    // The path of an inactive profile needs nothing of the Engine yet.
    if (!this.#isMounted(path)) return parent.path;
    const why =
      view.engine === ""
        ? `its host is not known: ${view.facts}`
        : `that needs Docker Engine ${VOLUME_SUBPATH.since}, and ${view.host} has ${view.engine}`;
    throw composeError(
      `${shown} is a part of ${parent.shown}, whose data is in volume ${view.name}. It cannot be ` +
        `mounted alone, because ${why}. Mount ${parent.shown} instead, or upgrade the Engine`,
    );
  }
}

/** By absolute path, each directory before what is in it. Throws if an Engine cannot give that layout. */
export function layOut(facts: LayoutFacts): ReadonlyMap<string, Place> {
  return new Layout(facts).places;
}
