import type { Clock } from "../base/clock.ts";
import type { RowEvent } from "../model/state/change.ts";
import { type Cluster, heldCertificate, type Node } from "../model/state/rows.ts";
import type { StateView } from "../model/state/view.ts";

/** Nodes that may renew their certificates at the same time (SwarmKit ca/reconciler.go). */
const MAX_RENEWALS = 30;
/** Length of a node's turn. A node that takes longer keeps trying, but the next node may begin. */
export const RENEWAL_TURN_MS = 30_000;

interface Asked {
  /** The certificate that the node had when it was asked. */
  readonly pem: string;
  /** The end of the node's turn, in monotonic ms. */
  readonly untilMs: number;
}

export interface RenewalsDeps {
  readonly clock: Pick<Clock, "monoMs">;
  /** Whether the node must renew its certificate. Absent: no node must. */
  readonly needsRenewal: ((node: Node, cluster: Cluster) => boolean) | undefined;
  /** By node id. Only nodes with a session can be asked. */
  readonly sessions: ReadonlyMap<string, unknown>;
  /** Tells the node to renew its certificate. */
  readonly ask: (nodeId: string) => void;
}

/** Chooses which nodes renew their certificates now: a few at a time, in order of id. */
export class Renewals {
  readonly #deps: RenewalsDeps;
  #asked: ReadonlyMap<string, Asked> = new Map();
  /** When the next turn ends. */
  #nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: RenewalsDeps) {
    this.#deps = deps;
  }

  has(nodeId: string): boolean {
    return this.#asked.has(nodeId);
  }

  /** Called often. Asks further nodes if a turn has ended. */
  tick(view: StateView): void {
    if (this.#deps.clock.monoMs() >= this.#nextMs) this.review(view);
  }

  /** Finds the nodes that must renew, and asks as many of them as there are free turns. */
  review(view: StateView): void {
    const { sessions, needsRenewal, ask, clock } = this.#deps;
    const [cluster] = view.table("cluster").all();
    if (needsRenewal === undefined || !cluster) return;
    // Nodes are asked only during or after a rotation of the root CA.
    if (!cluster.nextRoot && !cluster.rootGeneration) return;
    const nodes = view.table("nodes");
    const nowMs = clock.monoMs();
    const before = this.#asked;
    const due = new Map<string, Asked>();
    const turnEnds: number[] = [];
    for (const nodeId of [...sessions.keys()].sort()) {
      const node = nodes.get(nodeId);
      if (node === undefined || !needsRenewal(node, cluster)) continue;
      const pem = heldCertificate(node);
      const known = before.get(nodeId);
      // A node that has renewed may have to do so again, if the roots have changed meanwhile.
      const asked = known?.pem === pem ? known : { pem, untilMs: nowMs + RENEWAL_TURN_MS };
      due.set(nodeId, asked);
      if (asked.untilMs > nowMs) turnEnds.push(asked.untilMs);
      if (turnEnds.length >= MAX_RENEWALS) break;
    }
    this.#asked = due;
    this.#nextMs = Math.min(...turnEnds);
    // A node that was asked before, with the same certificate, has kept its entry and is not asked again.
    for (const [nodeId, asked] of due) if (before.get(nodeId) !== asked) ask(nodeId);
  }
}

/**
 * Whether the event lets further nodes renew: a new certificate was stored, or the roots changed.
 */
export function mayEndRenewal(event: RowEvent): boolean {
  if (event.table === "cluster") return true;
  if (event.table !== "nodes") return false;
  const { before, after } = event;
  return (
    after?.certificatePem !== before?.certificatePem ||
    after?.description?.certificatePem !== before?.description?.certificatePem
  );
}
