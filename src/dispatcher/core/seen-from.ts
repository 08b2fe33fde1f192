import type { Node, NodeDescription } from "../../model/state/rows.ts";
import { canonicalIp } from "../../model/text/ip.ts";

/** Each leader may see another address, for example one in the node's own network and one outside. */
const MAX_SEEN = 3;
const LOOPBACK = /^(127\.|::1$)/;

/**
 * The new `Node.seenFrom` after a session from `remoteIp`. That field lists the source addresses that
 * leaders have seen, such as those of a NAT, so that other hosts accept the node's packets from them. It is
 * reset if the node's own address has changed.
 */
export function seenFromAfter(
  node: Node,
  { overlay }: NodeDescription,
  remoteIp: string,
): readonly string[] {
  if (overlay === undefined) return [];
  const hasMoved = overlay.addr !== node.description?.overlay?.addr;
  const before = hasMoved ? [] : (node.seenFrom ?? []);
  const ip = canonicalIp(remoteIp);
  const known = [overlay.addr, ...(overlay.ownAddrs ?? []), ...before];
  if (ip === null || LOOPBACK.test(ip) || known.includes(ip)) return before;
  return [...before, ip].slice(-MAX_SEEN);
}
