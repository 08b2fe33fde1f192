import { addressesOf, type OverlayNetwork } from "../../model/state/overlay.ts";
import { canonicalIp, familyOf } from "../../model/text/ip.ts";
import type { NetworkTable } from "./table.ts";

/** The rules by which a node seals the tasks of forks (docs/design/overlay.md). */

/** The addresses that the name server has given to forks for each allowed name, the newest last. */
export type ResolvedNames = ReadonlyMap<string, readonly string[]>;

/** Some names have new addresses every few seconds, while connections to earlier ones go on. */
const ADDRESSES_MAX = 256;

/** The TCP connections that local tasks of forks may open, each as "SOURCE . DESTINATION . PORT". */
export function planAllowed(
  { network, endpoints }: NetworkTable,
  nodeId: string,
  resolved: ResolvedNames,
): ReadonlySet<string> {
  const elements = new Set<string>();
  if (!network.ingress) return elements;
  for (const endpoint of endpoints.values().filter(one => one.nodeId === nodeId)) {
    for (const { host, port } of endpoint.allowed ?? []) {
      for (const to of canonicalIp(host) === null ? (resolved.get(host) ?? []) : [host]) {
        const from = addressesOf(endpoint).find(addr => familyOf(addr) === familyOf(to));
        if (from !== undefined) elements.add(`${from} . ${to} . ${port}`);
      }
    }
  }
  return elements;
}

/** Adds the addresses of an answer, and forgets the names that no task on the ingress network may reach. */
export function withAnswer(
  resolved: ResolvedNames,
  { endpoints }: NetworkTable,
  name: string,
  addrs: readonly string[],
): ResolvedNames {
  const allowed = endpoints.values().flatMap(endpoint => endpoint.allowed ?? []);
  const hosts = new Set(allowed.map(({ host }) => host));
  const next = new Map([...resolved].filter(([known]) => hosts.has(known)));
  const all = new Set([...(next.get(name) ?? []), ...addrs]);
  return next.set(name, [...all].slice(-ADDRESSES_MAX));
}

/**
 * Why a task would connect a fork with something else. Null if it would not. The leader creates no such task,
 * so this is the second line of defence.
 */
export function whyBreaksSeal(
  task: { readonly isOfFork: boolean; readonly hasHostPorts: boolean },
  networks: readonly Pick<OverlayNetwork, "name" | "ingress" | "fork">[],
): string | null {
  const fork = networks.find(network => network.fork !== undefined)?.fork;
  if (fork === undefined) return task.isOfFork ? "it has no network of a fork" : null;
  const other = networks.find(network => !network.ingress && network.fork !== fork);
  if (other !== undefined) return `network ${other.name} does not belong to the fork ${fork}`;
  return task.hasHostPorts ? "it publishes a port of its host" : null;
}
