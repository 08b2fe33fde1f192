import type { RowMeta } from "./row-meta.ts";

/** Rounds that build on each other. A comparison of one of them holds for the later ones. */
export interface CopyChain {
  /** Of its first round. */
  readonly id: string;
  /** Of its two nodes. After an unclean boot of either, a new chain begins. */
  readonly epochs: string;
  /** When a round last had the same files on both nodes. */
  readonly verifiedAtMs?: number;
  /** One had not, so a whole copy must replace them. */
  readonly differs?: true;
}

/** A snapshot of all volumes of a standby, which another node has on its disk. */
export interface StandbyCopy {
  readonly nodeId: string;
  /** Of that node, to recognize the host if it joins again. */
  readonly hostname: string;
  /** The id of the round that made it. */
  readonly round: string;
  /** The snapshot has all that was written before this time of the leader. */
  readonly atMs: number;
  /** COMPAT(0.4): absent if the leader or one of the nodes is of that release. */
  readonly chain?: CopyChain;
  /** What the snapshot leaves out of the volumes. */
  readonly omitted?: string;
  /** The home lacks this snapshot for a known reason, and not because its disk has gone back in time. */
  readonly isDetached?: true;
  /** The home has sent it at its shutdown. Read it with `hasAllWrites`. */
  readonly isLast?: true;
}

/** The index of the last round that this state has let a node have. */
export interface SentRounds {
  readonly nodeId: string;
  readonly hostname: string;
  readonly index: number;
}

export interface Failover {
  readonly atMs: number;
  /** `atMs` of the copy that became the home. */
  readonly dataAtMs: number;
  /** The old home. It has the later writes. */
  readonly fromId: string;
  readonly toId: string;
  readonly names: readonly string[];
  /** The names of the volumes on the old home, once that node has returned. */
  readonly keptAs?: readonly string[];
  /** The old home had shut down, and had sent all its writes. */
  readonly isLossless?: true;
}

/** Volumes that belong together, and their copy on another node (docs/design/standby.md). */
export interface Standby extends RowMeta {
  /** Sorted. */
  readonly names: readonly string[];
  readonly homeId: string;
  readonly copy: StandbyCopy | null;
  /** The other nodes that may have snapshots. */
  readonly nodeIds: readonly string[];
  /** The latest first. */
  readonly sent?: readonly SentRounds[];
  /** The home's gate closes within a lease after this row was written. So the leader may promote the copy. */
  readonly isArmed: boolean;
  /** Why the last round has failed, or was not armed. Empty if there is no lasting reason. */
  readonly reason: string;
  /** It was not armed for most of the last 15 minutes. */
  readonly hasLapsed?: boolean;
  /** The last comparison that has not shown equal files. */
  readonly failedComparison?: {
    readonly chainId: string;
    readonly atMs: number;
    readonly failure: string;
  };
  readonly failover?: Failover;
  /** The home has lacked data of the copy since the last round. No later round may replace the copy. */
  readonly isHomeEmpty?: boolean;
  /** With `isHomeEmpty`: the home has older data, on which its services could run. */
  readonly isHomeOlder?: boolean;
  /** The specs for which a move into or out of the pool has begun, and has not succeeded. */
  readonly triedFor?: string;
  /** Why the volumes stay in the pool, although no service has the label. Empty or absent: no reason. */
  readonly exitObstacle?: string;
}

export type StandbyFields = Omit<Standby, "version" | "createdAtMs" | "updatedAtMs">;
