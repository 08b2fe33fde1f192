import { CliError } from "../errors.ts";
import type { ApiInfo, ApiNode } from "../types.ts";
import type { Cluster } from "./cluster.ts";
import { candidates } from "./core/addresses.ts";
import { isMember, type SeenHost } from "./core/facts.ts";
import type { Ports } from "./core/firewall.ts";
import { clusterPorts, type Peer } from "./firewall.ts";
import type { Fleet } from "./fleet.ts";
import { CLUSTER_PORT, nameOf } from "./membership.ts";
import { hostOf } from "./routes.ts";

/** Who must reach whom after `swarmd up`, and at which ports. */

export function listedPeers(
  fleet: Fleet,
  usable: readonly SeenHost[],
  network: string | null,
): Peer[] {
  return usable.map(({ host, facts }) => ({
    name: host,
    addresses: isMember(facts) ? [facts.swarmd.address] : candidates(facts, network),
    isNew: !isMember(facts),
    run: script => fleet.during(host, "the firewall", fleet.host(host).run(script)),
  }));
}

/** The other members. `areVisited`: their own firewalls are looked at, too. */
export async function unlistedPeers(
  fleet: Fleet,
  usable: readonly SeenHost[],
  { manager }: Cluster,
  areVisited: boolean,
): Promise<Peer[]> {
  const listed = new Set(usable.map(({ facts }) => facts.swarmd.nodeId));
  const nodes = (await manager.get<ApiNode[]>("/nodes")).filter(({ ID }) => !listed.has(ID));
  return nodes.map(node => {
    const run = async (script: string): Promise<string> => {
      // Its address may belong to somebody else by now.
      if (node.Status.State === "down") throw new CliError("the node is down");
      return fleet.visit(await hostOf(node), script);
    };
    const addresses = [node.Status.Addr ?? ""];
    return { name: nameOf(node), addresses, isNew: false, run: areVisited ? run : null };
  });
}

export async function portsOf(cluster: Cluster | null): Promise<Ports> {
  const info = await cluster?.manager.get<ApiInfo>("/info");
  const used = (info?.Swarm.RemoteManagers ?? []).map(({ Addr }) => Number(Addr.split(":").at(-1)));
  return clusterPorts([CLUSTER_PORT, ...used], info?.Swarm.Cluster?.DataPathPort);
}
