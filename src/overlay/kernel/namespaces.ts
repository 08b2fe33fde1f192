import { stat } from "node:fs/promises";
import type { Commands } from "../../base/commands.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { addressesOf, MTU_MIN } from "../../model/state/overlay.ts";
import { familyOf, type IpFamily } from "../../model/text/ip.ts";
import { homeNamespace } from "../../system/sockets/network-namespace.ts";
import {
  parseAddresses,
  parseFdb,
  parseLink,
  parseNeighbours,
  parseRoutes,
  parseVips,
  vxlanWith,
} from "../core/actual.ts";
import {
  hostMac,
  hostPrefix,
  INTERNAL_GROUP,
  namespaceOf,
  TUNNEL_DEVICE,
  tunnelSource,
  UPLINK,
} from "../core/names.ts";
import { INGRESS_TABLE, tableFamily, VIP_TABLE } from "../core/nft.ts";
import type { NetworkPlan, TunnelConfig } from "../core/plan.ts";
import { type Batch, NO_RULES, type Programmed } from "../core/program.ts";
import { emptyIfAbsent, saysAbsent } from "./absent.ts";
import type { ChangeMonitors } from "./change-monitors.ts";
import type { NamespaceCommandPool, NamespaceTool } from "./command-pool.ts";
import { NETNS_DIR } from "./host-facts.ts";

/**
 * Turns on routing and proxy ARP, so that containers see one flat network. The ICMP rate limit is off,
 * so that every DNS query is refused at once while swarmd is down.
 *
 * The conntrack entry of an unanswered SYN expires after 2 s instead of two minutes. Until then, a client
 * that retries from the same port is sent to the same dead task. That setting does not exist before the
 * kernel has loaded its connection tracking.
 */
const SYSCTLS = `cd /proc/sys/net/ipv4 || exit 1
echo 1 >ip_forward
echo 0 >icmp_ratelimit
for k in all default; do
  echo 0 >conf/$k/send_redirects; echo 0 >conf/$k/accept_redirects; echo 0 >conf/$k/rp_filter
done
echo 1 >conf/default/proxy_arp
k=../netfilter/nf_conntrack_tcp_timeout_syn_sent
if [ -w $k ]; then echo 2 >$k; fi
`;
/** Turns on IPv6 routing. Routes are static, so router advertisements and duplicate detection are off. */
const SYSCTLS6 = `cd /proc/sys/net/ipv6/conf || exit 1
for k in all default; do
  echo 0 >$k/disable_ipv6; echo 0 >$k/accept_ra; echo 0 >$k/accept_redirects; echo 0 >$k/accept_dad
done
echo 1 >all/forwarding
`;
/**
 * A script that sets the FORWARD policy to DROP. If the Engine uses nftables, it first accepts the
 * Engine's bridges, which have no iptables rules then. The Engine's own table still filters them.
 */
export function dropForwarding(iptables: "iptables" | "ip6tables"): string {
  return `if nft list table ip docker-bridges >/dev/null 2>&1; then
    for match in "-i docker+" "-o docker+" "-i br-+" "-o br-+"; do
      ${iptables} -w -C FORWARD $match -j ACCEPT 2>/dev/null ||
        ${iptables} -w -A FORWARD $match -j ACCEPT || :
    done
  fi
  ${iptables} -w -P FORWARD DROP || :`;
}
/**
 * Turns on IPv4 forwarding on the host. If it was off, the policy becomes DROP first, so that the host
 * routes only for containers. An Engine that starts later would not do that once forwarding is on.
 */
const HOST_SYSCTLS = `cd /proc/sys/net/ipv4
if [ "$(cat ip_forward)" = 0 ]; then
  ${dropForwarding("iptables")}
  echo 1 >ip_forward
fi
echo 1 >conf/${UPLINK.hostDevice}/route_localnet
echo 0 >conf/${UPLINK.hostDevice}/rp_filter
echo 0 >conf/${UPLINK.hostDevice}/send_redirects
`;
/** The same for IPv6. Sets accept_ra to 2, because a routing host otherwise ignores router advertisements. */
const HOST_SYSCTLS6 = `cd /proc/sys/net/ipv6/conf || exit 1
if [ "$(cat all/forwarding)" = 0 ]; then
  ${dropForwarding("ip6tables")}
  for f in */accept_ra; do if [ "$(cat $f)" = 1 ]; then echo 2 >$f; fi; done
  echo 1 >all/forwarding
fi
`;
/**
 * The metric of a second route to ::1, on the link to the ingress namespace. It lets answers reach a local
 * client of `[::1]:PORT`, as route_localnet does for IPv4. It is high, so that the normal route wins.
 */
