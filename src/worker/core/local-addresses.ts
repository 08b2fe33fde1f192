const LOCAL_ROUTE = /\|-- ([0-9.]+)\n\s+\/32 host LOCAL/g;
const LINK_LOCAL = "fe80";

/**
 * The addresses in a network namespace, loopback first. The kernel lists IPv4 in
 * /proc/PID/net/fib_trie and IPv6 in /proc/PID/net/if_inet6.
 */
export function parseLocalAddresses(fibTrie: string, ifInet6: string): readonly string[] {
  const v4 = [...fibTrie.matchAll(LOCAL_ROUTE)].map(([, address = ""]) => address);
  const v6 = ifInet6
    .split("\n")
    .filter(line => line !== "" && !line.startsWith(LINK_LOCAL))
    .map(line => line.slice(0, 32).match(/.{4}/g)?.join(":") ?? "");
  const all = [...new Set([...v4, ...v6])];
  return [...all.filter(isLoopback), ...all.filter(address => !isLoopback(address))];
}

function isLoopback(address: string): boolean {
  return address.startsWith("127.") || /^[0:]+1$/.test(address);
}
