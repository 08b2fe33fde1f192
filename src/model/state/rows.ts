import type { Role } from "../access/person.ts";
import type {
  CONFIG_SPEC_SHAPE,
  NETWORK_SPEC_SHAPE,
  SECRET_SPEC_SHAPE,
} from "../api/api-shapes.ts";
import type {
  EndpointSpec,
  GenericResourceSpec,
  Labels,
  NamedSpec,
  PortConfig,
} from "../api/service-spec.ts";
import type { TypeOf } from "../api/shape.ts";
import type { IpFamily } from "../text/ip.ts";
import type { Backup, Bucket } from "./bucket-rows.ts";
import type { ClientWait } from "./client-wait.ts";
import type { Disk } from "./disk.ts";
import type { DiskHolder } from "./disk-holders.ts";
import type { Fork } from "./fork-rows.ts";
import type { Clone, FailedProbes, LinkFault } from "./host-faults.ts";
import type { PoolUse } from "./pool-use.ts";
import type { Receiver } from "./receiver-rows.ts";
import type { Release } from "./release-rows.ts";
import type { RowMeta } from "./row-meta.ts";
import type { Lockout, SiteCheck } from "./site-check.ts";
import type { Standby } from "./standby-rows.ts";
import type { StrayContainers } from "./stray-containers.ts";
import type { DesiredState, TaskState } from "./task-state.ts";
import type { SlotVolume, VolumeMove } from "./volume-rows.ts";

/**
 * The rows of the replicated state, one type for each table (`Tables`). They are stored, and managers of
 * other releases read them, so a field's name and meaning never change. "Read it with X" means that the
 * function X interprets the field, for example for rows of earlier releases.
 *
 * A *release* is a version of swarmd in "earlier release", and otherwise one deployment of a project. The
 * *edge* is the reverse proxy, and a *site* is a host name, perhaps with a path, that it serves.
 */

export type NodeRole = "manager" | "worker";
export type Availability = "active" | "pause" | "drain";
export type NodeState = "unknown" | "down" | "ready" | "disconnected";

/** Docker's `NodeSpec`. */
export interface NodeSpec {
  readonly Name?: string;
  readonly Labels?: Labels;
  readonly Role: NodeRole;
  readonly Availability: Availability;
}

export interface NodeResources {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly generic: readonly GenericResourceSpec[];
}

/**
 * What a node found wrong with a site: HAProxy refuses its certificate, or no container answers at its
 * port.
 */
export const SITE_FAULTS = ["certificate", "port"] as const;
export type SiteFault = (typeof SITE_FAULTS)[number];

/** The node's report about itself. It comes with each session, and again when it changes. */
export interface NodeDescription extends StrayContainers {
  /** The version of swarmd, such as `0.9.1`. Read it with `nodeVersion`. */
  readonly version?: string;
  readonly hostname: string;
  readonly architecture: string;
  readonly os: string;
  readonly resources: NodeResources;
  readonly engineVersion: string;
  readonly engineLabels: Labels;
  readonly plugins: readonly { readonly type: string; readonly name: string }[];
  /** IPv4 networks that the host and its Engine use. Absent: unknown. */
  readonly networks?: readonly string[];
  /** Volume drivers whose volumes are available on every node. Absent: none is known. */
  readonly globalVolumeDrivers?: readonly string[];
  /**
   * Devices and other requirements of tasks (hostRequirements) that the host does not meet. Absent:
   * the node's release does not know options of containers by label.
   */
  readonly missing?: readonly string[];
  /**
   * Why the node cannot serve host names of services; empty if it can. Absent: its release cannot.
   */
  readonly edge?: string;
  /** HOST:PORT of the TLS API for users, while this node is a manager. Absent: there is none. */
  readonly apiAddr?: string;
  /** HOST:PORT where the node listens for other nodes. */
  readonly listenAddr?: string;
  /** The certificate that the node has on its disk. Read it with `heldCertificate`. */
  readonly certificatePem?: string;
  /** HOST:PORT of its metrics. Absent: there are none. */
  readonly httpAddr?: string;
  /**
   * Sites that do not work on this node, by host name, with a path for the fault "port". Absent: none.
   */
  readonly siteFaults?: Readonly<Record<string, SiteFault>>;
  /** The node's HAProxy is so old that it offers HTTP/2 only for gRPC. */
  readonly lacksHttp2?: true;
  /** The Engine has not answered for some time, so the node takes no tasks. */
  readonly isEngineLost?: true;
  /** Set when the daemon of this manager is about to stop. */
  readonly isStopping?: true;
  /**
   * The host's failing self-tests, as of its disk or Engine. Read it with `conditionsOf`. Absent: all
   * succeed, or the node's release has none.
   */
  readonly failedProbes?: FailedProbes;
  /** A digest of the hardware, which tells the server from a clone of it. Absent: unknown. */
  readonly machine?: string;
  /** An installed update of the host takes effect only after a reboot. */
  readonly needsReboot?: true;
  /** The Engine's firewall back end is not iptables. */
  readonly usesNftables?: true;
  /** What the host lacks for standbys, with the remedy. */
  readonly standbyLack?: string;
  /** Why the node cannot start the container that protects its kept volumes from prunes. */
  readonly pruneFault?: string;
  /** The fullest disk. It is reported again when its use has changed by one percent. Absent: unknown. */
  readonly disk?: Disk;
  /** What takes up the space. Present only while the Engine's disk is under pressure. */
  readonly diskHolders?: readonly DiskHolder[];
  /** Set while an image waits for disk space. The number changes with each such image. */
  readonly roomRequest?: number;
  /** Absent if the node has no pool of standbys. */
  readonly pool?: PoolUse;
  /** Absent if the node has no overlay networks. */
  readonly overlay?: OverlayCapability;
}

