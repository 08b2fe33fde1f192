/** Engine 29 can write its firewall rules with nftables in place of iptables (docs/reference/compat.md). */

/** `driver` is `FirewallBackend.Driver` of the Engine's information, such as `nftables+firewalld`. */
export function isNftables(driver = ""): boolean {
  return driver.startsWith("nftables");
}

export function nftablesText(host: string): string {
  return `Docker Engine on ${host} uses nftables as its firewall back end, which was not tested with swarmd`;
}

export const NFTABLES_EFFECTS =
  "Rules in DOCKER-USER do not close published ports, and a FORWARD policy of DROP in iptables cuts " +
  "containers off. To use iptables, remove firewall-backend from /etc/docker/daemon.json";
