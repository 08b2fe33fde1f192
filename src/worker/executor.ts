import type { LogSubscription } from "../model/node/assignment.ts";
import type { InitDirectory } from "../model/service/database-servers.ts";
import type { CheckTarget } from "../model/service/options/checks.ts";
import type { Hook } from "../model/service/options/hooks.ts";
import type { NodeDescription } from "../model/state/rows.ts";
import type { SiteAnswer, SiteCheck } from "../model/state/site-check.ts";
import type { ContainerView, FoundContainer } from "./core/container-view.ts";
import type { LogRecords } from "./core/log-frames.ts";
import type { Stranger } from "./core/rivals.ts";
import type { TaskWork } from "./core/task-work.ts";

/**
 * A task's container, by id if it is known, else by name. A task may "adopt" the stopped container of its
 * predecessor, so the task that created a container is not always the one that uses it.
 */
export interface ContainerRef {
  /** The task that has created the container. */
  readonly taskId: string;
  readonly name: string;
  /** Empty when not known. */
  readonly containerId: string;
}

export interface CreatedContainer {
  readonly id: string;
  /** The container existed already, in an unknown state. */
  readonly existed: boolean;
  /** Set if the container was adopted from the task's predecessor: the time of its last exit. */
  readonly finishedAtMs?: number;
  /** A warning that the container can run but differs from the service's spec. */
  readonly note?: string;
}

/** Facts about the running Engine process. They change when the Engine is restarted. */
export interface EngineRun {
  /** Epoch ms; 0 if unknown. */
  readonly startedAtMs: number;
  /** Containers keep running while the Engine is stopped (its option `live-restore`). */
  readonly keepsContainers: boolean;
}

export type ExecutorEvent =
  /** Events arrive from now on. For everything before, list the containers. */
  | { readonly kind: "connected"; readonly engine: EngineRun }
  /** A container was disconnected from a network. That also happens when it ends. */
  | { readonly kind: "disconnected"; readonly containerId: string }
  /**
   * A container of this cluster has got a signal (`stopping`), was stopped on request, was started or has
   * changed: inspect it.
   */
  | {
      readonly kind: "stopping" | "stopped" | "started" | "changed";
      /** The task that has created the container. */
      readonly taskId: string;
      readonly containerId: string;
    };

export type ContainerEvent = Exclude<ExecutorEvent, { readonly kind: "connected" }>;

export type LogReadOptions = LogSubscription["options"];

/**
 * Runs containers. Every call may be repeated after a crash: it succeeds if its aim has been
 * reached already.
 *
 * Errors (SwarmError): `unavailable` if the Engine does not answer or asks to wait,
 * `deadline_exceeded` if it does not finish in time, `not_found` with `details.missing` "image" or
 * "container". All other errors are final and have the Engine's text.
 */
export interface Executor {
  /** The node's resources, platform and versions. */
  describe(signal: AbortSignal): Promise<NodeDescription>;
  /** Devices and other things that tasks asked for and this host lacks (hostRequirements). */
  missing(): Promise<readonly string[]>;
  /** All containers of this cluster, running or not. */
  list(signal: AbortSignal): Promise<readonly FoundContainer[]>;
  /** The ids of the running containers of any owner that can write to one of the volumes. */
  volumeWriters(names: readonly string[], signal: AbortSignal): Promise<readonly string[]>;
  /** Describes a container of any owner, and its image. Null if it is gone. */
  examine(containerId: string, signal: AbortSignal): Promise<Stranger | null>;
  /** A container of that name that belongs to somebody else counts as absent. */
  inspect(ref: ContainerRef, signal: AbortSignal): Promise<ContainerView>;
  /**
   * Pulls the task's image if this node's copy may be outdated. Tasks with the same image share one pull.
   * After a failure, the node's copy can still be used. An image that no registry has is fetched from the
   * managers; if that fails, the error has `details.isRequired`.
   */
  pull(work: TaskWork, signal: AbortSignal): Promise<void>;
  /**
   * Creates the task's container. Returns an existing one instead if an earlier call created it, or if the
   * task can adopt the stopped container of its predecessor. It does not pull the image.
   */
  create(work: TaskWork, signal: AbortSignal): Promise<CreatedContainer>;
  start(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void>;
  /** Restores the files and networks of a stopped container, so that a user can start it. */
  prepareStart(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void>;
  /**
   * Makes one of swarmd's own checks (`startup`, `ready` or `live`) against the container of that process.
   * Rejects with the reason if there is no good answer in time.
   */
  ask(pid: number, target: CheckTarget, signal: AbortSignal): Promise<void>;
  /** Runs Docker's health check of a container once. The Engine does not count the result. */
  passesHealthCheck(containerId: string, signal: AbortSignal): Promise<boolean>;
  /** Runs a hook until it ends. Returns null if it succeeds, and else its exit code and last output. */
  runHook(containerId: string, hook: Hook, signal: AbortSignal): Promise<string | null>;
  /** Sends the task an HTTP request for a site, a host name that the reverse proxy routes to it. */
  requestSite(target: SiteTarget, check: SiteCheck, signal: AbortSignal): Promise<SiteAnswer>;
  /** Whether the container's process has certainly ended. This needs no Engine, and never rejects. */
  hasEnded(pid: number, containerId: string): Promise<boolean>;
  /** The TCP ports on which the container of that process accepts clients, in ascending order. */
  listeningPorts(pid: number): Promise<readonly number[]>;
  /** Whether a volume has the files of a database. Rejects if the volume cannot be read. */
  hasDatabase(directory: InitDirectory, signal: AbortSignal): Promise<boolean>;
  /** Whether two processes are in one network namespace. Also true if one of them has ended. */
  sharesNetwork(pid: number, other: number, signal: AbortSignal): Promise<boolean>;
  /** Returns when the process has ended, by its stop signal or by SIGKILL after the grace period. */
  stop(containerId: string, graceMs: number, signal: AbortSignal): Promise<void>;
  kill(containerId: string, signal: AbortSignal): Promise<void>;
  /** Throws `already_exists` if another container has the name. */
  rename(containerId: string, name: string, signal: AbortSignal): Promise<void>;
  /**
   * Removes the task's secrets and configs, and its container by force. Anonymous volumes stay with
   * `keepsVolumes`, or if the container is so damaged that the Engine cannot inspect it.
   */
  remove(
    containerId: string,
    taskId: string,
    signal: AbortSignal,
    keepsVolumes?: boolean,
  ): Promise<void>;
  /** Removes secrets and configs of unwanted tasks. Their containers stay. */
  removeFiles(isWanted: (taskId: string) => boolean): Promise<void>;
  /** Never ends. Throws `unavailable` when the Engine is lost. */
  watch(signal: AbortSignal): AsyncIterable<ExecutorEvent>;
  /**
   * Reads the log of a container; with `follow`, until the container ends. Lines keep their
   * newline.
   */
  logs(
    containerId: string,
    options: LogReadOptions,
    signal: AbortSignal,
  ): AsyncIterable<LogRecords>;
}

/** A process of a task, and the address at which the reverse proxy reaches the task. */
export interface SiteTarget {
  readonly pid: number;
  readonly networkId: string;
  readonly address: string;
}
