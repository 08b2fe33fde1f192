import { isIn, lookupBy } from "../../../base/lookups.ts";
import { MIB } from "../../../base/units.ts";
import type { UnsavedData } from "../../../model/answers/bucket-views.ts";
import type { Mount } from "../../../model/api/service-spec.ts";
import { forkOwning } from "../../../model/forks/seal-check.ts";
import { hasVolatileDatabase } from "../../../model/service/database-servers.ts";
import { hostPathOf, isOfTheSystem, writtenPaths } from "../../../model/service/host-paths.ts";
import { isLocalFileSystem } from "../../../model/service/local-volumes.ts";
import { OFF } from "../../../model/service/options/backup.ts";
import { DATA_LABEL } from "../../../model/service/options/data.ts";
import { readService } from "../../../model/service/read-service.ts";
import { CLUSTER_BACKUP } from "../../../model/state/bucket-rows.ts";
import { hostnameOf, type Service } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { runsAtLeast, runsOlder, whyNotYet } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { cleanPath, isInside } from "../../../model/text/clean-path.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import {
  directoriesWrittenBy,
  directoryName,
  hostOfWriters,
  isDirectory,
  nodeOfDirectory,
  readDirectory,
  writersOf,
} from "../../../model/volumes/directories.ts";
import { isInUse } from "../../../model/volumes/listing.ts";
import { isKept, isRemote, keepsData, usersOf } from "../../../model/volumes/users.ts";
import { isBackedUp } from "./policy.ts";
import { usersOfSource } from "./sources.ts";

/** Which volumes and directories swarmd can back up, and which data it cannot. */

/** The most sources in one backup of a project. All their rows change in one transaction. */
export const PROJECT_VOLUMES_MAX = 20;

/** How much the weekly checks read in total. Free tiers allow downloads of 1 GB a day. */
const SAMPLE_BYTES = 200 * MIB;