const LOOPBACK_METRIC = 2_048;
const TUNNEL_SYSCTLS = `cd /proc/sys/net/ipv4/conf && echo 0 >${TUNNEL_DEVICE}/proxy_arp
echo 0 >${TUNNEL_DEVICE}/rp_filter
`;

/**
 * The UDP source ports of a tunnel. By default, VXLAN gives nearly every inner connection a port of its own,
 * and the hosts then track two more flows for each. These 64 ports are enough to spread connections over the
 * queues of network cards and over parallel links. An existing tunnel cannot change its ports.
 */
const SOURCE_PORTS = "srcport 49152 49216";

/**
 * These run in a single `ip` process, because starting it costs most and the audit runs often.
 * Addresses come first, because `ip` shows none after it has listed links.
 */
const LIST_COMMANDS = [
  "addr show dev lo",
  "route show",
  `neigh show dev ${TUNNEL_DEVICE}`,
  `link show ${TUNNEL_DEVICE}`,
];

/** A container's connection to a network on this host. */
export interface LocalEnd {
  readonly device: string;
  readonly addr: string;
  readonly addr6?: string;
  readonly mac: string;
  readonly isInternal?: true;
}

/** The options of `ip` that select a family, for commands that contain no address. */
export const OF_FAMILY: Readonly<Record<IpFamily, readonly string[]>> = { ipv4: [], ipv6: ["-6"] };

type NetworkIdentity = Pick<NetworkPlan, "networkId" | "families" | "ingress">;

/** The addresses whose families the network has on this host. */
function usable({ families }: NetworkPlan, end: LocalEnd): readonly string[] {
  return addressesOf(end).filter(addr => families.includes(familyOf(addr)));
}

/** Gateway addresses for a container's veth. Only IPv6 needs them: for IPv4, proxy ARP answers. */
function gatewaysAt({ gateways }: NetworkPlan, addr: string): readonly string[] {
  if (familyOf(addr) === "ipv4") return [];
  return gateways.filter(gateway => familyOf(gateway) === "ipv6").map(hostPrefix);
}

/** Names of the devices in the output of `ip -j link show`. */
export function namesOf(links: string): ReadonlySet<string> {
  const rows = JSON.parse(links) as readonly { readonly ifname?: string }[];
  return new Set(rows.map(({ ifname = "" }) => ifname));
}

export interface NamespacesDeps {
  readonly commands: Commands;
  /** Absent: each change starts a program. */
  readonly commandPool?: NamespaceCommandPool;
  readonly monitors?: Pick<ChangeMonitors, "forget">;
  readonly logger: Logger;
}

/**
 * Creates and changes the network namespaces of overlay networks, with `ip`, `bridge` and `nft`. Each
 * namespace routes between a VXLAN device (the *tunnel*) and one veth pair for each local container. The
 * ingress namespace also has a veth pair to the host (the *uplink*), for published ports.
 */
export class Namespaces {
  readonly #commands: Commands;
  readonly #commandPool: NamespaceCommandPool | null;
  readonly #monitors: Pick<ChangeMonitors, "forget"> | null;
  readonly #logger: Logger;

  constructor(deps: NamespacesDeps) {
    this.#commands = deps.commands;
    this.#commandPool = deps.commandPool ?? null;
    this.#monitors = deps.monitors ?? null;
    this.#logger = deps.logger;
  }

