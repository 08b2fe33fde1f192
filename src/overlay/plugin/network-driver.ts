import { SwarmError } from "../../base/errors.ts";
import { NETWORK_OPTION, type OverlaySubnet } from "../../model/state/overlay.ts";
import type { AskedAddress } from "../../model/state/rows.ts";
import { familyOf, type IpFamily } from "../../model/text/ip.ts";
import { containerMac, endpointDevice, halvesOf, hostPrefix } from "../core/names.ts";
import type { LocalEndpoint, LocalState } from "../local-state.ts";
import { addressKey } from "../names/naming.ts";
import type { PluginMethod } from "./plugin-server.ts";

/**
 * The handlers of swarmd's network and IPAM plugin. The Engine calls them through plugin-server.ts. To
 * start a container, it calls RequestAddress, CreateEndpoint and Join, and later Leave, DeleteEndpoint and
 * ReleaseAddress.
 *
 * The Engine has its own id for each network (`NetworkID`), which differs from the cluster's (`networkId`).
 */

const GENERIC_OPTIONS = "com.docker.network.generic";
const GATEWAY_REQUEST = "com.docker.network.gateway";
const ADDRESS_TYPE_OPTION = "RequestAddressType";
/** Devices in containers are named eth0, eth1 and so on. */
const DEVICE_PREFIX = "eth";

/**
 * What the plugin needs. Nothing here calls the Engine. The Engine waits for each answer without a
 * limit, so nothing may wait for ever.
 */
export interface DriverPorts {
  readonly state: LocalState;
  readonly network: (networkId: string) => {
    readonly internal: boolean;
    readonly ingress: boolean;
    readonly subnets: readonly OverlaySubnet[];
  } | null;
  /** Connects the endpoint to the network's namespace. */
  readonly plug: (endpoint: LocalEndpoint) => Promise<void>;
  readonly unplug: (endpoint: LocalEndpoint) => Promise<void>;
  /** Updates the network's namespace, and repeats this until it succeeds. */
  readonly sync: (networkId: string) => void;
  /** Like `sync`, but resolves after the first attempt, even if that has failed. */
  readonly tried: (networkId: string) => Promise<void>;
  /** Like `sync`, but resolves when it has succeeded. Throws the reason if it keeps failing. */
  readonly programmed: (networkId: string) => Promise<void>;
  /** Whether managers gave the address to a task of this node. */
  readonly belongsToTask: (networkId: string, addr: string) => boolean;
  /** The MAC address that managers gave to the task; null for none. */
  readonly macOf: (networkId: string, addr: string) => string | null;
  /** Whether the task with this address must have no way out. */
  readonly isInternal: (networkId: string, addr: string) => boolean;
  /** Leases an address (CIDR) for a container that has none. */
  readonly lease: (networkId: string, asked: AskedAddress) => Promise<string>;
  readonly release: (networkId: string, addr: string) => Promise<void>;
}

type Request = Readonly<Record<string, unknown>>;

function text(request: Request, key: string): string {
  const value = request[key];
  return typeof value === "string" ? value : "";
}

function object(request: Request, key: string): Request {
  const value = request[key];
  return typeof value === "object" && value !== null ? (value as Request) : {};
}

type Methods = Readonly<Record<string, PluginMethod>>;

/** The methods of the plugin. Each awaits `ready`, so that no container joins a network without rules. */
export function pluginMethods(ports: DriverPorts, ready: () => Promise<void>): Methods {
  const held = Object.entries({ ...networkDriverMethods(ports), ...ipamMethods(ports) }).map(
    ([name, method]): [string, PluginMethod] => [
      name,
      request => ready().then(() => method(request)),
    ],
  );
  return Object.fromEntries(held);
}

/** Methods of the Engine's remote network driver (libnetwork docs/remote.md). */
export function networkDriverMethods(ports: DriverPorts): Methods {
  const nothing: PluginMethod = async () => ({});
  return {
    "NetworkDriver.CreateNetwork": request => createNetwork(ports, request),
    "NetworkDriver.DeleteNetwork": request => deleteNetwork(ports, request),
    "NetworkDriver.CreateEndpoint": request => createEndpoint(ports, request),
    "NetworkDriver.DeleteEndpoint": request => deleteEndpoint(ports, request),
    "NetworkDriver.EndpointOperInfo": async () => ({ Value: {} }),
    "NetworkDriver.Join": request => join(ports, request),
    "NetworkDriver.Leave": request => leave(ports, request),
    "NetworkDriver.ProgramExternalConnectivity": nothing,
    "NetworkDriver.RevokeExternalConnectivity": nothing,
    "NetworkDriver.DiscoverNew": nothing,
    "NetworkDriver.DiscoverDelete": nothing,
  };
}

