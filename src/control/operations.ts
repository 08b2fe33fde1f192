import type { Person, Role } from "../model/access/person.ts";
import type { RequestFilter, RequestLogPage } from "../model/access/request-log.ts";
import type { AccessGrant, AccessView } from "../model/answers/access-view.ts";
import type { ClusterImageView } from "../model/answers/cluster-image-view.ts";
import type { CronJob } from "../model/answers/cron-job.ts";
import type {
  DoctorReport,
  LeaseView,
  MeshStatus,
  NetworkStatus,
} from "../model/answers/data-path-status.ts";
import type { EdgeView, StartedEdge } from "../model/answers/edge-view.ts";
import type { ServicePlan, TasksPlan } from "../model/answers/service-plan.ts";
import type { SlotTie, VolumeView } from "../model/answers/slot-views.ts";
import type { SeenRequest } from "../model/node/edge-requests.ts";
import { QUESTIONS } from "../model/node/questions.ts";
import type { ConnectQuestion } from "../model/node/tunnel.ts";
import type { ClusterUsage } from "../model/node/usage.ts";
import type { PrivilegedSetting } from "../model/service/privileged.ts";
import type { PortConfig } from "../model/service/service-spec.ts";
import type { AccountBinding } from "../model/state/edge.ts";
import type {
  Cluster,
  Config,
  Edge,
  Network,
  Node,
  Secret,
  Service,
  ServiceSpecVersion,
  Task,
} from "../model/state/rows.ts";
import type { ServiceStatus } from "../model/state/task-counts.ts";
import type { PeerInfo } from "../raft/ports.ts";

/** Values of Docker's filters by name. Values of one name are alternatives. */
export type Filters = Readonly<Record<string, readonly string[]>>;

export interface ManagerInfo extends PeerInfo {
  readonly leader: boolean;
  readonly voter: boolean;
  /** Whether it answered lately. */
  readonly reachable: boolean;
  /** Entries of the log that it has not confirmed. Only the leader knows this number. */
  readonly lagEntries?: number;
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
  /** The address of its data path or session, possibly with a port. */
  readonly addr: string;
}

