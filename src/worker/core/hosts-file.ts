import { containerHostname } from "../../model/service/container-hostname.ts";
import { firstAddress } from "../../model/service/first-address.ts";
import { readService } from "../../model/service/read-service.ts";
import { byFamily } from "../../model/state/overlay.ts";
import type { TaskFile, TaskWork } from "./task-work.ts";

export const HOSTS_FILE = "/etc/hosts";
/** In extra hosts, the Engine replaces this word with an address that only it knows. */
const HOST_GATEWAY = "host-gateway";
/** The default host name is the beginning of the container's id. */
const SHORT_ID_CHARS = 12;

const IPV6_LINES = [
  "::1\tlocalhost ip6-localhost ip6-loopback",
  "fe00::0\tip6-localnet",
  "ff00::0\tip6-mcastprefix",
  "ff02::1\tip6-allnodes",
  "ff02::2\tip6-allrouters",
];

export interface HostEntry {
  readonly name: string;
  readonly address: string;
}

/** The service's extra hosts, whose lines are `IP name [alias…]`. */
export function extraHosts({ assigned }: TaskWork): readonly HostEntry[] {
  return (readService(assigned.spec).container.Hosts ?? []).flatMap(line => {
    const [address = "", ...names] = line.split(/\s+/).filter(part => part !== "");
    return names.map(name => ({ name, address }));
  });
}

/**
 * Host entries that resolve the aliases of a compose service to the container's own address. Programs
 * bind to such a name, and health checks connect to it.
 */
export function ownNames({ assigned: { spec, task } }: TaskWork): readonly HostEntry[] {
  const { resolvesOwnName, networks } = readService(spec);
  if (!resolvesOwnName) return [];
  const addresses = new Map<string, string>();
  for (const { Target, Aliases } of networks) {
    const attachment = task.networks.find(({ networkId }) => networkId === Target);
    const { addr } = byFamily(attachment?.addresses ?? []);
    for (const name of Aliases) if (addr !== "" && !addresses.has(name)) addresses.set(name, addr);
  }
  return [...addresses].map(([name, address]) => ({ name, address }));
}

export interface HostsFileFacts {
  /** Null before the container is created. */
  readonly containerId: string | null;
  readonly hostHasIpv6: boolean;
}

/**
 * Builds an /etc/hosts in which the container's host name has only the address on its service's first
 * network, as with docker compose. The Engine's file gives it the address of every network, ingress
 * included, in changing order. Returns null to keep the Engine's file.
 */
export function hostsFile(
  work: TaskWork,
  { containerId, hostHasIpv6 }: HostsFileFacts,
): TaskFile | null {
  const { task, spec } = work.assigned;
  const address = firstAddress(work.assigned);
  const extra = extraHosts(work);
  // `address` is null unless the task is from a compose file. With one network, the Engine's file is right.
  if (address === null || task.networks.length === 1) return null;
  if (extra.some(entry => entry.address === HOST_GATEWAY)) return null;
  const { ReadOnly, Sysctls = {} } = readService(spec).container;
  const hasIpv6 = hostHasIpv6 && Sysctls["net.ipv6.conf.all.disable_ipv6"] !== "1";
  const hostname =
    containerHostname(task, spec, work.node) || containerId?.slice(0, SHORT_ID_CHARS);
  const entries = [
    ...extra,
    ...(hostname === undefined ? [] : [{ name: withShortForm(hostname), address }]),
    ...ownNames(work).filter(({ name }) => name !== hostname),
  ];
  const lines = [
    "127.0.0.1\tlocalhost",
    ...(hasIpv6 ? IPV6_LINES : []),
    ...entries.map(entry => `${entry.address}\t${entry.name}`),
  ];
  return {
    kind: "config",
    id: "hosts",
    target: HOSTS_FILE,
    uid: 0,
    gid: 0,
    mode: 0o644,
    data: new TextEncoder().encode(`${lines.join("\n")}\n`),
    isWritable: ReadOnly !== true,
  };
}

/** Appends the first label: "mail.example.com" becomes "mail.example.com mail". */
function withShortForm(hostname: string): string {
  return hostname.includes(".") ? `${hostname} ${hostname.split(".")[0]}` : hostname;
}
