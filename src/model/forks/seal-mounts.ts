import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { hostPathOf, isOfTheSystem, writtenPaths } from "../service/host-paths.ts";
import { powerOfMount } from "../service/host-power.ts";
import type { Fork } from "../state/fork-rows.ts";
import { STACK_LABEL } from "../state/stack-names.ts";
import { cleanPath, isInside } from "../text/clean-path.ts";
import { directoryName, isDirectory, readDirectory } from "../volumes/directories.ts";
import { staysReadOnly } from "./escapes.ts";
import { forkedVolumeName } from "./fork.ts";

/**
 * Gives a fork storage of its own. A *root* is a directory of the host for which the fork has a volume. A
 * mount of a path in a root gets that part of the volume.
 */

function outermost(paths: readonly string[]): readonly string[] {
  const all = [...new Set(paths)].sort();
  return all.filter(path => !all.some(other => other !== path && isInside(other, path)));
}

function copiedRoots({ volumes }: Fork): readonly string[] {
  return outermost(
    volumes.flatMap(({ from }) => (isDirectory(from) ? readDirectory(from).path : [])),
  );
}

/** The directories that were copied, and then the others to which these services write, which start empty. */
export function rootsOf(fork: Fork, writers: readonly ServiceSpec[]): readonly string[] {
  const copied = copiedRoots(fork);
  const others = writers
    .flatMap(writtenPaths)
    .map(({ path }) => path)
    .filter(path => !isOfTheSystem(path) && !staysReadOnly(path))
    .filter(path => !copied.some(root => isInside(root, path)));
  return [...copied, ...outermost(others)];
}

/** Other options of the driver name a device or a server, which production's volume has too. */
function hasOwnStorage(mount: Mount): boolean {
  const { Options = {} } = mount.VolumeOptions?.DriverConfig ?? {};
  const isInMemory = Options["type"] === "tmpfs" && powerOfMount(mount).length === 0;
  return isInMemory || Object.keys(Options).length === 0;
}

export function isSealedMount(mount: Mount, fork: Fork): boolean {
  if (mount.Type !== "bind") return hasOwnStorage(mount);
  const path = cleanPath(mount.Source ?? "");
  return mount.ReadOnly === true && !copiedRoots(fork).some(root => isInside(root, path));
}

/** The mounts of a service that has the fork's names already, and that cannot escape. */
export function sealMounts(
  mounts: readonly Mount[],
  fork: Fork,
  roots: readonly string[],
): readonly Mount[] {
  return mounts.flatMap(mount => {
    const source = hostPathOf(mount);
    if (source === null) return withOwnStorage(mount);
    const { Target = "", ReadOnly = false, VolumeOptions } = mount;
    const path = cleanPath(`${source}/${VolumeOptions?.Subpath ?? ""}`);
    const isRead = ReadOnly || staysReadOnly(path);
    const root = roots.find(other => isInside(other, path)) ?? (isRead ? undefined : path);
    const own =
      root === undefined
        ? readOnlyBind(mount, path)
        : partOfCopy({ Target, ReadOnly }, fork, root, path);
    // A directory above a root would show production's data there, or none.
    const deeper = mounts
      .map(other => other.Target ?? "")
      .filter(other => other.length > Target.length);
    const nested = roots
      .filter(inner => inner !== path && isInside(path, inner))
      .map(inner => ({ inner, at: cleanPath(`${Target}/${inner.slice(path.length)}`) }))
      .filter(({ at }) => !deeper.some(other => isInside(other, at)))
      .map(({ inner, at }) => partOfCopy({ Target: at, ReadOnly }, fork, inner, inner));
    return [own, ...nested];
  });
}

function readOnlyBind({ Target = "", BindOptions }: Mount, Source: string): Mount {
  const options = BindOptions?.CreateMountpoint && { BindOptions: { CreateMountpoint: true } };
  return { Type: "bind", Source, Target, ReadOnly: true, ...options };
}

function partOfCopy(
  { Target = "", ReadOnly }: Mount,
  fork: Fork,
  root: string,
  path: string,
): Mount {
  const Source = forkedVolumeName(fork, directoryName(fork.of, root));
  const Subpath = path.slice(root.length + 1);
  // Like the directory, the volume hides the files of the image.
  const VolumeOptions = {
    NoCopy: true,
    Labels: { [STACK_LABEL]: fork.id },
    ...(Subpath !== "" && { Subpath }),
  };
  return { Type: "volume", Source, Target, ...(ReadOnly && { ReadOnly }), VolumeOptions };
}

function withOwnStorage(mount: Mount): Mount {
  const { DriverConfig: _, ...VolumeOptions } = mount.VolumeOptions ?? {};
  return hasOwnStorage(mount) ? mount : { ...mount, VolumeOptions };
}
