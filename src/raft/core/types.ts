/**
 * The types of the Raft core, named as in the Raft paper and etcd/raft. Everything is plain data.
 * Indexes and terms are integers below 2^53. Ids are integers; 0 means "none".
 */

export type RaftId = number;
export const NO_ID: RaftId = 0;

export type EntryKind = "normal" | "conf-change";

export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  /** The core does not interpret the data. It is empty for the first entry of a leader's term. */
  readonly data: Uint8Array;
}

/**
 * The state that must be on disk before any message that depends on it is sent (Raft paper, Figure
 * 2).
 */
export interface HardState {
  readonly term: number;
  readonly vote: RaftId;
  readonly commit: number;
}

/**
 * The membership, as stored with a snapshot. A learner gets the log but does not count towards a quorum.
 * While several voters change, the configuration is *joint* (Raft dissertation 4.3): both `votersOutgoing`,
 * the old voters, and `voters` need a majority. `learnersNext` are old voters that become learners when it
 * ends. With `autoLeave`, the leader ends it by itself.
 */
export interface ConfState {
  readonly voters: readonly RaftId[];
  readonly learners: readonly RaftId[];
  readonly votersOutgoing: readonly RaftId[];
  readonly learnersNext: readonly RaftId[];
  readonly autoLeave: boolean;
}

export const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

export type ConfChangeOp = "add-voter" | "add-learner" | "remove" | "update";

export interface ConfChangeSingle {
  readonly op: ConfChangeOp;
  readonly id: RaftId;
}

/**
 * A change of membership. With "auto", a single change takes effect directly, several begin a joint
 * configuration, and none ends it. The other two transitions always begin one. After "joint-explicit", the
 * caller must end it.
 */
export interface ConfChange {
  readonly transition: "auto" | "joint-implicit" | "joint-explicit";
  readonly changes: readonly ConfChangeSingle[];
  /**
   * The core does not interpret this. The driver stores the new member's node id and address here.
   */
  readonly context: Uint8Array;
}

/**
 * Describes the part of the log that a snapshot covers. The storage layer has its content in a
 * file.
 */
export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly conf: ConfState;
}

/**
 * The kinds of messages, named as in etcd/raft. `app` is the paper's AppendEntries, `snap` its
 * InstallSnapshot, and `prop` a proposal. `hup` and `beat` tell the node itself to start an election or
 * to send heartbeats. `timeout-now` tells the target of a leadership transfer to campaign at once.
 */
export const MESSAGE_KINDS = [
  "hup",
  "beat",
  "prop",
  "app",
  "app-resp",
  "vote",
  "vote-resp",
  "pre-vote",
  "pre-vote-resp",
  "snap",
  "heartbeat",
  "heartbeat-resp",
  "read-index",
  "read-index-resp",
  "transfer-leader",
  "timeout-now",
  "forget-leader",
  "unreachable",
  "snap-status",
  "check-quorum",
] as const;

export type MessageKind = (typeof MESSAGE_KINDS)[number];

/**
 * All kinds of messages share this shape, as in etcd/raft. Fields that a kind does not use are 0,
 * false or empty.
 */
export interface Message {
  readonly kind: MessageKind;
  readonly from: RaftId;
  readonly to: RaftId;
  readonly term: number;
  /**
   * By kind of message:
   * - app: the term of the entry before `entries`.
   * - vote: the term of the candidate's last entry.
   * - a rejecting app-resp: the follower's term at `rejectHint`.
   */
  readonly logTerm: number;
  /**
   * By kind of message:
   * - app: the index of the entry before `entries`.
   * - vote: the candidate's last index.
   * - app-resp: the matching or rejected index.
   * - read-index-resp: the index that must be applied before the read.
   * - transfer-leader: the id of the new leader.
   */
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  readonly reject: boolean;
  /** In a rejecting app-resp: the highest index at which the follower's log may match the leader's. */
  readonly rejectHint: number;
  /** For `snap` only. */
  readonly snapshot: SnapshotMeta | null;
  /**
   * By kind of message:
   * - read-index, read-index-resp: the id that the caller gave to the read.
   * - vote: "transfer" if the old leader has asked for this election.
   * - heartbeat, heartbeat-resp: the number of the last waiting read, which the answer confirms.
   */
  readonly context: string;
  /** heartbeat: the follower need not answer, because the leader would learn nothing new. */
  readonly noAnswer: boolean;
}

