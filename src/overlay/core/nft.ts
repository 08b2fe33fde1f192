import { addTo } from "../../base/lookups.ts";
import { EDGE_NETWORK, EDGE_PORT_MIN } from "../../model/state/edge.ts";
import {
  familyOf,
  type IpFamily,
  networkContains,
  parseCidr,
  parseIp,
} from "../../model/text/ip.ts";
import { hostGateway, hostMac, hostMark, INTERNAL_GROUP, NO_HOST, UPLINK } from "./names.ts";
import type { Detour } from "./sides.ts";

/**
 * Builds the nftables scripts of overlay networks (nft(8)). Each script is one transaction.
 *
 * A connection is balanced in two steps. The map `svc` leads from a virtual address or published port to
 * the chain for its number of backends, such as `n3`. That chain picks a random *slot* from 0 to 2, and
 * the map `be` leads from address and slot to a backend. The other sets and maps are:
 * - `self`: local addresses, to recognise a task that is balanced to itself.
 * - `allowed`: the only connections that local internal tasks may open (seal.ts).
 * - `target`: the container's port for each published port.
 * - `hosts`, `zones`: the mark and the conntrack zone for each host's MAC address.
 * - `waiting`, `members`: connections that are held back while a task is replaced (client-waits.ts).
 *
 * `vx0` is a namespace's VXLAN tunnel to the other hosts. `UPLINK` is the link between a host and its ingress
 * namespace. The `swg*` devices are the *mesh*, the WireGuard tunnels of encrypted networks.
 */

/** Table for virtual addresses, in a network's namespace. */
export const VIP_TABLE = "sw";
/** Table for published ports, in the ingress namespace. */
export const INGRESS_TABLE = "swin";
/** Table of the *stand-in*, the process that serves a network while the daemon is stopped (stand-in.ts). */
export const RETURN_TABLE = "swback";
/** Table in the host's own namespace. */
export const HOST_TABLE = "swarmd";

/** Mark of connections from this host's own containers to a published port. */
const OWN_CONTAINER_MARK = "0x53570000";
/** Devices of the Engine's bridges. */
const ENGINE_BRIDGES = ["docker0", "docker_gwbridge", "br-*"];

/** The words of nftables for one IP family. */
interface Words {
  /** The family of a table, and the name of the IP header. */
  readonly ip: "ip" | "ip6";
  readonly addr: "ipv4_addr" | "ipv6_addr";
  /** The field that tells TCP from UDP. */
  readonly protocol: string;
  readonly innerAddr: string;
}

const WORDS: Readonly<Record<IpFamily, Words>> = {
  ipv4: { ip: "ip", addr: "ipv4_addr", protocol: "ip protocol", innerAddr: UPLINK.innerAddr },
  ipv6: { ip: "ip6", addr: "ipv6_addr", protocol: "meta l4proto", innerAddr: UPLINK.innerAddr6 },
};

/** The nftables family of a table. Both families use the same table names. */
export function tableFamily(family: IpFamily): "ip" | "ip6" {
  return WORDS[family].ip;
}

/** Replaces the table, if it exists. */
export function replaceTable(family: IpFamily, table: string, body: readonly string[]): string {
  const name = `${WORDS[family].ip} ${table}`;
  const lines = body.map(line => `  ${line}`).join("\n");
  return `table ${name}\ndelete table ${name}\ntable ${name} {\n${lines}\n}\n`;
}

/**
 * Drops the ICMPv6 redirects that the namespace would send as a router. Containers must keep their routes.
 */
const NO_REDIRECTS = [
  "chain redirects {",
  "  type filter hook output priority filter;",
  "  icmpv6 type nd-redirect drop",
  "}",
];

/**
 * Rejects UDP and SCTP packets to services without backends. The kernel would reject them too, but only
 * after creating a conntrack entry. That entry would keep the client rejected for as long as it sends,
 * even after the service has tasks again. `where` is a match that exempts the name server.
 */