  async exists(networkId: string): Promise<boolean> {
    try {
      await stat(`${NETNS_DIR}/${namespaceOf(networkId)}`);
      // The file can outlive its namespace, so run a command in it.
      await this.#ip(networkId, ["link", "show", "lo"]);
      return true;
    } catch (error) {
      // Rethrow other errors: a false result recreates the namespace, which breaks its containers'
      // connections.
      if (saysAbsent(error)) return false;
      throw error;
    }
  }

  async create(plan: NetworkPlan): Promise<void> {
    await this.remove(plan.networkId);
    await this.#commands.run(["ip", "netns", "add", namespaceOf(plan.networkId)]);
    await this.prepare(plan);
  }

  /** Sets up the namespace itself. Also completes one that was set up halfway. */
  async prepare({ networkId, gateways, families }: NetworkPlan): Promise<void> {
    await this.#inside(networkId, ["sh", "-e", "-c", SYSCTLS]);
    if (families.includes("ipv6")) await this.#inside(networkId, ["sh", "-e", "-c", SYSCTLS6]);
    await this.#batch("ip", networkId, [
      "link set lo up",
      ...gateways.map(gateway => `addr replace ${hostPrefix(gateway)} dev lo`),
    ]);
  }

  /** Replaces the tunnel device, and with it its routes, neighbours and forwarding entries. */
  async makeTunnel({ networkId, tunnel }: NetworkPlan): Promise<void> {
    const ns = namespaceOf(networkId);
    const outside = `vx${tunnel.vni}`;
    // End the pooled `ip`, which caches the index of the old device.
    await this.#commandPool?.forget(ns);
    await this.#quietly(["ip", "-n", ns, "link", "del", TUNNEL_DEVICE]);
    // An interrupted attempt may have left the device outside, or inside with its first name.
    await this.#quietly(["ip", "link", "del", outside]);
    await this.#quietly(["ip", "-n", ns, "link", "del", outside]);
    const { vni, localAddr, port, mtu } = tunnel;
    // Created outside the namespace, so that its socket belongs to the host.
    const ports = `dstport ${port} ${SOURCE_PORTS}`;
    const kind = `vxlan id ${vni} ${tunnelSource(localAddr)}${ports} nolearning`;
    await this.#batch("ip", null, [
      `link add ${outside} mtu ${mtu} type ${kind}`,
      `link set ${outside} netns ${ns}`,
    ]).catch((error: unknown) => this.#explainConflict(error, tunnel));
    await this.#batch("ip", networkId, [
      `link set ${outside} name ${TUNNEL_DEVICE}`,
      `link set ${TUNNEL_DEVICE} address ${hostMac(tunnel.index)}`,
      `link set ${TUNNEL_DEVICE} up`,
    ]).catch((error: unknown) => this.#explainConflict(error, tunnel));
    await this.#inside(networkId, ["sh", "-e", "-c", TUNNEL_SYSCTLS]);
  }

  /**
   * Rethrows a conflict with the name of the device that uses the VXLAN id or port, so the user can fix
   * it.
   */
  async #explainConflict(error: unknown, { vni, port }: TunnelConfig): Promise<never> {
    const message = errorMessage(error);
    const isPort = message.includes("Address already in use");
    if (!isPort && !message.includes("already exists")) throw error;
    const links = await this.#commands.run(["ip", "-j", "-d", "link", "show", "type", "vxlan"]);
    if (isPort) {
      const device = vxlanWith(links, "port", port);
      const user = device === null ? "another program or tunnel" : `the device ${device}`;
      const text =
        `UDP port ${port} is in use on this host by ${user}: stop it, or give the cluster another ` +
        "port (init --data-path-port)";
      throw new SwarmError("failed_precondition", text, {}, error);
    }
    const holder = vxlanWith(links, "id", vni) ?? "in another network namespace";
    throw new SwarmError(
      "failed_precondition",
      `VXLAN id ${vni} is in use on this host by the device ${holder}: delete that device, or ` +
        "create the network with another id " +
        "(--opt com.docker.network.driver.overlay.vxlanid_list=NUMBER)",
      {},
      error,
    );
  }

  async remove(networkId: string): Promise<void> {
    const ns = namespaceOf(networkId);
    this.#monitors?.forget(ns);
    await this.#commandPool?.forget(ns);
    // The kernel removes the namespace later. Delete the tunnel now, so that its id is free.
    await this.#quietly(["ip", "-n", ns, "link", "del", TUNNEL_DEVICE]);
    await this.#quietly(["ip", "netns", "del", ns]);
  }

  /** Creates the link between the host and its ingress namespace. An existing one is replaced. */
  async makeUplink({ networkId, families }: NetworkPlan): Promise<void> {
    const ns = namespaceOf(networkId);
    const { hostDevice, hostDeviceMac: mac, innerDevice, hostAddr, innerAddr, prefixBits } = UPLINK;
    await this.#quietly(["ip", "link", "del", hostDevice]);
    await this.#batch("ip", null, [
      `link add ${hostDevice} address ${mac} type veth peer name ${innerDevice} netns ${ns}`,
      `addr add ${hostAddr}/${prefixBits} dev ${hostDevice}`,
      `link set ${hostDevice} up`,
    ]);
    await this.#batch("ip", networkId, [
      `addr add ${innerAddr}/${prefixBits} dev ${innerDevice}`,
      `link set ${innerDevice} up`,
      `route replace default via ${hostAddr}`,
    ]);
    await this.#inside(networkId, [
      "sh",
      "-e",
      "-c",
      `echo 0 >/proc/sys/net/ipv4/conf/${innerDevice}/proxy_arp`,
    ]);
    await this.#commands.run(["sh", "-e", "-c", HOST_SYSCTLS]);
    if (families.includes("ipv6")) await this.#makeUplink6(networkId);
  }

  async #makeUplink6(networkId: string): Promise<void> {
    const { hostDevice, innerDevice, hostAddr6, innerAddr6, prefixBits6 } = UPLINK;
    await this.#commands.run(["sh", "-e", "-c", HOST_SYSCTLS6]);
    await this.#commands.run([
      "sh",
      "-c",
      `echo 0 >/proc/sys/net/ipv6/conf/${hostDevice}/disable_ipv6`,
    ]);
    await this.#batch("ip", null, [
      `addr add ${hostAddr6}/${prefixBits6} dev ${hostDevice} nodad`,
      `route replace local ::1/128 dev ${hostDevice} table local metric ${LOOPBACK_METRIC}`,
    ]);
    await this.#batch("ip", networkId, [
      `addr add ${innerAddr6}/${prefixBits6} dev ${innerDevice} nodad`,
      `route replace ::/0 via ${hostAddr6}`,
    ]);
  }

  /** Whether both ends are up and have their addresses, and the host forwards packets. */
  async hasUplink({ networkId, families }: NetworkIdentity): Promise<boolean> {
    const { hostDevice, innerDevice, hostAddr, innerAddr, hostAddr6, innerAddr6 } = UPLINK;
    const show = (device: string): readonly string[] => ["-j", "addr", "show", "dev", device];
    const has6 = families.includes("ipv6");
    const switches = ["ipv4/ip_forward", ...(has6 ? ["ipv6/conf/all/forwarding"] : [])];
    const [outside, inside, forwards] = await Promise.all([
      this.#commands.run(["ip", ...show(hostDevice)]).catch(emptyIfAbsent),
      this.#ip(networkId, show(innerDevice)).catch(emptyIfAbsent),
      this.#commands.run(["cat", ...switches.map(name => `/proc/sys/net/${name}`)]),
    ]);
    const present = new Set([...parseAddresses(outside), ...parseAddresses(inside)]);
    const wanted = [hostAddr, innerAddr, ...(has6 ? [hostAddr6, innerAddr6] : [])];
    return wanted.every(addr => present.has(addr)) && !forwards.includes("0");
  }

  /**
   * Runs a batch in order: routes are added before the rules that send traffic to them, and deleted after.
   * UDP flows that still lead to a removed backend are left to the caller.
   */
  async apply(networkId: string, batch: Batch): Promise<void> {
    await this.#addRoutingRules(networkId, batch.ipEnsure, batch.families);
    await this.#change(networkId, batch.ipAdd);
    await this.#batch("bridge", networkId, batch.bridgeAdd);
    if (batch.nft !== "") await this.#changeRules(networkId, batch.nft);
    await this.#deleteBatch("ip", networkId, batch.ipForget, batch.families);
    await this.#changeQuietly(networkId, batch.ipDelete);
    await this.#deleteBatch("bridge", networkId, batch.bridgeDelete);
  }

  /**
   * Reads the namespace, without its rules. Null if the tunnel or the link to the host is missing
   * or down.
   */
  async read(plan: NetworkIdentity): Promise<Programmed | null> {
    const { networkId, families } = plan;
    const all = ["ip", "-n", namespaceOf(networkId), "-j", "-d", "-batch", "-"];
    const text = await this.#commands
      .run(all, `${LIST_COMMANDS.join("\n")}\n`)
      .catch(emptyIfAbsent);
    const tunnel = parseLink(text);
    if (tunnel === null || (plan.ingress && !(await this.hasUplink(plan)))) return null;
    const routes = new Map(parseRoutes(text));
    if (families.includes("ipv6")) {
      const text6 = await this.#ip(networkId, ["-6", "-j", "route", "show"]);
      for (const [addr, index] of parseRoutes(text6)) routes.set(addr, index);
    }
    const bridge = ["bridge", "-n", namespaceOf(networkId), "-j", "fdb", "show"];
    const fdb = await this.#commands.run([...bridge, "dev", TUNNEL_DEVICE]);
    return {
      tunnel,
      peers: parseFdb(fdb, parseNeighbours(text, families)),
      routes,
      vips: parseVips(text),
      rules: NO_RULES,
    };
  }

  /**
   * Creates the veth pair for a container. The end whose name ends in "c" is put into the host's namespace,
   * and the Engine moves it into the container. One `ip` process does it all, because each process delays the
   * container's start.
   */
  async plug(plan: NetworkPlan, end: LocalEnd): Promise<void> {
    const { device, mac } = end;
    // The Engine must be able to set the IPv6 address, even if the tunnel is too small for IPv6.
    const mtu = Math.max(plan.tunnel.mtu, end.addr6 === undefined ? 0 : MTU_MIN.ipv6);
    const outside = `name ${device}c mtu ${mtu} netns ${homeNamespace()}`;
    const group = end.isInternal ? ` group ${INTERNAL_GROUP}` : "";
    const lines = [
      `link add ${device}${group} mtu ${mtu} type veth peer ${outside}`,
      // By default, proxy ARP answers after a random time of up to 0.8 s.
      `ntable change name arp_cache dev ${device} proxy_delay 0`,
      `link set ${device} up`,
      ...usable(plan, end).flatMap(addr => [
        ...gatewaysAt(plan, addr).map(gateway => `addr replace ${gateway} dev ${device} nodad`),
        `route replace ${hostPrefix(addr)} dev ${device}`,
        `neigh replace ${addr} lladdr ${mac} dev ${device} nud permanent`,
      ]),
    ];
    try {
      await this.#batch("ip", plan.networkId, lines);
    } catch (error) {
      if (!errorMessage(error).includes("File exists")) throw error;
      // An interrupted attempt has left the pair.
      await this.#quietly(["ip", "link", "del", `${device}c`]);
      await this.#batch("ip", plan.networkId, lines);
    }
  }

  async unplug(networkId: string, device: string): Promise<void> {
    await this.#quietly(["ip", "-n", namespaceOf(networkId), "link", "del", device]);
  }

  /** Devices of containers in the namespace. */
  async devices(networkId: string): Promise<ReadonlySet<string>> {
    const text = await this.#ip(networkId, ["-j", "link", "show"]);
    return namesOf(text);
  }

  /** The tables as nft lists them. Throws if one is missing. */
  async rules({ networkId, ingress, families }: NetworkPlan): Promise<string> {
    const table = ingress ? INGRESS_TABLE : VIP_TABLE;
    let text = "";
    for (const family of families) {
      const which = ["table", tableFamily(family), table];
      text += await this.#inside(networkId, ["nft", "-s", "list", ...which]);
    }
    return text;
  }

  #ip(networkId: string, args: readonly string[]): Promise<string> {
    return this.#commands.run(["ip", "-n", namespaceOf(networkId), ...args]);
  }

  #inside(networkId: string, command: readonly string[], input?: string): Promise<string> {
    const enter = ["nsenter", `--net=${NETNS_DIR}/${namespaceOf(networkId)}`];
    return this.#commands.run([...enter, ...command], input);
  }

  /** Runs `ip` commands in the long-running `ip` of the command pool if possible, else in a new process. */
  async #change(networkId: string, lines: readonly string[]): Promise<void> {
    if (lines.length === 0 || (await this.#runPooled(networkId, "ip", lines.join("\n")))) return;
    await this.#batch("ip", networkId, lines);
  }

  /** Like `#change`, for deletions: errors are only logged, because the objects may be gone already. */
  async #changeQuietly(networkId: string, lines: readonly string[]): Promise<void> {
    try {
      if (lines.length === 0 || (await this.#runPooled(networkId, "ip", lines.join("\n")))) return;
    } catch (error) {
      this.#logger.debug("command failed", { error: errorMessage(error) });
      return;
    }
    await this.#deleteBatch("ip", networkId, lines);
  }

  /** Runs one nft transaction. The pooled `nft` needs it on one line, so whole tables use a new process. */
  async #changeRules(networkId: string, script: string): Promise<void> {
    const line = script.trim().replaceAll("\n", "; ");
    if (!script.startsWith("table ") && (await this.#runPooled(networkId, "nft", line))) return;
    await this.#inside(networkId, ["nft", "-f", "-"], script);
  }

  async #runPooled(networkId: string, tool: NamespaceTool, commands: string): Promise<boolean> {
    return (await this.#commandPool?.run(namespaceOf(networkId), tool, commands)) ?? false;
  }

  async #batch(
    program: "ip" | "bridge",
    networkId: string | null,
    lines: readonly string[],
  ): Promise<void> {
    if (lines.length === 0) return;
    const where = networkId === null ? [] : ["-n", namespaceOf(networkId)];
    await this.#commands.run([program, ...where, "-batch", "-"], `${lines.join("\n")}\n`);
  }

  /**
   * Adds the routing rules that are missing. It lists them first instead of ignoring errors, because
   * the audit does not check these rules and a real failure would go unnoticed.
   */
  async #addRoutingRules(
    networkId: string,
    lines: readonly string[],
    families: readonly IpFamily[],
  ): Promise<void> {
    if (lines.length === 0) return;
    for (const family of families) {
      const how = OF_FAMILY[family];
      const listed = await this.#ip(networkId, [...how, "rule", "show"]);
      // A rule is identified by its priority (`pref`), with which each listed line begins.
      const present = new Set(listed.split("\n").map(line => line.split(":")[0]));
      const missing = lines.filter(line => !present.has(/ pref (\d+) /.exec(line)?.[1]));
      if (missing.length === 0) continue;
      const batch = ["ip", ...how, "-n", namespaceOf(networkId), "-batch", "-"];
      await this.#commands.run(batch, `${missing.join("\n")}\n`);
    }
  }

  /** Runs a batch of deletions with `-force`, so that it continues if an object is already gone. */
  async #deleteBatch(
    program: "ip" | "bridge",
    networkId: string,
    lines: readonly string[],
    families: readonly IpFamily[] = ["ipv4"],
  ): Promise<void> {
    if (lines.length === 0) return;
    for (const family of families) {
      const how = [...OF_FAMILY[family], "-force", "-n", namespaceOf(networkId), "-batch", "-"];
      await this.#quietly([program, ...how], `${lines.join("\n")}\n`);
    }
  }

  /** For commands that may fail, because there may be nothing to delete. */
  async #quietly(command: readonly string[], input?: string): Promise<void> {
    try {
      await this.#commands.run(command, input);
    } catch (error) {
      this.#logger.debug("command failed", { error: errorMessage(error) });
    }
  }
}

/** Sorts the listing, because a hashed set may be listed in another order each time. */
export function sortedListing(listing: string): string {
  const parts = listing.split(/[,\n{}]/).map(part => part.replace("elements =", "").trim());
  return parts
    .filter(part => part !== "")
    .sort()
    .join("\n");
}
