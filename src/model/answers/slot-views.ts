import { MS_PER_S } from "../../base/units.ts";
import type { VolumeSize } from "../node/volume-work.ts";
import type { MovePhase, VolumeMove } from "../state/volume-rows.ts";
import { duration } from "../text/durations.ts";

/**
 * The API's answers about local volumes: where they are, their standbys, their moves between nodes, and
 * the replicas that they tie to a node (docs/design/volumes.md).
 */

/** One copy of a local volume, on one node. */
export interface VolumeView {
  readonly name: string;
  readonly nodeId: string;
  readonly hostname: string;
  /** A service that uses the volume, or the last one that did. Empty if none ever has. */
  readonly service: string;
  readonly slot: number;
  /**
   * `in use`: tasks use this copy. `left`: no task does. `left behind`: no task does, because they have
   * started on another node without it.
   */
  readonly state: "in use" | "left" | "left behind";
  /**
   * For a `left` volume: set if no other copy has replaced it, so a service that is created again gets it.
   */
  readonly isLatest?: true;
  readonly standby?: StandbyView;
  /** Whether it has writes that its standby lacked at a failover. Then no clean-up may remove it. */
  readonly hasLostWrites?: boolean;
}

/** A *standby*: a copy of a volume on another node that is updated every few seconds, for a failover. */
export interface StandbyView {
  /** Empty until the first copy has arrived. */
  readonly hostname: string;
  /** The time of its data. */
  readonly atMs: number;
  /** Whether the volume fails over by itself. */
  readonly isArmed: boolean;
  /** When the copy was last found to equal the original. Absent if nothing shows that it does. */
  readonly verifiedAtMs?: number;
  /** When it last failed over, and the time of the data with which it continued. */
  readonly failover?: { readonly atMs: number; readonly dataAtMs: number };
}

/** Such as `m2, 4 s behind, verified 2 d 5 h ago`. Empty for a volume without a standby. */
export function standbyText(standby: StandbyView | undefined, nowMs: number): string {
  if (standby === undefined) return "";
  if (standby.hostname === "") return "none yet";
  const seconds = Math.max(0, Math.round((nowMs - standby.atMs) / MS_PER_S));
  const { hostname, isArmed, verifiedAtMs } = standby;
  const verified =
    verifiedAtMs === undefined ? "not verified" : `verified ${duration(nowMs - verifiedAtMs)} ago`;
  return `${hostname}, ${seconds} s behind${isArmed ? "" : ", not armed"}, ${verified}`;
}

/** A row of the list of all volumes. */
export interface VolumeDetails extends VolumeView {
  /**
   * What the volume's tasks do if its node is down:
   * - `stateful`, `kept`: they wait for the node.
   * - `plain`: they start elsewhere without the data, with a warning.
   * - `disposable`: they start elsewhere without a warning.
   * - `pinned`: like `plain`, but no other node can run them.
   */
  readonly data: "stateful" | "kept" | "plain" | "pinned" | "disposable";
  /** The services that mount a volume of this name. */
  readonly users: readonly string[];
  /** Null if the node has not measured it in time. */
  readonly size: VolumeSize | null;
}

/** Whether tasks would start elsewhere without this volume if its node were drained. */
export function canBeLeftBehind({ state, data }: VolumeView & Partial<VolumeDetails>): boolean {
  return state === "in use" && data === "plain";
}

export function leftBehindText({
  name,
  hostname,
  service,
  users = [],
}: VolumeView & Partial<VolumeDetails>): string {
  return (
    `volume ${name} stays behind on ${hostname}, ` +
    `and ${users.join(", ") || service} will start elsewhere without its data. ` +
    `Take it along (swarmd node drain --move-data ${hostname}), ` +
    "or let the tasks wait (service label swarmd.data=keep)"
  );
}

/** Tells the copy that a returning service gets from an outdated one. */
export function stateText({ state, isLatest }: VolumeView): string {
  return state === "left" && isLatest ? "left (latest data)" : state;
}

export function dataText(data: VolumeDetails["data"]): string {
  return data === "plain" || data === "pinned" ? "not kept" : data;
}

/** A move that would start. */
export interface MoveOffer {
  readonly kind: VolumeMove["kind"];
  readonly volumes: readonly string[];
  /** Host names. `from` is empty unless the kind is `move`. */
  readonly from: string;
  readonly to: string;
  readonly bytes: number;
  /** The services whose tasks stop for it. */
  readonly services: readonly string[];
}

export interface PlannedMove extends MoveOffer {
  /** Empty if it was only planned. */
  readonly id: string;
  /**
   * A move copies while the tasks run, then stops them, and copies what has changed. This is about how long
   * that last copy takes if all files have changed.
   */
  readonly lastCopyMs: number;
  /** The longest stop grace period that its services set, or 0. */
  readonly stopGraceMs: number;
  /** The volumes of which the target has an old copy from an earlier move. That copy is overwritten. */
  readonly replaced: readonly string[];
}

export interface MoveView extends MoveOffer {
  readonly id: string;
  readonly phase: MovePhase;
  readonly copiedBytes: number;
  /** Why it has failed, or what it waits for. */
  readonly message: string;
  /** The volumes in which the target sets its earlier data aside. Present once it is told to replace data. */
  readonly keptAs?: readonly string[];
}

/**
 * A replica (a *slot*) that can run only on one node, because its volumes or its last container are there.
 */
export interface SlotTie {
  /** `SERVICE.SLOT` */
  readonly replica: string;
  readonly nodeId: string;
  readonly hostname: string;
  /**
   * Its volumes on that node. They stay there if `swarmd service release` lets the replica start elsewhere.
   */
  readonly volumes: readonly string[];
  /** Whether the node is down, and may still run a container of the slot. */
  readonly mayRun: boolean;
}

export function replicaName(service: string, slot: number): string {
  return `${service}.${slot}`;
}