function refuseChain(where: string): readonly string[] {
  return [
    "chain refuse {",
    "  type filter hook input priority filter;",
    `  ${where}meta l4proto { udp, sctp } reject`,
    "  jump hold",
    "}",
  ];
}

/**
 * Holds a new connection back by dropping its SYN, if its destination is in `waiting`. A dropped SYN is not
 * tracked, so the retransmission chooses a backend again. The chain is entered in two ways: from `refuse`,
 * with the virtual address of a service that has no backend, and from `post`, with the address of the chosen
 * backend. A task's connections to its own service (`members`) are never held.
 */
function holdChain({ ip, addr }: Words): readonly string[] {
  return [
    `set waiting { type ${addr} . inet_service; flags timeout; }`,
    `set members { type ${addr} . ${addr}; }`,
    "chain hold {",
    `  ${ip} saddr . ct original ${ip} daddr @members return`,
    `  tcp flags & (syn | ack) == syn ${ip} daddr . tcp dport @waiting drop`,
    "}",
  ];
}

const HOLD_FOR_BACKEND = "  ct status dnat jump hold";

/**
 * Rejects packets to an address that no task has any more, so that TCP clients fail at once. These
 * packets would otherwise leave through the default route.
 */
const GONE = ["meta l4proto tcp reject with tcp reset", "reject"];

/**
 * The table that balances virtual addresses. `gateway` replaces the client's address when a task
 * connects to itself.
 *
 * The table tracks all connections, although only those to virtual addresses are translated. Otherwise a
 * direct connection to a task could have the same addresses and ports as a translated one. Exempting at least
 * the connections from other hosts would be slower, because the kernel would create and discard an entry for
 * each packet.
 */
export function vipTable(gateway: string): string {
  const family = familyOf(gateway);
  const { ip, addr } = WORDS[family];
  return replaceTable(family, VIP_TABLE, [
    `map be { type ${addr} . mark : ${addr}; }`,
    `map svc { type ${addr} : verdict; }`,
    `set self { type ${addr} . ${addr}; }`,
    ...holdChain(WORDS[family]),
    "chain pre {",
    "  type nat hook prerouting priority dstnat;",
    `  ${ip} daddr vmap @svc`,
    "}",
    "chain post {",
    "  type nat hook postrouting priority srcnat;",
    HOLD_FOR_BACKEND,
    `  ${ip} saddr . ${ip} daddr @self snat to ${gateway}`,
    "}",
    "chain gone {",
    ...GONE.map(end => `  ${end}`),
    "}",
    "chain unrouted {",
    "  type filter hook forward priority filter;",
    `  rt ${ip} nexthop ${hostGateway(NO_HOST, family)} goto gone`,
    "}",
    ...refuseChain(`${ip} daddr != ${gateway} `),
    ...(family === "ipv6" ? NO_REDIRECTS : []),
  ]);
}

const HOSTS_MAP = "map hosts { type ether_addr : mark; }";
/**
 * Marks a connection from the tunnel with the host that sent it, and copies that mark to its answers. A
 * routing rule for each mark then sends the answers back to that host (program.ts).
 */
const MARK_ENTRY = [
  "chain entry {",
  "  type filter hook prerouting priority mangle;",
  `  iifname "vx0" ct state new ct mark set ether saddr map @hosts`,
  `  iifname != "vx0" ct direction reply meta mark set ct mark`,
  "}",
];

/** The stand-in's table. It marks each connection with its host, so that the answers return there. */
export function returnTable(hosts: readonly number[], family: IpFamily): string {
  const changes = new NftChanges(RETURN_TABLE, family);
  for (const index of hosts) changes.add("hosts", hostElement(index));
  return replaceTable(family, RETURN_TABLE, [HOSTS_MAP, ...MARK_ENTRY]) + changes.script();
}