async function createNetwork({ state, network }: DriverPorts, request: Request): Promise<object> {
  const options = object(object(request, "Options"), GENERIC_OPTIONS);
  const networkId = text(options, NETWORK_OPTION);
  const known = networkId === "" ? null : network(networkId);
  if (known === null) {
    throw new SwarmError(
      "invalid_argument",
      "this driver's networks are created by swarmd: create an overlay network with `docker " +
        "network create -d overlay` on swarmd's socket",
    );
  }
  const { internal, ingress } = known;
  await state.keepNetwork({ id: text(request, "NetworkID"), networkId, internal, ingress });
  return {};
}

async function deleteNetwork({ state, sync }: DriverPorts, request: Request): Promise<object> {
  const known = state.networks.get(text(request, "NetworkID"));
  if (known === undefined) return {};
  await state.dropNetwork(known);
  sync(known.networkId);
  return {};
}

async function createEndpoint(ports: DriverPorts, request: Request): Promise<object> {
  const { state, macOf } = ports;
  const id = text(request, "EndpointID");
  const network = state.networks.get(text(request, "NetworkID"));
  if (network === undefined) throw unknownNetwork(request);
  const given = object(request, "Interface");
  const addr = text(given, "Address").split("/")[0] ?? "";
  if (addr === "") throw new SwarmError("invalid_argument", "an endpoint needs an IPv4 address");
  const { networkId } = network;
  const mac = text(given, "MacAddress") || macOf(networkId, addr) || containerMac(addr);
  const device = endpointDevice(id);
  const addr6 = text(given, "AddressIPv6").split("/")[0] ?? "";
  const own6 = addr6 === "" ? {} : { addr6 };
  const isInternal = ports.isInternal(networkId, addr);
  const flags = isInternal && { isInternal };
  state.endpoints.set(id, { id, networkId, addr, ...own6, mac, device, sandbox: "", ...flags });
  await state.save();
  return { Interface: text(given, "MacAddress") === "" ? { MacAddress: mac } : {} };
}

async function deleteEndpoint(ports: DriverPorts, request: Request): Promise<object> {
  const endpoint = ports.state.endpoints.get(text(request, "EndpointID"));
  if (endpoint === undefined) return {};
  ports.state.endpoints.delete(endpoint.id);
  await ports.state.save();
  ports.sync(endpoint.networkId);
  return {};
}

async function join(ports: DriverPorts, request: Request): Promise<object> {
  const { state } = ports;
  const known = state.endpoints.get(text(request, "EndpointID"));
  const engineNetwork = state.networks.get(text(request, "NetworkID"));
  if (known === undefined || engineNetwork === undefined) throw unknownNetwork(request);
  const network = ports.network(known.networkId);
  const endpoint = { ...known, sandbox: text(request, "SandboxKey") };
  const hasHostPorts = state.bridged.has(addressKey(known.networkId, known.addr));
  await ports.plug(endpoint);
  state.endpoints.set(endpoint.id, endpoint);
  try {
    await Promise.all([state.save(), ports.programmed(endpoint.networkId)]);
  } catch (error) {
    // Undo the join here, because the Engine sends no Leave after a failed Join.
    await leave(ports, request);
    throw error;
  }
  return {
    InterfaceName: { SrcName: `${endpoint.device}c`, DstPrefix: DEVICE_PREFIX },
    // Only the ingress network gives the container a gateway, because answers to its requests must return
    // through it. A container without a gateway is connected to the Engine's bridge. One with host ports
    // needs that bridge, so it gets no gateway here, and separate routing rules for its answers instead.
    ...(engineNetwork.ingress && !hasHostPorts && defaultRoutes(network?.subnets ?? [], endpoint)),
    ...(endpoint.addr6 !== undefined && { StaticRoutes: routes6(network?.subnets ?? []) }),
  };
}

