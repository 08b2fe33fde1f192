import type { FileEntry } from "../../../src/model/node/file-entry.ts";
import type { PathState } from "../../../src/model/node/path-volumes.ts";
import {
  type FillTarget,
  NO_MANIFEST,
  namedPaths,
  planFill,
  replacedVolumeOf,
  SINGLE_FILE,
} from "../../../src/model/project-files/fill-plan.ts";

export interface FillChanges {
  /** For the plan. */
  readonly lines: readonly string[];
  /** The sent files that both the project and a container have changed. A mounted file is the empty path. */
  readonly conflicts: readonly string[];
  /** The files and links that are removed. */
  readonly removed: readonly string[];
}

/** What a fill does to a volume with this content. */
export function fillChanges(
  content: readonly PathState[],
  target: FillTarget,
  volume: string,
): FillChanges {
  const treeOf = (key: "sent" | "now"): Map<string, FileEntry> =>
    new Map(content.flatMap(({ path, [key]: entry }) => (entry ? [[path, entry] as const] : [])));
  const [sent, present] = [treeOf("sent"), treeOf("now")];
  const saved = `in volume ${replacedVolumeOf(volume)}`;
  // Without a record of what was sent, the host has compared no file.
  if (sent.size === 0 && present.size > 0) {
    const line = `adds its files to those of the volume, and saves any that it replaces ${saved}`;
    return { lines: [line], conflicts: [], removed: [] };
  }
  // The host has not looked into what containers have created.
  for (const [path, entry] of target.tree)
    if (entry.kind === "directory" && !sent.has(path) && present.has(path))
      present.set(path, entry);
  const plan = planFill({ ...NO_MANIFEST, sent }, present, target);
  const written = [...plan.writes].flatMap(([path, { kind }]) =>
    kind === "directory" ? [] : path,
  );
  const removed = plan.removals.filter(path => sent.get(path)?.kind !== "directory").reverse();
  const isFile = target.tree.size === 1 && target.tree.get(SINGLE_FILE)?.kind === "file";
  const named = (paths: readonly string[]): string => (isFile ? "the file" : namedPaths(paths));
  const advice = isFile
    ? "With :ro, the mount needs no volume"
    : "If that is data, list it in x-swarmd.data";
  const lists: readonly (readonly [string, readonly string[], string])[] = [
    ["adds", written.filter(path => !present.has(path)), ""],
    ["replaces", written.filter(path => present.has(path)), ""],
    [
      "saves the old version of",
      plan.untracked,
      `, which git did not track, ${saved}, which grows until you remove it. ${advice}`,
    ],
    ["removes", removed, ""],
    [
      "keeps",
      plan.stale,
      ", which this checkout lacks, and git did not track. To remove it, use swarmd compose exec",
    ],
    ["keeps a container's version of", plan.kept, ""],
  ];
  const lines = lists.flatMap(([verb, paths, why]) =>
    paths.length === 0 ? [] : `${verb} ${named(paths)}${why}`,
  );
  const conflicts = plan.kept.filter(path => sent.get(path)?.kind === "file");
  return { lines, removed, conflicts: conflicts.map(path => (isFile ? "" : path)) };
}