/**
 * The table that balances published ports. Connections are marked with the host through which they
 * entered, recognised by its MAC address. Answers return through that host, so the client's address is
 * preserved. A conntrack zone for each host separates connections of one client that enter through two
 * hosts.
 *
 * The chain `iso` isolates the tasks. New connections may go from the uplink or the tunnel to a task, and
 * from a task to the uplink, but never from one task to another. Internal tasks only answer, except for the
 * connections in `allowed`. They are recognised by their devices, because a task can forge its address.
 * The chain `forged` drops such packets first, or the namespace would send its errors to that address.
 */
export function ingressTable(family: IpFamily): string {
  const { ip, addr, innerAddr } = WORDS[family];
  const { innerDevice } = UPLINK;
  const fromInternal = `iifgroup ${INTERNAL_GROUP}`;
  return replaceTable(family, INGRESS_TABLE, [
    HOSTS_MAP,
    "map zones { typeof ether saddr : ct zone; }",
    `map be { type inet_proto . inet_service . mark : ${addr}; }`,
    "map target { type inet_proto . inet_service : inet_service; }",
    "map svc { type inet_proto . inet_service : verdict; }",
    `set allowed { type ${addr} . ${addr} . inet_service; }`,
    ...holdChain(WORDS[family]),
    "chain forged {",
    // Before fragments are reassembled, which can also cause an error message.
    "  type filter hook prerouting priority -450;",
    `  ${fromInternal} fib saddr . iif oif missing drop`,
    "}",
    "chain separate {",
    "  type filter hook prerouting priority raw;",
    `  iifname "vx0" ct original zone set ether saddr map @zones`,
    "}",
    ...MARK_ENTRY,
    "chain pre {",
    "  type nat hook prerouting priority dstnat;",
    `  iifname "${innerDevice}" ${ip} daddr ${innerAddr} meta l4proto . th dport vmap @svc`,
    "}",
    "chain post {",
    "  type nat hook postrouting priority srcnat + 5;",
    HOLD_FOR_BACKEND,
    `  oifname "${innerDevice}" ct direction original masquerade`,
    "}",
    "chain iso {",
    "  type filter hook forward priority filter;",
    `  iifname != { "${innerDevice}", "vx0" } oifname != "${innerDevice}" ` +
      "ct direction original drop",
    `  ${fromInternal} ct state invalid,untracked drop`,
    `  ${fromInternal} ${ip} saddr . ${ip} daddr . tcp dport @allowed accept`,
    `  ${fromInternal} ct direction original reject`,
    ...GONE.map(end => `  iifname "${innerDevice}" oifname "${innerDevice}" ${end}`),
    `  iifname "vx0" oifname "${innerDevice}" ct direction original drop`,
    "}",
    ...refuseChain(""),
    ...(family === "ipv6" ? NO_REDIRECTS : []),
  ]);
}

/** The rule that distributes connections to `count` backends. */
function balanceRule(table: string, family: IpFamily, count: number): string {
  const { ip, protocol } = WORDS[family];
  const slot = `meta mark set numgen random mod ${count}`;
  return table === VIP_TABLE
    ? `${slot} dnat to ${ip} daddr . meta mark map @be`
    : `${slot} meta l4proto { tcp, udp, sctp } dnat to ${protocol} . th dport . meta mark map @be ` +
        `: ${protocol} . th dport map @target`;
}

/** The chain of detours (sides.ts). It exists only while there are some, so it costs nothing otherwise. */
export const DETOUR_CHAIN = "detours";