function subnetOf(subnets: readonly OverlaySubnet[], family: IpFamily): OverlaySubnet | undefined {
  return subnets.find(({ subnet }) => familyOf(subnet) === family);
}

function defaultRoutes(subnets: readonly OverlaySubnet[], { addr6 }: LocalEndpoint): object {
  return {
    Gateway: subnetOf(subnets, "ipv4")?.gateway ?? "",
    ...(addr6 !== undefined && { GatewayIPv6: subnetOf(subnets, "ipv6")?.gateway ?? "" }),
  };
}

/** Libnetwork's types of routes: through a gateway, or on the container's own link. */
const NEXT_HOP = 0;
const CONNECTED = 1;

/** All addresses of the network are reached through its gateway. */
function routes6(subnets: readonly OverlaySubnet[]): readonly object[] {
  const own = subnetOf(subnets, "ipv6");
  if (own === undefined) return [];
  const { subnet, gateway } = own;
  return [
    { Destination: hostPrefix(gateway), RouteType: CONNECTED },
    ...halvesOf(subnet).map(half => ({
      Destination: half,
      RouteType: NEXT_HOP,
      NextHop: gateway,
    })),
  ];
}

async function leave(ports: DriverPorts, request: Request): Promise<object> {
  const endpoint = ports.state.endpoints.get(text(request, "EndpointID"));
  if (endpoint === undefined) return {};
  ports.state.endpoints.set(endpoint.id, { ...endpoint, sandbox: "" });
  await Promise.all([ports.state.save(), ports.unplug(endpoint)]);
  await ports.tried(endpoint.networkId);
  return {};
}

function unknownNetwork(request: Request): SwarmError {
  const id = text(request, "NetworkID");
  const problem = `swarmd does not know the network ${id} of this Engine`;
  return new SwarmError("not_found", `${problem}: remove the container and create it again`);
}

/** Methods of the Engine's remote IPAM driver (libnetwork docs/ipam.md). */
function ipamMethods(ports: DriverPorts): Methods {
  return {
    "IpamDriver.RequestPool": async request => requestPool(request),
    "IpamDriver.ReleasePool": async () => ({}),
    "IpamDriver.RequestAddress": request => requestAddress(ports, request),
    "IpamDriver.ReleaseAddress": request => releaseAddress(ports, request),
  };
}

/** Encodes network and subnet in the pool's id, because later requests contain only that id. */
function requestPool(request: Request): object {
  const pool = text(request, "Pool");
  const networkId = text(object(request, "Options"), NETWORK_OPTION);
  if (pool === "" || networkId === "") {
    throw new SwarmError(
      "invalid_argument",
      "this driver's address pools are managed by the cluster",
    );
  }
  return { PoolID: `${networkId}/${pool}`, Pool: pool, Data: {} };
}

function poolOf(request: Request): {
  readonly networkId: string;
  readonly prefix: string;
  readonly family: IpFamily;
} {
  const [networkId = "", base = "", prefix = ""] = text(request, "PoolID").split("/");
  return { networkId, prefix, family: familyOf(base) };
}

/**
 * Answers the Engine's request for an address: that of the network's gateway, the one that managers have
 * given to a task, or else a new lease for a standalone container.
 */
async function requestAddress(ports: DriverPorts, request: Request): Promise<object> {
  const { networkId, prefix, family } = poolOf(request);
  const asked = text(request, "Address");
  const type = text(object(request, "Options"), ADDRESS_TYPE_OPTION);
  if (type === GATEWAY_REQUEST) {
    const known = asked || subnetOf(ports.network(networkId)?.subnets ?? [], family)?.gateway;
    if (known === undefined)
      throw new SwarmError("not_found", `network ${networkId} has no gateway`);
    return { Address: `${known}/${prefix}`, Data: {} };
  }
  if (asked !== "" && ports.belongsToTask(networkId, asked)) {
    return { Address: `${asked}/${prefix}`, Data: {} };
  }
  const wish = { family, ...(asked !== "" && { address: asked }) };
  return { Address: await ports.lease(networkId, wish), Data: {} };
}

async function releaseAddress(ports: DriverPorts, request: Request): Promise<object> {
  await ports.release(poolOf(request).networkId, text(request, "Address"));
  return {};
}
