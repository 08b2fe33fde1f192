import type { RestoreProgress } from "../../../model/answers/project-data.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { RestorePhase, VolumeMove } from "../../../model/state/volume-rows.ts";
import { type Restore, readRestores } from "../../../model/volumes/project-restores.ts";
import { hostOf } from "../../../model/volumes/standbys.ts";
import { lossOf } from "../../../orchestrator/core/move-planner.ts";

/**
 * Describes the restores of a project for the API and for `swarmd status`. A restore consists of one move,
 * called a *part*, for each node that has volumes of the project (docs/design/undo.md).
 */

/**
 * The state that the API shows for each phase. `torn` is a restore that has failed half-way, and
 * `accepted` is such a restore after a user has accepted its mixed data.
 */
const STATES: Readonly<Record<RestorePhase, RestoreProgress["state"]>> = {
  fetching: "running",
  waiting: "running",
  stopping: "running",
  replacing: "running",
  starting: "running",
  done: "done",
  failed: "failed",
  torn: "torn",
  accepted: "failed",
};

/** The restores of a stack as users see them, the oldest first. */
export function restoresOf(view: StateView, stack: string): readonly RestoreProgress[] {
  return readRestores(view, stack).map(restore => {
    const { id, parts, phase, returnsTo } = restore;
    const release = releasesOf(view, stack).find(({ restored }) => restored?.id === id);
    const replaced = release?.dataBefore;
    // The volumes in which the replaced data was set aside. A volume without data has an empty name here.
    const keptAs = parts.flatMap(({ toId, asideNames = [] }) =>
      asideNames.filter(Boolean).map(name => `${hostOf(view, toId)}/${name}`),
    );
    return {
      id,
      ...(returnsTo && { returnsTo }),
      atMs: restore.atMs,
      state: STATES[phase],
      phase,
      text: restoreText(view, restore),
      ...(replaced && { undo: { release: replaced.release, atMs: replaced.atMs } }),
      release: release?.number ?? 0,
      keptAs: keptAs.sort(),
    };
  });
}

/** Why a restore whose services are stopped is stuck, and what a user can do. Null if it is not stuck. */
export function whyStalled(view: StateView, parts: readonly VolumeMove[]): string | null {
  // These parts have fetched their data, but have not installed it yet.
  for (const move of parts.filter(({ phase, step }) => phase === "stopped" && step === "filled")) {
    const why = lossOf(view, move) ?? move.message;
    if (why !== "")
      return `${why}. It continues when that is fixed. To give up: swarmd volume cancel ${move.names[0]}`;
  }
  return null;
}

/** What the restore does or waits for, or why it has failed. */
export function restoreText(view: StateView, { phase, parts }: Restore): string {
  const [first] = parts;
  switch (phase) {
    case "fetching": {
      // A part gets its first `step` when it has fetched its data.
      const bytes = parts.reduce((sum, move) => sum + (move.step ? 0 : move.bytes), 0);
      return `fetching ${formatBytes(bytes)}, while the services run`;
    }
    case "waiting":
    case "stopping":
      return first.waitsFor ? first.message : "stopping the services";
    case "replacing":
      return whyStalled(view, parts) ?? "replacing the data";
    case "starting":
      return "starting the services";
    default:
      return parts.find(move => move.phase === "failed")?.message ?? "";
  }
}