/** Replaces all detours. Their chain comes before `pre`, and the first translation of a connection counts. */
export function detourScript(detours: readonly Detour[], family: IpFamily): string {
  const { ip } = WORDS[family];
  const chain = `${ip} ${VIP_TABLE} ${DETOUR_CHAIN}`;
  const rules = detours.map(({ callers, vip, spares }) => {
    const slots = spares.map((spare, slot) => `${slot} : ${spare}`).join(", ");
    return (
      `add rule ${chain} ${ip} daddr ${vip} ${ip} saddr { ${callers.join(", ")} } ` +
      `dnat to numgen random mod ${spares.length} map { ${slots} }`
    );
  });
  const lines = [
    `add chain ${chain} { type nat hook prerouting priority -101; }`,
    `flush chain ${chain}`,
    ...(rules.length > 0 ? rules : [`delete chain ${chain}`]),
  ];
  return `${lines.join("\n")}\n`;
}

/** The elements of one host in `hosts` and `zones`. */
export function hostElement(index: number): string {
  return `${hostMac(index)} : 0x${hostMark(index).toString(16)}`;
}

export function zoneElement(index: number): string {
  return `${hostMac(index)} : ${index}`;
}

export interface HostPort {
  /** "tcp . 8080". */
  readonly key: string;
  /** Addresses or networks of hosts where the port answers; empty for all. */
  readonly at: readonly string[];
}

/** The rules in the host's own namespace. */
export interface HostRules {
  /**
   * The source address that connections from this host itself to a published port get. Null without an
   * ingress network. If it is not IPv4 or lies in `subnets`, the host's end of the uplink is used instead.
   */
  readonly addr: string | null;
  /**
   * IPv4 subnets of the ingress network. A client with such an address could be mistaken for a
   * task.
   */
  readonly subnets: readonly string[];
  /** Published ports answer on IPv6 addresses too. */
  readonly ipv6: boolean;
  /** Published ports, sorted. */
  readonly ports: readonly HostPort[];
  /** UDP port of encrypted tunnels, which only the mesh may use; 0 for none. */
  readonly guardedPort: number;
}

/** Replaces all tables in one transaction, because they are small. */
export function hostTableScript(rules: HostRules): string {
  const own = replaceTable("ipv4", HOST_TABLE, [
    ...publishChains(rules),
    ...guardChains(rules.guardedPort),
  ]);
  return rules.ipv6 ? own + replaceTable("ipv6", HOST_TABLE, publishChains6(rules)) : own;
}

/** Replaces only the rules that protect encryption. Published ports stay as they are. */
export function guardScript(port: number): string {
  const table = `${WORDS.ipv4.ip} ${HOST_TABLE}`;
  const chains = ["guard_in", "guard_out", "guard_mesh"].map(
    chain => `add chain ${table} ${chain}\ndelete chain ${table} ${chain}\n`,
  );
  return `table ${table}\n${chains.join("")}table ${table} {\n${guardChains(port).join("\n")}\n}\n`;
}

/**
 * Skips DNAT for packets from outside to 127.0.0.0/8. The kernel drops them only if they still have
 * that destination after the rules. Packets to ::1 are dropped before the rules.
 */
const NOT_FOR_NEIGHBOURS = [`  iifname != "lo" ip daddr 127.0.0.0/8 accept`];

/**
 * The reverse proxy ("edge") reaches services through ports that are published at loopback addresses of
 * `EDGE_NETWORK`. If it still uses one that is no longer published, the connection is not translated. It is
 * reset here, because it could otherwise reach a host program that has taken the port.
 */
const OUTDATED_ROUTES = [
  "chain outdated {",
  "  type filter hook output priority filter;",
  `  ip daddr ${EDGE_NETWORK} tcp dport >= ${EDGE_PORT_MIN} ct direction original reject with tcp reset`,
  "}",
];

