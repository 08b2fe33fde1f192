import { SwarmError } from "../base/errors.ts";
import type { AssignedTask } from "../model/node/assignment.ts";
import type { OverlayChange } from "../model/state/overlay.ts";
import type { OverlayCapability } from "../model/state/rows.ts";
import type { ContainerNetworks } from "./core/container-config.ts";

/** Network settings for the container of a task on overlay networks. */
export type PreparedNetworks = ContainerNetworks;

/** What the leader sends about the networks of this node. */
export interface NetworkUpdate {
  readonly changes: readonly OverlayChange[];
  /** The changes describe all networks of this node. Others are to be removed. */
  readonly isComplete: boolean;
}

/**
 * The overlay networks of this node, as the worker uses them. If a method throws `unavailable`, the task's
 * step is tried again. Any other error rejects the task.
 */
export interface TaskNetworks {
  /**
   * What managers and other nodes must know about this node. Undefined if it has no overlay
   * networks.
   */
  capability(): Promise<OverlayCapability | undefined>;
  /** Stores the update at once. The kernel is programmed asynchronously. */
  apply(update: NetworkUpdate): void;
  /** Resolves when the kernel has all changes applied so far. */
  programmed(): Promise<void>;
  /** Prepares the networks of a task on this node and its Engine. */
  prepare(assigned: AssignedTask, signal: AbortSignal): Promise<PreparedNetworks>;
  /**
   * Whether this node's network driver knows the task's addresses, without which the container cannot
   * start. If the daemon was killed before it saved them, this is false until the managers send them again.
   */
  knowsAddresses(assigned: AssignedTask): boolean;
  /**
   * Called after the container was started and before the task counts as running. It may be called
   * again for the same process.
   */
  started(assigned: AssignedTask): Promise<void>;
  /** The path of a network's own namespace on this node. */
  namespacePath(networkId: string): string;
  /** Called before the task is stopped. Waits a limited time for the end of its connections. */
  quiesce(assigned: AssignedTask, signal: AbortSignal): Promise<void>;
}

/** For nodes without overlay networks. Tasks that need one are rejected with the reason. */
export class NoNetworks implements TaskNetworks {
  readonly #why: string;

  constructor(why: string) {
    this.#why = why;
  }

  async capability(): Promise<undefined> {
    return undefined;
  }

  apply(): void {
    // Nothing to do.
  }

  async programmed(): Promise<void> {
    // Nothing to wait for.
  }

  async prepare(): Promise<PreparedNetworks> {
    throw this.#refusal();
  }

  namespacePath(): string {
    throw this.#refusal();
  }

  #refusal(): SwarmError {
    const text = `overlay networks are not available on this node: ${this.#why}`;
    return new SwarmError("failed_precondition", text);
  }

  knowsAddresses(): boolean {
    return true;
  }

  async started(): Promise<void> {
    // The container is on no overlay network.
  }

  async quiesce(): Promise<void> {
    // The task has no connections through overlay networks.
  }
}
