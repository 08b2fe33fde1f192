import { groupBy } from "../../../base/group-by.ts";
import type { RestoreProgress } from "../../../model/answers/project-data.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { VolumeMove } from "../../../model/state/volume-rows.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import { restoreMovesOf, WAITS_FOR_PARTS } from "../../../model/volumes/project-restores.ts";
import { hostOf } from "../../../model/volumes/standbys.ts";
import { lossOf } from "../../../orchestrator/core/move-planner.ts";

/** The restores of a stack as users see them, the oldest first. */
export function restoresOf(view: StateView, stack: string): readonly RestoreProgress[] {
  const moves = restoreMovesOf(view, stack).toSorted((a, b) => a.createdAtMs - b.createdAtMs);
  return [...groupBy(moves, ({ project }) => project?.id ?? "")].map(([id, parts]) => {
    const release = releasesOf(view, stack).find(({ restored }) => restored?.id === id);
    const returnsTo = parts[0]?.project?.returnsTo;
    const keptAs = parts.flatMap(({ toId, asideNames = [] }) =>
      asideNames.filter(Boolean).map(name => `${hostOf(view, toId)}/${name}`),
    );
    return {
      id,
      ...(returnsTo && { returnsTo }),
      ...progressOf(view, parts),
      release: release?.number ?? 0,
      isUndoable: release?.dataBefore !== undefined,
      keptAs: keptAs.sort(),
    };
  });
}

/** Why a restore whose services are stopped does not go on, and what a user can do. Empty if it does. */
export function obstacleOf(view: StateView, parts: readonly VolumeMove[]): string {
  for (const move of parts.filter(({ phase, step }) => phase === "stopped" && step === "filled")) {
    const why = lossOf(view, move) || move.message;
    if (why !== "")
      return `${why}. It continues when that is fixed. To give up: swarmd volume cancel ${move.names[0]}`;
  }
  return "";
}

function progressOf(
  view: StateView,
  parts: readonly VolumeMove[],
): Pick<RestoreProgress, "state" | "text"> {
  const failed = parts.find(({ phase }) => phase === "failed");
  if (failed !== undefined)
    return { state: failed.isTorn ? "torn" : "failed", text: failed.message };
  const isOpen = parts.some(move => isUnderWay(move) || move.stopped?.length);
  return isOpen ? { state: "running", text: workOf(view, parts) } : { state: "done", text: "" };
}

function workOf(view: StateView, parts: readonly VolumeMove[]): string {
  if (!parts.some(isUnderWay)) return "starting the services";
  const unfilled = parts.filter(({ step }) => step === undefined);
  const bytes = unfilled.reduce((sum, move) => sum + move.bytes, 0);
  if (unfilled.length > 0) return `fetching ${formatBytes(bytes)}, while the services run`;
  const waiting = parts.find(
    ({ phase, message }) => phase === "copying" && message !== WAITS_FOR_PARTS,
  );
  if (waiting !== undefined) return waiting.message;
  if (parts.some(({ phase }) => phase === "copying" || phase === "stopping"))
    return "stopping the services";
  return obstacleOf(view, parts) || "replacing the data";
}
