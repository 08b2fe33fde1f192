import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import { askAll, type QuestionCarrier } from "../model/node/ask.ts";
import { nodeCopied } from "../model/node/copied-node.ts";
import { CLONE_NOTED_EVERY_MS } from "../model/state/host-faults.ts";
import { hostnameOf, type Node, type NodeDescription } from "../model/state/rows.ts";
import type { StateStore } from "../state/ports.ts";

/**
 * Detects clones: servers that were made from a snapshot of a node, and so connect with that node's
 * identity. The dispatcher checks each new session, because a clone would run the node's tasks a second
 * time.
 */

/** Time for the host that holds the session to answer. It is shorter than a node's welcome time-out. */
const ANSWER_MS = 1_500;
const REACH_MS = 1_000;

/** A daemon that connects as a node. */
export interface Arrival {
  readonly nodeId: string;
  readonly description: NodeDescription;
  /** The address that the daemon connects from; null if a manager relays the connection. */
  readonly ip: string | null;
  /** Whether another daemon process, the *rival*, has an open session as this node. */
  readonly hasRival: boolean;
}

export interface CloneCheckDeps {
  /** The leader's own node. */
  readonly self: string;
  readonly store: StateStore;
  readonly carrier: QuestionCarrier;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** A quick test whether the daemon could be a clone, so that `refuseClone` must check it. */
export function mayBeClone(node: Node | undefined, arrival: Arrival): boolean {
  return arrival.hasRival || (node !== undefined && isOtherServer(node, arrival));
}

/** Whether both the hardware and the address differ from those that the node's row records. */
function isOtherServer(node: Node, arrival: Arrival): boolean {
  const known = node.description?.machine;
  const { machine } = arrival.description;
  // Not every host can tell its hardware.
  return Boolean(known && machine) && known !== machine && !hasAddress(node, arrival);
}

/** Throws if the daemon runs on a clone of the node's server, and records that for `swarmd status`. */
export async function refuseClone(arrival: Arrival, deps: CloneCheckDeps): Promise<void> {
  const { store, clock, signal } = deps;
  const node = store.view.table("nodes").get(arrival.nodeId);
  if (node === undefined || !(await isClone(node, arrival, deps))) return;
  const clone = {
    machine: arrival.description.machine ?? "",
    ip: arrival.ip ?? "",
    seenAtMs: clock.nowMs(),
  };
  const isDue = Math.abs(clone.seenAtMs - (node.clone?.seenAtMs ?? 0)) >= CLONE_NOTED_EVERY_MS;
  const refusal = nodeCopied(hostnameOf(node), node.status.addr);
  if (isDue && arrival.ip !== null)
    await store.submit([{ op: "patch", table: "nodes", id: node.id, fields: { clone } }], signal);
  throw refusal;
}

/**
 * Whether the daemon is a clone. It is one if the node's original server still exists. A daemon on other
 * hardware is accepted as that server's replacement if it has the same address, or if that server is gone.
 * Throws `unavailable` while that is unknown.
 */
async function isClone(node: Node, arrival: Arrival, deps: CloneCheckDeps): Promise<boolean> {
  const { self, carrier, signal } = deps;
  if (arrival.hasRival) {
    // Ping the daemon that has the session, with a request for nothing. If it answers, there are two.
    const question = { kind: "requirements", names: [] } as const;
    const [outcome] = await Promise.allSettled([carrier.ask(node.id, question, ANSWER_MS, signal)]);
    if (outcome.status === "fulfilled") return true;
  }
  if (!isOtherServer(node, arrival)) return false;
  // This server was already recognized as a clone.
  if (node.clone?.machine === arrival.description.machine) return true;
  // Two cases need no proof that the original is gone: the node is the leader itself, which now runs on
  // other hardware, or the cluster was restored from a backup, which leaves its nodes `unknown`.
  if (node.id === self || node.status.state === "unknown") return false;
  // If the node's known address still answers, the original exists. If it does not and the node is down, the
  // original is gone.
  const question = { kind: "reach", addr: node.status.addr, timeoutMs: REACH_MS } as const;
  const { answers } = await askAll(carrier, [self], question, signal, ANSWER_MS);
  const answer = answers.get(self);
  if (answer?.reached) return true;
  if (answer !== undefined && node.status.state === "down") return false;
  throw new SwarmError(
    "unavailable",
    "it is not known yet whether this node's last server is gone",
  );
}

/**
 * Whether the daemon has the node's known address: it connects from that address, or reports the same
 * address for overlay networks as before. The latter counts only if its overlay networks work (`problem` is
 * empty) and it is not behind NAT (`translated`).
 */
function hasAddress(
  { status, description }: Node,
  { ip, description: { overlay } }: Arrival,
): boolean {
  if (ip !== null && status.addr.startsWith(`${ip}:`)) return true;
  return (
    overlay?.problem === "" && !overlay.translated && overlay.addr === description?.overlay?.addr
  );
}
