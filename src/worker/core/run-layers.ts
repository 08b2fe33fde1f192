import { isAtOrBelow, parentOf } from "../../model/project-files/fill-plan.ts";

/**
 * A one-off task (`compose run`) may have newer project files than the volume of its service. It then gets
 * a copy of the volume, and this file decides which paths it mounts from the copy and which from the
 * volume itself. A directory with a database always comes from the volume: SQLite keeps its journal beside
 * the database, and a second journal in the copy would corrupt it.
 *
 * For example, with a change in `src/a.py` and the database `data/app.db`, the task mounts the copy, and
 * `data` from the volume on top of it.
 */

export interface RunFacts {
  /** The part of the volume that is mounted. All paths are relative to the volume. */
  readonly subpath: string;
  /** Where the task's files differ from those of the volume. */
  readonly changes: readonly string[];
  readonly databases: readonly string[];
  /** Whether the Engine can mount a part of a volume. */
  readonly hasSubpaths: boolean;
}

/** One mount: a path, from the copy or from the volume itself. */
export interface RunLayer {
  readonly path: string;
  readonly isCopy: boolean;
}

function withParents(paths: readonly string[]): ReadonlySet<string> {
  const all = new Set(paths);
  // The loop also visits the paths that it adds.
  for (const path of all) all.add(parentOf(path));
  return all;
}

/**
 * Returns the mounts in order. The first is the subpath itself, and later ones cover parts of earlier
 * ones.
 */
export function runLayers({ subpath, changes, databases, hasSubpaths }: RunFacts): RunLayer[] {
  const databaseDirs = databases.map(parentOf);
  const changedPaths = withParents(changes);
  const aboveDatabases = withParents(databaseDirs);
  // An Engine without subpaths cannot mount a database's directory alone, so its parents stay with it.
  const fromVolume = hasSubpaths ? new Set(databaseDirs) : aboveDatabases;
  const isCopy = (path: string): boolean => changedPaths.has(path) && !fromVolume.has(path);
  const differsFromParent = (path: string): boolean => isCopy(path) !== isCopy(parentOf(path));
  return [...new Set([subpath, ...changedPaths, ...aboveDatabases])]
    .filter(path => isAtOrBelow(subpath, path))
    .filter(path => path === subpath || differsFromParent(path))
    .sort()
    .map(path => ({ path, isCopy: isCopy(path) }));
}
