import type { PathVolumeView } from "../../../src/model/answers/path-volumes.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import type { PathState, PathVolumeFacts } from "../../../src/model/node/path-volumes.ts";
import { PATH_LABEL } from "../../../src/model/project-files/file-traits.ts";
import { isAtOrBelow, isSameContent } from "../../../src/model/project-files/fill-plan.ts";
import { givenName } from "../../../src/model/service/options/cluster-image.ts";
import { FILES_TAG, filesOf, splitRank } from "../../../src/model/service/options/project-files.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { scoped, unscoped } from "../../../src/model/state/stack-names.ts";
import { uniqueName } from "../../../src/model/text/made-up-names.ts";
import { repositoryName } from "./names.ts";

/** What the cluster remembers about the paths of a project: in the deployed specs, and in the volumes. */

export interface DeployedWriter {
  /** Its full name. */
  readonly service: string;
  /** Empty for that of the image. */
  readonly user: string;
  readonly outranks: readonly string[];
}

export interface DeployedMount {
  /** Null if the mount is read-only. */
  readonly writer: DeployedWriter | null;
  readonly target: string;
  readonly subpath: string;
  /** Null for data. */
  readonly image: string | null;
  readonly labels: Readonly<Record<string, string>>;
  /** Whether the Engine fills the volume from the service's image while it is empty. */
  readonly copiesImage: boolean;
}

export interface KnownVolume {
  readonly mounts: readonly DeployedMount[];
  /** Absent if no host has the volume yet. */
  readonly view?: PathVolumeView;
}

export interface PathMemory {
  /** The deployed services. */
  readonly specs: readonly ServiceSpec[];
  /** By name. */
  readonly volumes: ReadonlyMap<string, KnownVolume>;
  /** The names of the images that services mount read-only. */
  readonly sent: ReadonlySet<string>;
  /** Whether the volumes that deployed services mount keep their files. */
  readonly keepsFiles?: boolean;
}

export const NO_MEMORY: PathMemory = { specs: [], volumes: new Map(), sent: new Set() };

export function volumeOfPath(project: string, shown: string): string {
  return scoped(project, uniqueName(shown));
}

export function filesName(project: string, shown: string): string {
  return `${repositoryName(project, "files")}/${uniqueName(shown)}:${FILES_TAG}`;
}

/** @param views - null if the hosts were not asked. */
export function pathMemory(
  specs: readonly ServiceSpec[],
  views: readonly PathVolumeView[] | null,
): PathMemory {
  const volumes = new Map<string, KnownVolume>(
    views?.map(view => [view.name, { mounts: [], view }]),
  );
  const sent = new Set<string>();
  // A job that has completed may name older files than its volume has, so jobs come last.
  const services = specs
    .map(spec => readService(spec))
    .sort((a, b) => Number(a.isJob) - Number(b.isJob));
  for (const { name: service, container, mounts, isGlobal } of services) {
    for (const mount of mounts) {
      const { Type, Source: name = "", Target: target = "", VolumeOptions } = mount;
      const { Subpath: subpath = "", Labels, NoCopy } = VolumeOptions ?? {};
      const { labels, outranks } = splitRank(Labels);
      const writer = mount.ReadOnly ? null : { service, user: container.User ?? "", outranks };
      const image = filesOf(mount);
      if (Type === "image" && image !== null) sent.add(givenName(image));
      if (Type !== "volume") continue;
      const facts = isGlobal ? "each host has its own" : "its host was not asked";
      const unknown = (isGlobal || views === null) && { name, host: "", engine: "", facts };
      const known = volumes.get(name) ?? { mounts: [], ...(unknown && { view: unknown }) };
      volumes.set(name, {
        ...known,
        mounts: [...known.mounts, { target, subpath, image, labels, writer, copiesImage: !NoCopy }],
      });
    }
  }
  return { specs, volumes, sent };
}

/** The volume without files of the project to which a deployed service writes at `target`. */
export function dataVolumeAt(
  { volumes }: PathMemory,
  service: string,
  target: string,
): string | undefined {
  const isThere = (mount: DeployedMount): boolean =>
    mount.writer?.service === service &&
    mount.target === target &&
    !mount.subpath &&
    mount.image === null;
  return [...volumes].find(([, { mounts }]) => mounts.some(isThere))?.[0];
}

