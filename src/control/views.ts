import type { PortConfig } from "../model/api/service-spec.ts";
import type { ServiceStatus } from "../model/service/task-counts.ts";
import type {
  Cluster,
  Network,
  Node,
  Service,
  ServiceSpecVersion,
  Task,
} from "../model/state/rows.ts";
import type { PeerInfo } from "../raft/ports.ts";

/** Arguments and results that several operations share. All are plain JSON. */

/** Values of Docker's filters by name. Values of one name are alternatives. */
export type Filters = Readonly<Record<string, readonly string[]>>;

export interface ManagerInfo extends PeerInfo {
  readonly leader: boolean;
  readonly voter: boolean;
  /** Whether it answered lately. */
  readonly reachable: boolean;
  /** The number of log entries that the manager has not confirmed. Only the leader knows it. */
  readonly lagEntries?: number;
  /** Its disk is full. Only that manager itself knows it. */
  readonly isReadOnly?: boolean;
  /** Its disk hangs, or its file system is read-only. Only that manager itself knows it. */
  readonly isUnwritable?: boolean;
}

export interface ServiceView {
  readonly service: Service;
  /** Null unless the caller asked for it. */
  readonly status: ServiceStatus | null;
}

export interface TaskView {
  readonly task: Task;
  /** The task's version of the spec; null if it is no longer stored, or if there is no service. */
  readonly spec: ServiceSpecVersion["spec"] | null;
  readonly job: boolean;
  /** The task's networks, by id. */
  readonly networks: Readonly<Record<string, Network>>;
  /** Why a host name of the service does not work, although the task runs. Absent: no reason. */
  readonly siteProblem?: string;
}

/** The root certificates that the cluster trusts, to recognise outdated certificates. */
export interface Roots {
  readonly rootCertPem: string;
  /** The root that will replace the present one; empty if there is none. */
  readonly nextRootCertPem: string;
}

export interface NodeView extends Roots {
  readonly node: Node;
}

/** The cluster row without the secrets that must stay on managers. */
export type PublicCluster = Omit<
  Cluster,
  "rootCa" | "accessRoot" | "unlockKey" | "nextRoot" | "mesh"
> &
  Roots;

export interface NetworkView {
  readonly network: Network;
  /** Services with running tasks on the network; empty in lists. */
  readonly services: readonly NetworkService[];
  /** Nodes that use the network; empty in lists. */
  readonly peers: readonly NetworkPeer[];
}

export interface NetworkPeer {
  readonly nodeId: string;
  /** The node's address for overlay traffic, or else that of its session. It may have a port. */
  readonly addr: string;
}

export interface NetworkService {
  /** Empty for standalone containers. */
  readonly name: string;
  /** Without prefix length; empty with endpoint mode dnsrr. */
  readonly vip: string;
  readonly ports: readonly PortConfig[];
  readonly tasks: readonly {
    readonly name: string;
    readonly addr: string;
    /** Address of the task's node, in the form of a peer's. */
    readonly hostAddr: string;
  }[];
}

/** The container of a task. */
export interface TaskContainer {
  readonly name: string;
  readonly serviceId: string;
  readonly nodeId: string;
  readonly containerId: string;
  /** It was found by its `container_name`, or by a name such as `shop-db-1`. */
  readonly isComposeName?: true;
  /** Whether the person who asks may not read the values of its variables. */
  readonly hidesValues?: true;
}

export interface RaftView {
  readonly nodeId: string;
  readonly role: string;
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly leaderNodeId: string;
  readonly managers: readonly ManagerInfo[];
}

export interface Ref {
  /** Full id, exact name, or unique prefix of an id. */
  readonly ref: string;
}

export interface Versioned extends Ref {
  /** The version the caller read; a stale one is refused. */
  readonly version: number;
  /** Docker's JSON, not validated yet. */
  readonly spec: unknown;
}

export interface Create {
  /** Chosen before the first try, so that the leader recognises a repetition. */
  readonly id: string;
  readonly spec: unknown;
}

export type None = Readonly<Record<never, never>>;

/** The result of writing a service. */
export interface Written {
  /** For the user. Absent: none. */
  readonly warnings?: readonly string[];
}
