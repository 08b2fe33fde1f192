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
   * CIDR, or one for each family with a comma between them. Empty if the name leads to the tasks.
   */
  readonly vip: string;
  /** The ports that this network publishes, such as "8080->80/tcp". */
  readonly ports: readonly string[];
  /** Number of endpoints that get new connections. */
  readonly serving: number;
}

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
   * Numbers of the last assignment that was sent to the node, and of the last one that its kernel
   * has. Null without a session.
   */
  readonly sequence: { readonly sent: number; readonly programmed: number } | null;
  /** Null if the node did not answer. */
  readonly report: NetworkReport | null;
  /** The faults; empty if there are none. */
  readonly problems: readonly string[];
}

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

/** The state of a change of the encryption keys. */
export interface MeshStatus {
  /** Present if all networks are encrypted. */
  readonly encryptsAll?: true;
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
