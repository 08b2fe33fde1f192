import type { Duplex } from "node:stream";
import type { ControlClient } from "../control/operations.ts";
import type { SwarmEventFeed } from "../control/swarm-events.ts";
import type { VolumeHold } from "../engine/volume-hold.ts";
import type { ImageOffers } from "../images/offers.ts";
import type { RequestFilter, RequestLine, RequestPage } from "../model/access/audit-log.ts";
import type { Right } from "../model/access/person.ts";
import type { RestoredCluster } from "../model/answers/bucket-views.ts";
import type { AttachedNetwork } from "../model/node/name-resolution.ts";
import type { TunnelTarget } from "../model/node/tunnel.ts";
import type { BucketAccess } from "../model/state/bucket-rows.ts";
import type { AccessEntry, Availability, SwarmSpec } from "../model/state/rows.ts";
import type { MinorVersion } from "../model/state/versions.ts";

/**
 * The interfaces through which the API uses the rest of the daemon. They are "ports" in the architectural
 * sense, not network ports.
 */

export type LocalNodeState = "inactive" | "pending" | "active" | "error" | "locked";

/** This node's role in a cluster, as in `docker info`. */
export interface LocalNodeInfo {
  readonly localNodeState: LocalNodeState;
  /** Empty outside a cluster. */
  readonly nodeId: string;
  /** Advertised address, without a port. */
  readonly nodeAddr: string;
  /**
   * Whether the node's certificate is a manager's. `LocalNode.manager()` may still be null while the node
   * joins the Raft group.
   */
  readonly isManager: boolean;
  /** The reason for the state `error`, or a present fault; empty if there is none. */
  readonly error: string;
  /** Notes for the user, such as work that this node cannot do. */
  readonly warnings?: readonly string[];
  readonly remoteManagers: readonly { readonly nodeId: string; readonly addr: string }[];
}

/**
 * Docker's SwarmInitRequest after all checks, with a complete spec. The addresses are still as the client
 * sent them.
 */
export interface InitRequest {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** UDP port, 1024 to 49151. */
  readonly dataPathPort: number;
  /** CIDRs. If empty, the cluster chooses. */
  readonly defaultAddrPool: readonly string[];
  /** Prefix length. */
  readonly subnetSize: number;
  readonly forceNewCluster: boolean;
  readonly autoLockManagers: boolean;
  /** Opts out of the encryption of all networks. */
  readonly isUnencrypted?: true;
  readonly availability: Availability;
  readonly spec: SwarmSpec;
  /**
   * For a takeover: the id of the Docker swarm, which becomes the cluster's id. The Engine may still be
   * in that swarm.
   */
  readonly fromSwarm?: string;
}

export interface JoinRequest {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  readonly remoteAddrs: readonly string[];
  readonly joinToken: string;
  readonly availability: Availability;
  /** As in `InitRequest`. */
  readonly fromSwarm?: string;
}

/** The request of `swarmd restore`, without the backup file. The addresses are as the client sent them. */
export interface RestoreRequest {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** The passphrase of the file; empty if it is not encrypted. */
  readonly passphrase: string;
  /** Restores even if managers of the backup's cluster answer. */
  readonly force: boolean;
  /** Set if the file comes from this bucket. */
  readonly access?: BucketAccess;
}

export interface ClusterFeed {
  /**
   * Streams the changes of the cluster as lines of JSON. To resume, a reader passes the last index that it
   * has seen as `since` (else null), and the id of the cluster that this index is from as `cluster`.
   */
  open(since: number | null, signal: AbortSignal, cluster?: string): AsyncIterable<string>;
}

/** The log of the requests to this manager. */
export interface AuditStore {
  /** Never delays the request. */
  add(line: RequestLine): void;
  read(filter: RequestFilter, signal: AbortSignal): Promise<RequestPage>;
}

export interface Tunnels {
  /** Rejects with the node's error if it cannot connect. The signal only applies to the start. */
  open(nodeId: string, target: TunnelTarget, signal: AbortSignal): Promise<Duplex>;
}

/** The certificate that a manager shows to remote users, and its key. */
export interface ApiCredentials {
  readonly certPem: string;
  readonly keyPem: string;
  /** The root that signs the certificates of users. */
  readonly caPem: string;
}

