import { isIP, isIPv4 } from "node:net";
import { SwarmError } from "../../base/errors.ts";
import { PORT_MAX } from "../../base/units.ts";
import { badRequestAs500 } from "../../model/api/validate-errors.ts";
import { DEFAULT_CLUSTER_PORT } from "../../model/service/defaults.ts";
import type { DaemonConfig } from "../config.ts";
import type { NodeState } from "../disk/node-state.ts";

/**
 * The host's network interfaces. An address can be given as an interface's name, or be detected from them
 * (moby daemon/cluster/listen_addr.go).
 */
export interface Interfaces {
  /** Addresses by interface name, loopback included. */
  readonly [name: string]: readonly { readonly address: string; readonly internal: boolean }[];
}

const BAD_LISTEN =
  "listen address must be an IP address or network interface (with optional port number)";
const BAD_ADVERTISE =
  "advertise address must be a non-zero IP address or network interface (with optional port number)";
const BAD_DATA_PATH =
  "data path address must be a non-zero IP address or network interface (without a port number)";
/** `docker swarm init` and `swarmd init` send this if the user gives no listen address. */
const CLIENTS_LISTEN_ADDR = `0.0.0.0:${DEFAULT_CLUSTER_PORT}`;
/** Bridges and links of containers and virtual machines. Other hosts cannot reach their addresses. */
const CONTAINER_INTERFACE = /^(docker|br-|veth|virbr)/;
const LINK_LOCAL = /^(169\.254\.|fe80:)/i;

interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Parses `HOST`, `HOST:PORT` or `[IPV6]:PORT`. `problem` is the message for any other text. */
function split(text: string, problem: string): HostPort {
  if (isIP(text) !== 0) return { host: text, port: DEFAULT_CLUSTER_PORT };
  const match = /^(?:\[([^\]]+)\]|([^:]*))(?::(\d{1,5}))?$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3] ?? DEFAULT_CLUSTER_PORT);
  if (host === undefined || port < 1 || port > PORT_MAX) {
    // Docker answers a malformed listen address with another message and status.
    if (problem === BAD_LISTEN) throw badRequestAs500(`could not parse listen address ${text}`);
    throw new SwarmError("invalid_argument", problem);
  }
  return { host, port };
}