export interface NetworkService {
  /** Empty for plain containers. */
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
  readonly nodeId: string;
  readonly containerId: string;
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

interface Ref {
  /** Full id, exact name, or unique prefix of an id. */
  readonly ref: string;
}

interface Versioned extends Ref {
  /** The version the caller read; a stale one is refused. */
  readonly version: number;
  /** Docker's JSON, not validated yet. */
  readonly spec: unknown;
}

interface Create {
  /** Chosen before the first try, so that the leader recognises a repetition. */
  readonly id: string;
  readonly spec: unknown;
}

type None = Readonly<Record<never, never>>;

/** Every operation with its arguments and its result, both plain JSON. */
export interface Operations {
  "service.list": {
    args: { readonly filters: Filters; readonly status: boolean };
    result: readonly ServiceView[];
  };
  "service.get": { args: Ref; result: Service };
  "service.create": {
    args: Create & {
      /** Used when the spec has no name. */
      readonly fallbackName: string;
      /** Docker's X-Registry-Auth; empty for none. */
      readonly registryAuth: string;
    };
    result: { readonly id: string };
  };
  "service.update": {
    args: Versioned & {
      readonly fallbackName: string;
      readonly registryAuth: string;
      readonly registryAuthFrom: string;
      /** "", "none" or "previous". */
      readonly rollback: string;
    };
    result: None;
  };
  /** Changes the published ports of several services at once, so that they can exchange them. */
  "service.ports": {
    args: { readonly services: readonly Versioned[]; readonly withHostNames?: boolean };
    result: None;
  };
  "service.remove": { args: Ref; result: None };
  /** Returns where the tasks of a new or updated service would go, and why some would wait. */
  "service.plan": {
    args: Create & {
      /** The service to update; empty for a new one. */
      readonly ref: string;
      /** Used when the spec has no name. */
      readonly fallbackName: string;
    };
    result: ServicePlan;
  };
  "task.list": { args: { readonly filters: Filters }; result: readonly TaskView[] };
  "task.get": { args: Ref; result: TaskView };
  /** The task that owns a container; null if none does. `role`: the least one for what it is asked for. */
  "task.container": { args: Ref & { readonly role?: Role }; result: TaskContainer | null };
  "node.list": { args: { readonly filters: Filters }; result: readonly NodeView[] };
  "node.get": { args: Ref; result: NodeView };
  /** Makes a node connect a manager to one of its containers. */
  "node.connect": { args: Ref & { readonly question: ConnectQuestion }; result: None };
  /** The managers. Only the leader knows which of them answer. */
  "manager.list": { args: None; result: readonly ManagerInfo[] };
  /** Where the tasks would go if the node had this availability. */
  "node.plan": { args: Ref & { readonly availability: string }; result: TasksPlan };
  "node.update": { args: Versioned; result: None };
  "node.remove": { args: Ref & { readonly force: boolean }; result: None };
  "swarm.get": { args: None; result: PublicCluster };
  "swarm.update": {
    args: {
      readonly version: number;
      readonly spec: unknown;
      readonly rotateWorkerToken: boolean;
      readonly rotateManagerToken: boolean;
      readonly rotateUnlockKey: boolean;
    };
    result: None;
  };
  "secret.list": { args: { readonly filters: Filters }; result: readonly Secret[] };
  "secret.get": { args: Ref; result: Secret };
  "secret.create": { args: Create; result: { readonly id: string } };
  "secret.update": { args: Versioned; result: None };
  "secret.remove": { args: Ref; result: None };
  "config.list": { args: { readonly filters: Filters }; result: readonly Config[] };
  "config.get": { args: Ref; result: Config };
  "config.create": { args: Create; result: { readonly id: string } };
  "config.update": { args: Versioned; result: None };
  "config.remove": { args: Ref; result: None };
  "network.list": { args: None; result: readonly NetworkView[] };
  "network.get": { args: Ref; result: NetworkView };
  "network.create": { args: Create; result: { readonly id: string } };
  "network.remove": { args: Ref; result: None };
  /** The state of a network on every node. The leader asks them. */
  "network.status": { args: Ref; result: NetworkStatus };
  /** The addresses of plain containers on attachable networks. */
  "lease.list": { args: None; result: readonly LeaseView[] };
  "lease.release": { args: Ref; result: None };
  /** The state of the last change of keys of the encrypted mesh. */
  "mesh.get": { args: None; result: MeshStatus };
  /** Starts a change of keys. Refused while one is going on. */
  "mesh.rotate": { args: None; result: MeshStatus };
  /** Services on a schedule; `ref`: one service, or empty for all. */
  "cron.list": { args: Ref; result: readonly CronJob[] };
  /** Starts a run at once. */
  "cron.run": { args: Ref; result: None };
  "cron.suspend": { args: Ref & { readonly suspended: boolean }; result: None };
  /** Sets whose labels are understood. `note` says why they have no effect yet, or is empty. */
  "labels.understand": {
    args: { readonly foreign: readonly string[] };
    result: { readonly note: string };
  };
  /** The host names of services, and the nodes that serve them. */
  "edge.get": { args: None; result: EdgeView };
  /** Starts to serve host names, or changes the given settings. */
  "edge.on": {
    args: Partial<Pick<Edge, "authority" | "authorityRootPem" | "email" | "constraints">> & {
      readonly binding?: AccountBinding;
    };
    result: StartedEdge;
  };
  "edge.off": { args: None; result: EdgeView };
  /** Orders the certificate of a name now. */
  "edge.retry": { args: { readonly name: string }; result: None };
  /** The newest requests to a host name, the oldest first. The leader asks the nodes. */
  "edge.requests": {
    args: {
      readonly name: string;
      readonly afterMs: number;
      readonly count: number;
      /** Only requests to the paths of these services. Absent: all. */
      readonly serviceIds?: readonly string[];
    };
    result: readonly SeenRequest[];
  };
  /** Stores a certificate of the user. */
  "edge.import": {
    args: { readonly name: string; readonly certificatePem: string; readonly keyPem: string };
    result: { readonly id: string; readonly expiresAtMs: number };
  };
  /** The images that no registry has, on all nodes. `prune` removes and returns unneeded ones. */
  "image.list": { args: { readonly prune: boolean }; result: readonly ClusterImageView[] };
  /** Volumes of stateful services on all nodes. */
  "volume.list": { args: None; result: readonly VolumeView[] };
  /** Removes a volume that nothing uses from its node. */
  "volume.remove": {
    args: { readonly node: string; readonly name: string };
    result: None;
  };
  /** What keeps a replica (`SERVICE.SLOT`) on its node, and what stays there after a release. */
  "slot.get": { args: Ref; result: SlotTie };
  /** Lets a replica that waits for its node run on another one. */
  "slot.release": {
    args: Ref & {
      /** Also if its node is down and may still run it. */
      readonly force: boolean;
    };
    result: SlotTie;
  };
  "privileged.get": { args: None; result: PrivilegedSetting };
  /** Allows services that have power over their hosts, or no further ones. */
  "privileged.allow": { args: { readonly allowed: boolean }; result: PrivilegedSetting };
  /** Probes the connections between all hosts. */
  "network.doctor": { args: None; result: DoctorReport };
  "system.info": {
    args: None;
    result: {
      readonly cluster: PublicCluster;
      readonly nodes: number;
      readonly managers: number;
    };
  };
  "system.status": { args: None; result: RaftView };
  /** The load of hosts and tasks. The leader asks the nodes. */
  "usage.get": { args: None; result: ClusterUsage };
  /** The name of an object, for the log of requests. `kind` is as in the path: `services`. */
  "object.name": { args: Ref & { readonly kind: string }; result: string };
  /** The requests to the APIs of all managers, in order of time. */
  "access.log": { args: RequestFilter; result: RequestLogPage };
  /** The person who asks; null for a user of the socket. */
  "access.self": { args: None; result: Person | null };
  /** Gives a person a key. The private part stays where it was made. */
  "access.add": {
    args: {
      readonly name: string;
      readonly role: Role;
      readonly project: string;
      /** HOST or HOST:PORT for the person's clients; empty: the managers' own. */
      readonly address: string;
      readonly publicKeyPem: string;
    };
    result: AccessGrant;
  };
  "access.list": { args: None; result: readonly AccessView[] };
  /** Removes all keys of a person. */
  "access.remove": { args: { readonly name: string }; result: None };
  /** A manager reports that a key is in use. */
  "access.used": { args: { readonly key: string }; result: None };
}

export type OperationName = keyof Operations;
export type OperationArgs<K extends OperationName> = Operations[K]["args"];
export type OperationResult<K extends OperationName> = Operations[K]["result"];

/**
 * Where an operation runs:
 * - `read`: on any manager, from its own state, after a read barrier.
 * - `local`: on any manager at once, even without a quorum.
 * - `leader`: on the leader, because only the leader knows the answer.
 * - `write`: on the leader, because it changes the state.
 */
export type OperationKind = "read" | "local" | "leader" | "write";

export interface OperationTraits {
  readonly kind: OperationKind;
  /**
   * Running it twice has the effect of running it once. So it may be sent again when its outcome is
   * unknown.
   */
  readonly repeatable: boolean;
  /** Set if the usual time-out of its kind is too short. */
  readonly timeoutMs?: number;
}

/** Three phases on all hosts, with time for a node that does not answer. */
const DOCTOR_TIMEOUT_MS = 25_000;

/** The update of a service with 20,000 tasks takes seconds, and plans run one after another. */
const PLAN_TIMEOUT_MS = 60_000;

/** Nodes read the configuration of their images. */
const IMAGES_TIMEOUT_MS = 15_000;

/** The leader registers an account at the certificate authority. */
const ACCOUNT_TIMEOUT_MS = 60_000;

/** Managers read their files. */
const REQUESTS_TIMEOUT_MS = 10_000;

const READ: OperationTraits = { kind: "read", repeatable: true };
const WRITE: OperationTraits = { kind: "write", repeatable: false };
/** Creations carry their id, so they may be repeated. */
const CREATE: OperationTraits = { kind: "write", repeatable: true };

export const OPERATION_TRAITS: { readonly [K in OperationName]: OperationTraits } = {
  "image.list": { kind: "leader", repeatable: true, timeoutMs: IMAGES_TIMEOUT_MS },
  "service.list": READ,
  "service.get": READ,
  "service.create": CREATE,
  "service.update": WRITE,
  "service.ports": WRITE,
  "service.remove": WRITE,
  "service.plan": { kind: "leader", repeatable: true, timeoutMs: PLAN_TIMEOUT_MS },
  "task.list": READ,
  "task.get": READ,
  "task.container": { kind: "local", repeatable: true },
  "manager.list": { kind: "leader", repeatable: true },
  "node.connect": { kind: "leader", repeatable: true, timeoutMs: QUESTIONS.connect.timeoutMs },
  "node.list": READ,
  "node.plan": { kind: "leader", repeatable: true, timeoutMs: PLAN_TIMEOUT_MS },
  "node.get": READ,
  "node.update": WRITE,
  "node.remove": WRITE,
  "swarm.get": READ,
  "swarm.update": WRITE,
  "secret.list": READ,
  "secret.get": READ,
  "secret.create": CREATE,
  "secret.update": WRITE,
  "secret.remove": WRITE,
  "config.list": READ,
  "config.get": READ,
  "config.create": CREATE,
  "config.update": WRITE,
  "config.remove": WRITE,
  "network.list": READ,
  "network.get": READ,
  "network.create": CREATE,
  "network.remove": WRITE,
  "lease.list": READ,
  "lease.release": WRITE,
  "mesh.get": { kind: "leader", repeatable: true },
  "mesh.rotate": WRITE,
  "cron.list": READ,
  "cron.run": WRITE,
  "cron.suspend": { kind: "write", repeatable: true },
  "labels.understand": { kind: "write", repeatable: true },
  "edge.get": READ,
  "edge.on": { kind: "write", repeatable: true, timeoutMs: ACCOUNT_TIMEOUT_MS },
  "edge.off": { kind: "write", repeatable: true },
  "edge.retry": { kind: "write", repeatable: true },
  "edge.requests": { kind: "leader", repeatable: true },
  "edge.import": { kind: "write", repeatable: true },
  "volume.list": READ,
  "volume.remove": {
    kind: "write",
    repeatable: true,
    timeoutMs: QUESTIONS["remove-volume"].timeoutMs,
  },
  "slot.get": READ,
  "slot.release": WRITE,
  "privileged.get": READ,
  "privileged.allow": { kind: "write", repeatable: true },
  "network.status": { kind: "leader", repeatable: true },
  "network.doctor": { kind: "leader", repeatable: true, timeoutMs: DOCTOR_TIMEOUT_MS },
  "system.info": READ,
  "system.status": { kind: "local", repeatable: true },
  "usage.get": { kind: "leader", repeatable: true },
  "object.name": { kind: "local", repeatable: true },
  "access.log": { kind: "leader", repeatable: true, timeoutMs: REQUESTS_TIMEOUT_MS },
  "access.self": READ,
  "access.add": { kind: "write", repeatable: true },
  "access.list": READ,
  "access.remove": WRITE,
  "access.used": { kind: "write", repeatable: true },
};

/** Checks a name that came from another node. */
export function isOperation(name: string): name is OperationName {
  return Object.hasOwn(OPERATION_TRAITS, name);
}
