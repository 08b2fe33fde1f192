import type { NetworkPeer, NetworkView } from "../../control/views.ts";
import type { Fields } from "../../model/api/untrusted.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { type ApiVersion, atLeast } from "../../model/api/version.ts";
import { VNI_OPTION } from "../../model/state/overlay.ts";
import type { Network } from "../../model/state/rows.ts";
import { cidrText, familyOf, masked, parseCidr } from "../../model/text/ip.ts";
import { metaDto, optional, timeText } from "./common.ts";
import { shownAddress } from "./node.ts";

/** Length of a peer's name in Docker's answers. */
const PEER_NAME_CHARS = 12;

type IpamConfig = ReturnType<typeof askedConfigs>[number];

function askedConfigs({ spec }: Network) {
  return spec.IPAM?.Config ?? [];
}

/** The network's subnets, with the options that the user gave for each. Without any, the requested ones. */
function ipamConfig(network: Network): readonly IpamConfig[] {
  const list = askedConfigs(network);
  if (network.subnets.length === 0) return list;
  return network.subnets.map(({ subnet, gateway }) => {
    const asked = list.find(({ Subnet = "" }) => isSameNetwork(Subnet, subnet));
    return {
      Subnet: subnet,
      ...optional("IPRange", asked?.IPRange),
      Gateway: gateway,
      ...optional("AuxiliaryAddresses", orNull(asked?.AuxiliaryAddresses)),
    };
  });
}

/** Null for an empty map, which swarm mode does not store. */
function orNull<T extends object>(map: T | undefined): T | null {
  return map !== undefined && Object.keys(map).length > 0 ? map : null;
}

/** Compares subnets without their host bits, which the user may have written. */
function isSameNetwork(asked: string, subnet: string): boolean {
  const network = parseCidr(asked);
  return network !== null && cidrText(masked(network)) === subnet;
}

/** The driver's options, with the network's VXLAN id (VNI) once the allocator has chosen it. */
function options(network: Network): Fields {
  const vni = network.vni > 0 ? { [VNI_OPTION]: String(network.vni) } : {};
  return { ...network.spec.Options, ...vni };
}

/** The field `EnableIPv4`, which exists since API 1.47. Networks of the cluster always have IPv4. */
export function ipv4Field(version: ApiVersion): object {
  return atLeast(version, 47) ? { EnableIPv4: true } : {};
}

/** What an answer contains besides the fields of a list. */
export interface NetworkDetail {
  /** The Engine's description of the network. Null if nothing on this node uses the network. */
  readonly local?: Fields | null;
  /** Includes the services on the network, on all nodes. */
  readonly verbose?: boolean;
}

/** Docker's `Network` resource, as in `GET /networks`. */
export function networkDto(
  view: NetworkView,
  version: ApiVersion,
  detail: NetworkDetail = {},
): object {
  const { network } = view;
  const { spec } = network;
  const labels = spec.Labels ?? {};
  const isUsedHere = (detail.local ?? null) !== null;
  const containers = fieldsOf(detail.local?.["Containers"]);
  // If no task of this node is on the network, Docker shows the stored object, in which missing
  // labels are null.
  const showsLabels = isUsedHere || Object.keys(labels).length > 0 || spec.Ingress === true;
  return {
    Name: spec.Name,
    Id: network.id,
    Created: timeText(network.createdAtMs),
    Scope: "swarm",
    Driver: "overlay",
    ...ipv4Field(version),
    EnableIPv6: network.subnets.some(({ subnet }) => familyOf(subnet) === "ipv6"),
    IPAM: {
      Driver: spec.IPAM?.Driver || "default",
      Options: orNull(spec.IPAM?.Options),
      Config: ipamConfig(network),
    },
    Internal: spec.Internal === true,
    Attachable: spec.Attachable === true,
    Ingress: spec.Ingress === true,
    ConfigFrom: { Network: spec.ConfigFrom?.Network ?? "" },
    ConfigOnly: false,
    Containers: detail.local?.["Containers"] ?? null,
    Options: options(network),
    Labels: showsLabels ? labels : null,
    ...(isUsedHere ? optional("Peers", view.peers.map(peerDto)) : {}),
    ...(detail.verbose === true ? optional("Services", servicesDto(view, containers)) : {}),
  };
}

/** Docker's `PeerInfo`: a node that is on the network. Its name is the beginning of the node's id. */
function peerDto({ nodeId, addr }: NetworkPeer): object {
  return { Name: nodeId.slice(0, PEER_NAME_CHARS), IP: shownAddress(addr) };
}

/**
 * The Engine's endpoint with this address, from its `Containers`. Null if it is on another node.
 */
function endpointAt(containers: Fields, addr: string): Fields | null {
  const all = Object.values(containers) as readonly Fields[];
  return all.find(endpoint => String(endpoint["IPv4Address"]).startsWith(`${addr}/`)) ?? null;
}

/** Docker's `ServiceInfo` by name. Standalone containers belong to a service with an empty name. */
function servicesDto({ services }: NetworkView, containers: Fields): Fields | null {
  if (services.length === 0) return null;
  const entries = services.map(({ name, vip, ports, tasks }) => [
    name,
    {
      VIP: vip || "<nil>",
      Ports: ports.map(
        ({ TargetPort: target = 0, PublishedPort: published = 0 }) =>
          `Target: ${target}, Publish: ${published}`,
      ),
      LocalLBIndex: 0,
      Tasks: tasks.map(task => {
        const endpoint = endpointAt(containers, task.addr);
        return {
          Name: name === "" ? String(endpoint?.["Name"] ?? task.name) : task.name,
          EndpointID: String(endpoint?.["EndpointID"] ?? ""),
          EndpointIP: task.addr,
          Info: { "Host IP": shownAddress(task.hostAddr) },
        };
      }),
    },
  ]);
  return Object.fromEntries(entries) as Fields;
}

/** A subnet as in swarm mode's `Network` object, where `IPRange` is called `Range`. */
function poolDto(config: IpamConfig): object {
  return {
    ...optional("Subnet", config.Subnet),
    ...optional("Range", config.IPRange),
    ...optional("Gateway", config.Gateway),
  };
}

/** Docker's `Network` object of swarm mode, as tasks contain it. */
export function networkObjectDto(network: Network): object {
  const { spec } = network;
  const configs = ipamConfig(network).map(poolDto);
  return {
    ...metaDto(network),
    Spec: {
      Name: spec.Name,
      Labels: spec.Labels ?? {},
      DriverConfiguration: spec.Ingress === true ? {} : { Name: "overlay" },
      ...optional("IPv6Enabled", spec.EnableIPv6),
      ...optional("Internal", spec.Internal),
      ...optional("Attachable", spec.Attachable),
      ...optional("Ingress", spec.Ingress),
      IPAMOptions: {
        Driver: spec.Ingress === true ? {} : { Name: "default" },
        ...optional("Configs", askedConfigs(network).map(poolDto)),
      },
      Scope: "swarm",
    },
    DriverState: { Name: "overlay", Options: options(network) },
    IPAMOptions: { Driver: { Name: "default" }, ...optional("Configs", configs) },
  };
}
