import type { Fork } from "../../model/state/fork-rows.ts";
import { currentNumber, releasesOf } from "../../model/state/releases.ts";
import type { StateView } from "../../model/state/view.ts";
import { backupOf } from "../../model/volumes/backups.ts";
import { isDirectory } from "../../model/volumes/directories.ts";
import { whyHeld } from "../../model/volumes/holds.ts";
import { whyMoving } from "../../model/volumes/moves.ts";
import { isKeptByLabel } from "../../model/volumes/users.ts";
import { backupPolicyOf } from "../backups/core/policy.ts";
import type { WorkItem } from "../backups/core/schedule.ts";
import { nodesOfSource, pausedTogether } from "../backups/core/sources.ts";

/** Where and when a fork can copy the present data of production. A *source* is a volume or a directory. */

/** Why the source may have the wrong data, or null. */
export function whyUnfitSource(view: StateView, name: string): string | null {
  if (isKeptByLabel(view, name) && nodesOfSource(view, name).length > 1)
    return `several nodes have volume ${name}: choose one with swarmd volume use`;
  return whyHeld(view, [name], "backup");
}

/** By source: the node that has its present data. It may have moved since the plan. */
export function presentSources(view: StateView, { volumes }: Fork): ReadonlyMap<string, string> {
  return new Map(
    volumes.flatMap(({ from, source }) => {
      if (!("nodeId" in source)) return [];
      const homes = nodesOfSource(view, from);
      const [home = source.nodeId] = homes.includes(source.nodeId) ? [] : homes;
      return [[from, home] as const];
    }),
  );
}

/** Splits the sources as a backup does, so that no container is paused for longer. */
export function partsOf(
  view: StateView,
  sources: ReadonlyMap<string, string>,
): readonly WorkItem[] {
  const left = new Map(sources);
  const directories = [...sources.keys()].filter(isDirectory);
  const pauses = (name: string): boolean => backupPolicyOf(view, name).pauseLimitMs > 0;
  return [...sources].flatMap(([first, nodeId]) => {
    if (!left.has(first)) return [];
    const joins = (name: string): boolean =>
      left.get(name) === nodeId && pauses(name) === pauses(first);
    const names = pausedTogether(view, first, directories, joins);
    for (const name of names) left.delete(name);
    return { kind: "backup", names, nodeId, blocker: null };
  });
}

/** What the copy must wait for, or null. */
export function whyBusy(view: StateView, fork: Fork): string | null {
  const names = fork.volumes.map(({ from }) => from);
  const backedUp = names.find(name => backupOf(view, name)?.run);
  if (backedUp !== undefined) return `${backedUp} is being backed up`;
  // Two copies of one volume would interrupt each other, so they take turns by name.
  const rival = view
    .table("forks")
    .unordered()
    .find(
      other =>
        other.state === "copying" &&
        other.id < fork.id &&
        names.some(name => presentSources(view, other).has(name)),
    );
  return rival === undefined ? whyMoving(view, names) : `fork ${rival.id} is copying the same data`;
}

/** Why the present data may not fit the fork's release any more, or null. */
export function whyOutdated(view: StateView, { of, release }: Fork): string | null {
  const last = releasesOf(view, of).at(-1);
  if (currentNumber(view, of) === release && last?.state !== "deploying") return null;
  return `${of} has got another release during the copy: repeat the command`;
}

/** The ids of the moves and restores of the sources, also of those that have ended. */
export function movesOf(view: StateView, { volumes }: Fork): readonly string[] {
  return view
    .table("moves")
    .unordered()
    .filter(({ names }) => volumes.some(({ from }) => names.includes(from)))
    .map(({ id }) => id);
}
