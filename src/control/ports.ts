import type { ListedBackup } from "../model/answers/bucket-views.ts";
import type { QuestionCarrier } from "../model/node/ask.ts";
import type { LogRequest } from "../model/node/assignment.ts";
import type { Snapshot } from "../model/node/backup-work.ts";
import type { TableSummary } from "../model/node/data-path.ts";
import type { LogBatch } from "../model/node/logs.ts";
import type { Bucket, BucketAccess } from "../model/state/bucket-rows.ts";
import type { AccountRequest } from "../model/state/edge.ts";
import type { Cluster, NextRoot, NodeRole } from "../model/state/rows.ts";
import type { PeerInfo } from "../raft/ports.ts";
import type { ManagerInfo } from "./views.ts";

/** The interfaces through which control reaches other parts of the daemon. src/daemon supplies them. */

/** Who sends a request to the cluster. */
export interface RequestOrigin {
  /** Identifies the key of a remote user's certificate (`AccessEntry`). Null for a user of the socket. */
  readonly key: string | null;
  /** The manager that received it. */
  readonly nodeId: string;
  readonly signal: AbortSignal;
  readonly warn?: Warn | undefined;
}

/** Tells the user what is missing in a result, such as the answer of a node. */
export type Warn = (text: string) => void;

/** Reads logs of tasks on any node (the leader's log broker). */
export interface LogSource {
  subscribe(request: LogRequest, signal: AbortSignal): AsyncIterable<LogBatch>;
}

/** Lets the leader ask nodes over their sessions. */
export interface NodeAsker extends QuestionCarrier {
  /** The numbers of the last assignments that the node was sent, and has applied. Null without a session. */
  progress(nodeId: string): { readonly sent: number; readonly programmed: number } | null;
  /** A summary of what a node on the network should know; null if the network does not exist. */
  expected(networkId: string): TableSummary | null;
}

/** The other managers that vote. They keep a quorum while `reachable >= needed`. */
export interface RemainingManagers {
  readonly voters: number;
  readonly reachable: number;
  readonly needed: number;
}

/** The managers, for changes of roles and lists of nodes. */
export interface MembershipPort {
  managers(): readonly ManagerInfo[];
  /** The group without this manager. */
  without(nodeId: string): RemainingManagers;
}

/** The external CAs that sign for a root whose key the cluster does not have. */
export type AuthorityUrls = (rootCertPem: string) => readonly string[];

/** Creates the cluster's keys and tokens (implemented with `tls`). */
export interface TokenSource {
  newJoinToken(role: NodeRole, rootCertPem: string): string;
  newUnlockKey(): string;
  /** The key that all hosts of the encrypted mesh share, base64. */
  newMeshKey(): string;
  /** The root that will replace `present`: the given one, or a new one for null. */
  nextRoot(
    present: Cluster["rootCa"],
    given: Cluster["rootCa"] | null,
    urlsOf: AuthorityUrls,
    signal: AbortSignal,
  ): Promise<NextRoot>;
  /** Rejects with invalid_argument if the root cannot be used. */
  checkRoot(given: Cluster["rootCa"], urlsOf: AuthorityUrls, signal: AbortSignal): Promise<void>;
  /** A root for the certificates of people. */
  newAccessRoot(): Promise<Cluster["rootCa"]>;
  /** Signs a user's key, and returns its id as `key`. Throws invalid_argument if it cannot be used. */
  signPerson(
    request: {
      readonly name: string;
      readonly publicKeyPem: string;
      readonly expiresAtMs: number;
    },
    root: Cluster["rootCa"],
  ): { readonly certificatePem: string; readonly key: string };
  /** Whether an external CA answers at one of the URLs, with a certificate of that root. */
  reachesCa(urls: readonly string[], rootPem: string, signal: AbortSignal): Promise<boolean>;
}

/**
 * Registers an account at a certificate authority for host names, and returns its URL. Rejects with
 * failed_precondition if the authority refuses.
 */
export type AccountOpener = (request: AccountRequest, signal: AbortSignal) => Promise<string>;

/** The leader's access to the bucket, the remote storage for backups. Each call ends within 30 s. */
export interface BucketCatalog {
  open(access: BucketAccess, isRecorded: boolean, signal: AbortSignal): Promise<LastUser>;
  list(bucket: BucketClaim, name: string, signal: AbortSignal): Promise<readonly ListedBackup[]>;
  images(access: BucketAccess, signal: AbortSignal): Promise<readonly string[]>;
  isPartial(
    access: BucketAccess,
    name: string,
    snapshot: Snapshot,
    signal: AbortSignal,
  ): Promise<boolean>;
  takeOver(bucket: BucketClaim, force: boolean, signal: AbortSignal): Promise<number>;
}

export interface LeaderRequest {
  readonly op: string;
  readonly argsJson: string;
  /** The manager that received the request. */
  readonly caller: string;
  /** As in `RequestOrigin`. */
  readonly key: string | null;
  /** Set if the usual time-out is too short. */
  readonly timeoutMs?: number;
  /** Gets the leader's warnings. */
  readonly warn?: Warn | undefined;
}

/** Calls the leader on another manager (implemented with gRPC). */
export interface LeaderTransport {
  /** Rejects with `unavailable` if nothing was sent, and with `unknown_outcome` if that is uncertain. */
  call(peer: PeerInfo, request: LeaderRequest, signal: AbortSignal): Promise<string>;
  logs(peer: PeerInfo, request: LogRequest, from: RequestOrigin): AsyncIterable<LogBatch>;
}

/** The row of the bucket, which may not be stored yet. */
export type BucketClaim = Omit<Bucket, "version" | "updatedAtMs">;

/** Who last wrote to a bucket. A cluster restored as a test has the original's id, but its own `writer`. */
export interface LastUser {
  readonly clusterId: string | undefined;
  readonly writer: number | undefined;
}