export type RaftRole = "follower" | "pre-candidate" | "candidate" | "leader";

/** The state that is not stored on disk. */
export interface SoftState {
  readonly leaderId: RaftId;
  readonly role: RaftRole;
}

/** A read that a quorum has confirmed. It is linearizable when `index` is applied. */
export interface ReadState {
  readonly index: number;
  readonly context: string;
}

/**
 * Everything that the core wants done. The driver
 * - sends `sendNow`, which need not wait for the disk;
 * - makes `snapshot`, `hardState` and `entries` durable in one atomic write, and calls
 *   `advance(ready)`;
 * - sends `sendAfterPersist`: votes and acknowledgements, which promise that this write has
 *   happened;
 * - applies `committed` in order, calls `applied(index)`, and answers the `readStates` whose index
 *   is applied.
 *
 * The next Ready may be taken after `advance`.
 */
export interface Ready {
  readonly softState: SoftState | null;
  readonly hardState: HardState | null;
  readonly entries: readonly Entry[];
  readonly snapshot: SnapshotMeta | null;
  readonly sendNow: readonly Message[];
  readonly sendAfterPersist: readonly Message[];
  readonly committed: readonly Entry[];
  readonly readStates: readonly ReadState[];
}

/** `index` is the index of the first proposed entry. The others follow without a gap. */
export type ProposeResult =
  | { readonly ok: true; readonly index: number; readonly term: number }
  | {
      readonly ok: false;
      readonly reason:
        | "not-leader"
        | "transferring"
        | "too-much-uncommitted"
        | "too-large"
        | "removed"
        | "conf-change-pending"
        /** The change does not fit the present membership: for example, no voter would be left. */
        | "conf-change-invalid";
    };

/** What the leader knows about one member's log. progress.ts explains the fields. */
export interface ProgressStatus {
  readonly id: RaftId;
  readonly match: number;
  readonly next: number;
  readonly state: "probe" | "replicate" | "snapshot";
  readonly learner: boolean;
  readonly recentlyActive: boolean;
  /** No more entries are sent until the member answers. */
  readonly paused: boolean;
  /** `app` messages that the member has not acknowledged. */
  readonly inflightMessages: number;
  readonly inflightFull: boolean;
  /** Index of the snapshot that is being sent to the member; 0 if there is none. */
  readonly pendingSnapshot: number;
}

export interface RaftStatus {
  readonly id: RaftId;
  readonly term: number;
  readonly vote: RaftId;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  /** The term of the entry at `lastIndex`. */
  readonly lastTerm: number;
  readonly role: RaftRole;
  readonly leaderId: RaftId;
  readonly transferTarget: RaftId;
  readonly conf: ConfState;
  /** Empty unless this node is the leader. */
  readonly progress: readonly ProgressStatus[];
}

/** The state from which the core starts. The driver reads it from storage. */
export interface RaftInitialState {
  readonly hardState: HardState;
  /**
   * The members at index `applied`: those of the snapshot, or later ones if the driver has stored
   * them.
   */
  readonly conf: ConfState;
  /** The snapshot before the log; null if the log starts at index 1. */
  readonly snapshot: SnapshotMeta | null;
  /** The durable entries after the snapshot, without a gap. */
  readonly entries: readonly Entry[];
  /** The highest index that the state machine has applied. It is not below the snapshot's. */
  readonly applied: number;
}

