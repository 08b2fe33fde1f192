import type { Node } from "../../../model/state/rows.ts";
import { isSupported } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume, VolumeMark } from "../../../model/state/volume-rows.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import { readVolume } from "../../../model/volumes/read-volume.ts";
import { mayBeOutdatedHome } from "../../../model/volumes/trust.ts";

/**
 * Decides which marks the nodes still have to write. A *mark* is a small file next to a volume's data. It
 * says whether that copy is the home or was left, and since which index of the state. After a restore of
 * an older cluster state, the marks show which copy is really the newest (docs/design/volumes.md).
 */

export interface DueMark {
  readonly volume: SlotVolume;
  readonly mark: VolumeMark;
}

/** Whether the node can write marks now. One of a distant release gets them after its upgrade. */
function takesMarks(node: Node | undefined): boolean {
  return node?.status.state === "ready" && isSupported(node) && !node.description?.isEngineLost;
}

/**
 * The marks to write, by node id. A volume whose home is unverified or outdated keeps its marks, because
 * they are the evidence. A volume that is being moved gets its marks after the move.
 */
export function dueMarks(view: StateView): ReadonlyMap<string, readonly DueMark[]> {
  const volumes = view.table("volumes").unordered();
  const moves = view.table("moves").unordered().filter(isUnderWay);
  const held = new Set([
    ...volumes.filter(mayBeOutdatedHome).map(({ name }) => name),
    ...moves.flatMap(({ names }) => names),
  ]);
  const due = volumes.flatMap(volume => {
    const { state, trust } = readVolume(volume);
    const isLeft = state !== "home";
    if (volume.mark?.isLeft === isLeft || state === "remote" || held.has(volume.name)) return [];
    if (!takesMarks(view.table("nodes").get(volume.nodeId))) return [];
    // A verified home gets index 0: its age is unknown, so it must not outrank a host that returns later.
    return { volume, mark: { isLeft, index: trust === "verified" ? 0 : view.index } };
  });
  return Map.groupBy(due, ({ volume }) => volume.nodeId);
}