/** A path must fit into the tags of a snapshot, and be the same for all tasks. */
const ORDINARY_PATH = /^(?!.*\{\{)\P{Cc}{1,200}$/u;

/** The compose project whose services alone use the source. Null if there is none. */
export function projectOf(view: StateView, name: string): string | null {
  const [stack, ...others] = new Set(
    usersOfSource(view, name).map(({ service: { spec } }) =>
      readService(spec).isCompose ? stackOf(spec.Labels) : null,
    ),
  );
  return stack && others.length === 0 ? stack : null;
}

/**
 * The sorted names of the *kept* volumes that services use: those whose tasks wait for their data instead
 * of starting empty. This includes volumes that no node has, and that wait for a restore (`isAwaited`).
 */
export function keptNames(view: StateView): readonly string[] {
  const homes = view
    .table("volumes")
    .unordered()
    .filter(row => isInUse(view, row));
  const awaited = view
    .table("backups")
    .unordered()
    .filter(({ isAwaited }) => isAwaited);
  const names = new Set([...homes.map(({ name }) => name), ...awaited.map(({ id }) => id)]);
  return [...names].filter(name => isKept(view, name)).sort();
}

function hasOwnDriver({ VolumeOptions }: Mount): boolean {
  const { Name: driver = "", Options = {} } = VolumeOptions?.DriverConfig ?? {};
  return (driver !== "" && driver !== "local") || Object.keys(Options).length > 0;
}

/**
 * Whether the volume's data is in a folder of the Engine. A backup proves that, because the Engine ignores
 * the driver of a mount if the volume exists.
 */
export function isCopyable(view: StateView, name: string): boolean {
  return !mountsOf(view, name).some(hasOwnDriver) || Boolean(backupOf(view, name)?.last);
}

/** Whether the volume has no data of its own, because it only mounts a path of the host. */
export function isBound(view: StateView, name: string): boolean {
  return !isCopyable(view, name) && mountsOf(view, name).some(mount => hostPathOf(mount) !== null);
}

/** The volumes through which services mount the directory, or a part of it. */
export function volumesBinding(view: StateView, name: string): readonly string[] {
  const { path } = readDirectory(name);
  const volumes = writersOf(view, name)
    .flatMap(({ spec }) => readService(spec).mounts)
    .filter(mount => mount.Type !== "bind" && isInside(path, cleanPath(hostPathOf(mount) ?? "/")))
    .map(({ Source = "" }) => Source);
  return [...new Set(volumes)].filter(volume => isBound(view, volume));
}

/** The paths below the directory that services mount too, and that rely on its backups. */
export function pathsInside(view: StateView, name: string): readonly string[] {
  const names = writersOf(view, name).flatMap(({ spec }) => directoriesWrittenBy(spec));
  return [...new Set(names)]
    .filter(other => other !== name && isInside(name, other) && isBackedUp(view, other))
    .map(other => readDirectory(other).path);
}

const mountsWithSource = lookupBy(({ Source }: Mount) => Source);

function mountsOf(view: StateView, name: string): readonly Mount[] {
  return usersOf(view, name).flatMap(({ service }) =>
    mountsWithSource(readService(service.spec).mounts, name),
  );
}

/** The services that stay, unlike the jobs of `compose run`. */
function lastingServices(view: StateView): readonly Service[] {
  return view
    .table("services")
    .unordered()
    .filter(({ spec, pendingDelete }) => !pendingDelete && readService(spec).oneOff === null);
}

/** Why a project's directory gets no backups, as far as the state shows. Null if it gets them. */
function whyNoBackups(view: StateView, name: string): string | null {
  const { path } = readDirectory(name);
  if (isOfTheSystem(path))
    return "it belongs to the system: mount a volume, or a directory such as /srv/NAME";
  if (!ORDINARY_PATH.test(path)) return "its path is a template, or is too long";
  const specs = writersOf(view, name).map(({ spec }) => spec);
  if (hostOfWriters(view, specs) === null) return "its services are not tied to one host";
  // Earlier releases would take the name for that of a volume.
  const node = nodeOfDirectory(view, name);
  if (node && !runsAtLeast(node, "0.9")) return runsOlder(`node ${hostnameOf(node)}`);
  return whyNotYet(view, "0.9");
}

/**
 * The directories of all projects, each with the reason why it gets no backups, or null. One that lies in
 * another is left out if the backups of that one have it.
 */
function directoriesOf(view: StateView, volumes: readonly string[]): Map<string, string | null> {
  const names = lastingServices(view).flatMap(({ spec }) => directoriesWrittenBy(spec));
  const found = new Map<string, string | null>();
  if (names.length === 0) return found;
  const saved = volumes.filter(name => isBackedUp(view, name));
  const byProject = Map.groupBy(saved, name => projectOf(view, name));
  // The order puts each directory before those inside it.
  for (const name of [...new Set(names)].sort()) {
    const { stack } = readDirectory(name);
    const others = byProject.get(stack) ?? [];
    const hasIt = (other: string): boolean =>
      isDirectory(other) && isInside(other, name) && !isLeftOut(view, other);
    if (others.some(hasIt)) continue;
    const isWanted = isBackedUp(view, name);
    const tooMany = `a project's backup has at most ${PROJECT_VOLUMES_MAX} volumes and directories`;
    const hasRoom = !isWanted || others.length < PROJECT_VOLUMES_MAX;
    const reason = whyNoBackups(view, name) ?? (hasRoom ? null : tooMany);
    found.set(name, reason);
    if (isWanted && reason === null) byProject.set(stack, [...others, name]);
  }
  return found;
}

function copyableVolumes(view: StateView): readonly string[] {
  return keptNames(view).filter(name => isCopyable(view, name) && !forkOwning(view, name));
}

/** The volumes and directories that get backups unless their labels say otherwise. Sorted. */
export function sourceNames(view: StateView): readonly string[] {
  const volumes = copyableVolumes(view);
  const directories = [...directoriesOf(view, volumes)].filter(([, reason]) => reason === null);
  return [...volumes, ...directories.map(([name]) => name)].sort();
}

/** How many bytes the check of one repository reads. Repositories of removed volumes are not checked. */
export function sampleBytes(view: StateView): number {
  return SAMPLE_BYTES / [CLUSTER_BACKUP, ...sourceNames(view)].length;
}

/**
 * Whether the last attempt has shown that the directory cannot be copied. It then stays out of its
 * project's backups, and is tried alone.
 */
export function isLeftOut(view: StateView, name: string): boolean {
  return backupOf(view, name)?.failure?.leftOut !== undefined;
}

/** Whether the path has turned out to be a socket or a device. */
export function hasNoData(view: StateView, name: string): boolean {
  return backupOf(view, name)?.failure?.leftOut === "no data";
}

/** Why a volume that a service writes to gets no backups. Null if it does, or needs none. */
function whyVolumeUnsaved(view: StateView, service: Service, mount: Mount): string | null {
  const { Type = "volume", Source: name = "", VolumeOptions } = mount;
  const { type = "" } = VolumeOptions?.DriverConfig?.Options ?? {};
  const { data, isGlobal } = readService(service.spec);
  const isScratch = name === "" || type === "tmpfs" || data === "disposable";
  if (Type !== "volume" || isScratch || !isBackedUp(view, name)) return null;
  if (!isLocalFileSystem(type) || isRemote(view, name)) return "it is a remote volume";
  if (!isCopyable(view, name)) return "it has a driver or options of its own";
  if (keepsData(service) || isKept(view, name)) return null;
  return isGlobal
    ? "a global service has a copy of it on each node"
    : `it is not kept: give the service the label ${DATA_LABEL}=keep`;
}

/** The `place` of a database that is in no volume. */
export function volatilePlace(service: string): string {
  return `the database of ${service}`;
}

/** What services write, and swarmd does not try to back up, although no label says that this is intended. */
export function unsavedData(view: StateView): readonly UnsavedData[] {
  const directories = directoriesOf(view, copyableVolumes(view));
  return lastingServices(view).flatMap(service => {
    const { name, mounts, backup, isCompose, labels } = readService(service.spec);
    if (backup.schedule === OFF) return [];
    const isWanted = (target = ""): boolean => !isIn(backup.skipped, target);
    const whyPathUnsaved = (path: string): string | null => {
      if (!isCompose) return "only the directories of compose projects get backups";
      const directory = directoryName(stackOf(labels), path);
      return isBackedUp(view, directory) ? (directories.get(directory) ?? null) : null;
    };
    const reasons = new Map([
      ...writtenPaths(service.spec)
        .filter(({ target }) => isWanted(target))
        .map(({ path }) => [path, whyPathUnsaved(path)] as const),
      ...mounts
        .filter(({ ReadOnly, Target }) => !ReadOnly && isWanted(Target))
        .filter(mount => hostPathOf(mount) === null)
        .map(mount => [mount.Source ?? "", whyVolumeUnsaved(view, service, mount)] as const),
    ]);
    if (backup.before === null && hasVolatileDatabase(service.spec))
      reasons.set(volatilePlace(name), "it is in no named volume");
    return [...reasons].flatMap(([place, reason]) =>
      reason === null ? [] : { service: name, place, reason },
    );
  });
}