/** The key of a node's WireGuard device for one generation. */
export interface MeshKey {
  /** The number of the key rotation, starting at 1. */
  readonly generation: number;
  /** WireGuard public key, base64. */
  readonly publicKey: string;
}

/** The abilities of the node on overlay networks. */
export interface OverlayCapability {
  /** IP address of the data path for other hosts. Empty if there is none. */
  readonly addr: string;
  /** Set if the host is behind NAT, so that `addr` is not on one of its own devices. */
  readonly translated?: true;
  /** With `translated`: the host's own addresses. */
  readonly ownAddrs?: readonly string[];
  /** WireGuard public key in base64. If empty, the node cannot use encrypted networks. */
  readonly publicKey: string;
  /** What the node lacks for WireGuard, if it has no key. */
  readonly meshProblem?: string;
  /** Whether containers can have IPv6 addresses. Absent: they cannot. */
  readonly ipv6?: true;
  /** Whether the node can rotate its key. Absent: it keeps the key of the first generation. */
  readonly changesKeys?: true;
  /** The keys of the devices that are up. Absent: there are none. */
  readonly meshKeys?: readonly MeshKey[];
  /** The ids of nodes with which this node still uses older WireGuard keys. A long list is cut. */
  readonly lagging?: readonly string[];
  /** Why tasks on overlay networks cannot run on the node. Empty if they can. */
  readonly problem: string;
}

export interface Node extends RowMeta {
  readonly spec: NodeSpec;
  /** Null until the first session. */
  readonly description: NodeDescription | null;
  /** The host name when the node joined. It is used until the first session. */
  readonly joinedAs?: string;
  readonly status: {
    readonly state: NodeState;
    readonly message: string;
    /** The address from which the node's session comes, or the advertised one. */
    readonly addr: string;
    /** Set if the daemon stopped in order to restart. Cleared when it is back. */
    readonly restarts?: true;
    /**
     * Set if the node cannot reach the leader, so that another manager relays its session. Both are
     * node ids.
     */
    readonly detour?: { readonly leaderId: string; readonly viaId: string };
    /** When the node went down. Read it with `downSinceMs`. */
    readonly downSinceMs?: number;
    /** Set if the node is down, but has only been missing since the cluster started a few minutes ago. */
    readonly mayBeBooting?: true;
  };
  /** For a node that is down: whether other nodes reach its host. Read it with `lacksOnlyDaemon`. */
  readonly isHostOn?: boolean;
  /** The role in the node's present certificate. It differs from spec.Role during a change. */
  readonly certRole: NodeRole;
  /**
   * The node's present certificate in PEM, for `TLSStatus` and renewals. Empty before the first
   * one.
   */
  readonly certificatePem: string;
  /** The cluster's `rootGeneration` when this certificate was issued. Absent: 0. */
  readonly rootGeneration?: number;
  /**
   * The last addresses from which the node's sessions came, if they differ from its data path address.
   * Behind NAT, its tunnels come from there too.
   */
  readonly seenFrom?: readonly string[];
  /** The connections to other hosts on which test packets get lost. A long list is cut. */
  readonly linkFaults?: readonly LinkFault[];
  /** Whether the cluster's broken links have this host in common, so that it is their likely cause. */
  readonly losesPackets?: boolean;
  /** When it was last down, or had a probe that failed. */
  readonly troubledUntilMs?: number;
  /**
   * The time that the node has last written into a file beside its volumes. If that file ever has an older
   * one, the disk was reverted to a snapshot.
   */
  readonly diskStampMs?: number;
  /**
   * Set if another server, such as a copy of the node's virtual machine, has tried to connect as this node.
   */
  readonly clone?: Clone;
  /** The number of the host in the data path. The allocator assigns it. */
  readonly overlayIndex?: number;
  /** While a new node is paused for the test of its encrypted tunnels: the availability that it asked for. */
  readonly admitAs?: Availability | null;
  /** What a manager has reported for a leader of the previous release (`PREVIOUS_FEATURES`). */
  readonly stateFeatures?: readonly string[];
}

