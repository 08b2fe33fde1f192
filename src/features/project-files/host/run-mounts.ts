import { lstat, realpath } from "node:fs/promises";
import { join, posix } from "node:path";
import { orMissing, SwarmError } from "../../../base/errors.ts";
import type { Mount } from "../../../model/api/service-spec.ts";
import { isAtOrBelow, parentOf } from "../../../model/project-files/fill-plan.ts";
import { type RunFacts, runLayers } from "../../../worker/core/run-layers.ts";
import { Directory } from "./directory.ts";

export interface RunPlaces {
  /** The real paths of the volume and of the task's copy, with symbolic links resolved. */
  readonly volume: string;
  readonly copy: string;
  /** The targets of all mounts of the container. */
  readonly targets: readonly string[];
}

export function bind(Source: string, { Target = "", ReadOnly = false }: Mount): Mount {
  return { Type: "bind", Source, Target, ReadOnly };
}

/**
 * The mounts that replace a volume mount for a one-off task (`compose run`) whose files differ from the
 * volume's. The task has a copy of the volume with its own files (run-copies.ts). `runLayers` decides
 * which paths come from that copy and which from the volume, because a SQLite database must be opened in
 * the volume itself. This function turns those layers into mounts.
 */
export async function runMounts(
  mount: Mount,
  facts: RunFacts,
  { volume, copy, targets }: RunPlaces,
): Promise<readonly Mount[]> {
  // `top` and each *target* are paths in the container. Each `path` is relative to the volume.
  const { Target: top = "" } = mount;
  const targetOf = (path: string): string => posix.join(top, path.slice(facts.subpath.length));
  const inner = targets.filter(target => target !== top && isAtOrBelow(top, target));
  // A path is seen if it is in the mounted part of the volume, and no other mount covers it.
  const isSeen = (path: string): boolean =>
    isAtOrBelow(facts.subpath, path) && !inner.some(target => isAtOrBelow(target, targetOf(path)));
  const changes = facts.changes.filter(isSeen);
  const databases = facts.databases.filter(isSeen);
  const mounts: Mount[] = [];
  for (const { path, isCopy } of runLayers({ ...facts, changes, databases })) {
    const isTop = path === facts.subpath;
    const part = isTop ? mount : { ...mount, Target: targetOf(path) };
    const source = join(copy, path);
    const found = isCopy ? await orMissing(lstat(source)) : null;
    // The layer belongs to the volume, or the copy lacks its path.
    if (found === null) {
      const VolumeOptions = { ...mount.VolumeOptions, ...(path && { Subpath: path }) };
      // A file that was removed from the project stays visible, because a mount cannot hide a file.
      if (isTop || !isCopy) mounts.push({ ...part, VolumeOptions });
      continue;
    }
    // Check both ends of the bind mount: the Engine follows links in its source, and would create a
    // missing target in the volume.
    const isInside = isAtOrBelow(copy, source) && (await orMissing(realpath(source))) === source;
    if (isInside && (isTop || (await hasTarget(volume, path, found.isDirectory()))))
      mounts.push(bind(source, part));
    else if (isTop) return [mount];
    else {
      const database = databases.find(file => isAtOrBelow(parentOf(path), file));
      throw new SwarmError(
        "failed_precondition",
        `a one-off task cannot get the new ${path} beside the SQLite database ${database} of volume ` +
          `${mount.Source}: deploy it first with swarmd compose up, or use swarmd compose exec`,
      );
    }
  }
  return mounts;
}

async function hasTarget(volume: string, path: string, isDirectory: boolean): Promise<boolean> {
  const found = await Directory.use(volume, root =>
    root.below(parentOf(path), dir => dir.stat(posix.basename(path))),
  );
  return (isDirectory ? found?.isDirectory() : found?.isFile()) === true;
}
