import type { ServiceSpec } from "../api/service-spec.ts";
import type { EdgeChange } from "../state/edge.ts";
import type { OverlayChange } from "../state/overlay.ts";
import type { Config, NodeDescription, Secret, Task, TaskStatus } from "../state/rows.ts";
import type { LogBatch } from "./logs.ts";

/**
 * What the leader and a node exchange over their session: assignments (the tasks, secrets and network
 * settings that the node should have), the states of tasks, and logs.
 */

/** A task as its node needs it: the row and the spec version it was made from. */
export interface AssignedTask {
  readonly task: Task;
  readonly spec: ServiceSpec;
  /** The cluster's limit for the size of a container's log. */
  readonly logLimitBytes?: number;
  /** The `container_name` of its service, unless another project has it. */
  readonly containerName?: string;
  /**
   * Set if the task stops because its service has changed. As in docker compose, its `pre_stop` hook does
   * not run then.
   */
  readonly isReplaced?: true;
  /**
   * Set if other services wait for the task to be healthy: the TCP ports on which earlier tasks of its
   * service have listened. The node checks its health early only once it listens on all of them.
   */
  readonly formerPorts?: readonly number[];
  /** Set if the task is of a release that is being deployed. A failed `post_start` hook then fails it. */
  readonly mustPassHooks?: true;
  /** The images from which a new container gets the files of `swarmd.assets`, the newest first. */
  readonly earlierImages?: readonly string[];
}

export type DependencyKind = "secret" | "config";

/** One item of an assignment message. `remove` means that the node no longer needs the object. */
export type AssignmentChange =
  | { readonly action: "update"; readonly kind: "task"; readonly item: AssignedTask }
  | { readonly action: "update"; readonly kind: "secret"; readonly item: Secret }
  | { readonly action: "update"; readonly kind: "config"; readonly item: Config }
  | { readonly action: "remove"; readonly kind: "task" | DependencyKind; readonly id: string }
  | OverlayChange
  | EdgeChange;

export interface TaskStatusUpdate {
  readonly taskId: string;
  readonly status: TaskStatus;
}

/** The logs to send (Docker's options for service logs). */
export interface LogSubscription {
  readonly id: string;
  readonly taskIds: readonly string[];
  readonly options: {
    readonly stdout: boolean;
    readonly stderr: boolean;
    readonly follow: boolean;
    /** Number of lines from the end; -1 for all. */
    readonly tail: number;
    /** Epoch ms; 0 for the beginning. */
    readonly sinceMs: number;
  };
}

/** What a node's session with the leader needs from the agent, which runs its tasks (`worker/agent`). */
export interface AgentPort {
  describe(): Promise<NodeDescription>;
  /**
   * Resolves when the changes are on disk. Calls never overlap. With `complete`, the changes are the whole
   * set of assignments, and not only what has changed.
   */
  applyAssignments(changes: readonly AssignmentChange[], complete: boolean): Promise<void>;
  /** Resolves when the node's routes, tunnels and firewall rules match all assignments so far. */
  programmed(): Promise<void>;
  /** Yields the log lines of a subscription until it ends or the signal aborts. */
  readLogs(subscription: LogSubscription, signal: AbortSignal): AsyncIterable<LogBatch>;
}

/**
 * Takes the agent's reports of task states (implemented by the session client). It keeps the latest
 * status of each task, and sends it again after a reconnect until the manager has confirmed it.
 */
export interface StatusReporter {
  report(update: TaskStatusUpdate): void;
}

/** Which logs to read. If both lists are empty, there are none. */
export interface LogRequest {
  readonly serviceIds: readonly string[];
  readonly taskIds: readonly string[];
  readonly options: LogSubscription["options"];
}