export type TransitionEvent =
  | "follower"
  | "pre-candidate"
  | "candidate"
  | "leader"
  | "vote granted"
  | "no quorum heard"
  | "transfer begun"
  | "membership applied"
  | "snapshot taken over";

/** A transition of a node, for its trace. The other fields are the state just after it. */
export interface Transition {
  readonly event: TransitionEvent;
  readonly role: RaftRole;
  readonly term: number;
  readonly vote: RaftId;
  readonly leaderId: RaftId;
  readonly lastIndex: number;
  readonly commit: number;
  /** The candidate that got the vote, or the target of the transfer; else 0. */
  readonly peer: RaftId;
}

export interface RaftConfig {
  readonly id: RaftId;
  /**
   * Ticks without a message from a leader before an election. Each time, a number in [n, 2n) is
   * chosen.
   */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Whether a node first asks if it could win, before it raises its term for an election. */
  readonly preVote: boolean;
  /** Whether a leader steps down if it hears from no quorum for an election timeout. */
  readonly checkQuorum: boolean;
  /** Limit of bytes in one `app` message. */
  readonly maxMessageBytes: number;
  /** Limit of unacknowledged `app` messages to one follower. */
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  /** Proposals are refused if they would raise the uncommitted bytes above this limit. */
  readonly maxUncommittedBytes: number;
  /** Limit of bytes of the committed entries in one Ready. */
  readonly maxCommittedBytes: number;
  /** Larger proposals are refused. */
  readonly maxEntryBytes: number;
  /** Whether a leader steps down when it applies its own removal or demotion. Default: true. */
  readonly stepDownOnRemoval?: boolean;
  /**
   * Whether a change is checked against the present membership before it enters the log. Default:
   * true. False is for callers that check it themselves (etcd/raft's DisableConfChangeValidation).
   */
  readonly validateConfChanges?: boolean;
  /**
   * Whether members answer every heartbeat, even if the leader would learn nothing new. Default: false.
   * The tests of etcd/raft need true.
   */
  readonly answerAllHeartbeats?: boolean;
}

/**
 * The interface of the core (`raft-core.ts`). It is synchronous, and has neither I/O nor a clock.
 */
export interface RaftCoreApi {
  readonly id: RaftId;
  /** One tick of logical time. */
  tick(): void;
  /** In how many ticks something may happen, if no message arrives first; at least 1. */
  readonly ticksAhead: number;
  /**
   * Handles a message from a peer, or a local report. Outdated and foreign messages are ignored.
   */
  step(message: Message): void;
  propose(data: readonly Uint8Array[]): ProposeResult;
  proposeConfChange(change: ConfChange): ProposeResult;
  /** Applies a committed membership change. The driver calls this when it applies the entry. */
  applyConfChange(change: ConfChange): ConfState;
  /**
   * Starts a linearizable read. The answer is in `readStates`, or never comes if the leader is
   * lost.
   */
  readIndex(context: string): void;
  transferLeadership(to: RaftId): void;
  /** Starts an election or pre-vote now, for example because the leader's connection has closed. */
  campaign(): void;
  /** Reports that the connection to a peer has failed, so that the leader probes the peer's log again. */
  reportUnreachable(id: RaftId): void;
  /** Reports the result of a `snap` message. Until then, or until it answers, the peer gets no entries. */
  reportSnapshot(id: RaftId, ok: boolean): void;
  /** Returns the next batch of work for the driver, or null if there is none. */
  ready(): Ready | null;
  /**
   * Called when everything that `ready` must persist is durable. A snapshot in it counts as
   * applied, so the state machine must be restored from it before later entries are applied.
   */
  advance(ready: Ready): void;
  /** The state machine has applied all entries up to `index`. */
  applied(index: number): void;
  /**
   * A snapshot up to `meta.index` is durable, so the entries before `keepFrom` can be removed from
   * memory.
   */
  compact(meta: SnapshotMeta, keepFrom: number): void;
  status(): RaftStatus;
}