/** A member of the Raft group. `id` is the Raft id in decimal, which is never used again. */
export interface Member extends RowMeta {
  readonly nodeId: string;
  readonly raftId: number;
  /** host:port of the cluster port. */
  readonly addr: string;
}

/**
 * The certificate that the node has on its disk. The state may have a newer one: it is stored before
 * the node gets it, and the node may crash in between.
 */
export function heldCertificate({ description, certificatePem }: Node): string {
  return description?.certificatePem ?? certificatePem;
}

/** The node's host name. Empty if it is not known yet. */
export function hostnameOf(node: Node): string {
  return node.description?.hostname || node.joinedAs || "";
}

export type UpdateState =
  | "updating"
  | "paused"
  | "completed"
  | "rollback_started"
  | "rollback_paused"
  | "rollback_completed";

export interface UpdateStatus {
  readonly state: UpdateState;
  readonly startedAtMs: number;
  /** 0 while the update is running. */
  readonly completedAtMs: number;
  readonly message: string;
  /** Present if the spec has changed while the update continued. Read it with `firstVersionOfUpdate`. */
  readonly firstVersion?: number;
  /** Set if a failed update has started this rollback, and not a user. */
  readonly isAutomatic?: true;
  /**
   * Set while only one task has the new version, and the others wait for its result
   * (`swarmd.update.canary`).
   */
  readonly isOnTrial?: true;
  /**
   * Set if a new task has missed the update's deadline, but may be migrating a database and so must not be
   * stopped. The update waits, and `message` says for what.
   */
  readonly isOverdue?: true;
}

/** The spec version with which the current update began. The later versions have the same tasks. */
export function firstVersionOfUpdate({ updateStatus, specVersion }: Service): number {
  return Math.min(updateStatus?.firstVersion ?? specVersion, specVersion);
}

export interface VirtualIp {
  readonly networkId: string;
  /** CIDR. */
  readonly addr: string;
}

/** A published port that only the edge on the same host uses. */
export interface EdgePort {
  readonly published: number;
  /** The port in the containers. */
  readonly target: number;
}

/** A span of time that excludes both of its ends. */
export interface TimeSpan {
  readonly afterMs: number;
  /** Null if the span has no end. */
  readonly beforeMs: number | null;
}

/** One execution of a service on a schedule. */
export interface ScheduledRun {
  /** The `jobIteration` of its tasks. */
  readonly iteration: number;
  /** The due time. 0 if a user started the run, or if it began with the service. */
  readonly dueMs: number;
  readonly startedAtMs: number;
  /** 0 while the run continues. */
  readonly endedAtMs: number;
  readonly failed: boolean;
}

/** The history of a service's schedule. */
export interface ScheduleState {
  readonly suspended: boolean;
  /** Due times in these spans were not handled yet. The spans are in ascending order. */
  readonly open: readonly TimeSpan[];
  /** The present run, and earlier runs whose tasks are kept. The newest comes first. */
  readonly runs: readonly ScheduledRun[];
  /** The last due time, if no run was started at it. */
  readonly skipped: { readonly dueMs: number; readonly reason: "running" | "late" } | null;
  /** Number of successful and of failed runs. */
  readonly completed: number;
  readonly failed: number;
}

/** A service whose new tasks wait for other services (service/start-order.ts). */
export interface StartWait {
  readonly sinceMs: number;
  /** The spec version whose tasks run until the wait ends. 0 if there is none. */
  readonly runs: number;
  /** The reason for the wait, for users. Empty until the leader has examined the service. */
  readonly reason: string;
}

/** Who set a version of a service's spec. */
export interface SpecAuthor {
  readonly specVersion: number;
  /** As in `Transaction`. */
  readonly by: string;
  readonly atMs: number;
}

