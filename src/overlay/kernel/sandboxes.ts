import type { Commands } from "../../base/commands.ts";
import { SwarmError } from "../../base/errors.ts";
import type { IpFamily } from "../../model/text/ip.ts";
import { halvesOf, hostPrefix } from "../core/names.ts";
import type { NetworkPlan } from "../core/plan.ts";
import { INGRESS_MARK, redirectTable, type TaskAddresses } from "../core/redirects.ts";
import { type LocalEnd, type Namespaces, namesOf, OF_FAMILY } from "./namespaces.ts";

/** A running container, for work that the Engine does not do. */
export interface RunningContainer {
  /** Path of its network namespace. */
  readonly sandbox: string;
  /** The prefix length of its IPv4 subnet. */
  readonly prefixBits: number;
  /** Its default route; null if it has another one. */
  readonly gateway: string | null;
  /** Null without IPv6. */
  readonly ipv6Route: Ipv6Route | null;
  /** Null if answers to requests from the ingress network use the default route. */
  readonly ingress: IngressReplyRoute | null;
}

/** How a container reaches its network by IPv6. */
export interface Ipv6Route {
  readonly subnet: string;
  readonly gateway: string;
  readonly isDefault: boolean;
}

/** How a container answers requests from the ingress network. */
export interface IngressReplyRoute {
  readonly addr: string;
  readonly gateway: string;
  /** Both or none. */
  readonly addr6?: string | undefined;
  readonly gateway6?: string | undefined;
  readonly udpPorts: readonly number[];
}

/** `ip -batch` lines that give the device its IPv6 address and routes. */
function lines6(
  { addr6 }: LocalEnd,
  ipv6Route: Ipv6Route | null,
  device: string,
): readonly string[] {
  if (addr6 === undefined || ipv6Route === null) return [];
  const { subnet, gateway, isDefault } = ipv6Route;
  return [
    `addr add ${addr6}/${subnet.split("/")[1]} dev ${device} nodad`,
    `route replace ${hostPrefix(gateway)} dev ${device}`,
    ...halvesOf(subnet).map(half => `route replace ${half} via ${gateway} dev ${device}`),
    ...(isDefault ? [`route replace ::/0 via ${gateway} dev ${device}`] : []),
  ];
}

/**
 * Numbers in the container's own namespace. `INGRESS_RULE` is both the routing table for answers to the
 * ingress network and the priority of its rules. `UDP_RULE` is the priority of the rules for UDP ports.
 */
const INGRESS_RULE = 100;
const UDP_RULE = 101;

/**
 * Commands that send the answers to ingress requests back through `gateway`. A packet is such an answer if it
 * comes from `addr`, has the ingress mark, or comes from one of the published `udpPorts`.
 */
function answerLines(way: {
  readonly gateway: string;
  readonly addr: string;
  readonly device: string;
  readonly udpPorts: readonly number[];
}): readonly string[] {
  const via = `default via ${way.gateway} dev ${way.device} src ${way.addr}`;
  const udp = way.udpPorts.flatMap(port => [
    // First try the main table without its default route, so that answers to clients on the container's other
    // networks still go there directly.
    `rule add pref ${UDP_RULE} ipproto udp sport ${port} lookup main suppress_prefixlength 0`,
    `rule add pref ${UDP_RULE} ipproto udp sport ${port} lookup ${INGRESS_RULE}`,
  ]);
  return [
    `rule flush table ${INGRESS_RULE}`,
    `rule flush pref ${UDP_RULE}`,
    `route replace ${via} table ${INGRESS_RULE}`,
    `rule add pref ${INGRESS_RULE} from ${way.addr} lookup ${INGRESS_RULE}`,
    `rule add pref ${INGRESS_RULE} fwmark ${INGRESS_MARK} lookup ${INGRESS_RULE}`,
    ...udp,
  ];
}

/** Makes answers inherit the mark of their request, and makes the reverse path filter use the mark. */
const FOLLOW_MARKS = ["tcp_fwmark_accept", "fwmark_reflect", "conf/all/src_valid_mark"]
  .map(key => `echo 1 >/proc/sys/net/ipv4/${key}`)
  .join(" && ");

interface DeviceAddress {
  readonly device: string;
  readonly addr: string;
}

function freeDevice(taken: ReadonlySet<string>): string {
  let number = 0;
  while (taken.has(`eth${number}`)) number += 1;
  return `eth${number}`;
}

/**
 * Makes the changes in a container's own network namespace (its *sandbox*, in the Engine's terms) that the
 * Engine does not make.
 */
export class Sandboxes {
  readonly #commands: Commands;
  readonly #namespaces: Namespaces;
  #turn: Promise<void> = Promise.resolve();

  constructor(deps: { readonly commands: Commands; readonly namespaces: Namespaces }) {
    this.#commands = deps.commands;
    this.#namespaces = deps.namespaces;
  }

