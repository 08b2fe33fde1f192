import { fnvHash } from "../../../../base/hash.ts";
import { listed } from "../../../../base/text.ts";
import { nodeHostname } from "../../../../control/core/lookup.ts";
import { mtuAdvice } from "../../../../control/core/networks/doctor.ts";
import { brokenLinks, type Link } from "../../../../control/core/networks/links.ts";
import { slowRotation, subnetClashes } from "../../../../control/core/networks/state-findings.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import { isUndecided } from "../../../../model/state/mesh.ts";
import { hostnameOf, type Node } from "../../../../model/state/rows.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { isPrivate } from "../../../../model/text/private-ip.ts";
import type { ManagerHealth } from "./hosts.ts";

/** Nodes that reach the leader only through another manager. */
export function linkProblems(view: StateView): readonly Problem[] {
  return [...view.table("nodes").all()].flatMap(({ id, status: { state, detour } }) => {
    if (state !== "ready" || detour === undefined) return [];
    const [name, leader, via] = [id, detour.leaderId, detour.viaId].map(nodeId =>
      nodeHostname(view, nodeId),
    );
    const isManager = view
      .table("members")
      .unordered()
      .some(({ nodeId }) => nodeId === id);
    const vote = isManager ? ", but does not vote" : "";
    return {
      key: `link/${id}`,
      kind: "network",
      level: "urgent",
      text: `The link between ${leader} and ${name} is broken`,
      detail:
        `${name} is connected through ${via}, and keeps its tasks${vote}. ` +
        "Check the firewalls and the network of both hosts",
      command: "swarmd network doctor",
      link: `#/hosts/${id}`,
      owner: "",
    };
  });
}

/**
 * Groups the broken links between hosts into one problem per host. A link is blamed on its source if that
 * host loses packets, and otherwise on its target. A `control` link is a connection to a manager, and the
 * others are tunnels of overlay networks.
 */
export function networkProblems(
  view: StateView,
  managers: readonly ManagerHealth[],
): readonly Problem[] {
  const nodes = view.table("nodes");
  // An unreachable manager, and a node that reaches the leader through another manager (`detour`), have
  // problems of their own.
  const isReportedElsewhere = ({ way, fromId, toId }: Link): boolean =>
    way === "control" &&
    (managers.some(manager => manager.nodeId === toId && !manager.reachable) ||
      [fromId, toId].some(id => nodes.get(id)?.status.detour !== undefined));
  const links = brokenLinks(view).filter(link => !isReportedElsewhere(link));
  const byHost = Map.groupBy(links, ({ fromId, toId }) =>
    nodes.get(fromId)?.losesPackets ? fromId : toId,
  );
  return [...byHost].map(([id, own]) => {
    const ids = new Set(own.map(({ fromId, toId }) => (toId === id ? fromId : toId)));
    const others = listed([...ids].map(nodeId => nodeHostname(view, nodeId)).sort());
    return {
      key: `network/${id}`,
      kind: "network",
      level: "urgent",
      ...describeLinks(view, id, others, own),
      command: "swarmd network doctor",
      link: `#/hosts/${id}`,
      owner: "",
    };
  });
}

function describeLinks(
  view: StateView,
  id: string,
  others: string,
  links: readonly Link[],
): Pick<Problem, "text" | "detail"> {
  const name = nodeHostname(view, id);
  const tunnels = links.filter(({ way }) => way !== "control");
  if (tunnels.length === 0) {
    const detail =
      "the cluster needs this connection when its leader changes. A firewall may block it";
    return { text: `Connections to a manager fail between ${name} and ${others}`, detail };
  }
  // `passingBytes` is the size of the largest packet that arrives, or 0 if none does.
  const mtu = Math.min(...tunnels.map(({ passingBytes }) => passingBytes));
  if (mtu > 0) {
    const detail = `only packets of up to ${mtu} bytes arrive, so large responses hang: ${mtuAdvice(mtu)}`;
    return { text: `Large packets are lost between ${name} and ${others}`, detail };
  }
  const cause = addressAdvice(view.table("nodes").get(id)) ?? "A firewall may drop them";
  return {
    text: `Containers on ${name} cannot be reached from ${others}`,
    detail: `packets of overlay networks do not arrive. ${cause}`,
  };
}

/** Advice for a host whose address may have changed; null if nothing suggests that. */
function addressAdvice(node: Node | undefined): string | null {
  // `addr` is the address to which other hosts send. `translated` means that the host does not have it
  // itself, and `seenFrom` has other addresses from which the host has connected.
  const { addr, translated } = node?.description?.overlay ?? {};
  const newAddr = node?.seenFrom?.at(-1);
  if (newAddr === undefined && !translated) return null;
  const evidence = newAddr ? `connects from ${newAddr}` : "does not have this address";
  return (
    `They go to ${addr}, but the host ${evidence}. ` +
    "If its address has changed, set advertise-addr in /etc/swarmd/swarmd.yaml, and restart swarmd. " +
    "Otherwise a firewall may drop them"
  );
}

/** The findings of `network doctor` that need no probe. Hosts with the same finding share one problem. */
export function setupProblems(view: StateView, nowMs: number): readonly Problem[] {
  if (view.table("cluster").size === 0) return [];
  const findings = [...subnetClashes(view), ...slowRotation(view, nowMs)];
  return [...Map.groupBy(findings, ({ problem, advice }) => `${problem}: ${advice}`)].map(
    ([detail, same]) => ({
      key: `network-setup/${fnvHash(detail)}`,
      kind: "network",
      level: "warning",
      text: `Overlay networks have a fault on ${listed(same.map(({ from }) => from).sort())}`,
      detail,
      command: "swarmd network doctor",
      link: "#/hosts",
      owner: "",
    }),
  );
}

/** A cluster from before encryption was the default, whose tunnels may cross the internet. */
export function encryptionProblems(view: StateView): readonly Problem[] {
  if (!view.table("cluster").unordered().some(isUndecided)) return [];
  const hosts = [...view.table("nodes").all()].flatMap(node => {
    const addr = node.description?.overlay?.addr;
    return addr ? { name: hostnameOf(node), addr } : [];
  });
  const exposed = hosts.filter(({ addr }) => !isPrivate(addr)).map(({ name }) => name);
  if (hosts.length < 2 || exposed.length === 0) return [];
  return [
    {
      key: "unencrypted",
      kind: "network",
      level: "warning",
      text: "Traffic between the hosts is not encrypted",
      detail:
        `it uses public addresses (${listed(exposed.sort())}), so others may read it, also the ` +
        "requests of HTTPS sites. If that is intended, run `swarmd update --encrypt-all=false`",
      command: "swarmd update --encrypt-all",
      link: "#/hosts",
      owner: "",
    },
  ];
}