export interface Service extends RowMeta {
  readonly spec: NamedSpec;
  /** A stopped service runs no tasks, whatever its spec asks for. A stop or start raises `specVersion`. */
  readonly isStopped?: boolean;
  /**
   * The number of the present spec. It increases with each change, starting at 1. Tasks and
   * `serviceSpecs` rows refer to it.
   */
  readonly specVersion: number;
  /** Read it with `authorOf`, because it may belong to an earlier version of the spec. */
  readonly author?: SpecAuthor;
  readonly previousSpec: NamedSpec | null;
  readonly previousSpecVersion: number;
  /** `isStopped` in the previous version. Read it with `previousIntent`. */
  readonly wasStopped?: boolean;
  readonly updateStatus: UpdateStatus | null;
  /** The ports and virtual addresses from the allocator. */
  readonly endpoint: {
    readonly spec: EndpointSpec;
    readonly ports: readonly PortConfig[];
    readonly virtualIps: readonly VirtualIp[];
    /** The ports at which the edge reaches the containers. Absent: no edge uses the service. */
    readonly edge?: readonly EdgePort[];
  };
  /** Whether the allocator has handled this specVersion. Until then, the tasks stay NEW. */
  readonly allocated: boolean;
  /** Number of executions of a job or a service on a schedule. 0 for other services. */
  readonly jobIteration: number;
  readonly jobLastExecutionMs: number;
  /** The number of replicas that autoscaling has chosen. Read it with `replicasOf`. */
  readonly scaledTo?: number | null;
  /** Identifies a run of this job whose effects a restore of data has discarded. Read it with `isUndone`. */
  readonly undoneRun?: string;
  /** For a job of a fork: the copied data has the work of its first run, which is left out (`skipsRun`). */
  readonly skipsFirstRun?: true;
  /** Set if one of its sites used to work, and now turns nearly all visitors away, as with the status 400. */
  readonly lockout?: Lockout | null;
  /** Null or absent if the service has no schedule. */
  readonly schedule?: ScheduleState | null;
  /** Null or absent if the tasks need not wait for other services. */
  readonly startWait?: StartWait | null;
  /**
   * The spec version in which `compose stop` last stopped the service. Tasks that ended earlier no
   * longer count.
   */
  readonly stoppedInVersion?: number;
  /** The spec version that the last restart has made. 0 or absent: none. Read it with `precedesRestart`. */
  readonly restartedInVersion?: number;
  /** Set when a global service loses its last host, because its tasks may be deleted with that host. */
  readonly hadHost?: true;
  /** Whether the service was removed by a user. Its row is deleted after its last task. */
  readonly pendingDelete: boolean;
  /**
   * Set with `pendingDelete` while services that depend on this one still run. Its tasks stop after
   * theirs.
   */
  readonly isNeeded?: boolean;
}

/**
 * Who set the current spec. Null after an automatic rollback, and if a manager of an earlier release
 * set it: both leave the author of another version in the row.
 */
export function authorOf({ author, specVersion }: Service): SpecAuthor | null {
  return author?.specVersion === specVersion ? author : null;
}

/** A version of a service's spec. All tasks of this version share the row. */
export interface ServiceSpecVersion extends RowMeta {
  /** `id` is specRowId(serviceId, specVersion). */
  readonly serviceId: string;
  readonly specVersion: number;
  readonly spec: NamedSpec;
}

export function specRowId(serviceId: string, specVersion: number): string {
  return `${serviceId}.${specVersion}`;
}

export interface TaskStatus {
  readonly state: TaskState;
  readonly timestampMs: number;
  /** The present step, such as "started" or "pending task scheduling". */
  readonly message: string;
  /** The present problem, for users. Empty if there is none. */
  readonly err: string;
  readonly containerId: string;
  readonly pid: number;
  readonly exitCode: number;
  /** The host-mode ports on the node. */
  readonly ports: readonly PortConfig[];
  /**
   * The health of a running task. `unhealthy`: the health check of its container has failed.
   * `notReady`: the check of the label `swarmd.ready` has failed. Absent: no check has failed.
   */
  readonly health?: "unhealthy" | "notReady";
  /**
   * The TCP ports on which the task was last seen to accept clients (listening.ts). Absent:
   * none, or its node does not tell.
   */
  readonly listening?: readonly number[];
  /** The task has passed its own checks, but has failed one of the site checks in `awaitedAnswers`. */
  readonly isAwaitingSites?: true;
  /** The process of a running task is gone. Unlike a failed check, this only keeps connections away. */
  readonly hasExited?: true;
  /**
   * A user has stopped the container with `docker stop`. The task goes on, so that `docker start` finds its
   * files and addresses. If it must end all the same, it keeps this flag, and gets no successor.
   */
  readonly isStoppedByHand?: true;
  /**
   * Set if the container ended with its Engine or host, through no fault of its own. See `wasInterrupted`.
   */
  readonly isInterrupted?: true;
  /** The task has failed while its database was first being set up, so the database may be incomplete. */
  readonly hasFailedInit?: true;
  /** The node has stopped the task before it counted as running. Its container may have files. */
  readonly wasStarting?: true;
  /** The error of a failed hook, such as `post_start`. It fails the task only in a release. */
  readonly hookFailure?: string;
  /** For a rejected task: whether the disk of its node was full. Read it with `failedOnFullDisk`. */
  readonly isDiskFull?: boolean;
}

