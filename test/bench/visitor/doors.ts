import { HEALTH_PATH } from "../../../src/model/state/edge.ts";
import type { LabHost } from "../../lab/lab.ts";
import { DELEGATED, type Outside } from "../../support/edge/name-servers.ts";

/** The ways by which visitors find a host. Each has the names below DOOR.example.com. */

/** The default checks of two providers, and the shortest interval that both allow. In seconds. */
const BALANCERS = {
  hetzner: { addr: "10.77.0.241", interval: 15, timeout: 10, failures: 3 },
  digitalocean: { addr: "10.77.0.242", interval: 10, timeout: 5, failures: 5 },
  quick: { addr: "10.77.0.243", interval: 3, timeout: 3, failures: 2 },
} as const;

export const DOORS: Readonly<Record<string, string>> = {
  records: "an A record for each host",
  unbound: "examples/dns, through Unbound",
  bind: "examples/dns, through BIND",
  hetzner: "load balancer, Hetzner's default checks",
  digitalocean: "load balancer, DigitalOcean's default checks",
  quick: "load balancer, a check every 3 s",
};

/** The records of all doors, for the root zone. */
export function recordsOfDoors(hosts: readonly LabHost[]): string {
  return [
    ...hosts.map(({ addr }) => `*.records.example.com. A ${addr}`),
    ...["unbound", "bind"].map(door => `*.${door}.example.com. CNAME ${DELEGATED}.`),
    ...Object.entries(BALANCERS).map(([door, { addr }]) => `*.${door}.example.com. A ${addr}`),
  ].join("\n");
}

/** They pass TCP through, and do not try a second host: the providers do not promise that. */
export async function startBalancers(outside: Outside, hosts: readonly LabHost[]): Promise<void> {
  const lines = ["defaults", "mode tcp", "retries 0", "timeout client 60s", "timeout server 60s"];
  for (const [door, { addr, interval, timeout, failures }] of Object.entries(BALANCERS)) {
    await outside.addAddress(addr);
    lines.push(
      `listen ${door}`,
      `bind ${addr}:80,${addr}:443`,
      "balance random(1)",
      `option httpchk GET ${HEALTH_PATH}`,
      ...["connect", "check"].map(what => `timeout ${what} ${timeout}s`),
      `default-server check port 80 inter ${interval}s fall ${failures} rise 2`,
      ...hosts.map(host => `server ${host.name} ${host.addr}`),
    );
  }
  outside.start("haproxy", "-f", await outside.write("haproxy", `${lines.join("\n")}\n`));
}
