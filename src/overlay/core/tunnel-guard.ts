import { canonicalIp, familyOf, type IpFamily } from "../../model/text/ip.ts";
import { UPLINK } from "./names.ts";
import { replaceTable, tableFamily } from "./nft.ts";
import type { NetworkPlan } from "./plan.ts";
import { PROBE_VNI } from "./probe.ts";
import type { OverlayTable } from "./table.ts";

/**
 * The *guard* is an nftables table in the host's namespace. VXLAN has no authentication, so the guard
 * drops packets for swarmd's tunnels unless they come from the cluster's nodes.
 */

export const GUARD_TABLE = "swarmd_tunnels";
/** The VXLAN id: 24 bits, after the UDP header and 4 bytes of flags (RFC 7348 section 5). */
const VNI_FIELD = "@th,96,24";
/** Packets of tasks enter the host through these devices. */
const FROM_TASKS = `iifname { "docker0", "docker_gwbridge", "${UPLINK.hostDevice}" }`;

export interface GuardRules {
  readonly port: number;
  /** The ids of this host's own tunnels. Other ids on the same port belong to other programs. */
  readonly vnis: readonly number[];
  /** The addresses that the nodes send from. */
  readonly nodes: readonly string[];
  /** Further addresses and networks that the administrator allows. */
  readonly allowed: readonly string[];
}

/** The rules for the programmed networks. Null without networks, or if a node's addresses are unknown. */
export function planGuard(
  table: OverlayTable,
  plans: readonly NetworkPlan[],
  allowed: readonly string[],
): GuardRules | null {
  const [anyId = ""] = table.networkIds();
  const port = table.network(anyId)?.network.dataPathPort;
  const hosts = [...table.hosts.values()];
  // STORED(0.2): its nodes have recorded no source addresses, and the guard must not cut them off.
  if (port === undefined || hosts.some(({ sources }) => sources === undefined)) return null;
  const vnis = plans.filter(({ tunnel }) => tunnel.port === port).map(({ tunnel }) => tunnel.vni);
  const nodes = hosts.flatMap(({ addr, sources = [] }) => [addr, ...sources]);
  return {
    port,
    // Guard the probes' id too, so that `network doctor` notices a node whose packets are dropped here.
    vnis: [...vnis, PROBE_VNI].sort((a, b) => a - b),
    nodes: [...new Set(nodes.flatMap(addr => canonicalIp(addr) ?? []))].sort(),
    allowed,
  };
}

/** Replaces the table. `family` is that of the tunnels. */
export function guardTableScript(family: IpFamily, rules: GuardRules): string {
  const ip = tableFamily(family);
  const ofFamily = (list: readonly string[]): string[] =>
    list.filter(address => familyOf(address) === family);
  const toPort = `udp dport ${rules.port}`;
  const allowed = ofFamily(rules.allowed).map(
    address => `  ${toPort} ${ip} saddr ${address} accept`,
  );
  return replaceTable(family, GUARD_TABLE, [
    `set nodes { type ${family}_addr; elements = { ${ofFamily(rules.nodes).join(", ")} }`,
    "}",
    // One rule for each id, because older versions of nftables have no sets of raw payload.
    "chain strangers {",
    ...rules.vnis.map(vni => `  ${VNI_FIELD} ${vni} counter drop`),
    "}",
    "chain incoming {",
    "  type filter hook input priority raw;",
    ...allowed,
    `  ${toPort} ${ip} saddr != @nodes jump strangers`,
    `  ${toPort} ${FROM_TASKS} jump strangers`,
    "}",
    // Drop tunnel packets from containers: masquerading would give them the host's trusted address.
    "chain forwarded {",
    "  type filter hook forward priority raw;",
    ...allowed,
    `  ${toPort} ${FROM_TASKS} ${ip} daddr @nodes counter drop`,
    "}",
  ]);
}

/** Removes the table, if it exists. */
export function noGuardScript(family: IpFamily): string {
  const table = `table ${tableFamily(family)} ${GUARD_TABLE}`;
  return `${table}\ndelete ${table}\n`;
}
