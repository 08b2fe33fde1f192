import type { OverlayHost } from "../../model/state/overlay.ts";
import { meshAddr, meshDevice, meshPort } from "./names.ts";

/**
 * Rules of the *mesh*, the WireGuard tunnels between the hosts that carry encrypted networks. Its keys are
 * replaced in numbered *generations*. Each generation has its own device, so that hosts can move to the
 * new keys one by one without losing contact. mesh/mesh.ts applies the results.
 *
 * A host's *index* is a small number from the leader. Its *inner address* in the mesh is derived from it.
 */

/** Size of the outer IP, UDP and WireGuard headers. */
const OVERHEAD_V4 = 60;
const OVERHEAD_V6 = 80;
/**
 * The keepalive interval in seconds. Of each pair of hosts, the one with the lower index keeps the session
 * alive. So the first packet need not wait for a handshake, and the two hosts do not both start one at the
 * same time, which would delay them by 5 s.
 */
const KEEPALIVE_S = 20;
/** A session ends after this time (WireGuard, section 6.1: Reject-After-Time). */
export const SESSION_MS = 180_000;

/** The MTU of the mesh between hosts with these addresses. */
export function meshMtu(underlayMtu: number, addrs: readonly string[]): number {
  return underlayMtu - (addrs.some(addr => addr.includes(":")) ? OVERHEAD_V6 : OVERHEAD_V4);
}

/** This host's WireGuard device for one generation of keys. */
export interface MeshEnd {
  readonly generation: number;
  readonly privateKey: string;
  /** Base64; empty for none. */
  readonly psk: string;
}

/** A host's public key for a generation, or "". STORED(0.1): its nodes have only that of generation 1. */
function keyOf(host: OverlayHost, generation: number): string {
  if (host.meshKeys === undefined) return generation === 1 ? host.publicKey : "";
  return host.meshKeys.find(key => key.generation === generation)?.publicKey ?? "";
}

/**
 * The configuration of the device, in the format of wg(8). Each host may send only from its own inner
 * address.
 */
export function meshConfig(
  { generation, privateKey, psk }: MeshEnd,
  selfId: string,
  hosts: ReadonlyMap<string, OverlayHost>,
): string {
  const port = meshPort(generation);
  const own = hosts.get(selfId)?.index ?? 0;
  const peers = [...hosts.values()]
    .filter(host => host.id !== selfId && keyOf(host, generation) !== "")
    .sort((a, b) => a.index - b.index)
    .map(host => {
      const endpoint = host.addr.includes(":") ? `[${host.addr}]` : host.addr;
      return [
        "[Peer]",
        `PublicKey = ${keyOf(host, generation)}`,
        ...(psk === "" ? [] : [`PresharedKey = ${psk}`]),
        `Endpoint = ${endpoint}:${port}`,
        `AllowedIPs = ${meshAddr(host.index)}/32`,
        ...(own < host.index ? [`PersistentKeepalive = ${KEEPALIVE_S}`] : []),
      ].join("\n");
    });
  const head = ["[Interface]", `PrivateKey = ${privateKey}`, `ListenPort = ${port}`];
  return `${[head.join("\n"), ...peers].join("\n\n")}\n`;
}

/** The differences between the present and the wanted configuration of a WireGuard device. */
export interface MeshChanges {
  /** The public keys of peers that must go. */
  readonly removed: readonly string[];
  /** New and changed parts, for `wg addconf`. */
  readonly added: string;
}

/**
 * Compares what `wg showconf` prints with the wanted configuration, so that only differences are applied.
 * `wg syncconf` would be simpler, but it sets the peers' addresses and the port again, and WireGuard then
 * loses packets even if they are unchanged. A restart of the daemon must not disturb running tunnels.
 */
export function meshChanges(present: string, wanted: string): MeshChanges {
  const before = partsOf(present);
  const after = partsOf(wanted);
  const isNew = ([key, text]: readonly [string, string]): boolean => {
    const known = new Set(before.get(key)?.split("\n"));
    return text.split("\n").some(line => !known.has(line));
  };
  const removed = [...before.keys()].filter(key => key !== "" && !after.has(key));
  const added = [...after].filter(isNew).map(([, text]) => `${text}\n`);
  return { removed, added: added.join("\n") };
}

/** Splits a configuration into sections by public key. The key of the `[Interface]` section is "". */
function partsOf(config: string): ReadonlyMap<string, string> {
  const parts = config.split(/\n+(?=\[)/).map(part => part.trim());
  return new Map(parts.map(part => [/^PublicKey = (.*)$/m.exec(part)?.[1] ?? "", part]));
}

/** The generation for packets to each host, by the host's index. */
export type MeshRoutes = ReadonlyMap<number, number>;

/**
 * Chooses for each other host the generation whose device carries the packets to it. That is the newest one
 * in which the two hosts have completed a handshake. If there is none, the present choice (`now`) stays. If
 * there is no present choice either, it is the newest generation that both hosts have.
 */
export function chooseRoutes(
  now: MeshRoutes,
  generations: readonly number[],
  selfId: string,
  hosts: ReadonlyMap<string, OverlayHost>,
  hasHandshake: (generation: number, publicKey: string) => boolean,
): MeshRoutes {
  const newestFirst = [...generations].sort((a, b) => b - a);
  const routes = new Map<number, number>();
  for (const host of hosts.values()) {
    if (host.id === selfId) continue;
    const common = newestFirst.filter(generation => keyOf(host, generation) !== "");
    const connected = common.find(generation => hasHandshake(generation, keyOf(host, generation)));
    const present = common.find(generation => generation === now.get(host.index));
    const chosen = connected ?? present ?? common[0];
    if (chosen !== undefined) routes.set(host.index, chosen);
  }
  return routes;
}

/** The ids of the hosts in the mesh to which packets do not go through this generation yet. */
export function laggingHosts(
  routes: MeshRoutes,
  generation: number,
  selfId: string,
  hosts: ReadonlyMap<string, OverlayHost>,
): readonly string[] {
  return [...hosts.values()]
    .filter(({ id, meshKeys = [] }) => id !== selfId && meshKeys.length > 0)
    .filter(({ index }) => routes.get(index) !== generation)
    .map(({ id }) => id);
}

/** `ip -batch` lines that change the routes. `own` is this host's address in the mesh. */
export function routeLines(before: MeshRoutes, after: MeshRoutes, own: string): readonly string[] {
  return [...after]
    .filter(([index, generation]) => before.get(index) !== generation)
    .map(
      ([index, generation]) =>
        `route replace ${meshAddr(index)}/32 dev ${meshDevice(generation)} src ${own}`,
    );
}

/** `wg show DEVICE latest-handshakes`: epoch seconds by public key; 0 for never. */
export function parseHandshakes(text: string): ReadonlyMap<string, number> {
  const rows = text.split("\n").filter(line => line !== "");
  return new Map(
    rows.map(line => {
      const [publicKey = "", atS = "0"] = line.split("\t");
      return [publicKey, Number(atS)];
    }),
  );
}
