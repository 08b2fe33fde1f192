import type { VolumeFields } from "../state/volume-rows.ts";

/** Interprets the stored record of a volume's copy on one node, whose fields encode its state indirectly. */

/**
 * What the node's copy is to the cluster:
 * - `home`: tasks use it.
 * - `moved`: an older state of the home, left by a move. A later move may replace it.
 * - `left`: tasks no longer use it, and it may have data that the home lacks.
 * - `remote`: the node mounts the volume from elsewhere, so no node is its home.
 */
export type VolumeState = "home" | "moved" | "left" | "remote";

/** A volume's owner is stateful, has `swarmd.data=keep` (`kept`), or has no such label (`plain`). */
export type OwnerKind = "stateful" | "kept" | "plain";

/**
 * Whether a home has the newest data:
 * - `certain`: the cluster has chosen it itself. This is also the value of all other states.
 * - `unverified`: it comes from a restored state, and the nodes are still to be asked.
 * - `verified`: no node that has answered has a newer copy. Nodes that connect later are asked too.
 * - `outdated`: it was left after that state was saved, or another copy may be newer.
 */
export type Trust = "certain" | "unverified" | "verified" | "outdated";

export interface VolumeRecord {
  readonly state: VolumeState;
  /** Null for a remote volume. */
  readonly owner: OwnerKind | null;
  /** An id that copies share if moves made them from one another. Null if it has none. */
  readonly lineage: string | null;
  /** The id of the last task of the owner's slot that had a container when the copy was left, or null. */
  readonly releasedTask: string | null;
  readonly trust: Trust;
  /** The id of the node with a newer copy than this home. Null if none is known. */
  readonly newerOn: string | null;
}

/** Interprets the row of a volume. All other code learns the row's meaning from this function. */
export function readVolume(row: VolumeFields): VolumeRecord {
  const { kind = "stateful", trust = "certain" } = row;
  const state = stateOf(row);
  return {
    state,
    owner: kind === "remote" ? null : kind,
    lineage: row.lineage || null,
    releasedTask: row.releasedTask || null,
    trust: state === "home" ? trust : "certain",
    newerOn: state === "home" ? row.newerOn || null : null,
  };
}

function stateOf({ kind, releasedTask, lineage }: VolumeFields): VolumeState {
  if (kind === "remote") return "remote";
  // `releasedTask` is null for a home. Any string, even an empty one, means that the copy was left.
  if (releasedTask === null) return "home";
  return lineage ? "moved" : "left";
}

/** The fields of a row in the state `home`. */
export const AS_HOME = { releasedTask: null } as const;

/** The fields of a row in the state `left`, or `moved` if it has a lineage. */
export const AS_LEFT = { releasedTask: "" } as const;

/** The fields of a row in the state `remote`. */
export const AS_REMOTE = { kind: "remote", releasedTask: "" } as const;

/** The fields of a row with such an owner. */
export function ownedBy(owner: OwnerKind): Pick<VolumeFields, "kind"> {
  return owner === "stateful" ? {} : { kind: owner };
}
