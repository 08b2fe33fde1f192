import { REBOOT_DUE_LABEL, REBOOT_LABEL } from "../../../src/model/state/reboot.ts";
import { survivesLoss } from "./roles.ts";

/** What the order and the safety of reboots depend on. */
export interface RebootNode {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly role: "worker" | "manager" | "leader";
  /** It is ready, and as a manager also reachable. */
  readonly isUp: boolean;
}

/** What the label of the node whose turn it is remembers. */
export interface Turn {
  /** The node gets it back. */
  readonly availability: string;
  /** Another value on the host means that it has rebooted. */
  readonly boot: string;
  /** The ids of the services that lacked tasks before. The reboot does not wait for them. */
  readonly broken: readonly string[];
}

export function turnText({ availability, boot, broken }: Turn): string {
  return [availability, boot, ...broken].join(" ");
}

export function turnOf({ labels }: Pick<RebootNode, "labels">): Turn | null {
  const [availability = "", boot = "", ...broken] = labels[REBOOT_LABEL]?.split(" ") ?? [];
  const isValid = ["active", "pause", "drain"].includes(availability) && boot !== "";
  return isValid ? { availability, boot, broken } : null;
}

/** The commands that have still to reboot the node: each is `all`, or the names of its hosts. */
export function commandsOf({ labels }: Pick<RebootNode, "labels">): readonly string[] {
  return labels[REBOOT_DUE_LABEL]?.split(" ") ?? [];
}

const ROLES: readonly RebootNode["role"][] = ["worker", "manager", "leader"];

/** An interrupted reboot comes first, and the leader last. */
export function nextToReboot<T extends RebootNode>(nodes: readonly T[]): T | undefined {
  const rank = (node: RebootNode): number =>
    turnOf(node) === null ? ROLES.indexOf(node.role) : -1;
  return [...nodes].sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1))[0];
}

/** Why the node must not reboot now; null if it may. */
export function rebootRefusal(node: RebootNode, all: readonly RebootNode[]): string | null {
  const other = all.find(otherNode => otherNode.id !== node.id && turnOf(otherNode) !== null);
  if (other !== undefined && turnOf(node) === null) {
    return `the reboot of ${other.name} is not complete: run swarmd host reboot ${other.name} first`;
  }
  return quorumRefusal(node, all);
}

export function quorumRefusal(node: RebootNode, all: readonly RebootNode[]): string | null {
  const managers = all.filter(({ role }) => role !== "worker");
  const away = managers.filter(({ id, isUp }) => id !== node.id && !isUp).map(({ name }) => name);
  if (node.role === "worker" || survivesLoss(managers.length, managers.length - away.length))
    return null;
  const remedy =
    away.length > 0
      ? `Start ${away.join(", ")} first`
      : `That needs 3 managers. To accept the outage: swarmd host ssh ${node.name} reboot`;
  return `the cluster would lose its quorum while ${node.name} reboots. ${remedy}`;
}
