import { fnvHash } from "../../base/hash.ts";
import * as json from "../api/decoders.ts";
import type { OverlayEndpoint, OverlayService } from "../state/overlay.ts";

/**
 * The requests with which managers test the connections between hosts and inspect overlay networks, and
 * the nodes' answers. The data path is everything that carries packets between containers. In the names of
 * fields, `plain` means the tunnels without encryption, and `sealed` those through WireGuard.
 *
 * A *probe* sends test packets through the tunnels to another host. The *underlay* is the hosts' real
 * network, which carries the tunnels. An *endpoint* is a task or container on an overlay network.
 */

/** Limit of hosts that one host probes. In a larger cluster, each host probes this many others. */
export const MAX_PROBE_TARGETS = 128;
/** Limit of hosts in one test. */
export const MAX_PROBE_HOSTS = 1_024;

export interface ProbeTarget {
  readonly nodeId: string;
  /** The number by which the reports below name this host. */
  readonly index: number;
  /** The address of its tunnels. */
  readonly addr: string;
}

export interface ProbePlan {
  readonly self: ProbeTarget;
  /** All other hosts. This host probes the first MAX_PROBE_TARGETS of them, and answers all. */
  readonly others: readonly ProbeTarget[];
  /** The managers' cluster ports, as host:port. */
  readonly managers: readonly { readonly nodeId: string; readonly addr: string }[];
  /** UDP port of tunnels without encryption. */
  readonly dataPathPort: number;
  /** Whether there is an encrypted network. Then the encrypted mesh is tested too. */
  readonly encrypted: boolean;
}

/** One host's part in a round of the leader's regular probes. */
export interface LinkProbe extends Pick<ProbePlan, "managers" | "dataPathPort" | "encrypted"> {
  /** The indexes of the hosts to probe. */
  readonly targets: readonly number[];
  /** Whether there is a network without encryption. */
  readonly plain: boolean;
  /**
   * The largest MTU of the networks in use, without and with encryption; 0 if there is no such network.
   * Absent if packets can be as large as the host's interface allows.
   */
  readonly mtus?: { readonly plain: number; readonly sealed: number };
}

/** A node may be compromised, so the lists and texts of its answers are cut. */
const MAX_ROWS = 1_024;
const MAX_TEXT_BYTES = 1_024;
const text = json.text(MAX_TEXT_BYTES);

/** The connection to one other host, as the sender sees it. */
export interface WayReport extends json.Decoded<typeof decodeWay> {}
const decodeWay = json.object({
  index: json.count(),
  /** Size in bytes of the largest confirmed packet on the underlay. 0 if none was confirmed. */
  reachedBytes: json.count(),
});

export interface ProbeReport extends json.Decoded<typeof decodeProbeReport> {}
export const decodeProbeReport = json.object({
  /** Why this host could not probe. Empty if it could. */
  problem: text,
  /** MTU of the device with the address for tunnels. */
  underlayMtu: json.count(),
  /** Size in bytes of the largest packet that was sent on the underlay. */
  triedBytes: json.count(),
  /** Like `triedBytes`, through the encrypted mesh. */
  sealedTriedBytes: json.count(),
  plain: json.list(MAX_ROWS, decodeWay),
  /**
   * Like `plain`, through the encrypted mesh. Null if that was not requested, or is impossible on this
   * host.
   */
  sealed: json.nullable(json.list(MAX_ROWS, decodeWay), value => value !== null),
  sealedProblem: text,
  /** The result for each manager's control port. `problem` is empty if it accepted a connection. */
  control: json.list(MAX_ROWS, json.object({ nodeId: text, problem: text })),
  /** Faults that the host has found in its own networks. */
  troubles: json.list(MAX_ROWS, text),
});

/** Indexes of the hosts whose packets arrived. */
export interface HeardReport extends json.Decoded<typeof decodeHeardReport> {}
export const decodeHeardReport = json.object({
  plain: json.list(MAX_ROWS, json.count()),
  sealed: json.list(MAX_ROWS, json.count()),
});

export interface LinkReport extends json.Decoded<typeof decodeLinkReport> {}
export const decodeLinkReport = json.object({
  probe: decodeProbeReport,
  /** The hosts whose packets arrived since the last round. */
  heard: decodeHeardReport,
});

/**
 * Counts and a digest of the services and endpoints of one network. The leader compares a node's digest
 * with its own, to see whether the node has the current ones.
 */
export interface TableSummary extends json.Decoded<typeof decodeTable> {}
const decodeTable = json.object({
  services: json.count(),
  endpoints: json.count(),
  serving: json.count(),
  digest: text,
});

/** Counts of what a network's namespace contains, or should contain. */
export interface ProgramSummary extends json.Decoded<typeof decodeProgram> {}
const decodeProgram = json.object({
  /** Other hosts with a route to them. */
  hosts: json.count(),
  /** Addresses of endpoints on other hosts. */
  routes: json.count(),
  /** Addresses of endpoints on this host. */
  locals: json.count(),
  /** Virtual addresses of services. */
  vips: json.count(),
  /** Published ports. */
  ports: json.count(),
  /** Backends of all virtual addresses and ports together. */
  backends: json.count(),
});

/**
 * A change that another program has made to a network, found by the node's regular comparison with the
 * kernel.
 */
export interface AuditFinding extends json.Decoded<typeof decodeFinding> {}
const decodeFinding = json.object({ atMs: json.time, what: text });

export interface NetworkReport extends json.Decoded<typeof decodeNetworkReport> {}
export const decodeNetworkReport = json.object({
  /** Why the network does not work on this node. Empty if it works. */
  problem: text,
  /** The rows that the leader sent. Null if it sent none. */
  told: json.nullable(decodeTable),
  /** The content that the namespace should have. Null if this node needs no namespace now. */
  wanted: json.nullable(decodeProgram),
  /** The content that it has. Null if there is no namespace. */
  programmed: json.nullable(decodeProgram),
  /** Epoch ms of the last comparison with the kernel. 0 if there was none yet. */
  auditedAtMs: json.time,
  /** Number of repairs since the daemon's start. `findings` has the latest. */
  repairs: json.count(),
  findings: json.list(MAX_ROWS, decodeFinding),
});

/** Counts the rows and computes their digest, which does not depend on their order. */
export function summarize(
  services: Iterable<OverlayService>,
  endpoints: Iterable<OverlayEndpoint>,
): TableSummary {
  const counts = { services: 0, endpoints: 0, serving: 0 };
  let sum = 0;
  let xor = 0;
  const add = (row: object): void => {
    const value = fnvHash(JSON.stringify(row));
    sum = (sum + value) >>> 0;
    xor = (xor ^ value) >>> 0;
  };
  for (const row of services) {
    counts.services += 1;
    add(row);
  }
  for (const row of endpoints) {
    counts.endpoints += 1;
    if (row.serving) counts.serving += 1;
    add(row);
  }
  return { ...counts, digest: [sum, xor].map(part => part.toString(16).padStart(8, "0")).join("") };
}

/**
 * The time-out for each phase of a connection test: opening the ports, sending, and closing the ports. A
 * phase takes a second, or 20 on a very slow host.
 */
export const PROBE_PHASE_MS = 60_000;

export const REFUSED_NAMES_MAX = 20;

/** Whether a name from a DNS query can be shown to users. A query may contain any bytes. */
export function isLookedUpName(name: string): boolean {
  return /^[\w.-]{1,255}$/.test(name);
}

export const decodeRefusedNames = json.object({
  names: json.list(REFUSED_NAMES_MAX, json.where(json.text(), isLookedUpName)),
});