function publishChains({ addr, subnets, ports }: HostRules): readonly string[] {
  if (addr === null) return [];
  const { hostDevice, hostAddr, innerAddr, net } = UPLINK;
  const isUsable = familyOf(addr) === "ipv4" && !isIn(subnets, addr);
  const sourceAddr = isUsable ? addr : hostAddr;
  return [
    ...publishedSets("ipv4", ports),
    ...publishHooks(matchesOf("ipv4", ports), innerAddr, NOT_FOR_NEIGHBOURS),
    "chain post {",
    "  type nat hook postrouting priority srcnat - 5;",
    `  oifname "${hostDevice}" ct mark ${OWN_CONTAINER_MARK} snat to ${sourceAddr}`,
    `  oifname "${hostDevice}" ip saddr { 127.0.0.0/8, ${net} } snat to ${sourceAddr}`,
    ...subnets.map(subnet => `  oifname "${hostDevice}" ip saddr ${subnet} snat to ${hostAddr}`),
    `  oifname != "${hostDevice}" ip saddr ${innerAddr} masquerade`,
    "}",
    ...keepoutChain("icmp"),
    ...OUTDATED_ROUTES,
  ];
}

function isIn(subnets: readonly string[], addr: string): boolean {
  const address = parseIp(addr);
  return subnets.some(text => {
    const subnet = parseCidr(text);
    return subnet !== null && address !== null && networkContains(subnet, address);
  });
}

/**
 * The IPv6 rules for published ports. Link-local destinations are skipped, because the kernel never
 * forwards such packets (RFC 4291 section 2.5.6). Tasks could not answer `::1` or the private address of a
 * local container. So those clients get the address of the host's end of the uplink.
 */
function publishChains6({ addr, ports }: HostRules): readonly string[] {
  if (addr === null) return [];
  const { hostDevice, hostAddr6, innerAddr6 } = UPLINK;
  const matches = matchesOf("ipv6", ports).map(match => `ip6 daddr != fe80::/10 ${match}`);
  return [
    ...publishedSets("ipv6", ports),
    ...publishHooks(matches, innerAddr6),
    "chain post {",
    "  type nat hook postrouting priority srcnat - 5;",
    `  oifname "${hostDevice}" ct mark ${OWN_CONTAINER_MARK} snat to ${hostAddr6}`,
    `  oifname "${hostDevice}" ip6 saddr ::1 snat to ${hostAddr6}`,
    `  oifname != "${hostDevice}" ip6 saddr ${innerAddr6} masquerade`,
    "}",
    ...keepoutChain("icmpv6"),
  ];
}

/**
 * Rejects connections to the ingress namespace that this table has not translated. The namespace serves
 * every published port, so a neighbour with a route to it could otherwise reach ports that are
 * published only at other addresses.
 */
function keepoutChain(icmp: "icmp" | "icmpv6"): readonly string[] {
  return [
    "chain keepout {",
    "  type filter hook forward priority filter;",
    `  oifname "${UPLINK.hostDevice}" ct direction original ct status & dnat == 0 ` +
      `reject with ${icmp} type admin-prohibited`,
    "}",
  ];
}

/** Elements of `pub_at`: ports that answer only at some addresses. */
function restrictedPorts(family: IpFamily, ports: readonly HostPort[]): readonly string[] {
  return ports.flatMap(({ key, at }) =>
    at.filter(place => familyOf(place) === family).map(place => `${key} . ${place}`),
  );
}

function publishedSets(family: IpFamily, ports: readonly HostPort[]): readonly string[] {
  const everywhere = ports.filter(({ at }) => at.length === 0).map(({ key }) => key);
  const restricted = restrictedPorts(family, ports);
  const elements = (list: readonly string[]): string =>
    list.length === 0 ? "" : ` elements = { ${list.join(", ")} }`;
  const pub = [`set pub { type inet_proto . inet_service;${elements(everywhere)}`, "}"];
  if (restricted.length === 0) return pub;
  const type = `type inet_proto . inet_service . ${WORDS[family].addr}; flags interval;`;
  return [...pub, `set pub_at { ${type}${elements(restricted)}`, "}"];
}

/**
 * The matches for a connection to a published port. They use `ct protocol`, because nft 1.0 swaps the
 * bytes of `meta l4proto` for a set with ranges, which Linux 7 refuses.
 */
