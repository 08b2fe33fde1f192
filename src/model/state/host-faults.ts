/** What is stored about a host that partly fails. `conditions.ts` says what follows from it. */

/** The conditions that a node finds by its own probes. Released names never change. */
export const PROBED = ["disk", "memory", "engine", "containerd", "proxy", "overlay"] as const;
export type ProbedCondition = (typeof PROBED)[number];

/** Why each failing probe fails. */
export type FailedProbes = { readonly [Name in ProbedCondition]?: string };

/** Packets from another node that do not arrive at the node which has this record. */
export interface LinkFault {
  readonly fromId: string;
  /** What fails: tunnels without (`plain`) or with encryption (`sealed`), or a manager's cluster port. */
  readonly way: "plain" | "sealed" | "control";
  /** The size of the largest packet that does arrive; 0 if none does. */
  readonly passingBytes: number;
}

/** Another server that has tried to connect as the node. */
export interface Clone {
  /** The fingerprint of its hardware, as in `NodeDescription.machine`. */
  readonly machine: string;
  readonly ip: string;
  readonly seenAtMs: number;
}

/** While a clone keeps trying, the leader renews its `seenAtMs` this often. */
export const CLONE_NOTED_EVERY_MS = 20_000;
