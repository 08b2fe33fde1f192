import { SwarmError } from "../base/errors.ts";
import type { AttachedNetwork } from "../model/node/name-resolution.ts";
import type { Answerers } from "../model/node/questions.ts";
import type { OverlayNetwork } from "../model/state/overlay.ts";
import { NoNetworks, type TaskNetworks } from "../worker/networks.ts";
import type { OverlayCounts } from "./counters.ts";
import type { LeaseSource } from "./leases.ts";

/** This node's connection to the managers. */
export interface ManagerLink {
  /** Leases addresses for standalone containers. */
  readonly leases: LeaseSource;
  /** Called when what this node reports about its networks (`capability`) has changed, such as its keys. */
  readonly onCapability: () => void;
}

export interface DataPathCounts extends OverlayCounts {
  /** Programmed networks, and endpoints on this node. */
  readonly networks: number;
  readonly endpoints: number;
}

/**
 * The overlay networks of this node, as the rest of the daemon knows them. The *data path* is everything
 * that moves packets between containers: tunnels, routes and nftables rules. `Overlay` implements it.
 */
export interface DataPath extends TaskNetworks {
  /** Why this host has no overlay networks; null if it has. */
  readonly problem: string | null;
  /** Present faults of the networks. swarmd keeps trying to repair them. */
  troubles(): readonly string[];
  /** Limits of networks that otherwise work, such as missing IPv6. */
  warnings(): readonly string[];
  /** Networks that managers have sent to this node. */
  networks(): readonly OverlayNetwork[];
  /** Whether this host sends the connections to a published TCP port to any task. */
  hasTasksAt(port: number): boolean;
  /** Null without overlay networks. */
  counts(): DataPathCounts | null;
  /** Whether the leader has marked this host as sick, so that connections prefer tasks on other hosts. */
  isDiverted(): boolean;
  /**
   * Repairs existing networks, then opens the plugin socket, because the Engine may ask about a running
   * container at once. If the host lacks something, this is logged once and kept as `problem`.
   */
  start(link: ManagerLink): Promise<void>;
  /** Maintains the networks until the signal aborts. The networks keep working afterwards. */
  run(signal: AbortSignal): Promise<void>;
  /** Removes all networks of this node, because it leaves the cluster. */
  clear(signal: AbortSignal): Promise<void>;
  /** Creates an attachable network on this node's Engine, for a standalone container. */
  attach(networkRef: string, signal: AbortSignal): Promise<AttachedNetwork>;
  /** Releases the reservation of `attach`, so that the network is removed unless a container uses it. */
  releaseNetwork(networkId: string): Promise<void>;
  /** Answers managers' questions about this node's networks. */
  readonly answers: DataPathAnswers;
}

export type DataPathAnswers = Answerers<
  "network" | "refused-lookups" | "probe-open" | "probe-run" | "probe-close" | "probe-links"
>;

/** For nodes without overlay networks. */
export class NoDataPath extends NoNetworks implements DataPath {
  readonly problem = null;

  troubles(): readonly string[] {
    return [];
  }

  warnings(): readonly string[] {
    return [];
  }

  networks(): readonly OverlayNetwork[] {
    return [];
  }

  hasTasksAt(): boolean {
    return false;
  }

  isDiverted(): boolean {
    return false;
  }

  counts(): null {
    return null;
  }

  async start(): Promise<void> {
    // There is nothing to repair.
  }

  async run(): Promise<void> {
    // There is nothing to maintain.
  }

  async clear(): Promise<void> {
    // There is nothing to remove.
  }

  async attach(): Promise<AttachedNetwork> {
    throw isOff();
  }

  async releaseNetwork(): Promise<void> {
    // The node has no network.
  }

  readonly answers: DataPathAnswers = {
    network: refuse,
    "refused-lookups": refuse,
    "probe-open": refuse,
    "probe-run": refuse,
    "probe-close": refuse,
    "probe-links": refuse,
  };
}

async function refuse(): Promise<never> {
  throw isOff();
}

function isOff(): SwarmError {
  return new SwarmError("failed_precondition", "overlay networks are off on this node");
}