  /**
   * Gives a running container a new device after its network's namespace was lost. Calls are
   * serialized, because two networks of one container would choose the same device name. A
   * half-finished attempt is undone, so that the audit notices that the device is missing.
   */
  plugInto(plan: NetworkPlan, end: LocalEnd, into: RunningContainer): Promise<void> {
    const done = this.#turn.then(() => this.#plugInto(plan, end, into));
    this.#turn = done.catch(async () => this.#namespaces.unplug(plan.networkId, end.device));
    return done;
  }

  async #plugInto(plan: NetworkPlan, end: LocalEnd, into: RunningContainer): Promise<void> {
    await this.#namespaces.plug(plan, end);
    const enter = ["nsenter", `--net=${into.sandbox}`];
    const outside = `${end.device}c`;
    await this.#commands.run(["ip", "link", "set", outside, "netns", into.sandbox]);
    const links = await this.#commands.run([...enter, "ip", "-j", "link", "show"]);
    const device = freeDevice(namesOf(links));
    if (into.ipv6Route !== null) {
      const key = `/proc/sys/net/ipv6/conf/${outside}/disable_ipv6`;
      await this.#commands.run([...enter, "sh", "-c", `echo 0 >${key}`]);
    }
    const lines = [
      `link set ${outside} name ${device}`,
      `link set ${device} address ${end.mac}`,
      `addr add ${end.addr}/${into.prefixBits} dev ${device}`,
      `link set ${device} up`,
      ...(into.gateway === null ? [] : [`route replace default via ${into.gateway} dev ${device}`]),
      ...lines6(end, into.ipv6Route, device),
    ];
    await this.#commands.run([...enter, "ip", "-batch", "-"], `${lines.join("\n")}\n`);
    if (into.ingress !== null) await this.routeIngressReplies(into.sandbox, into.ingress);
  }

  /**
   * For a container whose default route is the Engine's bridge: answers to requests from the
   * ingress network return through it. Without this, a UDP server without a fixed address would
   * answer from the bridge's address.
   */
  async routeIngressReplies(sandbox: string, way: IngressReplyRoute): Promise<void> {
    const enter = ["nsenter", `--net=${sandbox}`];
    const device = (await this.#addresses(sandbox)).find(({ addr }) => addr === way.addr)?.device;
    if (device === undefined) throw new SwarmError("unavailable", `no device has ${way.addr} yet`);
    const ways: readonly (readonly [IpFamily, string, string | undefined])[] = [
      ["ipv4", way.gateway, way.addr],
      ["ipv6", way.gateway6 ?? "", way.addr6],
    ];
    for (const [family, gateway, addr] of ways) {
      if (addr === undefined) continue;
      const lines = answerLines({ gateway, addr, device, udpPorts: way.udpPorts });
      const how = ["ip", ...OF_FAMILY[family], "-batch", "-"];
      await this.#commands.run([...enter, ...how], `${lines.join("\n")}\n`);
    }
  }

  /** The container's address on the Engine's bridge. Null if it has only overlay addresses. */
  async bridgeAddress(sandbox: string, onOverlays: readonly string[]): Promise<string | null> {
    const isOfBridge = ({ device, addr }: DeviceAddress): boolean =>
      /^eth\d+$/.test(device) && !onOverlays.includes(addr);
    return (await this.#addresses(sandbox)).find(isOfBridge)?.addr ?? null;
  }

  /**
   * Loads NAT rules into the container, for a program that listens on only one of its addresses. For example,
   * a connection that arrives at the ingress address and finds no socket is redirected to the first address.
   */
  async redirect(sandbox: string, addresses: TaskAddresses): Promise<void> {
    const enter = ["nsenter", `--net=${sandbox}`];
    const { ingress, bridge } = addresses;
    await this.#commands.run([...enter, "nft", "-f", "-"], redirectTable(addresses));
    if (bridge === null) return;
    if (ingress !== null) await this.#commands.run([...enter, "sh", "-c", FOLLOW_MARKS]);
    // Delete UDP flows that began before the rules were loaded. conntrack fails if it finds none.
    await this.#commands.run([...enter, "sh", "-c", `conntrack -D -p udp -d ${bridge} || :`]);
  }

  async #addresses(sandbox: string): Promise<readonly DeviceAddress[]> {
    const command = ["nsenter", `--net=${sandbox}`, "ip", "-j", "-4", "addr", "show"];
    const rows = JSON.parse(await this.#commands.run(command)) as readonly {
      readonly ifname: string;
      readonly addr_info?: readonly { readonly local?: string }[];
    }[];
    return rows.flatMap(({ ifname: device, addr_info: all = [] }) =>
      all
        .map(({ local }) => local)
        .filter(addr => addr !== undefined)
        .map(addr => ({ device, addr })),
    );
  }
}
