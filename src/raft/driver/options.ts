import type { Clock } from "../../base/clock.ts";
import type { SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import type { RaftDeps } from "../core/state.ts";
import type { RaftConfig, RaftCoreApi, RaftId } from "../core/types.ts";
import type { LeadershipEvent, PeerInfo, StateMachine } from "../ports.ts";
import type { RaftStorage } from "../storage/raft-storage.ts";
import type { RaftTransport } from "../transport/raft-transport.ts";

/**
 * How a member starts:
 * - `bootstrap`: an empty storage becomes the first and only voter of a new cluster.
 * - `join`: an empty storage waits for the leader's log or snapshot. A storage that belongs to this
 *   member already is used.
 * - `restart`: the storage must hold this member's log. A member that has lost its log must not
 *   return with its old id: it could vote twice in a term, and has forgotten what it acknowledged.
 */
export type StartMode = "bootstrap" | "join" | "restart";

export interface DriverOptions {
  readonly clusterId: string;
  readonly self: PeerInfo;
  readonly start: StartMode;
  /**
   * Set if this member's disk is full. The member then writes nothing, and exchanges no messages,
   * because they would promise state that is not durable. The only voter still elects itself, in
   * memory, and answers reads. All changes are refused with this error.
   */
  readonly readOnly?: SwarmError | null;
  /** For a new member: the managers that it can answer before its log lists any members. */
  readonly knownPeers: readonly PeerInfo[];
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** After this many applied entries, a new snapshot is made. */
  readonly snapshotEntries: number;
  /** After this many bytes of applied entries, a new snapshot is made. */
  readonly snapshotBytes: number;
  /** Entries kept in memory after a snapshot, so that a slow follower can catch up without the snapshot. */
  readonly logEntriesForSlowFollowers: number;
}

/** When a snapshot is made, and how many entries remain in the log. */
export type LogLimits = Pick<DriverOptions, "snapshotEntries" | "logEntriesForSlowFollowers">;

/**
 * The election timeout of 1 s is etcd's default, and the log limits are swarm mode's. A heartbeat is sent
 * every 300 ms. Heartbeats are the main cost of idle managers, and three per election timeout are enough.
 */
export const DRIVER_DEFAULTS = {
  knownPeers: [],
  tickMs: 100,
  electionTicks: 10,
  heartbeatTicks: 3,
  snapshotEntries: 10_000,
  snapshotBytes: 64 << 20,
  logEntriesForSlowFollowers: 500,
} as const satisfies Partial<DriverOptions>;

/** The limit of one proposal. Even in a batch with other messages, it stays below gRPC's limit of 4 MiB. */
export const MAX_ENTRY_BYTES = 3 << 20;
/** Limits of the core. `RaftConfig` in core/types.ts explains them. */
const MAX_MESSAGE_BYTES = 512 << 10;
const MAX_INFLIGHT_MESSAGES = 256;
const MAX_INFLIGHT_BYTES = 16 << 20;
const MAX_UNCOMMITTED_BYTES = 64 << 20;
const MAX_COMMITTED_BYTES = 4 << 20;

export interface DriverDeps {
  readonly storage: RaftStorage;
  readonly transport: RaftTransport;
  readonly stateMachine: StateMachine;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Logger;
  readonly createCore: (config: RaftConfig, deps: RaftDeps) => RaftCoreApi;
  /** Resolves in a later turn of the event loop, after pending I/O. */
  readonly nextTurn: () => Promise<void>;
  /** The limits from the cluster's settings. If they are null or absent, the options are used. */
  readonly logLimits?: () => LogLimits | null;
  /** Whether a member has reported that its disk takes no writes. Absent: none has. */
  readonly cannotWrite?: (raftId: RaftId) => boolean;
  /** Called after each snapshot, with the time from capturing the state until it was on disk. */
  readonly onSnapshot?: (tookMs: number) => void;
}

/** What the parts of a driver share. */
export interface DriverContext extends DriverDeps {
  readonly options: DriverOptions;
  readonly core: RaftCoreApi;
  /** This member's role, term and leader, as the driver has last announced them. */
  leadership(): LeadershipEvent;
  /** See `RaftNode.reachable`. */
  reachable(raftId: RaftId): boolean;
  /** Wakes the driver's loop. Call it whenever the core may have work to do. */
  wake(): void;
  /** Makes `run` reject with this error. */
  fatal(error: unknown): void;
}

export function coreConfig(options: DriverOptions): RaftConfig {
  return {
    id: options.self.raftId,
    electionTicks: options.electionTicks,
    heartbeatTicks: options.heartbeatTicks,
    preVote: true,
    checkQuorum: true,
    maxMessageBytes: MAX_MESSAGE_BYTES,
    maxInflightMessages: MAX_INFLIGHT_MESSAGES,
    maxInflightBytes: MAX_INFLIGHT_BYTES,
    maxUncommittedBytes: MAX_UNCOMMITTED_BYTES,
    maxCommittedBytes: MAX_COMMITTED_BYTES,
    maxEntryBytes: MAX_ENTRY_BYTES,
  };
}

export function electionMs(options: DriverOptions): number {
  return options.electionTicks * options.tickMs;
}
