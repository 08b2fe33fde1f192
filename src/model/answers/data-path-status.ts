import type { NetworkReport } from "../node/data-path.ts";

/**
 * The API's answers about overlay networks: their state on each node, the rotation of their keys, and the
 * connection tests between hosts (`DoctorReport`).
 */

/** The state of an overlay network on all of its nodes. */
export interface NetworkStatus {
  readonly id: string;
  readonly name: string;
  readonly encrypted: boolean;
  readonly subnets: readonly string[];
  readonly services: readonly ServiceStatusOnNetwork[];
  readonly nodes: readonly NodeOnNetwork[];
  /** Whether every node has answered and has the right state. */
  readonly inStep: boolean;
}

export interface ServiceStatusOnNetwork {
  readonly id: string;
  readonly name: string;
  /**
   * The service's virtual address as CIDR; with IPv4 and IPv6, both with a comma between them. Empty if the
   * service has none, because its name resolves to its tasks.
   */
  readonly vip: string;
  /** The ports that this network publishes, such as "8080->80/tcp". */
  readonly ports: readonly string[];
  /** Number of endpoints that get new connections. */
  readonly serving: number;
}

/** An *endpoint* is a task or container on the network. It is `serving` while it gets new connections. */
export interface EndpointStatus {
  readonly taskId: string;
  readonly name: string;
  readonly addresses: readonly string[];
  readonly state: string;
  readonly serving: boolean;
}

/** An address of a standalone container on an attachable network. */
export interface LeaseView {
  readonly id: string;
  readonly nodeId: string;
  readonly hostname: string;
  /** The network's name. */
  readonly network: string;
  /** CIDR. Empty if the node has just asked for it. */
  readonly address: string;
  readonly createdAtMs: number;
}

export interface NodeOnNetwork {
  readonly nodeId: string;
  readonly hostname: string;
  readonly endpoints: readonly EndpointStatus[];
  /**
   * The leader numbers the updates that it sends to a node. These are the last one sent, and the last one
   * that the node has applied to its kernel. Null if the node has no session with the leader.
   */
  readonly sequence: { readonly sent: number; readonly programmed: number } | null;
  /** Null if the node did not answer. */
  readonly report: NetworkReport | null;
  /** The faults; empty if there are none. */
  readonly problems: readonly string[];
}

/**
 * What a test concerns: a host itself, a manager's cluster port (`control`), the unencrypted tunnel
 * (`vxlan`), the size of packets (`mtu`), or the encrypted tunnel (`wireguard`).
 */
export type ProbedThing = "node" | "control" | "vxlan" | "mtu" | "wireguard";

/** A fault that a connection test has found on one host, or between two. */
export interface DoctorFinding {
  readonly what: ProbedThing;
  /** Host names. `to` is empty for a fault of one node. */
  readonly from: string;
  readonly to: string;
  readonly problem: string;
  readonly advice: string;
}

/** The state of a rotation of the keys of the *mesh*, the WireGuard tunnels that carry encrypted networks. */
export interface MeshStatus {
  /** Present if all networks are encrypted. */
  readonly encryptsAll?: true;
  /** Present if an admin has ever turned that off. */
  readonly hasOptedOut?: true;
  /** The number of the newest set of keys. */
  readonly generation: number;
  /** Whether every host uses only this generation. */
  readonly settled: boolean;
  /** Epoch ms. */
  readonly startedAtMs: number;
  /** Names of the hosts that do not use the new keys yet. */
  readonly waitingFor: readonly string[];
  /** The hosts of `waitingFor` whose containers run while their daemon is down. Absent if there are none. */
  readonly withoutDaemon?: readonly string[];
}

export function rotationWaitText({ waitingFor, withoutDaemon }: MeshStatus): string {
  const text = `waiting for ${waitingFor.join(", ") || "the leader"}`;
  return withoutDaemon ? `${text}; start or unlock swarmd on ${withoutDaemon.join(", ")}` : text;
}

export interface DoctorReport {
  readonly hosts: readonly {
    readonly nodeId: string;
    readonly hostname: string;
    readonly addr: string;
    /** Whether the node took part in the test. */
    readonly probed: boolean;
  }[];
  /** The tested connections of each kind, and how many of them work. */
  readonly ways: readonly {
    readonly what: ProbedThing;
    readonly tried: number;
    readonly open: number;
  }[];
  readonly findings: readonly DoctorFinding[];
  /** Number of further findings that are left out. */
  readonly moreFindings: number;
}
