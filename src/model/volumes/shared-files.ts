import type { Mount, NamedSpec } from "../api/service-spec.ts";
import { PATH_LABEL } from "../project-files/file-traits.ts";
import { isInAny } from "../project-files/fill-plan.ts";
import { withMounts } from "../service/edit-spec.ts";
import { filesOf, outranksLabel, splitRank } from "../service/options/project-files.ts";
import { readService } from "../service/read-service.ts";

/**
 * `compose up SERVICE` can change files in a volume that other services also mount. A task fills its
 * volumes from its own spec, so those services would bring the old files back. This returns new specs,
 * with the new files, for the affected services among `leftOut`. Jobs without a schedule are skipped,
 * because they get no new task unless their spec changes.
 *
 * @param leftOut - the project's services that the command does not deploy.
 * @param changed - the new specs of the services that it deploys.
 */
export function withSharedFiles(
  leftOut: readonly NamedSpec[],
  changed: readonly NamedSpec[],
): readonly NamedSpec[] {
  const isFilled = (mount: Mount): boolean => mount.Type === "volume" && filesOf(mount) !== null;
  const mounts = changed.flatMap(spec => readService(spec).mounts);
  const newest = new Map(mounts.filter(isFilled).map(mount => [mount.Source, mount]));
  const wholeVolumeMounts = mounts.filter(
    mount => pathOf(mount) !== null && !mount.VolumeOptions?.Subpath,
  );
  const volumes = [...new Map(wholeVolumeMounts.map(mount => [mount.Source, mount])).values()];
  // The mount with the labels of the deployed one, which name the new files. It keeps its own `outranks`
  // label, the only one that differs between mounts of a volume. Returns the same object if the files are the
  // same.
  const renewed = (mount: Mount): Mount => {
    const other = isFilled(mount) ? newest.get(mount.Source) : undefined;
    if (other === undefined || filesOf(other) === filesOf(mount)) return mount;
    const { outranks } = splitRank(mount.VolumeOptions?.Labels);
    const Labels = { ...splitRank(other.VolumeOptions?.Labels).labels, ...outranksLabel(outranks) };
    return { ...mount, VolumeOptions: { ...mount.VolumeOptions, Labels } };
  };
  return leftOut.flatMap(spec => {
    const { isJob, schedule, mounts: present } = readService(spec);
    const outdated = present.filter(mount => renewed(mount) !== mount);
    if ((isJob && !schedule) || outdated.length === 0) return [];
    const inner = outdated.flatMap(outer => innerMounts(outer, present, volumes));
    return withMounts(spec, [...present.map(renewed), ...inner]);
  });
}

/** The path of the project that a mount of a volume shows, such as `./conf`. */
function pathOf({ VolumeOptions: { Labels, Subpath = "" } = {} }: Mount): string | null {
  const path = Labels?.[PATH_LABEL];
  return path === undefined ? null : joined(path, Subpath);
}

function joined(directory: string, path: string): string {
  return `${directory.replace(/\/$/, "")}/${path}`.replace(/\/$/, "");
}

/**
 * The mounts that a service lacks below its mount `outer`. For example, if `./app/uploads` gets a volume
 * of its own, the volume of `./app` has only an empty directory there, so each service that mounts `./app`
 * needs the new volume too.
 */
function innerMounts(
  outer: Mount,
  present: readonly Mount[],
  volumes: readonly Mount[],
): readonly Mount[] {
  const path = pathOf(outer);
  const { Target: top = "", ReadOnly } = outer;
  const deeper = present
    .map(({ Target = "" }) => Target)
    .filter(target => target.length > top.length);
  return volumes.flatMap(({ ReadOnly: _other, ...inner }) => {
    const innerPath = pathOf(inner) ?? "";
    if (path === null || !innerPath.startsWith(`${path}/`)) return [];
    const Target = joined(top, innerPath.slice(path.length + 1));
    // Skip a target that a deeper mount of the service already covers, or that may lie outside `outer`.
    if (isInAny(deeper, Target) || Target.split("/").includes("..")) return [];
    const Labels = splitRank(inner.VolumeOptions?.Labels).labels;
    const VolumeOptions = { ...inner.VolumeOptions, Labels };
    return { ...inner, Target, VolumeOptions, ...(ReadOnly && { ReadOnly }) };
  });
}