function matchesOf(family: IpFamily, ports: readonly HostPort[]): readonly string[] {
  const toPort = "fib daddr type local ct protocol . th dport";
  const restricted = restrictedPorts(family, ports).length > 0;
  const at = `${toPort} . ${WORDS[family].ip} daddr @pub_at`;
  const notForEdge = family === "ipv4" ? `ip daddr != ${EDGE_NETWORK} ` : "";
  return [`${notForEdge}${toPort} @pub`, ...(restricted ? [at] : [])];
}

/**
 * The chains that send connections to published ports into the ingress namespace: `pre` for those from other
 * hosts and from local containers, and `own` for those from the host's own programs.
 */
function publishHooks(
  matches: readonly string[],
  innerAddr: string,
  except: readonly string[] = [],
): readonly string[] {
  const own = ENGINE_BRIDGES.flatMap(device =>
    matches.map(
      match =>
        `  iifname "${device}" ${match} ct mark set ${OWN_CONTAINER_MARK} dnat to ${innerAddr}`,
    ),
  );
  return [
    "chain pre {",
    "  type nat hook prerouting priority dstnat - 5;",
    ...except,
    ...own,
    ...matches.map(match => `  ${match} dnat to ${innerAddr}`),
    "}",
    "chain own {",
    "  type nat hook output priority -105;",
    ...matches.map(match => `  oifname != "${UPLINK.hostDevice}" ${match} dnat to ${innerAddr}`),
    "}",
  ];
}

/**
 * Packets of an encrypted network leave and enter only through the mesh (CVE-2023-28841). In turn, the mesh
 * accepts only those packets and ICMP, because the host's firewall lets its traffic pass.
 */
function guardChains(port: number): readonly string[] {
  if (port === 0) return [];
  return [
    "chain guard_in {",
    "  type filter hook input priority raw;",
    `  udp dport ${port} iifname != "swg*" counter drop`,
    "}",
    "chain guard_out {",
    "  type filter hook output priority raw;",
    `  udp dport ${port} oifname != "swg*" counter drop`,
    "}",
    "chain guard_mesh {",
    "  type filter hook prerouting priority raw;",
    `  iifname != "swg*" accept`,
    `  udp dport ${port} accept`,
    "  ip protocol != icmp drop",
    "}",
  ];
}

/** Changes of elements in a table's sets and maps, and the chains that they need. */
export class NftChanges {
  readonly #table: string;
  readonly #family: IpFamily;
  readonly #flushed: string[] = [];
  readonly #out = new Map<string, string[]>();
  readonly #in = new Map<string, string[]>();
  readonly #chains: number[] = [];

  constructor(table: string, family: IpFamily) {
    this.#table = table;
    this.#family = family;
  }

  add(name: string, element: string): void {
    addTo(this.#in, name, element);
  }

  delete(name: string, element: string): void {
    addTo(this.#out, name, element);
  }

  /** Empties a set before elements are added. */
  flush(name: string): void {
    this.#flushed.push(name);
  }

  /** Creates the chain `n<count>`, which all services with this number of backends share. */
  chain(count: number): void {
    if (!this.#chains.includes(count)) this.#chains.push(count);
  }

  script(): string {
    const table = `${WORDS[this.#family].ip} ${this.#table}`;
    const lines = this.#flushed.map(name => `flush set ${table} ${name}`);
    for (const [name, elements] of this.#out) {
      lines.push(`delete element ${table} ${name} { ${elements.join(", ")} }`);
    }
    for (const count of this.#chains) {
      lines.push(
        `add chain ${table} n${count}`,
        `flush chain ${table} n${count}`,
        `add rule ${table} n${count} ${balanceRule(this.#table, this.#family, count)}`,
      );
    }
    for (const [name, elements] of this.#in) {
      lines.push(`add element ${table} ${name} { ${elements.join(", ")} }`);
    }
    return lines.length === 0 ? "" : `${lines.join("\n")}\n`;
  }
}
