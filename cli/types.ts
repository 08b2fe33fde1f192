import type { CronJob } from "../src/model/answers/cron-job.ts";
import type { NamedSpec, PortConfig, TaskSpec } from "../src/model/api/service-spec.ts";
import type { NodeRole, SpecAuthor } from "../src/model/state/rows.ts";
import type { TaskState } from "../src/model/state/task-state.ts";

/** The parts of the API's objects that the command line reads (Docker API 1.41 and newer). */
export interface Version {
  readonly Index: number;
}

export interface ApiNode {
  readonly ID: string;
  readonly Version: Version;
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
  readonly Spec: {
    readonly Name?: string;
    readonly Labels?: Readonly<Record<string, string>>;
    readonly Role: NodeRole;
    readonly Availability: string;
  };
  readonly Description?: {
    readonly Hostname?: string;
    readonly Platform?: { readonly Architecture?: string; readonly OS?: string };
    readonly Resources?: { readonly NanoCPUs?: number; readonly MemoryBytes?: number };
    readonly Engine?: {
      readonly EngineVersion?: string;
      readonly Labels?: Readonly<Record<string, string>>;
      readonly Plugins?: readonly { readonly Type: string; readonly Name: string }[];
    };
    readonly TLSInfo?: { readonly TrustRoot?: string; readonly CertIssuerPublicKey?: string };
  };
  readonly Status: { readonly State: string; readonly Message?: string; readonly Addr?: string };
  readonly ManagerStatus?: {
    readonly Leader?: boolean;
    readonly Reachability?: string;
    readonly Addr?: string;
  };
}

export interface ApiUpdateStatus {
  readonly State?: string;
  readonly StartedAt?: string;
  readonly CompletedAt?: string;
  readonly Message?: string;
  /** The message with its cause, if swarm mode has no text for that. */
  readonly Reason?: string;
}

export interface ApiService {
  readonly ID: string;
  readonly Version: Version;
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
  readonly Spec: NamedSpec;
  readonly PreviousSpec?: NamedSpec;
  readonly Endpoint?: {
    readonly Ports?: readonly PortConfig[] | null;
    readonly VirtualIPs?: readonly { readonly NetworkID: string; readonly Addr: string }[] | null;
  };
  readonly UpdateStatus?: ApiUpdateStatus;
  /** The command line adds these from swarmd's own part of the API. */
  readonly cronJob?: CronJob;
  readonly author?: SpecAuthor;
  readonly ServiceStatus?: {
    readonly RunningTasks: number;
    /** Tasks that run and are not ready. Absent if there are none. */
    readonly NotReadyTasks?: number;
    readonly DesiredTasks: number;
    readonly CompletedTasks: number;
  };
  readonly JobStatus?: {
    readonly JobIteration: Version;
    readonly LastExecution?: string;
  };
}

export interface ApiTask {
  readonly ID: string;
  readonly Version: Version;
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
  readonly ServiceID: string;
  readonly NodeID?: string;
  readonly Slot?: number;
  readonly Spec: TaskSpec;
  readonly DesiredState: TaskState;
  readonly JobIteration?: Version;
  readonly Status: {
    readonly Timestamp: string;
    readonly State: TaskState;
    readonly Message?: string;
    readonly Err?: string;
    /** `notReady` or `unhealthy` while a check of the running task fails; else absent. */
    readonly Health?: string;
    readonly ContainerStatus?: {
      readonly ContainerID?: string;
      readonly PID?: number;
      readonly ExitCode?: number;
    };
    readonly PortStatus?: { readonly Ports?: readonly PortConfig[] | null };
  };
}

export interface ApiInfo {
  readonly Name: string;
  readonly ServerVersion: string;
  readonly Warnings?: readonly string[] | null;
  readonly Swarm: {
    readonly NodeID: string;
    readonly NodeAddr: string;
    readonly LocalNodeState: string;
    readonly ControlAvailable: boolean;
    readonly Error?: string;
    readonly RemoteManagers?: readonly { readonly NodeID: string; readonly Addr: string }[] | null;
    readonly Warnings?: readonly string[];
    readonly Managers?: number;
    readonly Nodes?: number;
    readonly Cluster?: {
      readonly ID: string;
      readonly CreatedAt: string;
      readonly Spec: {
        readonly Orchestration?: { readonly TaskHistoryRetentionLimit?: number };
        readonly Raft?: Readonly<Record<string, number>>;
        readonly Dispatcher?: { readonly HeartbeatPeriod?: number };
        readonly CAConfig?: { readonly NodeCertExpiry?: number };
      };
      readonly TLSInfo?: { readonly TrustRoot?: string };
      readonly DefaultAddrPool?: readonly string[];
      readonly SubnetSize?: number;
      readonly DataPathPort?: number;
    };
  };
  readonly [key: string]: unknown;
}
