import { networkContains, parseCidr, parseHostIp } from "./ip.ts";

/** Ranges for private use, the one of carriers that mesh VPNs use, loopback, and link-local addresses. */
const PRIVATE = [
  ...["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"],
  ...["127.0.0.0/8", "::1/128", "169.254.0.0/16", "fe80::/10"],
].flatMap(range => parseCidr(range) ?? []);

/** Whether the internet does not route to this address. It may have a port. */
export function isPrivate(address: string): boolean {
  const ip = parseHostIp(address);
  return ip !== null && PRIVATE.some(range => networkContains(range, ip));
}