/** The address that a standalone container requests on a network. */
export interface AskedAddress {
  readonly family: IpFamily;
  /** The wanted address. Absent: any. */
  readonly address?: string;
}

export interface NetworkAttachment {
  readonly networkId: string;
  /** CIDRs. There is one for each family of the network, IPv4 first. */
  readonly addresses: readonly string[];
  readonly aliases: readonly string[];
  /** For standalone containers only. */
  readonly asked?: AskedAddress;
  /** The fixed MAC address. If absent, it is derived from the IP address. */
  readonly mac?: string;
}

/**
 * Why the scheduler gives a task no node.
 * - `move`: its volumes are being moved or searched for, which ends by itself.
 * - `home`: the node with its data cannot take it.
 * - `removed-home`: that node was removed.
 * - `unavailable`: nodes that might take it are down, drained or paused.
 */
export type TaskBlocker = "move" | "home" | "removed-home" | "unavailable" | "other";

/** The stopped container of a predecessor, which a task starts again (kept-containers.ts). */
export interface Adoption {
  readonly containerId: string;
  /** The task that has created the container. */
  readonly creatorId: string;
  /** The container's failed starts in a row before this one. */
  readonly failedStarts: number;
  /** Whether the container has ever had a start that did not fail. */
  readonly hasWorked: boolean;
}

export interface Task extends RowMeta {
  /** Empty for standalone containers on attachable networks. */
  readonly serviceId: string;
  readonly serviceName: string;
  readonly specVersion: number;
  /** From 1 for replicated services, from 0 for replicated jobs. 0 for global services. */
  readonly slot: number;
  /**
   * Empty until the scheduler has chosen a node. Tasks of global services get their node at their
   * creation.
   */
  readonly nodeId: string;
  /** Why the scheduler gives the task no node. Read it with `taskBlocker`. */
  readonly obstacle?: TaskBlocker;
  /** For a companion: its main task (companions.ts). */
  readonly mainTaskId?: string;
  /** For a one-off job: the task in whose network namespace it runs. Otherwise the two are independent. */
  readonly joinedTaskId?: string;
  readonly desiredState: DesiredState;
  readonly status: TaskStatus;
  /**
   * Time of the first RUNNING state; 0 before. `apply` sets it and `endedAtMs` from the leader's
   * clock, because a worker's clock may be wrong.
   */
  readonly runningSinceMs: number;
  /** Time of the first terminal state; 0 before. */
  readonly endedAtMs: number;
  /**
   * When a task that is tied to a node was assigned to it, perhaps after a wait. Absent: it still
   * waits, or is of an earlier release.
   */
  readonly assignedAtMs?: number;
  /** Replaces `createdAtMs` in the order of a slot's tasks, if the clock was behind (task-age.ts). */
  readonly orderMs?: number;
  /**
   * End of the restart delay in epoch ms; 0 without one. Until then, the desired state stays READY.
   */
  readonly startAfterMs: number;
  /**
   * Number of fast failures in a row before this task, in the same slot with the same spec version.
   * Absent: 0.
   */
  readonly fastFailures?: number;
  /**
   * Number of hosts in a row that were lost soon after earlier tasks of the slot had started there.
   * Absent: 0.
   */
  readonly hostLosses?: number;
  /**
   * Set if the task is to be replaced by one on another node. `nodeId` is the target of a rebalancing,
   * or empty for any node that meets the task's affinity. Null or absent: the task stays.
   */
  readonly relocation?: { readonly nodeId: string; readonly sinceMs: number } | null;
  /** The execution to which the task belongs. 0 if the service is not a job and has no schedule. */
  readonly jobIteration: number;
  readonly assignedGeneric: readonly GenericResourceSpec[];
  readonly networks: readonly NetworkAttachment[];
  /**
   * The container's host name if its template names the node (container-hostname.ts). Absent in tasks
   * of earlier releases.
   */
  readonly hostname?: string;
  /**
   * Set if the replica was migrated from Docker's swarm mode with data on this node, and has not run since.
   * Until it has, only a drain moves it elsewhere.
   */
  readonly awaitsFirstRun?: true;
  /** The task counts as running only when it listens on these TCP ports, as its predecessor does. */
  readonly awaitedPorts?: readonly number[];
  /** Set while new connections wait for this task to listen, because its predecessor has stopped. */
  readonly clientWait?: ClientWait | null;
  /**
   * The HTTP requests that the task must answer well to count as running. The leader drops those that the
   * old version failed too.
   */
  readonly awaitedAnswers?: readonly SiteCheck[];
  /**
   * The container to reuse. The task gets a new one if this is absent, or that container is gone
   * (`hasAdopted`).
   */
  readonly adopts?: Adoption;
  /**
   * The task got its addresses while its predecessor still ran. When that task has ended, the allocator
   * exchanges them for those of its container, and clears this field. Only then can the task adopt it.
   */
  readonly hasInterimAddresses?: boolean;
  /**
   * Set if the task's container failed to start several times, so that the replica got a new one: the
   * number of the project's release then. The old container is kept for its files until the next release.
   */
  readonly replacedInRelease?: number;
  /** A rollback of a project has made the task. */
  readonly isRollback?: true;
  /** The task must end, and does not get the rest of its grace period. */
  readonly isGraceOver?: true;
  /** Overrides the grace period of the task's spec. Null or absent: no override. */
  readonly grace?: Grace | null;
  /**
   * Set if the new task fails its health check, but its site gives no errors and it may be migrating a
   * database. It keeps running, because stopping a migration half-way could damage the data.
   */
  readonly awaitsMigration?: true;
  /** Why the task's responses to site checks fail its update. */
  readonly siteFailure?: string;
  /**
   * Why the leader has taken the task out of its site's load balancing for now. Empty or absent: it has
   * not.
   */
  readonly ejection?: string;
  /**
   * Set while the other version of the service has the traffic (docs/design/switch.md). The task gets
   * connections only from its own side, or if no other task serves. Absent: false.
   */
  readonly isSpare?: boolean;
  /** Whether the task has the identity of its slot (stateful.ts). */
  readonly stateful?: true;
  /** Names of the volumes that the slot already had on this node. Absent: none. */
  readonly knownVolumes?: readonly string[];
  /** Names of kept volumes on this node. The task is rejected if one is missing. Absent: none. */
  readonly requiredVolumes?: readonly string[];
  /** What may fill its new volumes before it starts. */
  readonly volumeSources?: readonly VolumeSource[];
  /** The volumes that fail over together with the task's own, sorted. Absent: they have no standby. */
  readonly standbyVolumes?: readonly string[];
  /**
   * Set if a volume of the task has moved away or was given up since the task got its node. The task then
   * no longer shows where the data is.
   */
  readonly hasLeftVolumes?: true;
  /**
   * Set once `status.hasFailedInit` was copied to the volume's row. It must not be copied again, because a
   * user may have accepted the data since.
   */
  readonly isFailedInitRecorded?: true;
  /**
   * Whether the leader still asks the nodes for the volumes of the slot. Until it knows, the task
   * gets no node. Absent: false.
   */
  readonly seeksVolumes?: boolean;
  /**
   * For users: why the slot got a new volume although it may have data elsewhere, or which of several
   * volumes it got. Absent: there is nothing to explain.
   */
  readonly volumeNote?: string;
}

