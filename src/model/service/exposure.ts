import type { Labels, PortConfig, ServiceSpec } from "../api/service-spec.ts";
import type { StateView } from "../state/view.ts";
import { commandOf, serverOf } from "./database-servers.ts";
import { HostRoutes } from "./host-routes.ts";
import { KNOWN_PROGRAMS } from "./known-programs.ts";
import {
  type AddressedPort,
  addressesAt,
  addressesByPort,
  hasAddress,
  isEverywhere,
  nameOfPort,
  PUBLISH_ADDRESS_LABEL,
  PUBLISH_ADDRESSES_MAX,
} from "./options/publish-address.ts";
import { readService, type ServiceSettings } from "./read-service.ts";
import { completePort, isHostPort, type ServicePort } from "./service-port.ts";

/**
 * Finds what a spec exposes although nobody has asked for it. A *private* port is one that files publish for
 * development: that of a database, a broker or a debugger, or the one behind the service's host name.
 */

/** What listens at a private port, such as "PostgreSQL". Null for other ports. */
export function privateUse(service: ServiceSettings, port: PortConfig): string | null {
  const { TargetPort, Protocol } = completePort(port);
  const program =
    KNOWN_PROGRAMS.find(
      ({ port, privatePorts }) =>
        port === TargetPort || (Protocol === "tcp" && privatePorts?.includes(TargetPort)),
    ) ?? movedDatabase(service, TargetPort);
  const route = service.hostRoutes.find(
    ({ target }) => target === TargetPort && Protocol === "tcp",
  );
  return program?.name ?? route?.host ?? null;
}

/** The service's database server, if its command or a variable names the port, as `-p 5433` does. */
function movedDatabase(
  service: ServiceSettings,
  port: number,
): { readonly name: string } | undefined {
  const server = serverOf(service);
  if (server === undefined) return undefined;
  const variables = (service.container.Env ?? []).filter(text => /^\w*PORT\w*=/.test(text));
  const words = [commandOf(service), ...variables].flatMap(text => text.split(/\D+/));
  return words.includes(String(port))
    ? KNOWN_PROGRAMS.find(known => known.server === server)
    : undefined;
}

/** The ports for which nobody has named an address, not even `0.0.0.0`. */
export function portsWithoutAddress({
  ports,
  publishAddresses,
}: ServiceSettings): readonly ServicePort[] {
  return ports.filter(port => !hasAddress(publishAddresses, port));
}

/** The ports that answer at every address of the hosts. */
export function openPorts({ ports, publishAddresses }: ServiceSettings): readonly ServicePort[] {
  return ports.filter(port => addressesAt(publishAddresses, port).length === 0);
}

/** Whether the service has networks, and all of them pass the test. */
export function hasOnly(
  { networks }: ServiceSettings,
  test: (networkId: string) => boolean,
): boolean {
  return networks.length > 0 && networks.every(({ Target }) => test(Target));
}

export function isOnInternalNetworks(view: StateView, spec: ServiceSpec): boolean {
  return hasOnly(readService(spec), id => view.table("networks").get(id)?.spec.Internal === true);
}

/**
 * Whether the reverse proxy reaches the service through the ingress network, and nothing else leads out. A
 * host port does, because it connects the tasks to the Engine's bridge.
 */
export function hasOnlyIngressExit(view: StateView, spec: ServiceSpec): boolean {
  return new HostRoutes(view).served(spec).length > 0 && !readService(spec).ports.some(isHostPort);
}

/** `port 8080`, or `the port for 80` if the cluster chooses the number. */
export function portText({ PublishedPort, TargetPort }: ServicePort): string {
  return PublishedPort ? `port ${PublishedPort}` : `the port for ${TargetPort}`;
}

/** How users give a port an address: in a file or flag, and with the `docker` command. */
export function addressAdvice(port: ServicePort, address: string): string {
  const short = `${address}:${port.PublishedPort || ""}:${port.TargetPort}`;
  return `${short} (with docker: the label ${PUBLISH_ADDRESS_LABEL}=${nameOfPort(port)}=${address})`;
}

/** `0.0.0.0` takes two entries, one for each IP family. These ports fill half of the label. */
const OPENED_PORTS_MAX = PUBLISH_ADDRESSES_MAX / 4;

/**
 * The addresses that a command stores for the ports of a file or of flags. If many ports say `0.0.0.0`, as in
 * a range, it is stored only for the private ones. The others are open without it.
 */
export function addressesToRecord(
  Labels: Labels,
  asked: readonly AddressedPort[],
): ReturnType<typeof addressesByPort> {
  const service = readService({ Labels });
  const opened = asked.filter(({ address }) => address !== "" && isEverywhere(address));
  const addresses = new Map(addressesByPort(asked));
  if (opened.length <= OPENED_PORTS_MAX) return addresses;
  for (const [name, same] of Map.groupBy(opened, ({ port }) => nameOfPort(port))) {
    if (same.every(({ port }) => privateUse(service, port) === null)) addresses.delete(name);
  }
  return addresses;
}
