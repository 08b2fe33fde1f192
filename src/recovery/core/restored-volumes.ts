import type { Task } from "../../model/state/rows.ts";
import { compareTaskStates, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import type { SlotVolume, VolumeMove } from "../../model/state/volume-rows.ts";
import { isHome } from "../../model/volumes/homes.ts";
import { isUnderWay } from "../../model/volumes/moves.ts";
import { readVolume } from "../../model/volumes/read-volume.ts";
import { slotVolumeId, volumesOfTask } from "../../model/volumes/slot-volumes.ts";
import { isKept, isSpread, usersOf } from "../../model/volumes/users.ts";

/**
 * Adjusts the volumes, moves and tasks of a recovered state. The old cluster may have kept running
 * after the state was saved, so the data may no longer be at the homes that the state names.
 *
 * Each row of a volume is one node's copy. The *home* is the copy that tasks use, and it is *unverified*
 * until its node has confirmed that. A *mark* is a note beside the data that says whether the copy is
 * current. Copies share a *lineage* if a move has made one from the other.
 */
export class RestoredVolumes {
  readonly #view: StateView;
  readonly #nowMs: number;
  /** The ids of the homes that the nodes must confirm. */
  readonly #unverified: ReadonlySet<string>;

  constructor(view: StateView, nowMs: number) {
    this.#view = view;
    this.#nowMs = nowMs;
    const homes = view.table("volumes").unordered().filter(isHome);
    const names = [...new Set(homes.map(({ name }) => name))].filter(name =>
      needsVerification(view, name),
    );
    const rows = names.flatMap(name => view.volumesNamed(name)).filter(isHome);
    this.#unverified = new Set(rows.map(({ id }) => id));
  }

  volume(row: SlotVolume): SlotVolume {
    // A former copy may have become the home since, so drop its mark and let it be marked again.
    const { mark, ...unmarked } = row;
    if (!isHome(row)) return unmarked;
    // A home that is already known to be outdated stays so.
    const isUnverified = this.#unverified.has(row.id) && readVolume(row).trust !== "outdated";
    // Drop the lineage, so that no move mistakes another copy for an older one and overwrites it.
    const { lineage, ...home } = row;
    return isUnverified ? { ...home, trust: "unverified" } : home;
  }

  /** Fails a move in progress. It may have finished since, and would then overwrite newer data. */
  move(row: VolumeMove): VolumeMove {
    if (!isUnderWay(row)) return row;
    const message = "the cluster was restored";
    // A move with a `project` restores that project's data, and may have replaced only some of its volumes.
    // `isTorn` keeps its services stopped.
    const partial = row.project ? { isTorn: true } : {};
    return { ...row, ...partial, phase: "failed", message, updatedAtMs: this.#nowMs };
  }

  /**
   * Shuts down a task that is starting with an unverified volume, because its node would start the
   * container without a check. The replacement task waits for the verification.
   */
  task(row: Task): Task {
    const { nodeId, desiredState, status } = row;
    const isStarting =
      compareTaskStates(status.state, "assigned") >= 0 &&
      compareTaskStates(status.state, "running") < 0;
    if (!isStarting || !isWanted(desiredState)) return row;
    const names = volumesOfTask(this.#view, row);
    const isUnverified = names.some(name => this.#unverified.has(slotVolumeId(nodeId, name)));
    return isUnverified ? { ...row, desiredState: "shutdown" } : row;
  }
}

/**
 * Whether the homes of this volume must be confirmed. Not if several replicas of a service mount it, because
 * their nodes and copies change all the time anyway, unless the volume ties them to one node (`isKept`).
 */
function needsVerification(view: StateView, name: string): boolean {
  // `slot` is null if all replicas of the service mount the volume.
  const hasSeveralReplicas = usersOf(view, name).some(
    user => user.slot === null && isSpread(user.service),
  );
  return !hasSeveralReplicas || isKept(view, name);
}
