import {
  type PortRange,
  parsePortRange,
  parseProtocol,
  splitPortSpec,
} from "../../../src/model/service/port-spec.ts";
import { byText } from "./dict.ts";
import { composeError } from "./errors.ts";

/** A container port of a short form, which may contain a range of ports. */
export interface PortMapping {
  /** "80/tcp" */
  readonly port: string;
  readonly target: number;
  readonly protocol: string;
  readonly address: string;
  /** Empty, "8080", or a range to choose from: "8080-8090". */
  readonly hostPort: string;
}

export interface ServicePort {
  readonly mode?: string;
  readonly target?: number;
  readonly published?: number;
  readonly protocol?: string;
  /** The address of the hosts at which the port answers. Absent: every address. */
  readonly host_ip?: string;
}

const IPV4 = /^(25[0-5]|2[0-4]\d|1?\d?\d)(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3}$/;
const IPV6 = /^[0-9a-fA-F:]*:[0-9a-fA-F:]*(\d+\.\d+\.\d+\.\d+)?$/;

/** Reads an address of a host, with or without brackets. Throws docker's error. */
export function parseAddress(text: string): string {
  const bare = /^\[(.*)\]$/.exec(text)?.[1] ?? text;
  if (bare !== "" && !IPV4.test(bare) && !IPV6.test(bare)) {
    throw composeError(`invalid IP address: ${bare}`);
  }
  return bare;
}

/** Reads one short form. Throws docker's error (nat.ParsePortSpec). */
export function parsePortMappings(spec: string): PortMapping[] {
  const { target, published, ...said } = splitPortSpec(spec);
  const address = parseAddress(said.address);
  if (target === "") throw composeError(`no port specified: ${spec}<empty>`);
  const inside = parsePortRange(target);
  if (inside === null) throw composeError(`invalid containerPort: ${target}`);
  const outside = published === "" ? null : parsePortRange(published);
  if (published !== "" && outside === null) throw composeError(`invalid hostPort: ${published}`);
  const [start, end] = inside;
  if (outside !== null && end !== start && end - start !== outside[1] - outside[0]) {
    throw composeError(
      `invalid ranges specified for container and host Ports: ${target} and ${published}`,
    );
  }
  const protocol = parseProtocol(said.protocol);
  if (protocol === null) throw composeError(`invalid proto: ${said.protocol}`);
  return Array.from({ length: end - start + 1 }, (_, i) => ({
    port: `${start + i}/${protocol}`,
    target: start + i,
    protocol,
    address,
    hostPort: hostPortOf(outside, start === end, i),
  }));
}

function hostPortOf(outside: PortRange | null, single: boolean, i: number): string {
  if (outside === null) return "";
  const [first, last] = outside;
  return single && first !== last ? `${first}-${last}` : String(first + i);
}

function publishedOf(hostPort: string): number[] {
  const [start, end] = parsePortRange(hostPort) ?? [0, 0];
  return Array.from({ length: end - start + 1 }, (_, i) => start + i);
}

/** Converts a short form to long ones, in order of the container port as text. */
export function expandPorts(spec: string): ServicePort[] {
  const mappings = parsePortMappings(spec).sort((a, b) => byText(a.port, b.port));
  const ports: ServicePort[] = [];
  for (const { target, protocol, address, hostPort } of mappings) {
    for (const published of publishedOf(hostPort)) {
      ports.push({
        mode: "ingress",
        target,
        ...(published === 0 ? {} : { published }),
        protocol,
        ...(address === "" ? {} : { host_ip: address }),
      });
    }
  }
  return ports;
}
