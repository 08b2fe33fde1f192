import type { IpFamily } from "../../model/text/ip.ts";
import { hostGateway, hostOfGateway, indexOfMac, TUNNEL_DEVICE } from "./names.ts";
import type { TunnelConfig } from "./plan.ts";

/**
 * Reads what a network's namespace contains, by parsing the JSON of `ip -j` and `bridge -j`. One text may
 * hold the output of several commands, so each parser recognises its rows by their fields.
 *
 * `vx0` is the namespace's VXLAN device, the *tunnel*. Each host has an *index*, a number from which the MAC
 * address of its tunnel and its gateway address are derived.
 */

type Row = Readonly<Record<string, unknown>>;

/** The rows of one or several listings: `ip -batch` starts each on a new line. */
function rowsOf(json: string): readonly Row[] {
  if (json.trim() === "") return [];
  return json.split(/\n(?=\[)/).flatMap(listing => {
    const parsed: unknown = JSON.parse(listing);
    return Array.isArray(parsed) ? (parsed as Row[]) : [];
  });
}

function objectAt(row: Row, key: string): Row {
  const value = row[key];
  return typeof value === "object" && value !== null ? (value as Row) : {};
}

/** `ip -j -d link show vx0`. Null if the device does not exist or is down. */
export function parseLink(json: string): TunnelConfig | null {
  const row = rowsOf(json).find(other => objectAt(other, "linkinfo")["info_kind"] === "vxlan");
  if (row === undefined || !isUp(row)) return null;
  const data = objectAt(objectAt(row, "linkinfo"), "info_data");
  return {
    vni: Number(data["id"] ?? 0),
    index: indexOfMac(String(row["address"] ?? "")) ?? 0,
    localAddr: String(data["local"] ?? data["local6"] ?? "") || null,
    port: Number(data["port"] ?? 0),
    mtu: Number(row["mtu"] ?? 0),
  };
}

function isUp({ flags }: Row): boolean {
  return Array.isArray(flags) && flags.includes("UP");
}

/** `ip -j -d link show type vxlan`: the device with that number or port; null if there is none. */
export function vxlanWith(json: string, key: "id" | "port", value: number): string | null {
  const found = rowsOf(json).find(
    row => objectAt(objectAt(row, "linkinfo"), "info_data")[key] === value,
  );
  const name = found?.["ifname"];
  return typeof name === "string" ? name : null;
}

/** `ip -j addr show dev NAME`: its addresses; none while the device is down. */
export function parseAddresses(json: string): ReadonlySet<string> {
  const row = rowsOf(json).find(other => "addr_info" in other);
  const infos = row !== undefined && isUp(row) ? row["addr_info"] : [];
  return new Set(Array.isArray(infos) ? (infos as Row[]).map(info => String(info["local"])) : []);
}

/** `ip -j route show`, `ip -j -6 route show`: addresses on other hosts, with the host's index. */
export function parseRoutes(json: string): ReadonlyMap<string, number> {
  const routes = new Map<string, number>();
  for (const { dst, gateway, dev } of rowsOf(json)) {
    const index = typeof gateway === "string" ? hostOfGateway(gateway) : null;
    if (typeof dst === "string" && dst !== "default" && dev === TUNNEL_DEVICE && index !== null) {
      routes.set(dst, index);
    }
  }
  return routes;
}

/** `ip -j neigh show dev vx0`: hosts whose gateway has the correct MAC address. */
export function parseNeighbours(json: string, families: readonly IpFamily[]): ReadonlySet<number> {
  const known = new Set<string>();
  const indexes = new Set<number>();
  for (const { dst, lladdr } of rowsOf(json)) {
    const index = indexOfMac(String(lladdr ?? ""));
    if (index === null) continue;
    known.add(`${index} ${dst}`);
    indexes.add(index);
  }
  const hasAllFamilies = (index: number): boolean =>
    families.every(family => known.has(`${index} ${hostGateway(index, family)}`));
  return new Set([...indexes].filter(hasAllFamilies));
}

/**
 * `bridge -j fdb show dev vx0`: tunnel addresses by host, for hosts that also have a neighbour
 * entry.
 */
export function parseFdb(json: string, known: ReadonlySet<number>): ReadonlyMap<number, string> {
  const peers = new Map<number, string>();
  for (const { mac, dst } of rowsOf(json)) {
    const index = indexOfMac(String(mac ?? ""));
    if (index !== null && typeof dst === "string" && known.has(index)) peers.set(index, dst);
  }
  return peers;
}

/**
 * `ip -j addr show dev lo`: the virtual addresses of services and the network's gateways, which are on `lo`.
 */
export function parseVips(json: string): ReadonlySet<string> {
  const infos = rowsOf(json).find(row => "addr_info" in row)?.["addr_info"];
  const addrs = Array.isArray(infos) ? (infos as Row[]).map(info => String(info["local"])) : [];
  return new Set(addrs.filter(addr => addr !== "127.0.0.1" && addr !== "::1"));
}

/** States of /proc/net/tcp (Linux include/net/tcp_states.h). */
const ESTABLISHED = "01";
const SYN_RECV = "03";
const LISTEN = "0A";
/** 127.0.0.0/8 and ::1 in the notation of /proc, which uses the machine's byte order. */
const LOOPBACK = /7F$|^0{24}01000000$/;

/**
 * `/proc/net/tcp` and `tcp6`: counts established connections from elsewhere to listening sockets.
 */
export function countServed(text: string): number {
  const rows = text.split("\n").flatMap(line => {
    const [, local = "", , state = ""] = line.trim().split(/\s+/);
    const [addr = "", port = ""] = local.split(":");
    return port === "" ? [] : [{ addr, port, state }];
  });
  const served = new Set(rows.filter(({ state }) => state === LISTEN).map(({ port }) => port));
  const isOpen = ({ state }: { readonly state: string }): boolean =>
    state === ESTABLISHED || state === SYN_RECV;
  return rows.filter(row => isOpen(row) && served.has(row.port) && !LOOPBACK.test(row.addr)).length;
}
