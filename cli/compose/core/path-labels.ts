import {
  ACCESS_LABEL,
  CHECKOUT_LABEL,
  CODE_LABEL,
  DATA_PATHS_LABEL,
  IGNORED_LABEL,
  PATH_LABEL,
  pathsIn,
} from "../../../src/model/project-files/file-traits.ts";
import { isInAny } from "../../../src/model/project-files/fill-plan.ts";
import { FILES_LABEL } from "../../../src/model/service/options/project-files.ts";
import type { ProjectPath } from "./project-paths.ts";
import type { ReadyImage } from "./sources.ts";

type Labels = Readonly<Record<string, string>>;

/**
 * The labels stay as they are deployed unless something is new. So a checkout without git, or without the
 * owners that another one has set, changes nothing.
 */
export function pathLabels(
  path: ProjectPath,
  files: Pick<ReadyImage, "image" | "labels"> | null,
): Labels {
  const { is, subpath, deployed } = path;
  const labels: Record<string, string> = {
    ...path.labels,
    ...files?.labels,
    ...(files && { [FILES_LABEL]: files.image }),
  };
  const old = deployed.find(mount =>
    is === "kept"
      ? mount.image === null && mount.subpath === subpath
      : mount.image !== null && mount.image === (files?.image ?? mount.image),
  )?.labels;
  // STORED(0.3): its mounts have none of these labels.
  const isNew = (key: string): boolean =>
    old?.[PATH_LABEL] !== undefined && key in labels && labels[key] !== old[key];
  if (old === undefined) return labels;
  const isHeld = is !== "kept" && files === null;
  // STORED(0.5): its mounts get the ignored folders only together with other files.
  const hasChanged =
    [ACCESS_LABEL, DATA_PATHS_LABEL].some(isNew) ||
    releasesFiles(path, old, labels) ||
    (isNew(CHECKOUT_LABEL) && hasLeftFiles(path, labels));
  return isHeld || !hasChanged ? old : labels;
}

/** Whether the volume still has files of this checkout, which another one has deployed without. */
export function hasLeftFiles(volume: Pick<ProjectPath, "leftBy"> | null, labels: Labels): boolean {
  return volume?.leftBy?.includes(labels[CHECKOUT_LABEL] ?? "") === true;
}

/** Whether the new labels let the volume have a file that the old ones withhold. */
function releasesFiles({ ignored }: ProjectPath, old: Labels, labels: Labels): boolean {
  const [was, is] = [withholds(old), withholds(labels)];
  return [...(ignored?.untracked.keys() ?? [])].some(path => was(path) && !is(path));
}

function withholds(labels: Labels): (path: string) => boolean {
  const [folders, code] = [pathsIn(labels, IGNORED_LABEL), pathsIn(labels, CODE_LABEL)];
  return path => isInAny(folders, path) && !isInAny(code, path);
}
