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
  /**
   * The *epochs* of the two nodes: ids that change when a host boots after a crash or power cut. Its
   * snapshots may be damaged then, so a new chain begins.
   */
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
  /** STORED(0.4): the copies of that release have none. */
  readonly chain?: CopyChain;
  /** What the snapshot leaves out of the volumes. */
  readonly omitted?: string;
  /**
   * The home normally keeps the last snapshot that it has sent, so its absence suggests that the home's
   * disk was reverted. This is set if it is absent for a known reason, as after a user has chosen other
   * data.
   */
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
  /** Once the old home has returned: the names under which its copies of the volumes were set aside. */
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
   * Whether the home has lost data since the last round, so that the copy has more than the home. No later
   * round may replace the copy then. Despite the name, the home need not be empty.
   */
  readonly isHomeEmpty?: boolean;
  /** With `isHomeEmpty`: the home has older data, on which its services could run. */
  readonly isHomeOlder?: boolean;
  /**
   * Volumes with a standby must be in their node's *pool*, a btrfs file system. This identifies the last
   * attempt to move them into or out of it, by the versions of their services' specs. An attempt may
   * restart the services, so a failed one is repeated only after one of them was updated.
   */
  readonly triedFor?: string;
  /**
   * Why the volumes cannot leave the pool, although no service wants a standby now. Empty or absent: they
   * can.
   */
  readonly exitObstacle?: string;
}

export type StandbyFields = Omit<Standby, "version" | "createdAtMs" | "updatedAtMs">;
