import type { Remount } from "../answers/stack-request.ts";
import type { Mount, NamedSpec } from "../api/service-spec.ts";
import { isInAny } from "../project-files/fill-plan.ts";
import { withLabel, withMounts } from "../service/edit-spec.ts";
import { givenName } from "../service/options/cluster-image.ts";
import { DATA_LABEL } from "../service/options/data.ts";
import { filesOf, outranksLabel, splitRank } from "../service/options/project-files.ts";
import { readService } from "../service/read-service.ts";

/**
 * `compose up SERVICE` can change a project's files in a volume that other services also mount. Each task
 * writes the files that its own spec names into its volumes, so those services would bring the old files
 * back. This returns new specs with the new files for the affected services among `leftOut`. Jobs without a
 * schedule are skipped, because they get no new task unless their spec changes.
 *
 * @param leftOut - the project's services that the command does not deploy.
 * @param changed - the new specs of the services that it deploys.
 * @param remounts - the client's requests to replace a `Stale` mount of a left-out service with other
 * `Mounts`.
 */
export function withSharedFiles(
  leftOut: readonly NamedSpec[],
  changed: readonly NamedSpec[],
  remounts: readonly Remount[] = [],
): readonly NamedSpec[] {
  const isFilled = (mount: Mount): boolean => mount.Type === "volume" && filesOf(mount) !== null;
  const mounts = [
    ...remounts.flatMap(({ Mounts = [] }) => Mounts),
    ...changed.flatMap(spec => readService(spec).mounts),
  ];
  const newest = new Map(mounts.filter(isFilled).map(mount => [mount.Source, mount]));
  // Gives a mount the labels of the deployed mount of the same volume, which name the new files. Returns
  // the same object if the files are the same. The mount keeps its own `outranks` label, which decides
  // whose user owns the files, and is the only one that differs between the mounts of a volume.
  const renewed = (mount: Mount): Mount => {
    const other = isFilled(mount) ? newest.get(mount.Source) : undefined;
    if (other === undefined || filesOf(other) === filesOf(mount)) return mount;
    const { outranks } = splitRank(mount.VolumeOptions?.Labels);
    const Labels = { ...splitRank(other.VolumeOptions?.Labels).labels, ...outranksLabel(outranks) };
    return { ...mount, VolumeOptions: { ...mount.VolumeOptions, Labels } };
  };
  return leftOut.flatMap(deployed => {
    const spec = remounts
      .filter(({ Service }) => Service === deployed.Name)
      .reduce(remounted, deployed);
    const { isJob, schedule, mounts: present } = readService(spec);
    const isOutdated = present.some(mount => renewed(mount) !== mount);
    if ((isJob && !schedule) || (!isOutdated && spec === deployed)) return [];
    return withMounts(spec, present.map(renewed));
  });
}

/**
 * Applies a remount: new mounts in place of and below a stale one, which does not show what other services
 * write. The spec stays as it is if another release has replaced that mount since the client saw it.
 */
function remounted(spec: NamedSpec, { Stale = {}, Mounts = [] }: Remount): NamedSpec {
  const { mounts, labels, isGlobal } = readService(spec);
  const identity = ({ Target, Source = "", ReadOnly = false, VolumeOptions }: Mount): string =>
    JSON.stringify([Target, givenName(Source), ReadOnly, VolumeOptions?.Subpath ?? ""]);
  if (!mounts.some(mount => identity(mount) === identity(Stale))) return spec;
  const deeper = targetsBelow(Stale, mounts);
  const added = Mounts.filter(({ Target = "" }) => !isInAny(deeper, Target));
  const kept = mounts.filter(({ Target }) => !added.some(mount => mount.Target === Target));
  // As in each service of a project with volumes, the label keeps the tasks on the host of the data.
  const data = labels[DATA_LABEL] ?? (isGlobal ? undefined : "keep");
  return withLabel(withMounts(spec, [...kept, ...added]), DATA_LABEL, data);
}

/** The targets that are longer than this mount's, and so may lie inside it. */
function targetsBelow({ Target: top = "" }: Mount, mounts: readonly Mount[]): readonly string[] {
  return mounts.map(({ Target = "" }) => Target).filter(target => target.length > top.length);
}