/** A grace period that one command gives a task, as `compose stop -t` does. */
export interface Grace {
  readonly ms: number;
  /** When it was given, and the version that the service's spec had then. */
  readonly sinceMs: number;
  readonly specVersion: number;
}

/** The task's present problem, and what users must know about its volumes. */
export function taskError({
  status,
  volumeNote = "",
}: Pick<Task, "status" | "volumeNote">): string {
  // STORED(0.1): that release stored what nodes sent, whatever its type.
  const texts = [status.err, volumeNote].filter(text => typeof text === "string" && text !== "");
  return texts.join("; ");
}

/** Every stored spec has a name. */
type Named<T> = T & { readonly Name: string };

export interface Secret extends RowMeta {
  readonly spec: Named<TypeOf<typeof SECRET_SPEC_SHAPE>>;
  /** The secret's former name, which a newer version has taken. Services still refer to it by that name. */
  readonly versionOf?: string;
  /** A compose file gives the content by `content` or a variable. Containers may change their copies. */
  readonly isInline?: true;
}

export interface Config extends RowMeta {
  readonly spec: Named<TypeOf<typeof CONFIG_SPEC_SHAPE>>;
  /** As in `Secret`. */
  readonly versionOf?: string;
  readonly isInline?: true;
}

export interface Network extends RowMeta {
  /** Docker's `NetworkCreateRequest` from the client. */
  readonly spec: Named<TypeOf<typeof NETWORK_SPEC_SHAPE>>;
  /** The VXLAN id and the subnets, chosen when the network is created. */
  readonly vni: number;
  readonly subnets: readonly { readonly subnet: string; readonly gateway: string }[];
  /**
   * Whether the network is encrypted because of the cluster's `encryptsAll`, whatever its own options say.
   */
  readonly isEncryptedByCluster?: boolean;
}

export function isEncrypted({
  spec,
  isEncryptedByCluster,
}: Pick<Network, "spec" | "isEncryptedByCluster">): boolean {
  return isEncryptedByCluster === true || "encrypted" in (spec.Options ?? {});
}