function join({ host, port }: HostPort): string {
  return isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The first IPv4 address of an interface, else its first IPv6 address. */
function addressOfInterface(name: string, interfaces: Interfaces): string | null {
  const addresses = (interfaces[name] ?? []).map(({ address }) => address);
  return addresses.find(isIPv4) ?? addresses.find(address => !LINK_LOCAL.test(address)) ?? null;
}

/** The error for an unknown interface: Docker's message, followed by the interfaces that would work. */
function noInterface(problem: string, name: string, interfaces: Interfaces): SwarmError {
  const usable = Object.keys(interfaces).filter(
    device => !CONTAINER_INTERFACE.test(device) && addressOfInterface(device, interfaces) !== null,
  );
  const choices = usable.length === 0 ? "" : `, only ${usable.join(", ")}`;
  return new SwarmError(
    "invalid_argument",
    `${problem}: this host has no interface '${name}' with an address${choices}`,
  );
}

/** Resolves the host:port to listen on. Throws invalid_argument with Docker's message. */
export function resolveListenAddr(text: string, interfaces: Interfaces): string {
  const { host, port } = split(text === "" ? "0.0.0.0" : text, BAD_LISTEN);
  if (host === "" || isIP(host) !== 0) return join({ host: host === "" ? "0.0.0.0" : host, port });
  const address = addressOfInterface(host, interfaces);
  if (address === null) throw noInterface(BAD_LISTEN, host, interfaces);
  return join({ host: address, port });
}

/** Resolves the host:port that other nodes connect to. Throws invalid_argument with Docker's message. */
export function resolveAdvertiseAddr(
  text: string,
  listenAddr: string,
  interfaces: Interfaces,
): string {
  const listen = split(listenAddr, BAD_LISTEN);
  if (text !== "") {
    const asked = split(text, BAD_ADVERTISE);
    // Without a port of its own, use the listening port. A bare IPv6 address may also end in `:DIGITS`.
    const hasPort = /:\d+$/.test(text) && isIP(text) === 0;
    const port = hasPort ? asked.port : listen.port;
    const host = isIP(asked.host) !== 0 ? asked.host : addressOfInterface(asked.host, interfaces);
    if (host === null) throw noInterface(BAD_ADVERTISE, asked.host, interfaces);
    if (host === "0.0.0.0" || host === "::") {
      throw new SwarmError("invalid_argument", BAD_ADVERTISE);
    }
    return join({ host, port });
  }
  if (!["0.0.0.0", "::"].includes(listen.host)) return join(listen);
  return join({ host: soleAddress(interfaces), port: listen.port });
}

/** The address for traffic of containers; empty for the advertised address. */
export function resolveDataPathAddr(text: string, interfaces: Interfaces): string {
  if (text === "") return "";
  const host = isIP(text) !== 0 ? text : addressOfInterface(text, interfaces);
  if (host === null) throw noInterface(BAD_DATA_PATH, text, interfaces);
  if (host === "0.0.0.0" || host === "::") {
    throw new SwarmError("invalid_argument", BAD_DATA_PATH);
  }
  return host;
}

/** The only usable address of this host. Throws an error with the choices if there are several. */
function soleAddress(interfaces: Interfaces): string {
  const candidates: { readonly name: string; readonly address: string }[] = [];
  for (const [name, addresses] of Object.entries(interfaces)) {
    if (CONTAINER_INTERFACE.test(name)) continue;
    const usable = addresses.filter(
      ({ internal, address }) => !internal && !LINK_LOCAL.test(address),
    );
    for (const { address } of usable) candidates.push({ name, address });
  }
  // Prefer IPv4. Otherwise there would nearly always be several candidates, because even swarmd's own ingress
  // link has an IPv6 address.
  const v4 = candidates.filter(({ address }) => isIPv4(address));
  const choices = v4.length > 0 ? v4 : candidates;
  const [only, second] = choices;
  if (only === undefined) {
    throw new SwarmError(
      "invalid_argument",
      "could not find the system's IP address - specify one with --advertise-addr",
    );
  }
  if (second === undefined) return only.address;
  const where =
    only.name === second.name
      ? `multiple addresses on interface ${only.name}`
      : "multiple addresses on different interfaces";
  throw new SwarmError(
    "invalid_argument",
    `could not choose an IP address to advertise since this system has ${where} ` +
      `(${choices.map(({ name, address }) => `${address} on ${name}`).join(" and ")}) - ` +
      "specify one with --advertise-addr",
  );
}

/** The host part of host:port. */
export function hostPart(addr: string): string {
  return split(addr, `'${addr}' is not a valid address`).host;
}

/** The IP address for overlay networks: the requested one, else the advertised one. */
export function dataPathAddrOf(state: Pick<NodeState, "dataPathAddr" | "advertiseAddr">): string {
  return state.dataPathAddr || hostPart(state.advertiseAddr);
}

export type NodeAddresses = Pick<
  NodeState,
  "listenAddr" | "listening" | "advertiseAddr" | "advertised" | "dataPathAddr" | "dataPathInterface"
>;

/** Addresses in a request; empty if not given. */
export interface AskedAddresses {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
}

/** Resolves each address from the request, else from the daemon's settings, else from the interfaces. */
export function resolveAddresses(
  request: AskedAddresses,
  config: Pick<DaemonConfig, "listenAddr" | "advertiseAddr">,
  interfaces: Interfaces,
): NodeAddresses {
  const asksToListen = !["", CLIENTS_LISTEN_ADDR].includes(request.listenAddr);
  const listenAddr = resolveListenAddr(
    asksToListen ? request.listenAddr : config.listenAddr,
    interfaces,
  );
  const wanted = request.advertiseAddr || config.advertiseAddr;
  const advertiseAddr = resolveAdvertiseAddr(wanted, listenAddr, interfaces);
  const asked = request.advertiseAddr !== "";
  const { dataPathAddr: wantedPath } = request;
  const isPathAnInterface = wantedPath !== "" && isIP(wantedPath) === 0;
  return {
    listenAddr,
    listening: { setting: config.listenAddr, asked: asksToListen },
    advertiseAddr,
    advertised: { setting: config.advertiseAddr, asked },
    dataPathAddr: resolveDataPathAddr(wantedPath, interfaces),
    ...(isPathAnInterface && { dataPathInterface: wantedPath }),
  };
}
