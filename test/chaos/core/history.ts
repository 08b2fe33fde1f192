/**
 * The history of a run as plain data: requests with their outcomes, faults, containers and leaders.
 * All times are epoch ms of the common clock of the hosts.
 */

/**
 * The outcome of a write for its client. `refused`: nothing was done, or no daemon answered.
 * `unknown`: there was no answer, or one that leaves it open.
 */
export type Outcome = "acknowledged" | "refused" | "unknown";

export type ObjectKind = "service" | "secret" | "config" | "node";

/**
 * - `mortal`: its tasks run for a while and then fail.
 * - `datagrams`: its tasks answer on a published UDP port.
 * - `scheduled`: it runs a short task every few seconds.
 * - `kept`: its task writes to a volume that it keeps, and that is moved.
 * - `sharing`: its task writes to the same volume, without a label.
 */
export const SERVICE_MODES = [
  "replicated",
  "global",
  "mortal",
  "stateful",
  "datagrams",
  "scheduled",
  "kept",
  "sharing",
] as const;

export type ServiceMode = (typeof SERVICE_MODES)[number];

/** The services that write to the kept volume. */
export const LEDGER_MODES: readonly unknown[] = ["kept", "sharing"] satisfies ServiceMode[];

/** The properties of a service that affect its containers. */
export interface ServiceShape {
  readonly image: string;
  /** Part of the containers' labels. A higher number replaces older containers. */
  readonly generation: number;
  readonly mode: ServiceMode;
  /** 0: a global service. */
  readonly replicas: number;
  readonly workersOnly: boolean;
  readonly order: "stop-first" | "start-first";
  readonly restart: "any" | "on-failure";
  readonly secretId: string;
  readonly secretName: string;
  /** For `LEDGER_MODES`: the directory on the hosts in which tasks note what they have written. */
  readonly receiptsDir?: string;
}

/** Whether a node accepts tasks. */
export type Availability = "active" | "drain";

/**
 * Objects are registers. Each write has a unique value in a label of the object. Null: the object
 * does not exist.
 */
export type Value = string | null;

interface Call {
  readonly id: number;
  /** For example `service/app-3`. */
  readonly key: string;
  readonly client: string;
  /** The manager that got the request. */
  readonly via: string;
  readonly startMs: number;
  readonly endMs: number;
  /** The HTTP status. 0: no answer. */
  readonly status: number;
  readonly text: string;
}

export interface WriteRecord extends Call {
  readonly what: "write";
  readonly action: "create" | "update" | "remove";
  readonly value: Value;
  readonly outcome: Outcome;
  /** For services. Null: a removal. */
  readonly shape: ServiceShape | null;
  /** The version in an update. 0 for other requests. */
  readonly base: number;
  /** For nodes. */
  readonly availability: Availability | null;
}

export interface ReadRecord extends Call {
  readonly what: "read";
  /** Undefined if the read failed. */
  readonly value: Value | undefined;
}

export type RequestRecord = WriteRecord | ReadRecord;

export const FAULT_KINDS = [
  "leader-kill",
  "follower-kill",
  "worker-kill",
  "leader-pause",
  "follower-pause",
  "worker-pause",
  "leader-cut",
  "follower-cut",
  "worker-cut",
  "partition",
  "one-way-partition",
  "leader-stop",
  "manager-poweroff",
  "worker-poweroff",
  "worker-engine-restart",
  "worker-rejoin",
  "quorum-loss",
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** The effect of a fault on one host, or on a pair of hosts. */
export type Blow =
  | { readonly kind: "kill" | "stop" | "pause" | "cut" | "poweroff"; readonly host: string }
  | { readonly kind: "engine-restart"; readonly host: string }
  /** The host leaves the cluster, and joins it again as a new node. */
  | { readonly kind: "rejoin"; readonly host: string }
  | {
      readonly kind: "partition";
      readonly host: string;
      readonly other: string;
      readonly oneWay: boolean;
    };

export interface FaultRecord {
  readonly id: number;
  readonly kind: FaultKind;
  readonly blows: readonly Blow[];
  /** The time before its start. */
  readonly startMs: number;
  /** The time at which it had its effect. */
  readonly injectedMs: number;
  /** The time before its repair. */
  readonly healMs: number;
  /** The time after its repair. */
  readonly endMs: number;
}

/** A request to move the kept volume. */
export interface MoveRecord {
  readonly startMs: number;
  readonly outcome: Outcome;
}

/** A container of a task of this run. */
export interface ContainerRecord {
  readonly host: string;
  readonly id: string;
  readonly name: string;
  readonly taskId: string;
  readonly service: string;
  readonly generation: number;
  readonly startedMs: number;
  /** Null while it runs. `fromMs` is less than `toMs` if the exact time is unknown. */
  readonly end: ContainerEnd | null;
}

export interface ContainerEnd {
  readonly fromMs: number;
  readonly toMs: number;
  /** Null if it is unknown. */
  readonly exitCode: number | null;
  /** Whether the Engine was asked to stop or kill it before. */
  readonly asked: boolean;
}

/** A manager's report that it is the leader. */
export interface LeaderSighting {
  readonly atMs: number;
  readonly host: string;
  readonly term: number;
}

/** An event of a host at a certain time. */
export interface HostMark {
  readonly host: string;
  readonly atMs: number;
}

/** A time in which this process did not run, because the machine was overloaded. */
export interface Lag {
  readonly atMs: number;
  readonly lateMs: number;
}

export interface ChaosHistory {
  readonly managers: readonly string[];
  readonly workers: readonly string[];
  readonly requests: readonly RequestRecord[];
  readonly faults: readonly FaultRecord[];
  readonly moves: readonly MoveRecord[];
  readonly containers: readonly ContainerRecord[];
  readonly leaders: readonly LeaderSighting[];
  /** The times at which a leader marked a node as down. */
  readonly downs: readonly HostMark[];
  /** The times at which a leader accepted a node. */
  readonly sessions: readonly HostMark[];
  readonly lags: readonly Lag[];
}

/** A broken rule. */
export interface Violation {
  /** The guarantee, for example `G1 acknowledged writes stay`. */
  readonly rule: string;
  readonly text: string;
  /** The place in the timeline. 0: at the end. */
  readonly atMs: number;
}
