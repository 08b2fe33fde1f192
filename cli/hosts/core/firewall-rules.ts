import { isWithin } from "./addresses.ts";

/** Reads what ufw and firewalld let in. A rule of an unknown form opens nothing. */

export type Protocol = "tcp" | "udp";

/** How packets from an address arrive at a host. */
export interface Arrival {
  /** Empty for a client on the internet. */
  readonly source: string;
  readonly device: string;
  /** The host's own address. */
  readonly destination: string;
}

/** The rules that apply to an arrival. The first that has the port decides; without one it is closed. */
export type Filter = { readonly rules: readonly Rule[] } & (
  | { readonly program: "ufw" }
  | { readonly program: "firewalld"; readonly zone: string }
);

interface Rule {
  readonly allows: boolean;
  /** Such as `80,443/tcp`, `6000:6007` or `6000-6007/udp`. A part that is left out matches all. */
  readonly ports: string;
}

const ALLOW_ALL: Rule = { allows: true, ports: "" };

export function isOpen({ rules }: Filter, protocol: Protocol, port: number): boolean {
  const hasPort = (range: string): boolean => {
    const [first = 0, last = first] = range.split(/[:-]/).map(Number);
    return range === "" || (first <= port && port <= last);
  };
  const rule = rules.find(({ ports }) => {
    const [ranges = "", only = protocol] = ports.split("/");
    return only === protocol && ranges.split(",").some(hasPort);
  });
  return rule?.allows === true;
}

function covers(network: string | undefined, address: string): boolean {
  return network === undefined || network === address || isWithin(address, network);
}

const UFW_ADDRESS = String.raw`(?:Anywhere|(\d+\.[\d.]+(?:/\d+)?))`;
const UFW_TO = String.raw`${UFW_ADDRESS}? ?([\d,:]*(?:/\w+)?)(?: \((?!v6)[^()]*\))?(?: on (\S+))?`;
const UFW_RULE = new RegExp(
  String.raw`^${UFW_TO} +(\w+) IN +${UFW_ADDRESS}(?:/[a-z]+)? *(?:\(log.*|#.*)?$`,
  "gm",
);

/** `status` is the output of `ufw status verbose`. */
export function ufwFilter(status: string, { source, device, destination }: Arrival): Filter {
  const rules = [...status.matchAll(UFW_RULE)].flatMap(
    ([, to, ports = "", on = device, action, from]) =>
      // LIMIT refuses the sixth connection in 30 s, which is too few for a cluster.
      on === device && covers(to, destination) && covers(from, source)
        ? [{ allows: action === "ALLOW", ports }]
        : [],
  );
  const rest = status.includes("Default: allow (incoming)") ? [ALLOW_ALL] : [];
  return { program: "ufw", rules: [...rules, ...rest] };
}

const RICH_RULE = new RegExp(
  String.raw`^\s*rule (?:family="ipv4" )?(?:source address="(\S+)" )?` +
    String.raw`(?:port port="(\S+)" protocol="(\w+)" |service name="(\S+)" )?accept$`,
  "gm",
);

/** What `firewall-cmd` prints for `--get-default-zone`, `--list-all-zones` and `--info-service`. */
export interface FirewalldState {
  readonly defaultZone: string;
  readonly zones: string;
  readonly services: string;
}

/** A packet belongs to one zone: that of its source, else that of its device, else the default one. */
export function firewalldFilter(state: FirewalldState, { source, device }: Arrival): Filter {
  const [zones, services] = [blocksOf(state.zones), blocksOf(state.services)];
  const zoneWith = (field: string, matches: (value: string) => boolean): string | undefined =>
    [...zones].find(([, text]) => valuesOf(text, field).some(matches))?.[0];
  const zone =
    zoneWith("sources", network => covers(network, source)) ??
    zoneWith("interfaces", name => name === device) ??
    state.defaultZone;
  const text = zones.get(zone) ?? "";
  const portsOf = (service: string): string[] => valuesOf(services.get(service) ?? "", "ports");
  const rich = [...text.matchAll(RICH_RULE)].flatMap(([, from, range, protocol, service]) => {
    if (!covers(from, source)) return [];
    if (service !== undefined) return portsOf(service);
    return [range === undefined ? "" : `${range}/${protocol}`];
  });
  const open = [
    ...valuesOf(text, "ports"),
    ...valuesOf(text, "services").flatMap(portsOf),
    ...rich,
  ];
  const rest = valuesOf(text, "target").includes("ACCEPT") ? [ALLOW_ALL] : [];
  const rules = [...open.map(ports => ({ allows: true, ports })), ...rest];
  return { program: "firewalld", zone, rules };
}

/** Each name at the start of a line, with the indented lines below it. */
function blocksOf(text: string): Map<string, string> {
  return new Map(text.split(/^(?=\S)/m).map(block => [block.split(/\s/, 1).join(), block]));
}

function valuesOf(block: string, field: string): string[] {
  return new RegExp(`^ +${field}:(.*)`, "m").exec(block)?.[1]?.match(/\S+/g) ?? [];
}