/** Docker's `SwarmSpec`; durations in nanoseconds. */
export interface SwarmSpec {
  readonly Name: string;
  readonly Labels?: Labels;
  readonly Orchestration: { readonly TaskHistoryRetentionLimit: number };
  readonly Raft: {
    readonly SnapshotInterval: number;
    readonly KeepOldSnapshots: number;
    readonly LogEntriesForSlowFollowers: number;
    readonly ElectionTick: number;
    readonly HeartbeatTick: number;
  };
  readonly Dispatcher: { readonly HeartbeatPeriod: number };
  readonly CAConfig: {
    readonly NodeCertExpiry: number;
    readonly ExternalCAs?: readonly Readonly<Record<string, unknown>>[];
    readonly SigningCACert?: string;
    readonly SigningCAKey?: string;
    readonly ForceRotate?: number;
  };
  readonly EncryptionConfig: { readonly AutoLockManagers: boolean };
  readonly TaskDefaults: {
    readonly LogDriver?: { readonly Name?: string; readonly Options?: Labels };
  };
}

export interface NextRoot {
  readonly certPem: string;
  readonly keyPem: string;
  /**
   * The next root's key, signed by the present root. So nodes that trust only the present root
   * accept certificates of the next one.
   */
  readonly crossSignedPem: string;
  /** Whether a user gave the root with its key. */
  readonly isGiven?: boolean;
}

/**
 * The only row of the cluster table. `id` is the cluster id, which certificates have as their organization.
 */
export interface Cluster extends RowMeta {
  readonly spec: SwarmSpec;
  readonly rootCa: {
    readonly certPem: string;
    /** The root's private key. Managers encrypt the state on disk, and never send the key to a worker. */
    readonly keyPem: string;
  };
  /**
   * The CA that signs the certificates of users and of the TLS API. It exists while somebody has
   * access. It differs from the nodes' root, so that a user cannot pass for a node, or a node for a
   * user.
   */
  readonly accessRoot?: Cluster["rootCa"] | null;
  readonly joinTokens: { readonly worker: string; readonly manager: string };
  /** The key that unlocks managers, `SWMKEY-1-…`. Empty or absent without autolock. */
  readonly unlockKey?: string;
  readonly defaultAddrPool: readonly string[];
  readonly subnetSize: number;
  readonly dataPathPort: number;
  /** The last VXLAN id that a network got. Absent: none. */
  readonly lastVni?: number;
  readonly rootRotationInProgress: boolean;
  /** The root that replaces the present one when every node has a certificate of it. */
  readonly nextRoot?: NextRoot | null;
  /**
   * How many roots were replaced. Absent: 0. Nodes with a certificate of an earlier generation
   * renew it, because they may still trust an old root. This is a number and not a time, because
   * certificates contain only whole seconds.
   */
  readonly rootGeneration?: number;
  /** Keys of the encrypted mesh. Absent: the first generation, without a shared key. */
  readonly mesh?: {
    readonly generation: number;
    /** The shared key in base64. Only nodes with encrypted networks get it. */
    readonly psk: string;
    /** The shared key of the previous generation, until all nodes use the new one. */
    readonly previousPsk: string;
    /** Whether all nodes use this generation. */
    readonly settled: boolean;
    readonly startedAtMs: number;
  };
  /**
   * The number that marks backups as this cluster's, in any bucket (`Bucket.writer`). Absent:
   * `createdAtMs`.
   */
  readonly bucketWriter?: number;
  /** The size limit for the logs of new containers. 0: none. Absent: `DEFAULT_LOG_LIMIT_BYTES`. */
  readonly logLimitBytes?: number;
  /** Whether all overlay networks are encrypted, the ingress network too. */
  readonly encryptsAll?: boolean;
  /**
   * Set once an admin has turned `encryptsAll` off. Its value `false` does not show that, because a failed
   * test of encryption stores it too.
   */
  readonly hasOptedOut?: true;
  /** The labels of other tools that the cluster understands (foreign-labels.ts). Absent: none. */
  readonly foreignLabels?: readonly string[];
  /** Whether services may have power over their hosts (hostAccess in container-options.ts). */
  readonly allowsPrivileged?: boolean;
  /** The release whose behaviour the cluster uses. Read it with `clusterVersion`. */
  readonly clusterVersion?: `${number}.${number}`;
  /** The number of the last step of src/migrations/rows that has ended. Absent: 0. */
  readonly lastMigration?: number;
  /** All that log entries have ever required of their readers. Only `apply` reads it. */
  readonly stateFeatures?: readonly string[];
}

