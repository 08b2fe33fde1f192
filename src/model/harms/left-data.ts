import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { PATH_LABEL } from "../project-files/file-traits.ts";
import { shownBelow } from "../project-files/path-mounts.ts";
import { databaseDirectories, unmountedDirectory } from "../service/database-servers.ts";
import { volumeNames } from "../service/local-volumes.ts";
import { filesOf } from "../service/options/project-files.ts";
import { readService } from "../service/read-service.ts";
import { stackOf, unscoped } from "../state/stack-names.ts";
import { isInside } from "../text/clean-path.ts";
import type { Specs } from "./specs.ts";

/** Finds the mounts by which a deployment takes services away from their data. It reads only specs. */

/** A local volume or a directory of the host, as a service mounts it. */
export interface Place {
  /** The name of the first replica's volume, or the absolute path. */
  readonly source: string;
  /** As the file has it: `db`, `./uploads` or `/srv/data`. */
  readonly shown: string;
  readonly mount: Mount;
}

export interface Move {
  readonly service: string;
  readonly from: Place;
  /** It has the source of `from` if a database gets another directory there. */
  readonly to: Place;
}

function placesOf(spec: ServiceSpec): readonly Place[] {
  const { name, labels, mounts, isCompose } = readService(spec);
  const ofDatabases = databaseDirectories(spec).map(({ mount }) => mount);
  return mounts.flatMap(mount => {
    const { Type, Source = "", ReadOnly, VolumeOptions } = mount;
    // Other services are not tied to a host, so they cannot rely on its directories.
    if (Type === "bind" && !ReadOnly && (isCompose || ofDatabases.includes(mount)))
      return { source: Source, shown: Source, mount };
    const [source] = volumeNames({ name, labels, mounts: [mount] }, "", { slot: "1" });
    // The data of a device is there before its volume.
    if (source === undefined || VolumeOptions?.DriverConfig?.Options?.["device"]) return [];
    const root = VolumeOptions?.Labels?.[PATH_LABEL] ?? unscoped(stackOf(labels), source);
    return { source, shown: shownBelow(root, VolumeOptions?.Subpath ?? ""), mount };
  });
}

function directoriesOf(spec: ServiceSpec): readonly Place[] {
  const places = placesOf(spec);
  return databaseDirectories(spec).flatMap(({ place, mount, isCertain }) => {
    const found = places.find(one => one.mount === mount);
    const root = shownBelow(mount.Source ?? "", mount.VolumeOptions?.Subpath ?? "");
    return found && isCertain ? { ...found, shown: found.shown + place.slice(root.length) } : [];
  });
}

/** A data directory that the database server of `spec` has, and that of `other` lacks. */
function ownDirectory(spec: ServiceSpec, other: ServiceSpec): Place | undefined {
  const others = directoriesOf(other).map(({ shown }) => shown);
  return directoriesOf(spec).find(({ shown }) => !others.includes(shown));
}

/** The pairs of an old place and the one that takes over its role. */
function pairsOf(
  old: ServiceSpec,
  spec: ServiceSpec,
  mounted: ReadonlySet<string>,
): readonly (readonly [Place, Place])[] {
  const [had, has] = [placesOf(old), placesOf(spec)];
  const atTarget = (places: readonly Place[], { mount }: Place): Place | undefined =>
    places.find(place => place.mount.Target === mount.Target);
  const [leftDirectory, directory] = [ownDirectory(old, spec), ownDirectory(spec, old)];
  // A rename may change the source and the target at once.
  const added = has.find(
    place =>
      !place.mount.ReadOnly &&
      !atTarget(had, place) &&
      had.every(({ source }) => source !== place.source),
  );
  return had.flatMap(from => {
    if (directory && leftDirectory?.mount === from.mount) return [[leftDirectory, directory]];
    const isDropped = !from.mount.ReadOnly && !mounted.has(from.source);
    const to = atTarget(has, from) ?? (isDropped ? added : undefined);
    // A service that only read there has written nothing that its own volume could lack.
    if (to === undefined || (from.mount.ReadOnly && !to.mount.ReadOnly)) return [];
    return to.source === from.source ? [] : [[from, to]];
  });
}

/** The same service, or else a removed one with the same image, which the user has probably renamed. */
function predecessorOf(spec: ServiceSpec, { before, after }: Specs): ServiceSpec | undefined {
  const imageOf = (one: ServiceSpec): string => readService(one).image.replace(/[:@][^/]*$/, "");
  const isRemoved = (old: ServiceSpec): boolean => after.every(({ Name }) => Name !== old.Name);
  return (
    before.find(({ Name }) => Name === spec.Name) ??
    before.find(old => isRemoved(old) && imageOf(old) === imageOf(spec))
  );
}

/** The moves to which the file has not consented. Only hosts know which of them lead from data to none. */
export function movesOf(specs: Specs): readonly Move[] {
  const mounted = new Set(specs.after.flatMap(placesOf).map(({ source }) => source));
  return specs.after.flatMap(spec => {
    const { name: service, data, oneOff, leftData, preStartOf } = readService(spec);
    const old = predecessorOf(spec, specs);
    if (old === undefined || old === spec || oneOff !== null) return [];
    if ([data, readService(old).data].includes("disposable")) return [];
    // A hook follows the mounts of its service, whose own moves are judged.
    const owner = preStartOf === null ? {} : specs.after.find(({ Name }) => Name === preStartOf);
    const ofOwner = new Set(placesOf(owner ?? {}).map(({ source }) => source));
    return (
      pairsOf(old, spec, mounted)
        .filter(([, to]) => !ofOwner.has(to.source))
        // A path of the project may move between its own volume and that of a directory above it.
        .filter(([from, to]) => from.shown !== to.shown || !from.shown.startsWith("."))
        .filter(([{ shown, source }]) => !leftData.includes(shown) && !leftData.includes(source))
        .map(([from, to]) => ({ service, from, to }))
    );
  });
}

/** Whether deployments put files of the project there. Those are not data. */
export function hasProjectFiles({ mount }: Place): boolean {
  return filesOf(mount) !== null;
}

/** The database servers whose data directory would from now on be in none of their volumes. */
export function databasesInContainers({
  before,
  after,
}: Specs): readonly { readonly service: string; readonly directory: string }[] {
  return after.flatMap(spec => {
    const { name: service, data, oneOff, mounts } = readService(spec);
    const directory = unmountedDirectory(spec);
    if (directory === undefined || data === "disposable" || oneOff !== null) return [];
    // Without the label, a mount must show that the database is meant to last. A bind may have only scripts.
    const isForData = ({ Type = "volume", Source, Target = "", ReadOnly }: Mount): boolean =>
      Boolean(Source) && !ReadOnly && (Type === "volume" || isInside(Target, directory));
    if (data !== "keep" && !mounts.some(isForData)) return [];
    const old = before.find(({ Name }) => Name === service) ?? {};
    return unmountedDirectory(old) === directory ? [] : { service, directory };
  });
}

/** Whether a client that deploys service by service must ask the leader before its first change. */
export function mayHarmData(specs: Specs): boolean {
  return movesOf(specs).length + databasesInContainers(specs).length > 0;
}
