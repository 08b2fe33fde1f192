import { familyOf, networkContains, parseCidr, parseIp } from "../../model/text/ip.ts";
import { UPLINK } from "./names.ts";
import type { HostRules } from "./nft.ts";
import type { NetworkPlan } from "./plan.ts";

/**
 * UDP has no connections, so the kernel takes all packets between the same two sockets for one flow
 * (conntrack). The first packet chooses the server. The flow lasts as long as its client sends,
 * also if that server has gone. A *stranded* flow must be deleted, so that the next packet chooses
 * again.
 */

/** The UDP flows that have the same destination and the same server, whatever their client. */
export interface FlowGroup {
  /** The requested address and port. */
  readonly address: string;
  readonly port: number;
  /** Equal to `address` and `port` if the packets are not translated. */
  readonly server: string;
  readonly serverPort: number;
}

/** Whether the flows lead to another place than the current rules would choose. */
export type IsStranded = (flows: FlowGroup) => boolean;

/**
 * An awk program that turns the output of `conntrack -L` into one line for each group. There may be
 * hundreds of thousands of clients, but there are few groups.
 *
 * A line of conntrack has `src`, `dst`, `sport` and `dport` twice: for the request, and then for the reply.
 * So the first destination is what the client asked for, and the second source is the server. The line
 * `failed` is added by kernel/flows.ts if conntrack fails.
 */
export const GROUP_FLOWS = `/^failed$/ { exit 1 }
{
  address = port = server = serverPort = ""
  for (i = 1; i <= NF; i++) {
    split($i, part, "=")
    if (part[1] == "dst" && address == "") address = part[2]
    else if (part[1] == "dport" && port == "") port = part[2]
    else if (part[1] == "src" && address != "") server = part[2]
    else if (part[1] == "sport" && port != "") serverPort = part[2]
  }
  group = address " " port " " server " " serverPort
  if (!(group in seen)) { seen[group]; print group }
}`;

export function parseFlowGroups(text: string): readonly FlowGroup[] {
  return text.split("\n").flatMap(line => {
    const [address = "", port, server = "", serverPort] = line.split(" ");
    if (server === "") return [];
    return { address, port: Number(port), server, serverPort: Number(serverPort) };
  });
}

/** Arguments of conntrack(8) that select the group. */
export function selectFlows({ address, port, server, serverPort }: FlowGroup): string {
  const asked = `-f ${familyOf(address)} -p udp --orig-dst ${address} --orig-port-dst ${port}`;
  return `${asked} --reply-src ${server} --reply-port-src ${serverPort}`;
}

/** Finds stranded flows in a network's namespace: their server is not a current backend. */
export function strandedIn({ ingress, ports, vips }: NetworkPlan): IsStranded {
  // In an ordinary network, a flow to a service's virtual address (`vips`) must lead to one of its backends.
  // A flow to any other address must not be translated at all. A flow that took a detour (sides.ts) counts as
  // stranded too, because groups do not tell clients apart. Its next packet takes the detour again.
  if (!ingress) {
    return ({ address, server }) => {
      const backends = vips.get(address);
      return backends === undefined ? server !== address : !backends.includes(server);
    };
  }
  // In the ingress network, flows to published ports arrive at its end of the link to the host (`UPLINK`).
  return ({ address, port, server, serverPort }) => {
    if (address !== UPLINK.innerAddr && address !== UPLINK.innerAddr6) return false;
    const published = ports.get(`udp . ${port}`);
    return published?.target !== serverPort || !published.backends.includes(server);
  };
}

/**
 * Finds stranded flows in the host's namespace, whose addresses are `local`: those that lead to the
 * ingress namespace although their port is no longer published, and those that began before it was
 * published.
 */
export function strandedOnHost(rules: HostRules, local: ReadonlySet<string>): IsStranded {
  const ports = new Map(rules.ports.map(({ key, at }) => [key, at]));
  const isPublished = ({ address, port }: FlowGroup): boolean => {
    const at = ports.get(`udp . ${port}`);
    if (at === undefined || (familyOf(address) === "ipv6" && !rules.ipv6)) return false;
    // `at` lists the addresses and networks where the port answers. Empty means everywhere.
    return at.length === 0 || at.some(place => contains(place, address));
  };
  return flows => {
    const { address, server } = flows;
    const isUntranslated = server === address;
    const leadsToTasks = server === UPLINK.innerAddr || server === UPLINK.innerAddr6;
    if (leadsToTasks) return !isUntranslated && !isPublished(flows);
    return isUntranslated && isLocal(address, local) && isPublished(flows);
  };
}

/**
 * Finds flows to host ports (mode=host) that began before their task started. They were not translated,
 * so they do not reach the task.
 */
export function strandedBefore(
  hostPorts: ReadonlySet<number>,
  local: ReadonlySet<string>,
): IsStranded {
  return ({ address, port, server }) =>
    hostPorts.has(port) && server === address && isLocal(address, local);
}

function isLocal(address: string, local: ReadonlySet<string>): boolean {
  return local.has(address) || address.startsWith("127.");
}

/** Whether `place`, a network or a single address, includes the address. */
function contains(place: string, address: string): boolean {
  const network = parseCidr(place);
  const wanted = parseIp(address);
  if (network === null || wanted === null) return place === address;
  return familyOf(place) === familyOf(address) && networkContains(network, wanted);
}
