import * as json from "../api/decoders.ts";
import type { Permitted } from "./permitted.ts";

/**
 * The leader's requests and jobs for nodes about standbys (docs/design/standby.md). The terms:
 * - A *round* sends one snapshot of the volumes from their node, the *home*, to the standby's node.
 * - The *pool* is the btrfs file system in which a node keeps these volumes and snapshots.
 * - A standby is *armed* while it may take over automatically.
 * - The *gate* is a firewall rule that cuts off the home's containers when their lease runs out, so that
 *   the home and the standby never answer at the same time.
 */

/**
 * A timestamp that the home issues, and from which its *lease* is counted: the time for which its gate
 * stays open. The leader fetches a ticket, commits the round to the state, and then sends the ticket back
 * in an order. The lease begins at the ticket's time, so a delayed order cannot make it longer.
 */
export interface Ticket extends json.Decoded<typeof decodeTicket> {}
const decodeTicket = json.object({
  /** Changes when the daemon restarts. */
  process: json.text(),
  /**
   * The number of `limit` orders that the node had carried out when it issued the ticket. The node refuses
   * an `open` order if another `limit` has come since then.
   */
  limits: json.count(),
  /** On the node's monotonic clock. */
  atMs: json.count(),
  /** Set if the host is shutting down, and its services acknowledge no write after this time. */
  isLast: json.flag,
});

/**
 * The leader's commit of a round also records whether the standby is armed. The orders around it are:
 * - `limit`, before a commit that arms the standby: all containers get a gate that closes by itself.
 * - `renew`, after that commit: the gate stays open for one lease from the ticket's time. A home that shuts
 *   down waits for this order after its last round, so it gets one even if the standby is not armed.
 * - `open`, after a commit that leaves the standby unarmed: the gate is removed.
 */
export interface GateOrder {
  readonly action: "limit" | "renew" | "open";
  readonly ticket: Ticket;
}

export interface GateReport extends json.Decoded<typeof decodeGateReport> {}
export const decodeGateReport = json.object({
  ticket: decodeTicket,
  /** Whether the containers have a gate that closes by itself. */
  isLimited: json.required(json.strictBoolean),
  /**
   * Whether the gate needs an order: its lease ends soon, a container waits to start, or the daemon to
   * stop.
   */
  mustOpen: json.boolean,
  /** Set if the reason for `mustOpen` is that the lease ends soon. */
  isLate: json.flag,
  /** Why the order was not carried out; empty if it was. */
  refusal: json.text(),
});

const ROUNDS_MAX = 100;
const decodeId = json.where(json.text(), id => /^\w{1,64}$/.test(id));

export interface PoolReport extends json.Decoded<typeof decodePoolReport> {}
export const decodePoolReport = json.object({
  /** The ids of the standby's snapshots that are whole on the node's disk. */
  rounds: json.list(ROUNDS_MAX, decodeId),
  /** How many of the volumes are in the pool. `all`: also in one subvolume, as a snapshot needs it. */
  pooled: json.required(json.oneOf(["all", "some", "none"])),
  /** Why the node lacks the data of one of the volumes; empty if it has all. */
  lack: json.text(),
  /** An id that changes when the host boots after a crash or power cut, in which it may have lost writes. */
  epoch: json.required(decodeId),
  /** What a snapshot would leave out of the volumes; empty if nothing, or if it was not asked for. */
  omitted: json.text(),
  /** Set if nothing was written to the volumes after the round that the request names in `since`. */
  isUnchanged: json.flag,
});

/** Checksums over all files of a round. */
export interface Digest extends json.ObjectOf<typeof DIGEST> {}
const DIGEST = {
  /** The checksum of their names, kinds, sizes, modes and owners, and of the targets of links. */
  entries: json.text(),
  contents: json.text(),
};

export interface DigestReport extends json.Decoded<typeof decodeDigestReport> {}
export const decodeDigestReport = json.object({
  state: json.required(json.oneOf(["running", "done", "failed"])),
  error: json.text(),
  ...DIGEST,
});

/** The sending and the receiving job of a round. */
export type RoundJob = {
  readonly id: string;
  readonly standbyId: string;
  readonly round: string;
} & (
  | {
      readonly action: "send-round";
      readonly names: readonly string[];
      /** An earlier round that both nodes have, or empty. */
      readonly parent: string;
      /** The last committed round. The sender keeps it, as a base in case it becomes the standby again. */
      readonly recorded: string;
      /** Whether this is the last round, during which no container may run on the volumes. */
      readonly isLast: boolean;
    }
  /** `bytes`: the disk space that the round is known to need. */
  | { readonly action: "receive-round"; readonly bytes: number }
);

/**
 * Tells a node that receives a volume with a standby to create the *stage*, the hidden volume for the new
 * data, in its pool. The tasks then need not wait for a second copy into the pool.
 */
export interface PooledStage {
  /** The volumes that fail over together, and so share a subvolume. */
  readonly group: readonly string[];
  /** The volumes of `group` that keep their data. */
  readonly staying: readonly string[];
  /** An estimate. The pool grows if more arrives. */
  readonly bytes: number;
}

/** Copies the volumes into one subvolume of the pool, or out of the pool. */
export interface PoolJob {
  readonly action: "pool";
  readonly stageId: string;
  readonly names: readonly string[];
  /** True: into the pool. False: out of it. */
  readonly isPooled: boolean;
  /** When the volumes were flushed, on the node's clock. */
  readonly flushedAtMs: number;
  /** Whether this is the last copy: no container runs, and the copies replace the volumes. */
  readonly isLast: boolean;
}

/**
 * Fills volumes from the snapshot of `round`, or from a later one, as in a failover. The volume `as` gets
 * the data that the volume `name` has in the snapshot.
 */
export interface PromoteJob {
  readonly action: "promote";
  readonly stageId: string;
  readonly standbyId: string;
  readonly round: string;
  /** The current data is set aside in `keptAs`. Without `keptAs`, it is overwritten. */
  readonly volumes: readonly {
    readonly name: string;
    readonly as: Permitted;
    readonly keptAs?: string;
  }[];
}

export type StandbyJob =
  | PoolJob
  | PromoteJob
  /** Removes these rounds, and all incomplete ones. */
  | {
      readonly action: "drop-rounds";
      readonly standbyId: string;
      readonly rounds: readonly string[];
    };
