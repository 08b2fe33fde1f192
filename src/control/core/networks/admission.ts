import { SwarmError } from "../../../base/errors.ts";
import { listed } from "../../../base/text.ts";
import type { LinkReport } from "../../../model/node/data-path.ts";
import { isOnTrial, isUndecided, publicJoinRefusal } from "../../../model/state/mesh.ts";
import { hostnameOf, type Node } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isPrivate } from "../../../model/text/private-ip.ts";
import { checkEncryptionPorts } from "../conflicts/cluster-ports.ts";
import { clusterOf } from "../lookup.ts";
import { MESH_PORTS } from "./doctor.ts";

/**
 * Decides whether a host may join, as far as encryption is concerned. In a cluster that encrypts all
 * networks, a new node is *on trial*, and paused, until it has exchanged encrypted packets with the
 * *witnesses*: the members whose own tunnels are not in doubt.
 */

const OPT_OUT = "To run the cluster without encryption: swarmd update --encrypt-all=false";

/** Checks the join of a host with this address for tunnels. Returns whether it needs a trial. */
export function checkJoin(view: StateView, addr: string): boolean {
  const cluster = clusterOf(view);
  if (isUndecided(cluster) && !isPrivate(addr)) {
    throw new SwarmError("failed_precondition", publicJoinRefusal([addr]));
  }
  const members = membersWithTunnels(view);
  if (!cluster.encryptsAll || members.length === 0) return false;
  // A single server needs neither WireGuard nor its ports, so the second host is the first to miss them.
  if (!members.some(hasKey)) throw refusal(members.map(missingWireguard));
  checkEncryptionPorts(view);
  return true;
}

/** The nodes with which the joiner must exchange packets. Throws if it has no WireGuard. */
export function witnessesOf(view: StateView, joiner: Node): readonly Node[] {
  // Such a node sends no packets of containers at all, and `status` says so.
  if (!hasTunnels(joiner)) return [];
  if (!hasKey(joiner)) throw refusal([missingWireguard(joiner)]);
  return membersWithTunnels(view).filter(node => hasKey(node) && !node.losesPackets);
}

/** The answers to one round of probes, by node id. A string says why a node has not answered. */
export type TrialAnswers = ReadonlyMap<string, LinkReport | string>;

/** Whether a packet has passed between the two hosts and back, in a probe of either. */
export function haveExchanged(a: Node, b: Node, answers: TrialAnswers): boolean {
  const reaches = (from: Node, to: Node): boolean => {
    const answer = answers.get(from.id);
    const ways = typeof answer === "object" ? (answer.probe.sealed ?? []) : [];
    return ways.some(({ index, reachedBytes }) => index === to.overlayIndex && reachedBytes > 0);
  };
  return reaches(a, b) || reaches(b, a);
}

/**
 * Why the trial has not succeeded; null if it has. A witness that could not probe says nothing about the
 * joiner, but at least one must have passed.
 */
export function trialFailure(
  joiner: Node,
  { passed, open }: { readonly passed: number; readonly open: readonly Node[] },
  answers: TrialAnswers,
): SwarmError | null {
  if (open.length === 0) return null;
  const own = whyUnable(joiner, answers);
  if (own !== null) return refusal([own]);
  const blocked = open.filter(node => whyUnable(node, answers) === null);
  if (blocked.length > 0) {
    return refusal([
      `no encrypted packet passes between ${named(joiner)} and ${listed(blocked.map(named))}: ` +
        `allow UDP ports ${MESH_PORTS} between them, in the firewalls of the hosts and of their provider`,
    ]);
  }
  return passed > 0 ? null : refusal(open.flatMap(node => whyUnable(node, answers) ?? []));
}

/** Why the node took no part in the probes; null if it did. */
function whyUnable(node: Node, answers: TrialAnswers): string | null {
  const answer = answers.get(node.id) ?? "no answer";
  if (typeof answer === "string")
    return `${hostnameOf(node)} could not test its tunnels: ${answer}`;
  const { sealed, sealedProblem } = answer.probe;
  if (sealed !== null) return null;
  return `${hostnameOf(node)} cannot encrypt: ${sealedProblem || "its tunnels are not ready"}`;
}

function membersWithTunnels(view: StateView): readonly Node[] {
  const nodes = [...view.table("nodes").all()];
  return nodes.filter(
    node => node.status.state === "ready" && hasTunnels(node) && !isOnTrial(node),
  );
}

function hasTunnels({ description }: Node): boolean {
  return description?.overlay?.problem === "";
}

function hasKey({ description }: Node): boolean {
  return Boolean(description?.overlay?.publicKey);
}

function named(node: Node): string {
  return `${hostnameOf(node)} (${node.description?.overlay?.addr})`;
}

function missingWireguard(node: Node): string {
  const why = node.description?.overlay?.meshProblem ?? "missing package: wireguard-tools";
  return `${hostnameOf(node)} cannot encrypt: ${why}. Install the package there, and restart swarmd`;
}

function refusal(reasons: readonly string[]): SwarmError {
  const text = `the cluster encrypts all traffic between its hosts, but ${reasons.join("; ")}`;
  return new SwarmError("failed_precondition", `${text}. ${OPT_OUT}`);
}