export interface ApiCredentialsSource {
  /**
   * The same object until the certificate is replaced. Null while this node is not a manager, or nobody
   * on other machines has access.
   */
  current(): ApiCredentials | null;
  /** The stored access entry of a user's key, even if it has expired. */
  entryOf(key: string): AccessEntry | null;
  /** The rights of the key's user in this manager's copy of the state. None if the key is not valid. */
  rightsOf(key: string): readonly Right[];
  /** Calls the listener when the credentials may have changed, or a user may have lost access. */
  onChange(listener: () => void): () => void;
}

/**
 * Commands that change this node's membership in a cluster. `daemon` implements them. The errors
 * have Docker's texts, and `errors.ts` adds the status.
 */
export interface NodeLifecycle {
  state(): LocalNodeInfo;
  /** Creates a cluster of one manager. Resolves with the node id when it leads. */
  init(request: InitRequest, signal: AbortSignal): Promise<string>;
  join(request: JoinRequest, signal: AbortSignal): Promise<void>;
  /**
   * Leaves the cluster. Also moves this host's volumes out of the pool, the storage for volumes with a
   * standby (docs/design/pool.md), and refuses to leave if that is not possible.
   */
  leave(force: boolean, signal: AbortSignal): Promise<void>;
  /** Empties the pool on a host that has left already. Resolves with whether the pool had volumes. */
  finishLeaving(signal: AbortSignal): Promise<boolean>;
  /**
   * Returns the whole state as a file, encrypted if there is a passphrase. Needs a manager with a
   * quorum.
   */
  backup(passphrase: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>>;
  /** Creates a cluster of one manager from such a file. Resolves with the node id when it leads. */
  restore(
    request: RestoreRequest,
    file: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<string>;
  /** Like `restore`, with the newest state in a bucket and the bucket's images. */
  restoreFromBucket(
    request: RestoreRequest,
    access: BucketAccess,
    signal: AbortSignal,
  ): Promise<RestoredCluster>;
  /** Unlocks a manager with its key. */
  unlock(key: string, signal: AbortSignal): Promise<void>;
  /** The key that unlocks managers, `SWMKEY-1-…`; empty without autolock. Managers only. */
  unlockKey(signal: AbortSignal): Promise<string>;
}

/** What the API uses of a working manager. */
export interface ManagerParts {
  /** `as` returns a client that acts for the user with this key, or for a user of the socket if null. */
  readonly control: { as(key: string | null): ControlClient };
  /** Connections to containers on any node. */
  readonly tunnels: Tunnels;
  /** Images for the whole cluster. */
  readonly images: Pick<ImageOffers, keyof ImageOffers>;
  /** All changes of the cluster. */
  readonly feed: ClusterFeed;
  /** The cluster's version. Null while this manager has not read the cluster's state yet. */
  readonly clusterVersion: MinorVersion | null;
}

/** What the API uses of the worker part, which every node of a cluster has. */
export interface WorkerParts {
  readonly volumeHold: Pick<VolumeHold, "without">;
  /**
   * Creates an attachable network of the cluster on this node's Engine, for a standalone container. The
   * network is given by id or name. Throws `not_found`, `permission_denied` if it is not attachable,
   * `unavailable` if it may work later, and another error if this node cannot have it.
   */
  attachNetwork(networkRef: string, signal: AbortSignal): Promise<AttachedNetwork>;
  /** Lets the Engine answer a request of `docker cp` for a stopped task. `path` has no version. */
  prepareCopy(
    request: { readonly method: string; readonly path: string; readonly query: string },
    signal: AbortSignal,
  ): Promise<void>;
  /** Releases what `attachNetwork` has reserved for containers that have not started. */
  releaseNetwork(networkId: string): Promise<void>;
}

/** The node that the API belongs to. Its parts come and go with its membership and its role. */
export interface LocalNode {
  readonly lifecycle: NodeLifecycle;
  /** Null unless this node is a working manager. */
  readonly manager: () => ManagerParts | null;
  /** Null outside a cluster, and while the node starts. */
  readonly worker: () => WorkerParts | null;
  readonly credentials: ApiCredentialsSource;
  /** The cluster's events. There are none while this node is not a manager. */
  readonly events: SwarmEventFeed;
}