/** The only row of its table. It exists while the edge is on. */
export interface Edge extends RowMeta {
  /** URL of the directory of the certificate authority (RFC 8555 section 7.1.1). */
  readonly authority: string;
  /** Root certificates for connections to the authority. Empty: the host's, and the public ones. */
  readonly authorityRootPem: string;
  readonly email: string;
  /** Placement constraints for the nodes that serve the names. None: all nodes. */
  readonly constraints: readonly string[];
  /** P-256, PKCS#8. */
  readonly accountKeyPem: string;
  /** The thumbprint of the account's key (RFC 7638). */
  readonly thumbprint: string;
  /** Empty until the authority has registered the account. */
  readonly accountUrl: string;
  /** The id of the external account binding with which it was registered. */
  readonly bindingId?: string;
  /** Absent: visitors connect to the hosts themselves. */
  readonly front?: EdgeFront | null;
}

/** A load balancer or a CDN in front of the edge. */
export interface EdgeFront {
  /** The proxy's networks, or the word `cloudflare`. Only they may report a visitor's address and scheme. */
  readonly trusted: readonly string[];
  /** Connections from these networks begin with the PROXY protocol. */
  readonly proxyProtocol: boolean;
  /** Whether requests from all other addresses are refused. */
  readonly trustedOnly: boolean;
  /** No certificates are ordered, and names without one are served over HTTP. */
  readonly noCertificates: boolean;
  /** The hosts compress no responses. Absent: they do. */
  readonly noCompression?: boolean;
}

/** What visitors of a host name see instead of its services. The id is the name. */
export interface Maintenance extends RowMeta {
  readonly isOn: boolean;
  /** HTML. It is also shown while no task is ready. Empty: swarmd's own page. */
  readonly page: string;
}

/** The certificate of a host name or a wildcard (`*.example.com`). The id is that name. */
export interface SiteCertificate extends RowMeta {
  /** The certificate and its chain. Empty: there is none yet. */
  readonly certificatePem: string;
  readonly keyPem: string;
  /** URL of the authority that issued it. Absent: none has, or it is unknown. */
  readonly authority?: string;
  /** Whether a user has given the certificate. swarmd never renews it. */
  readonly imported?: true;
  /** When the certificate expires. 0: there is none. */
  readonly expiresAtMs: number;
  /** When the next order begins. 0: now, because a user asked for it. */
  readonly orderAtMs: number;
  /** The order in progress. It is stored so that another leader can finish it. */
  readonly order: { readonly url: string; readonly keyPem: string } | null;
  /** Number of failed orders since the last certificate. */
  readonly failures: number;
  /** Why there is no certificate, or why it was not renewed. Empty: no problem. */
  readonly problem: string;
}

/** A user's key for remote access to the API. The id is the SHA-256 of the public key, in hex. */
export interface AccessEntry extends RowMeta {
  /** The user's name. Several entries may have the same name. */
  readonly name: string;
  readonly role: Role;
  /** Where the role holds. Empty: the whole cluster. */
  readonly project: string;
  /** An admin has said that the right includes stacks such as `PROJECT_staging`. */
  readonly subprojects?: true;
  /** HOST:PORT that the user connects to. Empty: the addresses of the managers. */
  readonly address: string;
  /** When the key's certificate expires. */
  readonly expiresAtMs: number;
  /** When the key was last used, to the hour. 0: never. */
  readonly usedAtMs: number;
}

/** The tables of the state with the types of their rows. */
export interface Tables {
  readonly cluster: Cluster;
  readonly nodes: Node;
  readonly members: Member;
  readonly services: Service;
  readonly serviceSpecs: ServiceSpecVersion;
  readonly tasks: Task;
  readonly secrets: Secret;
  readonly configs: Config;
  readonly networks: Network;
  readonly volumes: SlotVolume;
  readonly moves: VolumeMove;
  readonly bucket: Bucket;
  readonly backups: Backup;
  readonly edge: Edge;
  readonly certificates: SiteCertificate;
  readonly maintenance: Maintenance;
  readonly receivers: Receiver;
  readonly access: AccessEntry;
  readonly releases: Release;
  readonly standbys: Standby;
  readonly forks: Fork;
}

export type TableName = keyof Tables;

export const TABLE_NAMES: readonly TableName[] = [
  "cluster",
  "nodes",
  "members",
  "services",
  "serviceSpecs",
  "tasks",
  "secrets",
  "configs",
  "networks",
  "volumes",
  "edge",
  "certificates",
  "maintenance",
  "receivers",
  "access",
  "moves",
  "bucket",
  "backups",
  "releases",
  "standbys",
  "forks",
];

/** A directory of an image. The Engine copies it, with its owner, to a volume that is empty. */
export interface VolumeSource {
  readonly volume: string;
  readonly image: string;
  readonly path: string;
}
