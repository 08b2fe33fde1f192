import type { RowMeta } from "./row-meta.ts";

/**
 * The stored form of a standby: a copy of volumes on another node, which takes over if their node, the
 * *home*, fails. Each *round* sends one snapshot to that node (docs/design/standby.md).
 */

/**
 * A series of rounds, each sent as the difference to the one before. Once a round is verified to equal the
 * original, the later rounds of its chain count as verified too.
 */
export interface CopyChain {
  /** The id of the chain's first round. */
  readonly id: string;
  /** The boot epochs of the two nodes. After an unclean boot of either, a new chain begins. */
  readonly epochs: string;
  /** When a round last had the same files on both nodes. */
  readonly verifiedAtMs?: number;
  /** Set if a round's files differed between the nodes, so that a full copy must replace the chain. */
  readonly differs?: true;
}

/** A snapshot of all volumes of a standby, which another node has on its disk. */
export interface StandbyCopy {
  readonly nodeId: string;
  /** That node's host name, to recognize the host if it joins again. */
  readonly hostname: string;
  /** The id of the round that made it. */
  readonly round: string;
  /** The snapshot has everything that was written before this time, by the leader's clock. */
  readonly atMs: number;
  /** COMPAT(0.4): absent if the leader or one of the nodes is of that release. */
  readonly chain?: CopyChain;
  /** What the snapshot leaves out of the volumes. */
  readonly omitted?: string;
  /** Set if the home lacks this snapshot for a known reason. Otherwise that would suggest a reverted disk. */
  readonly isDetached?: true;
  /** Set if the home sent this snapshot while it shut down. Read it with `hasAllWrites`. */
  readonly isLast?: true;
}

/** The newest round that a node may have, by the Raft index at which that round began. */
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
  /** Which rounds each node may have, the most recent node first. */
  readonly sent?: readonly SentRounds[];
  /**
   * Whether the leader may promote the copy. That is safe because the home's firewall (its gate) then cuts
   * off its containers at most `LEASE_MS` after this row was written.
   */
  readonly isArmed: boolean;
  /** Why the last round has failed, or was not armed. Empty if there is no lasting reason. */
  readonly reason: string;
  /** Whether the standby was unarmed for most of the last 15 minutes. */
  readonly hasLapsed?: boolean;
  /** The last comparison that did not prove the files equal. */
  readonly failedComparison?: {
    readonly chainId: string;
    readonly atMs: number;
    readonly failure: string;
  };
  readonly failover?: Failover;
  /**
   * Whether the home has lost data that the copy has, since the last round. No later round may replace
   * the copy.
   */
  readonly isHomeEmpty?: boolean;
  /** With `isHomeEmpty`: the home has older data, on which its services could run. */
  readonly isHomeOlder?: boolean;
  /** The specs for which a move into or out of the pool was tried without success. */
  readonly triedFor?: string;
  /** Why the volumes stay in the pool, although no service has the label. Empty or absent: no reason. */
  readonly exitObstacle?: string;
}

export type StandbyFields = Omit<Standby, "version" | "createdAtMs" | "updatedAtMs">;