/** The mounts by which a deployed service sees the paths below the one that it has at `target`. */
export function mountsBelow(
  memory: PathMemory,
  project: string,
  service: string,
  target: string,
): readonly (DeployedMount & { readonly volume: string })[] {
  const outer = dataVolumeAt(memory, service, target);
  const isNested = (mount: DeployedMount): boolean => {
    const [shown, rest] = [mount.labels[PATH_LABEL] ?? "", mount.target.slice(target.length)];
    return (
      mount.writer?.service === service &&
      mount.target.startsWith(`${target}/`) &&
      shown.endsWith(rest) &&
      volumeOfPath(project, shown.slice(0, -rest.length)) === outer
    );
  };
  return [...memory.volumes].flatMap(([volume, { mounts }]) =>
    mounts.filter(isNested).map(mount => ({ ...mount, volume })),
  );
}

/** Null if the host has not told them. */
export function factsOf(volume: KnownVolume | undefined): PathVolumeFacts | null {
  const facts = volume?.view?.facts;
  return typeof facts === "object" ? facts : null;
}

/** The path that the volume is labelled with. STORED(0.3): empty for its volumes. */
export function labelledPath(volume: KnownVolume): string {
  const ofMounts = volume.mounts.map(({ labels }) => labels[PATH_LABEL]).find(Boolean);
  return factsOf(volume)?.path || ofMounts || "";
}

/** Whether the volume gets the project's files. One that has ever been data does not. */
export function followsProject(volume: KnownVolume): boolean {
  const holds = factsOf(volume)?.holds;
  if (holds === "data" || volume.mounts.some(mount => mount.image === null && mount.subpath === ""))
    return false;
  return holds === "files" || holds === "file" || volume.mounts.some(({ image }) => image !== null);
}

/**
 * The entries at and below a path of a volume that follows the project. Null if they are not known. The
 * host does not look into what it has not sent, so such an entry above the path stands for them.
 */
export function statesBelow(volume: KnownVolume, path: string): readonly PathState[] | null {
  const isAbout = (state: PathState): boolean =>
    isAtOrBelow(path, state.path) || (state.sent === undefined && isAtOrBelow(state.path, path));
  return volume.view?.content?.filter(isAbout) ?? null;
}

export function isWritten({ sent, now }: PathState): boolean {
  return !isSameContent(sent, now);
}

/** Whether the volume may have something that the project lacks. */
export function mayHaveData(volume: KnownVolume): boolean {
  const holds = factsOf(volume)?.holds;
  if (volume.view === undefined || holds === "nothing") return false;
  const states = statesBelow(volume, "");
  // Of a volume with data, the host lists the content only if the project has given it its first files.
  return states === null || states.some(isWritten) || (holds === "data" && states.length === 0);
}

/** Whether containers have written to a path of the volume while the path's own one was not mounted. */
export function isOccupied(volume: KnownVolume, path: string): boolean {
  const states = followsProject(volume) ? statesBelow(volume, path) : null;
  return volume.view?.occupied?.includes(path) === true && (states?.some(isWritten) ?? true);
}

/** As `isOccupied`, but false if the files there may be those that a deployment has sent. */
export function isSurelyOccupied(volume: KnownVolume, path: string): boolean {
  const isKnown = !followsProject(volume) || statesBelow(volume, path) !== null;
  return isKnown && isOccupied(volume, path);
}

const GUESSED_WORDS_MAX = 6;

/** STORED(0.3): its volumes have no label. These are the usual paths that such a name may stand for. */
export function guessedPaths(project: string, volume: string): readonly string[] {
  const [first = "", ...words] = unscoped(project, volume).split("-").slice(0, -1);
  if (words.length >= GUESSED_WORDS_MAX) return [];
  return words.reduce(
    (paths, word) => paths.flatMap(path => [..."/-_."].map(sign => `${path}${sign}${word}`)),
    [`./${first}`, `./.${first}`, `../${first}`, "./"],
  );
}
