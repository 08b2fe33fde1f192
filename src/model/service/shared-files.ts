import type { Mount, NamedSpec } from "../api/service-spec.ts";
import { filesOf, outranksLabel, splitRank } from "./options/project-files.ts";
import { readService } from "./read-service.ts";

/**
 * A task fills its volumes with the files that its spec names. So a service that a deployment leaves out
 * would bring back the old ones with its next task. Returns the specs of such services with the new files.
 * A job without a schedule is not among them: it gets no further task, unless its spec changes.
 */
export function withSharedFiles(
  leftOut: readonly NamedSpec[],
  changed: readonly NamedSpec[],
): readonly NamedSpec[] {
  const isFilled = (mount: Mount): boolean => mount.Type === "volume" && filesOf(mount) !== null;
  const filled = changed.flatMap(spec => readService(spec).mounts.filter(isFilled));
  const newest = new Map(filled.map(mount => [mount.Source, mount]));
  const renewed = (mount: Mount): Mount => {
    const other = isFilled(mount) ? newest.get(mount.Source) : undefined;
    if (other === undefined || filesOf(other) === filesOf(mount)) return mount;
    const { outranks } = splitRank(mount.VolumeOptions?.Labels);
    const Labels = { ...splitRank(other.VolumeOptions?.Labels).labels, ...outranksLabel(outranks) };
    return { ...mount, VolumeOptions: { ...mount.VolumeOptions, Labels } };
  };
  return leftOut.flatMap(spec => {
    const { isJob, schedule } = readService(spec);
    const container = spec.TaskTemplate?.ContainerSpec;
    const present = container?.Mounts ?? [];
    const Mounts = present.map(renewed);
    if ((isJob && !schedule) || Mounts.every((mount, i) => mount === present[i])) return [];
    const ContainerSpec = { ...container, Mounts };
    return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
  });
}
